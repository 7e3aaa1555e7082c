// Random events against the rules of a queue with key order and small limits. The model knows only
// which jobs are finished and who holds them. ANDYX_SEED repeats a run.
#include <algorithm>
#include <random>

#include "tests/seed.h"
#include "tests/server/core/subscription/job_fixture.h"

namespace andyx::server {
namespace {

class JobModel {
 public:
  JobModel(JobFixture::Terms terms, std::uint64_t seed) : f_(terms), random_(seed) {
    for (StreamId stream = 1; stream <= kStreams; ++stream) attach(stream);
  }

  void step() {
    const std::uint64_t event = pick(100);
    if (event < 8) return append();
    if (event < 50) return respond();
    if (event < 62) return f_.commit();
    if (event < 70) return f_.pass_time(static_cast<TimeUs>(pick(400)) * 1'000);
    if (event < 76) return static_cast<void>(f_.admit_due());
    if (event < 98) return static_cast<void>(take_next());
    event == 98 ? fail_over() : check_idle();
  }

  void drain() {
    for (int round = 0;
         round < 5'000 && std::ranges::count(states_, false, &State::is_finished) > 0; ++round) {
      pump();
      for (Offset offset = 0; offset < states_.size(); ++offset)
        if (states_[offset].holder != 0) respond(offset, Kind::acknowledge);
      f_.pass_time(JobFixture::kSecondUs);
    }
    REQUIRE(std::ranges::count(states_, false, &State::is_finished) == 0);
    REQUIRE(f_.core.oldest_unanswered() == states_.size());
  }

  std::uint64_t deferred = 0, matured = 0, claimed = 0;

 private:
  static constexpr StreamId kStreams = 3;
  struct State {
    bool is_finished = false, was_passed = false;
    StreamId holder = 0;
    std::uint64_t delivery = 0;
  };

  std::uint64_t pick(std::uint64_t below) { return random_() % below; }
  bool is_queue() const { return f_.terms.mode == KeyOrder::Mode::kQueue; }
  bool is_worker(StreamId stream) const { return stream < kStreams || !is_queue(); }
  bool shares_key(Offset a, Offset b) const {
    return a != b && f_.jobs[a].key != 0 && f_.jobs[a].key == f_.jobs[b].key;
  }

  void attach(StreamId stream) {
    std::vector<Offset> running;
    for (Offset offset = 0; offset < states_.size(); ++offset) {
      if (states_[offset].holder != stream) continue;
      // The lock of a share member ends with its main. The plain consumer has only prefetched.
      if (is_queue() && is_worker(stream))
        running.push_back(offset);
      else
        states_[offset].holder = 0;
    }
    REQUIRE(f_.attach(stream, 1'000'000, is_worker(stream), running).lost_claims.empty());
    claimed += running.size();
  }

  void append() {
    if (std::ranges::count(states_, false, &State::is_finished) > 120) return;
    std::vector<JobFixture::Job> added(1 + pick(12));
    for (JobFixture::Job& job : added) {
      job.key = static_cast<std::uint32_t>(pick(2) == 0 ? 1 : pick(8));
      if (pick(5) == 0)
        job.due_us = f_.now.wall_us + static_cast<TimeUs>(1 + pick(3 * JobFixture::kSecondUs));
    }
    f_.append(added);
    states_.resize(f_.jobs.size());
  }

  // A plain consumer responds to the jobs of a key in the order of their delivery.
  void respond() {
    Offset chosen = kNoOffset;
    for (Offset offset = 0, seen = 0; offset < states_.size(); ++offset)
      if (states_[offset].holder != 0 && pick(++seen) == 0) chosen = offset;
    if (chosen == kNoOffset) return;
    for (Offset other = 0; other < states_.size(); ++other)
      if (shares_key(chosen, other) && states_[other].holder != 0 &&
          states_[other].delivery < states_[chosen].delivery)
        chosen = other;
    respond(chosen, pick(5) == 0 ? Kind::unacknowledge : Kind::acknowledge);
  }

  void respond(Offset offset, Kind kind) {
    REQUIRE(f_.answer(std::exchange(states_[offset].holder, 0), offset, kind) == ErrorCode::kOk);
    states_[offset].is_finished = kind == Kind::acknowledge;
    for (const auto& taken : f_.core.taken_back()) {
      REQUIRE_FALSE(is_worker(taken.stream));
      states_[taken.range.first].holder = 0;
    }
  }

  void fail_over() {
    f_.commit();
    f_.fail_over();
    for (StreamId stream = 1; stream <= kStreams; ++stream) attach(stream);
  }

  bool take_next() {
    for (Offset offset = 0; offset < states_.size(); ++offset) {
      State& state = states_[offset];
      if (state.holder != 0)
        REQUIRE(f_.answer(state.holder, offset, Kind::extend) == ErrorCode::kOk);
    }
    Delivered out;
    if (!f_.take_next(out)) return false;
    for (Offset offset = 0; offset < states_.size(); ++offset) {
      State& state = states_[offset];
      if (!state.is_finished && f_.core.next_unanswered(offset) != offset) state.was_passed = true;
    }
    std::vector<std::pair<Offset, StreamId>> delivered;
    for (const auto& range : out)
      for (Offset offset = range.first; offset <= range.last; ++offset)
        delivered.emplace_back(offset, range.stream);
    for (const auto& [offset, stream] : delivered) check_delivery(offset, stream);
    const SubscriptionCore::Stats stats = f_.core.stats();
    REQUIRE(stats.set_aside - stats.deferred <= f_.terms.limits.look_ahead);
    deferred = std::max(deferred, stats.deferred);
    return true;
  }

  void check_delivery(Offset offset, StreamId stream) {
    CAPTURE(offset);
    State& job = states_[offset];
    REQUIRE((!job.is_finished && job.holder == 0 && f_.jobs[offset].due_us <= f_.now.wall_us));
    for (Offset other = 0; other < states_.size(); ++other) {
      const State& rival = states_[other];
      if (!shares_key(offset, other) || rival.is_finished) continue;
      CAPTURE(other);
      if (rival.holder != 0) {
        REQUIRE((rival.holder == stream && !is_worker(stream)));
        continue;
      }
      if (f_.jobs[other].due_us == 0 && !job.was_passed) REQUIRE(other > offset);
      if (job.was_passed && rival.was_passed)
        REQUIRE(f_.jobs[other].due_us >= f_.jobs[offset].due_us);
    }
    job.holder = stream;
    job.delivery = ++deliveries_;
    matured += job.was_passed ? 1 : 0;
  }

  void pump() {
    f_.commit();
    for (int wants = 0; take_next() || f_.admit_due(); ++wants) REQUIRE(wants < 100'000);
  }

  // All streams have room, so after a few seconds every key with a due job has one in flight.
  void check_idle() {
    for (int seconds = 0; seconds < 6; ++seconds) {
      f_.pass_time(JobFixture::kSecondUs);
      pump();
    }
    if (!f_.core.reached_limit().empty()) return;
    for (Offset offset = 0; offset < states_.size(); ++offset) {
      if (states_[offset].is_finished || f_.jobs[offset].due_us > f_.now.wall_us) continue;
      bool is_busy = states_[offset].holder != 0;
      for (Offset other = 0; other < states_.size(); ++other)
        is_busy = is_busy || (shares_key(offset, other) && states_[other].holder != 0);
      CAPTURE(offset);
      REQUIRE(is_busy);
    }
  }

  JobFixture f_;
  std::mt19937_64 random_;
  std::vector<State> states_;
  std::uint64_t deliveries_ = 0;
};

TEST_CASE("a queue with key order and small limits follows its rules through random events") {
  const std::uint64_t seed = andyx::test::printed_seed();
  std::mt19937_64 random(seed);
  const auto draw = [&] { return static_cast<std::uint32_t>(2 + (random() % 49)); };
  std::uint64_t deferred = 0, matured = 0, claimed = 0;
  for (int run = 0; run < 24; ++run) {
    CAPTURE(run);
    JobFixture::Terms terms{
        .mode = run % 2 == 0 ? KeyOrder::Mode::kQueue : KeyOrder::Mode::kExclusive,
        .limits = {.look_ahead = draw(), .ready_due = draw()}};
    if (run % 3 == 0) terms.limits = {draw(), draw(), draw(), draw()};
    JobModel model(terms, random());
    for (int step = 0; step < 500; ++step) model.step();
    model.drain();
    deferred += model.deferred;
    matured += model.matured;
    claimed += model.claimed;
  }
  CHECK((deferred > 100 && matured > 100 && claimed > 20));
}

}  // namespace
}  // namespace andyx::server
