// For each idempotent producer and partition, the first batch that a connection has sent and that
// is not known to be stored.
//
// A partition accepts any sequence from a producer that it does not know. If it rejected the
// producer's first batch and accepted the second one, which was already on its way, the first could
// never be stored in order. This table recognizes such a second batch.
//
// The first batch may have been stored through another connection in the meantime. An entry is
// therefore replaced if it is old, or if its topic has been recreated.
//
// Pure; the connection's loop.
#pragma once

#include <compare>
#include <cstddef>
#include <cstdint>
#include <map>

namespace andyx::server::kafka {

class UnconfirmedBatches {
 public:
  struct Stream {
    std::size_t topic = 0;  // a hash of its name or id, because the topic may not exist yet
    std::int32_t partition = 0;
    std::int64_t producer_id = 0;

    auto operator<=>(const Stream&) const = default;
  };
  struct Position {
    std::int16_t epoch = 0;
    std::int32_t sequence = 0;
  };

  // Records a batch that has arrived. Returns true if it may overtake an earlier one. `topic_id`
  // is 0 if the topic does not exist.
  bool arrived(const Stream& stream, Position position, std::uint64_t topic_id,
               std::uint64_t now_ms) {
    overflowed_ = overflowed_ || first_.size() >= kMaxStreams;
    if (overflowed_) return true;
    const Entry entry{position, topic_id, now_ms};
    Entry& first = first_.try_emplace(stream, entry).first->second;
    const bool recreated = first.topic_id != 0 && topic_id != 0 && first.topic_id != topic_id;
    const bool obsolete = recreated || first.position.epoch != position.epoch ||
                          now_ms - first.arrived_ms > kMaxAgeMs;
    if (!obsolete && first.position.sequence != position.sequence) return true;
    first = entry;
    return false;
  }

  // Records that a batch has been stored, so that its partition knows the producer.
  void stored(const Stream& stream) { first_.erase(stream); }

 private:
  struct Entry {
    Position position;
    std::uint64_t topic_id = 0;
    std::uint64_t arrived_ms = 0;  // of the latest attempt
  };

  static constexpr std::size_t kMaxStreams = 20'000;
  // A client that still has the batch retries it much sooner.
  static constexpr std::uint64_t kMaxAgeMs = 600'000;

  std::map<Stream, Entry> first_;
  bool overflowed_ = false;
};

}  // namespace andyx::server::kafka
