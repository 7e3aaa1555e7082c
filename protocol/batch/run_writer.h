// Turns verified batches into runs, while they are in the CPU's cache. It moves each batch at most
// once, into a buffer that has no other writer, and converts it while it does. No batch needs an
// allocation or a change of a reference count.
//
// One thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>

#include "protocol/batch/runs.h"

namespace andyx::batch {

// Returns whether a verified batch can be packed. For the others, a fetch needs the header.
bool is_packable(const std::uint8_t* stored);

class RunWriter {
 public:
  explicit RunWriter(Form form) : form_(form) {}

  // Continues at the start of another buffer.
  void use(SharedBytes buffer);
  // Returns the part of the buffer that follows the last batch. The caller may fill it.
  std::span<std::uint8_t> room() { return {buffer_.mutable_data() + end_, buffer_.size() - end_}; }

  // Copies a batch to the start of room(), which may also be where it is now.
  void copy(const std::uint8_t* stored);
  // Leaves a batch where it is, which must be in room().
  void keep(std::uint8_t* stored);
  // Shares a batch that is in another buffer. It stays in its stored form.
  void share(const SharedBytes& stored);

  // Returns the stored size of the batches since the last take().
  std::size_t stored_bytes() const { return stored_bytes_; }
  // Returns those batches. Later ones continue in the same buffer.
  Runs take();

 private:
  void end_run();

  const Form form_;
  SharedBytes buffer_;
  std::size_t begin_ = 0, end_ = 0;  // of `run_` in the buffer
  Run run_;                          // gets its bytes when it ends
  Runs runs_;
  std::size_t stored_bytes_ = 0;
};

}  // namespace andyx::batch
