// Building record batches on the producer's side (clients, and the server's internal logs). One
// thread.
#pragma once

#include <optional>
#include <span>
#include <string_view>
#include <vector>

#include "protocol/base/error.h"
#include "protocol/base/ids.h"
#include "protocol/base/shared_bytes.h"
#include "protocol/batch/batch_format.h"
#include "protocol/batch/batch_reader.h"

namespace andyx::batch {

struct RecordInput {
  std::optional<std::string_view> key;
  std::string_view payload;  // may be kNull, as may the values of headers
  std::span<const RecordHeader> headers;
  TimeUs time_us = 0;
  TimeUs deliver_at_us = 0;           // 0: at once
  std::uint64_t message_id_hash = 0;  // of hash_message_id(); 0: none
};

struct ProducerStamp {
  ProducerId producer_id = 0;
  std::uint32_t producer_epoch = 0;
  std::uint64_t sequence = 0;
};

class BatchBuilder {
 public:
  explicit BatchBuilder(Compression compression = Compression::kNone);

  // kMessageTooLarge when the message alone is over kMaxMessageBytes, kBadArgument for header
  // limits, kLimitReached when it does not fit into this batch any more (then build() and add
  // again).
  Status add(const RecordInput& record);
  // The same at a fraction of the cost, for a message of nothing but these. By how much
  // size_bytes() has grown. 0: it is not added, and add() has to see to it: the first one, one that
  // is unlike those before it, or one for which room has to be made.
  std::size_t add_plain(const std::optional<std::string_view>& key, std::string_view payload,
                        TimeUs time_us);

  std::uint32_t count() const { return static_cast<std::uint32_t>(positions_.size()); }
  bool empty() const { return count() == 0; }
  // Of the batch, were it built now without compression.
  std::size_t size_bytes() const { return head_bytes_ + body_used_; }

  // The finished batch; the builder is empty again and keeps its capacity. The body is left
  // uncompressed when compression does not make it smaller. Asserts !empty().
  SharedBytes build(const ProducerStamp& stamp);

 private:
  Status check_limits(const RecordInput& record, std::size_t message_bytes) const;
  std::uint8_t* reserve(std::size_t size_bytes);
  void put_entries(std::uint8_t* out) const;
  void restart();

  Compression compression_;
  std::vector<std::uint8_t>
      body_;  // only the first body_used_ bytes count: growing it zeroes, once
  std::size_t body_used_ = 0;
  std::size_t plain_until_ = 0;            // of body_used_: so far add_plain() cannot break a limit
  std::size_t head_bytes_ = kHeaderBytes;  // header and table
  std::vector<std::uint32_t> positions_;
  std::vector<std::uint32_t> key_hashes_;   // empty until one record has a key
  std::vector<TimeUs> deliver_at_;          // empty until one record has a time
  std::vector<std::uint64_t> message_ids_;  // empty until one record has an id
  TimeUs first_time_us_ = 0, last_time_us_ = 0;
  bool has_nulls_ = false;
};

}  // namespace andyx::batch
