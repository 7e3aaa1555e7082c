// Reading and checking record batches. Views: they borrow the bytes. Any thread.
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>
#include <vector>

#include "protocol/base/error.h"
#include "protocol/base/ids.h"
#include "protocol/base/shared_bytes.h"
#include "protocol/batch/batch_format.h"

namespace andyx::batch {

namespace detail {
inline constexpr char kNullMark[2] = {};
}  // namespace detail

// A null payload or header value, as Kafka has them. It is an empty view that is recognized by its
// address, so it stays null when the view is copied, and is empty for code that does not ask.
inline constexpr std::string_view kNull{&detail::kNullMark[1], 0};
inline bool is_null(std::string_view bytes) { return bytes.data() == kNull.data(); }

struct Header {
  MainEpoch main_epoch = 0;
  Offset base_offset = 0;
  TimeUs append_time_us = 0;
  std::uint64_t checksum = 0;
  std::uint32_t size_bytes = 0;
  std::uint32_t count = 0;
  Compression compression = Compression::kNone;
  std::uint8_t flags = 0;
  Kind kind = Kind::kNative;
  std::uint32_t body_bytes = 0;
  ProducerId producer_id = 0;
  std::uint64_t sequence = 0;
  std::uint32_t producer_epoch = 0;
  TimeUs first_time_us = 0;
  TimeUs last_time_us = 0;
  std::uint32_t removed = 0;      // offsets of `count` that have no record; 0 in version 1
  std::uint32_t transaction = 0;  // its number, in a transactional Kafka batch

  // Its messages are gone: it has neither table nor body.
  bool lost() const { return (flags & kFlagLost) != 0; }
  bool is_kafka() const { return kind == Kind::kKafka; }
  bool is_gap() const { return kind == Kind::kGap; }
  bool is_marker() const { return kind == Kind::kMarker; }
  bool is_abort_marker() const { return (flags & kFlagAborted) != 0; }
  // Returns true for the batches and the marker of a transaction.
  bool is_transactional() const { return (flags & kFlagTransactional) != 0; }
  // Returns the number of messages, which is 0 for lost batches, gaps and markers.
  std::uint32_t records() const { return lost() ? 0 : count - removed; }
  // Returns true if the batch tells a Kafka consumer nothing but that its offsets have passed.
  bool is_filler() const { return records() == 0 && !is_marker(); }
  bool has_nulls() const { return (flags & kFlagNulls) != 0; }
  Offset last_offset() const { return base_offset + count - 1; }
  Offset end_offset() const { return base_offset + count; }
};

// Reads the header and checks the cheap things: version, sizes against bytes.size() (which must be
// at least size_bytes; more may follow), zeros, count, table inside the batch. kBadBatch otherwise.
// Accepts both versions; what looks at records below accepts only version 1, unless it says so.
Result<Header> read_header(ByteSpan bytes);

// Checksum of a whole batch (bytes.size() == size_bytes) against its header. kBadChecksum
// otherwise.
Status verify_checksum(ByteSpan batch, const Header& header);

// Everything a server checks before it accepts a batch of a client: header, exact size, checksum,
// table, that nothing in it is lost, the body decompressed and every record's structure and limits.
// kBadBatch, kBadChecksum, kDecompressionFailed or kMessageTooLarge. Uses a thread-local scratch
// buffer for compressed bodies (bounded by kMaxBatchBytes); allocates nothing else.
Result<Header> verify_batch(ByteSpan batch);

// Key, headers and payload of the largest message of a batch that verify_batch has accepted: for
// servers with a limit below kMaxMessageBytes.
std::size_t largest_message_bytes(ByteSpan batch, const Header& header);

// The server's fields, in place. `batch` starts at the batch's first byte.
void patch_server_fields(std::uint8_t* batch, MainEpoch epoch, Offset base_offset,
                         TimeUs append_time_us);

struct TableEntry {
  std::uint32_t position;
  std::uint32_t key_hash;  // 0: without a key
};
TableEntry table_entry(ByteSpan batch, std::uint32_t index);  // no checks: after verify_batch
// These accept any stored batch. `index` is relative to the base offset, and the result is 0 if the
// batch has no record there.
TimeUs deliver_at_us(ByteSpan batch, std::uint32_t index);           // 0: at once
std::uint64_t message_id_hash(ByteSpan batch, std::uint32_t index);  // 0: none

struct RecordHeader {
  std::string_view name, value;  // the value may be kNull
};

// One decoded message: views into the batch, or into the reader's decompressed body.
struct Record {
  Offset offset = 0;
  TimeUs time_us = 0;
  TimeUs append_time_us = 0;
  TimeUs deliver_at_us = 0;
  std::uint64_t message_id_hash = 0;  // 0: without an id
  std::optional<std::string_view> key;
  std::string_view payload;           // may be kNull
  std::vector<RecordHeader> headers;  // reused between calls of BatchReader::next
};

// Iterates over the records of one verified or untrusted batch; checks bounds as it goes.
class BatchReader {
 public:
  // Checks header and checksum and decompresses the body (kept inside the reader).
  static Result<BatchReader> open(ByteSpan batch);
  // The same, but for the body: read() needs unpack() first. A few bytes may become megabytes, so
  // who has many batches unpacks one at a time.
  static Result<BatchReader> open_packed(ByteSpan batch);
  Status unpack();  // kDecompressionFailed; nothing to do where it is not compressed
  void pack();      // gives the memory back; views into the body end

  // The views lead into the reader itself: it moves, but is not copied.
  BatchReader(BatchReader&&) = default;
  BatchReader& operator=(BatchReader&&) = default;

  const Header& header() const { return header_; }
  ByteSpan bytes() const { return batch_; }
  ByteSpan body() const { return body_; }  // not compressed; empty while it is packed
  std::uint32_t count() const { return header_.lost() ? 0 : header_.count; }
  // Record `index` < count(), in O(1). Overwrites `record`, reusing its vector.
  Status read(std::uint32_t index, Record& record) const;

 private:
  BatchReader() = default;

  Header header_;
  ByteSpan batch_;
  ByteSpan body_;
  std::vector<std::uint8_t> decompressed_;
};

// Splits `bytes`, a run of whole batches one after the other, into views. kBadBatch on a torn end.
Result<std::vector<ByteSpan>> split_batches(ByteSpan bytes);

}  // namespace andyx::batch
