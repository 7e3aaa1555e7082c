// The compact encoding of a ProducerTable. A delta has its range, the ids of the forgotten
// producers, the changed producers in the order of use, and the changed transactions. A full
// snapshot is the delta from an empty table.
#include <algorithm>
#include <iterator>
#include <span>

#include "protocol/base/limits.h"
#include "server/core/partition/producer_table.h"
#include "server/core/partition/snapshot_numbers.h"

namespace andyx::server {
namespace {

constexpr std::uint8_t kDeltaVersion = 4;  // follows the versions of ProducerTable::encode()

// A producer's flags share one byte with the number of its new batches.
constexpr std::uint64_t kDeltaBatchCount = 15;
constexpr std::uint64_t kDeltaKeepsBatches = 16;  // its earlier batches are still remembered
constexpr std::uint64_t kDeltaKafka = 32;
constexpr std::uint64_t kDeltaExplicit = 64;  // includes the fields that can usually be derived
static_assert(limits::kProducerBatchesRemembered <= kDeltaBatchCount);

std::uint64_t sequence_after(const ProducerBatch& stored, bool is_kafka) {
  return stored.sequence + (is_kafka ? stored.end_offset - stored.base_offset : 1);
}

ProducerTable::DeltaRange read_delta_range(SnapshotNumbers& in) {
  in.ok = in.next() == kDeltaVersion;
  const Offset to = in.next();
  return {.from = to - in.next(), .to = to, .changed_to = to - in.next()};
}

}  // namespace

// Writes or reads the producers of one delta.
struct ProducerTable::DeltaCodec {
  // Stores each number of a series as its difference from the previous one, modulo 2^64.
  struct NumberSeries {
    std::uint64_t last = 0;

    void put(std::vector<std::uint8_t>& out, std::uint64_t value) {
      put_number(out, batch::zigzag(static_cast<std::int64_t>(value - last)));
      last = value;
    }
    std::uint64_t next(SnapshotNumbers& in) {
      return last += static_cast<std::uint64_t>(batch::unzigzag(in.next()));
    }
  };

  Offset from = 0;
  NumberSeries offsets{from};
  NumberSeries times{};

  static bool is_derivable(const Producer& producer, std::span<const ProducerBatch> batches,
                           bool is_kafka) {
    if (batches.empty()) return false;
    std::uint64_t sequence = batches.front().sequence;
    for (const ProducerBatch& each : batches) {
      if (each.sequence != sequence || (is_kafka && each.content != 0)) return false;
      sequence = sequence_after(each, is_kafka);
    }
    return sequence == producer.next_sequence &&
           batches.back().append_time_us == producer.last_append_time_us;
  }

  void write(const Producer& producer, std::vector<std::uint8_t>& out) {
    const std::size_t remembered =
        std::min<std::size_t>(producer.batches.size(), limits::kProducerBatchesRemembered);
    auto batches = std::span(producer.batches).last(remembered);
    while (!batches.empty() && batches.front().end_offset <= from) batches = batches.subspan(1);
    const bool is_kafka = producer.next_sequence >= kFirstKafkaSequence;
    const bool is_explicit = !is_derivable(producer, batches, is_kafka);
    put_number(out, batches.size() | (batches.size() < remembered ? kDeltaKeepsBatches : 0) |
                        (is_kafka ? kDeltaKafka : 0) | (is_explicit ? kDeltaExplicit : 0));
    put_number(out, producer.epoch);
    NumberSeries sequences{is_kafka ? kFirstKafkaSequence : 0};
    for (const ProducerBatch& each : batches) {
      if (is_explicit || &each == batches.data()) sequences.put(out, each.sequence);
      offsets.put(out, each.base_offset);
      offsets.put(out, each.end_offset);
      times.put(out, static_cast<std::uint64_t>(each.append_time_us));
      if (is_explicit || !is_kafka) put_number(out, each.content);
    }
    if (!is_explicit) return;
    sequences.put(out, producer.next_sequence);
    times.put(out, static_cast<std::uint64_t>(producer.last_append_time_us));
  }

