// AdaptivePrefetch with a simulated network, and a worker that follows docs/protocol.md.
#include <doctest/doctest.h>

#include <deque>

#include "server/core/subscription/pacing.h"

namespace andyx::server {
namespace {

class SimulatedWorker {
 public:
  struct Outcome {
    double busy = 0;  // the share of the time in which it worked; an unlimited prefetch gives 1
    std::uint64_t max_buffered = 0;
  };

  Outcome run(TimeUs seconds, TimeUs round_trip_ms, TimeUs job_us) {
    Outcome outcome;
    const TimeUs duration_us = seconds * 1'000'000, one_way_us = round_trip_ms * 500;
    for (const TimeUs end_us = now_us_ + duration_us; now_us_ < end_us; now_us_ += kStepUs) {
      serve(one_way_us);
      const auto jobs = static_cast<TimeUs>(work(one_way_us, job_us));
      outcome.busy += static_cast<double>(jobs * job_us) / static_cast<double>(duration_us);
      outcome.max_buffered = std::max(outcome.max_buffered, buffered_);
    }
    return outcome;
  }

 private:
  static constexpr TimeUs kStepUs = 500, kGiveBackUs = 200'000;
  struct Frame {
    TimeUs arrives_us = 0;
    std::uint64_t messages = 0;
    bool gives_back = false;
  };

  bool has_arrived(const std::deque<Frame>& frames) const {
    return !frames.empty() && frames.front().arrives_us <= now_us_;
  }

  void serve(TimeUs one_way_us) {
    for (; has_arrived(to_server_); to_server_.pop_front()) {
      if (to_server_.front().gives_back)
        prefetch_.given_back(to_server_.front().messages);
      else
        prefetch_.taken(to_server_.front().messages, now_us_);
    }
    if (const std::uint64_t room = prefetch_.room(); room > 0) {
      prefetch_.delivered(room, now_us_);
      to_worker_.push_back({now_us_ + one_way_us, room});
    }
  }

  // Returns the number of jobs that start in this step.
  std::uint64_t work(TimeUs one_way_us, TimeUs job_us) {
    for (; has_arrived(to_worker_); to_worker_.pop_front()) {
      buffer_.push_back(to_worker_.front());
      buffered_ += buffer_.back().messages;
    }
    if (!buffer_.empty() && now_us_ - buffer_.front().arrives_us >= kGiveBackUs) {
      to_server_.push_back({now_us_ + one_way_us, buffered_, true});
      withheld_ += std::exchange(buffered_, 0);
      buffer_.clear();
    }
    if (now_us_ < busy_until_us_) return 0;
    if (buffered_ == 0) credit_ += std::exchange(withheld_, 0);
    const std::uint64_t jobs =
        take(static_cast<std::uint64_t>(std::max<TimeUs>(kStepUs / job_us, 1)));
    busy_until_us_ = now_us_ + static_cast<TimeUs>(jobs) * job_us;
    credit_ += jobs;
    if (credit_ > 0 && credit_ >= buffered_)
      to_server_.push_back({now_us_ + one_way_us, std::exchange(credit_, 0)});
    return jobs;
  }

  std::uint64_t take(std::uint64_t wanted) {
    const std::uint64_t jobs = std::min(wanted, buffered_);
    buffered_ -= jobs;
    for (std::uint64_t left = jobs; left > 0;) {
      const std::uint64_t part = std::min(left, buffer_.front().messages);
      left -= part;
      buffer_.front().messages -= part;
      if (buffer_.front().messages == 0) buffer_.pop_front();
    }
    return jobs;
  }

  AdaptivePrefetch prefetch_;
  TimeUs now_us_ = 1'000'000, busy_until_us_ = 0;
  std::deque<Frame> to_worker_, to_server_, buffer_;
  std::uint64_t buffered_ = 0, credit_ = 0, withheld_ = 0;
};

TEST_CASE("the adaptive prefetch keeps a worker busy at every round trip") {
  for (const TimeUs round_trip_ms : {1, 30, 60, 140, 200}) {
    for (const TimeUs job_us : {2, 100, 5'000, 30'000, 100'000, 150'000, 250'000, 450'000}) {
      CAPTURE(round_trip_ms);
      CAPTURE(job_us);
      SimulatedWorker simulated;
      simulated.run(6, round_trip_ms, job_us);
      CHECK(simulated.run(30, round_trip_ms, job_us).busy > 0.6);
    }
  }
}

TEST_CASE("a worker with long jobs holds one waiting job at every round trip") {
  for (const TimeUs round_trip_ms : {1, 60, 200}) {
    for (const TimeUs job_us : {500'000, 3'000'000}) {
      CAPTURE(round_trip_ms);
      CAPTURE(job_us);
      SimulatedWorker simulated;
      CHECK(simulated.run(30, round_trip_ms, job_us).max_buffered == 1);
      // The same holds soon after a series of short jobs.
      simulated.run(6, round_trip_ms, 100);
      simulated.run(10, round_trip_ms, job_us);
      CHECK(simulated.run(30, round_trip_ms, job_us).max_buffered == 1);
    }
  }
}

TEST_CASE("the adaptive prefetch follows a round trip that changes") {
  SimulatedWorker simulated;
  for (const TimeUs round_trip_ms : {1, 200, 1, 60, 200}) {
    CAPTURE(round_trip_ms);
    simulated.run(15, round_trip_ms, 1'000);
    const auto outcome = simulated.run(10, round_trip_ms, 1'000);
    CHECK(outcome.busy > 0.6);
    CHECK(std::cmp_less(outcome.max_buffered, round_trip_ms + 150));
  }
}

}  // namespace
}  // namespace andyx::server
