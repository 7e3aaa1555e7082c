// How much a producer has under way: enough to keep the server busy, and not more, since messages
// only wait for it. That is what is answered within a short time at the highest rate of late. Where
// even a single batch takes long (other nodes far away, a slow disk), the time is a few times that.
// While answers take less than half of it, the window doubles with each round trip.
//
// How long a single batch takes can only be seen while little is under way: for a moment every few
// seconds the window is small. All producers take the same moments of the wall clock: else each
// would take the queue of the others for the server's own time, and add to it.
//
// What is stuck does not count as under way: the main of one partition may be away, and the others
// go on. Where connections hold and later batches are not answered either, the server is more
// likely busy than away.
//
// Times are microseconds of a steady clock. Pure; one thread at a time.
#pragma once

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>

namespace andyx::client {

class SendWindow {
 public:
  static constexpr std::int64_t kShortestUs = 10'000;  // of waiting that is no harm

  // `wall_ahead_us`: the wall clock less the steady one.
  explicit SendWindow(std::size_t least_bytes, std::int64_t wall_ahead_us = 0)
      : least_bytes_(least_bytes), wall_ahead_us_(wall_ahead_us) {}

  std::size_t bytes() const { return bytes_; }
  std::size_t under_way_bytes() const { return under_way_bytes_; }
  bool has_room() const { return under_way_bytes_ < bytes_; }
  // Returns whether a round trip is so long that the limit on batches in flight limits the rate.
  bool is_distant() const { return single_us_ >= 2 * kShortestUs; }

  void sealed(std::size_t bytes, std::int64_t now_us);
  void answered(std::size_t bytes, std::int64_t sealed_us, std::int64_t now_us);
  void pass(std::int64_t now_us);          // while it has no room, from time to time
  void main_is_away(std::int64_t now_us);  // of something that is under way
  // Of what has had no answer since then.
  bool is_stuck(std::int64_t since_us, std::int64_t now_us) const;

 private:
  void measure(std::int64_t now_us);
  void probe(std::int64_t sealed_us, std::int64_t took_us, std::int64_t now_us);
  void plan_probe(std::int64_t now_us);
  void resize();
  std::int64_t aim_us() const;
  std::size_t& under_way_since(std::int64_t slot) {
    return under_way_[static_cast<std::size_t>(slot) % under_way_.size()];
  }

  const std::size_t least_bytes_;
  const std::int64_t wall_ahead_us_;
  std::size_t bytes_ = least_bytes_;

  // What is under way by when it was sealed, in slots of time: of [oldest_, newest_].
  std::array<std::size_t, 256> under_way_{};
  std::int64_t oldest_ = 0, newest_ = 0;
  std::size_t under_way_bytes_ = 0;
  std::int64_t overtaken_us_ = 0;  // what is older and unanswered is not just in a queue

  std::int64_t measured_from_us_ = 0;
  std::size_t measured_bytes_ = 0, most_under_way_bytes_ = 0;  // since then
  bool met_aim_ = false;                                       // any batch since then
  std::array<double, 8> rates_{};  // bytes for each microsecond, of the last measurements
  std::size_t next_rate_ = 0;

  std::int64_t single_us_ = 0;  // the least that a batch has taken
  std::int64_t probe_us_ = 0;   // when the next one begins, or this one has begun
  int to_probe_ = 0;            // batches that are still to be seen
  std::int64_t probed_us_ = 0;  // the least that these have taken
};

}  // namespace andyx::client
