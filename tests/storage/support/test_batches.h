// Batches with known contents, and observers that can be waited for.
#pragma once

#include <condition_variable>
#include <cstdlib>
#include <functional>
#include <map>
#include <mutex>
#include <string>
#include <vector>

#include "protocol/batch/batch_builder.h"
#include "protocol/batch/batch_reader.h"
#include "storage/storage_shard.h"
#include "tests/integration/support/temp_dir.h"

namespace andyx::storage::test {

using andyx::test::files_in;
using andyx::test::flip_bit;
using andyx::test::overwrite;
using andyx::test::read_file;
using andyx::test::TempDir;

// The payload of one record says where it belongs, and is as long as asked.
inline std::string payload_at(LogId log, Offset offset, std::size_t bytes) {
  std::string text = "log " + std::to_string(log) + " offset " + std::to_string(offset) + " ";
  std::uint64_t state = (std::uint64_t{log} << 32) ^ offset ^ 0x9E3779B97F4A7C15ull;
  const std::size_t prefix_bytes = text.size();
  if (bytes > prefix_bytes) text.resize(bytes);
  // Without optimization, push_back() would take half of the time of the storage tests.
  for (char *at = text.data() + prefix_bytes, *end = text.data() + text.size(); at != end; ++at) {
    state = state * 6364136223846793005ull + 1442695040888963407ull;
    *at = static_cast<char>('a' + (state >> 60));
  }
  return text;
}

struct BatchShape {
  std::uint32_t count = 1;
  std::size_t payload_bytes = 20;
  MainEpoch epoch = 1;
  TimeUs append_time_us = 1'000;
};

inline SharedBytes make_batch(LogId log, Offset base, const BatchShape& shape = {}) {
  batch::BatchBuilder builder;
  for (std::uint32_t i = 0; i < shape.count; ++i) {
    const std::string payload = payload_at(log, base + i, shape.payload_bytes);
    if (!builder.add({.payload = payload, .time_us = 1})) std::abort();
  }
  SharedBytes bytes = builder.build({});
  batch::patch_server_fields(bytes.mutable_data(), shape.epoch, base, shape.append_time_us);
  return bytes;
}

// Whether `bytes` are the batch that make_batch gives for its offsets.
inline bool is_expected(LogId log, const SharedBytes& bytes, std::size_t payload_bytes) {
  auto reader = batch::BatchReader::open(bytes.span());
  if (!reader) return false;
  batch::Record record;
  for (std::uint32_t i = 0; i < reader->count(); ++i) {
    if (!reader->read(i, record) ||
        record.payload != payload_at(log, record.offset, payload_bytes)) {
      return false;
    }
  }
  return true;
}

// Remembers results in the order of their arrival.
class Recorder final : public WriteObserver {
 public:
  void on_written(std::vector<WriteResult> results) override {
    const std::lock_guard lock(mutex_);
    for (const WriteResult& result : results) results_.push_back(result);
    arrived_.notify_all();
  }

  // Waits for so many results in all.
  std::vector<WriteResult> wait(std::size_t count) {
    std::unique_lock lock(mutex_);
    arrived_.wait(lock, [&] { return results_.size() >= count; });
    return results_;
  }
  std::vector<WriteResult> results() {
    const std::lock_guard lock(mutex_);
    return results_;
  }

 private:
  std::mutex mutex_;
  std::condition_variable arrived_;
  std::vector<WriteResult> results_;
};

// Submits one group and waits for its result.
inline ErrorCode write(StorageShard& shard, WriteGroup group) {
  Recorder recorder;
  if (Status submitted = shard.submit(std::move(group), recorder); !submitted) {
    return submitted.error().code;
  }
  return recorder.wait(1).front().error;
}

inline ErrorCode append(StorageShard& shard, LogId log, Offset base, const BatchShape& shape = {}) {
  WriteGroup group;
  group.appends.push_back({log, make_batch(log, base, shape)});
  return write(shard, std::move(group));
}

// Reads a log to its end; checks offsets and contents. The offset reached, or the error.
inline Result<Offset> read_all(StorageShard& shard, LogId log, Offset from,
                               std::size_t payload_bytes) {
  for (;;) {
    auto batches = shard.read(log, from, 64 << 10);
    if (!batches) return std::unexpected(batches.error());
    if (batches->empty()) return from;
    for (const SharedBytes& bytes : *batches) {
      const auto header = batch::read_header(bytes.span());
      if (!header || header->base_offset > from || header->end_offset() <= from) {
        return fail(ErrorCode::kInternal, "not the batch that was asked for");
      }
      if (!is_expected(log, bytes, payload_bytes)) {
        return fail(ErrorCode::kInternal, "other contents at offset " + std::to_string(from));
      }
      from = header->end_offset();
    }
  }
}

}  // namespace andyx::storage::test
