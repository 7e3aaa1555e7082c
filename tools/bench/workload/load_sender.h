// Sends the messages of one or more producers, in turn, at a rate or as fast as it can. One thread
// calls run(). Any thread may change the rate, stop it or read the counts.
#pragma once

#include <atomic>
#include <cstdint>
#include <future>
#include <limits>
#include <memory>
#include <optional>
#include <vector>

#include "tools/bench/workload/load_producer.h"

namespace andyx::bench {

class LoadSender {
 public:
  static constexpr double kClosedLoop = 1e300;  // the next one as soon as the client takes it

  // The sender ends after `messages` or `seconds`, whichever comes first, or after an error.
  struct Work {
    std::uint64_t messages = std::numeric_limits<std::uint64_t>::max();
    double seconds = std::numeric_limits<double>::infinity();
    std::uint64_t burst = 1;      // At a rate, this many messages are due together.
    bool one_at_a_time = false;   // The acknowledgement of a message sends the next one.
    bool measures_delay = false;  // See delay().
  };

  explicit LoadSender(const Work& work) : work_(work) {}

  // Before run().
  void add(std::unique_ptr<LoadProducer> producer) { producers_.push_back(std::move(producer)); }
  // Sends, and then waits until every message has a response. Call it once.
  void run();
  // Messages/s from now on; what was due before is forgotten. 0, the initial rate: none.
  void set_rate(double rate);
  void stop() { stopped_ = true; }

  const std::vector<std::unique_ptr<LoadProducer>>& producers() const { return producers_; }
  std::uint64_t sent() const { return sent_.load(std::memory_order_relaxed); }
  std::uint64_t started_ns() const { return started_ns_; }  // after run()
  // From when a message was due to when it was handed to the client.
  Recorder& delay() { return delay_; }
  std::optional<Error> error() const;

 private:
  bool has_more() const;
  bool has_time(std::uint64_t now_ns) const;
  Status send_until_the_end();
  Status send_until_the_rate_changes();
  Status send_one_at_a_time();

  Work work_;
  std::size_t turn_ = 0;
  std::uint64_t started_ns_ = 0;
  std::atomic<double> rate_ = 0;
  std::atomic<std::uint32_t> generation_ = 0;  // of the rate
  std::atomic<bool> stopped_ = false;
  std::atomic<std::uint64_t> sent_ = 0;
  std::promise<Status> last_one_;  // with one_at_a_time
  Recorder delay_;
  FirstError error_;
  std::vector<std::unique_ptr<LoadProducer>> producers_;  // last: their callbacks use the above
};

}  // namespace andyx::bench
