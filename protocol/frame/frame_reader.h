// Cuts a byte stream into frames without copying: bytes are received into ref-counted slabs, a
// frame is a slice of one. A frame that does not fit into what is left of its slab moves to a fresh
// one, which grows with what has really arrived (a length prefix alone reserves nothing). One
// thread.
#pragma once

#include <cstdint>
#include <optional>
#include <span>

#include "protocol/base/error.h"
#include "protocol/base/limits.h"
#include "protocol/base/shared_bytes.h"

namespace andyx::frame {

// Kafka's frames have a big-endian length, may be empty, and are not aligned.
enum class Framing : std::uint8_t { kNative, kKafka };

class FrameReader {
 public:
  explicit FrameReader(std::size_t max_frame_bytes = limits::kMaxFrameBytes,
                       std::size_t slab_bytes = limits::kReceiveSlabBytes,
                       Framing framing = Framing::kNative);

  // Where the next bytes should be received; never empty. Valid until the next call.
  // If `allowance_bytes` is not 0, new slabs have that size, unless a larger frame outgrows them.
  std::span<std::uint8_t> receive_buffer(std::size_t allowance_bytes = 0);
  // `n` bytes were received into it.
  void received(std::size_t n);

  // The next whole frame, size prefix included, or nothing yet. kFrameTooLarge (length over the
  // limit) and kBadFrame (length under 8) are final: close the connection. The frame starts at an
  // address aligned to 8 bytes (it is moved where it does not), so that FlatBuffers may verify it.
  Result<std::optional<SharedBytes>> next();

  // What was received and not handed out, for another reader to go on with; nothing is left here.
  SharedBytes take_rest();

  void set_max_frame_bytes(std::size_t bytes) { max_frame_bytes_ = bytes; }
  std::size_t buffered_bytes() const;  // received, not yet handed out
  ByteSpan buffered() const { return slab_.span().subspan(begin_, buffered_bytes()); }
  std::size_t charged_bytes() const;  // capacity this reader holds
  // Returns the size of the next frame, or that of a length prefix if the size is not known yet.
  std::size_t frame_bytes() const;

  // Frees the capacity that the buffered bytes do not need.
  void shrink();

 private:
  void make_room(std::size_t wanted_bytes);
  std::size_t next_length() const;

  Framing framing_;
  std::size_t max_frame_bytes_, slab_bytes_;
  std::size_t next_slab_bytes_;        // size of the next slab: small while little arrives
  unsigned small_receives_ = 0;        // in a row
  std::size_t large_frame_bytes_ = 0;  // of a late one; fades by the smaller ones since
  SharedBytes slab_;
  std::size_t begin_ = 0, end_ = 0;
};

}  // namespace andyx::frame