  void read(SnapshotNumbers& in, Producer& producer) {
    const std::uint64_t flags = in.next();
    const bool is_kafka = (flags & kDeltaKafka) != 0;
    const bool is_explicit = (flags & kDeltaExplicit) != 0;
    auto& batches = producer.batches;
    if ((flags & kDeltaKeepsBatches) == 0) batches.clear();
    producer.epoch = static_cast<std::uint32_t>(in.next());
    NumberSeries sequences{is_kafka ? kFirstKafkaSequence : 0};
    for (std::uint64_t i = 0; i < (flags & kDeltaBatchCount); ++i) {
      const ProducerBatch each{
          .sequence = is_explicit || i == 0 ? sequences.next(in) : producer.next_sequence,
          .base_offset = offsets.next(in),
          .end_offset = offsets.next(in),
          .append_time_us = static_cast<TimeUs>(times.next(in)),
          .content = static_cast<std::uint32_t>(is_explicit || !is_kafka ? in.next() : 0)};
      // The previous delta can end between the parts of a batch that compaction has split.
      if (!batches.empty() && batches.back().base_offset == each.base_offset) batches.pop_back();
      batches.push_back(each);
      producer.next_sequence = sequence_after(each, is_kafka);
      producer.last_append_time_us = each.append_time_us;
    }
    if (!is_explicit) return;
    producer.next_sequence = sequences.next(in);
    producer.last_append_time_us = static_cast<TimeUs>(times.next(in));
  }
};

std::vector<std::uint8_t> ProducerTable::take_delta(Offset end) {
  const Offset from = changes_ ? changes_->from : 0;
  std::vector<std::uint8_t> out{kDeltaVersion};
  put_number(out, end);
  put_number(out, end - from);
  put_number(out, end - std::min(changed_to_, end));

  DeltaCodec::NumberSeries ids;
  put_number(out, changes_ ? changes_->forgotten.size() : 0);
  auto first = by_use_.begin();
  if (changes_) {
    for (const ProducerId id : changes_->forgotten) ids.put(out, id);
    first = std::find_if(by_use_.rbegin(), by_use_.rend(), [&](ProducerId id) {
              return producers_.at(id).last_end_offset <= from;
            }).base();
  }
  put_number(out, static_cast<std::uint64_t>(std::distance(first, by_use_.end())));
  for (DeltaCodec codec{.from = from}; first != by_use_.end(); ++first) {
    ids.put(out, *first);
    codec.write(producers_.at(*first), out);
  }

  if (changes_) {
    for (const ProducerId id : changes_->transactional) transactions_.encode_producer(id, end, out);
  } else {
    transactions_.encode(end, out);
  }
  track_changes(end);
  return out;
}

std::optional<ProducerTable::DeltaRange> ProducerTable::delta_range(ByteSpan bytes) {
  SnapshotNumbers in{.at = bytes.data(), .end = bytes.data() + bytes.size()};
  const DeltaRange range = read_delta_range(in);
  return in.ok ? std::optional(range) : std::nullopt;
}

Status ProducerTable::apply_delta(ByteSpan bytes, Offset end) {
  SnapshotNumbers in{.at = bytes.data(), .end = bytes.data() + bytes.size()};
  const DeltaRange range = read_delta_range(in);
  durable_ = std::min(range.to, end);
  changed_to_ = range.changed_to;

  DeltaCodec::NumberSeries ids;
  for (std::uint64_t left = in.next(); left > 0 && in.ok; --left) {
    const auto found = producers_.find(ids.next(in));
    if (found != producers_.end()) forget(found->second.position);
  }
  DeltaCodec codec{.from = range.from};
  for (std::uint64_t left = in.next(); left > 0 && in.ok; --left) {
    Producer& producer = touch(ids.next(in));
    codec.read(in, producer);
    producer.last_end_offset = durable_;
    trim(producer);
  }
  if (!in.ok || changed_to_ > durable_)
    return fail(ErrorCode::kCorrupt, "invalid producer snapshot: a delta is malformed");
  return transactions_.apply({in.at, in.end}, durable_);
}

}  // namespace andyx::server
