// For each idempotent producer and partition, the first batch that a connection has sent and that
// is not known to be stored.
//
// A partition accepts any sequence from a producer that it does not know. If it rejected the
// producer's first batch and accepted the second one, which was already on its way, the first could
// never be stored in order. This table recognizes such a second batch.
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

  // Records a batch that has arrived. Returns true if it may overtake an earlier one.
  bool arrived(const Stream& stream, Position position) {
    overflowed_ = overflowed_ || first_.size() >= kMaxStreams;
    if (overflowed_) return true;
    Position& first = first_.try_emplace(stream, position).first->second;
    if (first.epoch != position.epoch) first = position;
    return first.sequence != position.sequence;
  }

  // Records that a batch has been stored, so that its partition knows the producer.
  void stored(const Stream& stream) { first_.erase(stream); }

 private:
  static constexpr std::size_t kMaxStreams = 20'000;

  std::map<Stream, Position> first_;
  bool overflowed_ = false;
};

}  // namespace andyx::server::kafka
