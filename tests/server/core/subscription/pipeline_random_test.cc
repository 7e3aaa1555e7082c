// A consumer that follows the protocol's rules for pipelined streams, against the core, with frames
// in transit, slow reads, consumer crashes and server crashes. ANDYX_SEED repeats a run.
#include <deque>
#include <random>

#include "tests/seed.h"
#include "tests/server/core/subscription/subscription_core_fixture.h"

namespace andyx::server {
namespace {

constexpr Offset kLogEnd = 1'500;
constexpr std::uint32_t kMaxDeliveries = 4;

class PipelineSimulation {
 public:
  explicit PipelineSimulation(std::uint64_t seed) : random_(seed) {
    core_.create(0);
    core_.open(0, kLogEnd, now_);
    make_durable();
    connect();
  }

  void run() {
    for (int step = 0; core_.floor() < kLogEnd; ++step) {
      REQUIRE(step < 1'000'000);
      const std::uint64_t dice = random_() % 1'000;
      if (dice < 400)
        work();
      else if (dice < 600)
        receive();
      else if (dice < 800)
        handle_answer();
      else if (dice < 930)
        deliver();
      else if (dice < 960)
        pass_time();
      else if (dice < 996)
        make_durable();
      else if (dice < 999)
        replace_consumer();
      else
        crash_server();
    }
    for (const Seen& seen : seen_) CHECK(seen.done);
  }

  std::uint64_t taken_back = 0, rejected = 0, max_in_flight = 0;

 private:
  struct Seen {
    bool done = false;  // the application has given a final answer, or the limit was reached
    bool rejected = false;
    std::uint32_t nacks = 0;
    std::uint32_t ends = 0;  // of streams while it was alone in flight
  };
  struct Answer {
    Kind kind{};
    Offset offset = 0;
  };
  struct Frame {
    enum class Is : std::uint8_t { kDeliver, kTakenBack, kDone } is{};
    OffsetRange range{};
  };

  void connect() {
    to_client_.clear();
    to_server_.clear();
    buffer_.clear();
    awaits_done_ = false;
    last_done_.reset();
    // Released clients take turns with pipelined ones.
    const auto attached = core_.attach(++stream_,
                                       {.attach_epoch = 1,
                                        .credit_bytes = 100'000'000,
                                        .credit_messages = 10'000'000,
                                        .max_deliveries = kMaxDeliveries,
                                        .inherit = true,
                                        .pipelined = random_() % 8 != 0},
                                       now_);
    REQUIRE(attached.has_value());
  }

  // The application takes one message and answers it.
  void work() {
    if (awaits_done_ || buffer_.empty()) return;
    const Offset offset = buffer_.front();
    buffer_.pop_front();
    for (Offset before = last_done_.value_or(0); before < offset; ++before)
      REQUIRE(seen_[before].done);
    if (last_done_) REQUIRE(offset > *last_done_);
    const std::uint64_t dice = random_() % 100;
    Kind kind = Kind::acknowledge;
    if (dice < 4 || offset % 100 == 7)
      kind = Kind::unacknowledge;
    else if (dice < 6)
      kind = Kind::give_back;
    else if (dice < 8)
      kind = Kind::dead_letter;
    to_server_.push_back({kind, offset});
    Seen& seen = seen_[offset];
    seen.nacks += kind == Kind::unacknowledge ? 1 : 0;
    seen.rejected |= kind == Kind::dead_letter;
    awaits_done_ = kind == Kind::unacknowledge || kind == Kind::give_back;
    if (awaits_done_) return;
    seen.done = true;
    last_done_ = offset;
  }

  void receive() {
    if (to_client_.empty()) return;
    const Frame frame = to_client_.front();
    to_client_.pop_front();
    if (frame.is == Frame::Is::kDone) awaits_done_ = false;
    if (frame.is == Frame::Is::kTakenBack) {
      taken_back += std::erase_if(
          buffer_, [&](Offset at) { return frame.range.first <= at && at <= frame.range.last; });
    }
    for (Offset at = frame.range.first; frame.is == Frame::Is::kDeliver && at <= frame.range.last;
         ++at)
      buffer_.push_back(at);
  }

  void handle_answer() {
    for (std::uint64_t i = random_() % 8; i > 0 && !to_server_.empty(); --i) {
      const Answer answer = to_server_.front();
      to_server_.pop_front();
      const Ranges ranges{{answer.offset, answer.offset}};
      REQUIRE(core_.answer(stream_, answer.kind, ranges, 0, now_, "invalid").has_value());
      for (const auto& back : core_.taken_back())
        to_client_.push_back({Frame::Is::kTakenBack, back.range});
      if (answer.kind == Kind::unacknowledge || answer.kind == Kind::give_back)
        to_client_.push_back({Frame::Is::kDone});
    }
  }

  // Starts or finishes a read.
  void deliver() {
    if (const auto want = core_.next_want()) wants_.push_back(*want);
    if (wants_.empty() || random_() % 3 == 0) return;
    const auto want = wants_.front();
    wants_.pop_front();
    Delivered out;
    core_.take(want, {want.from - want.from % kBatch, kBatch, kBatchBytes}, now_, out);
    for (const auto& range : out) {
      for (Offset at = range.first; at <= range.last; ++at)
        REQUIRE(range.delivered_before <= seen_[at].nacks + seen_[at].ends);
      to_client_.push_back({Frame::Is::kDeliver, {range.first, range.last}});
      last_sent_ = range.last;
    }
    max_in_flight = std::max(max_in_flight, core_.stats().in_flight);
  }

  void pass_time() {
    now_.wall_us += 2'000;
    now_.steady_us += 2'000;
    core_.advance(now_);
  }

  void make_durable() {
    core_.begin_dead_round();
    if (auto change = core_.take_change()) log_.push_back(encode_cursor_record({&*change, 1}));
    const auto round = core_.dead_round();
    if (!round || random_() % 2 == 0) return;
    for (const auto& letter : round->letters) {
      Seen& seen = seen_[letter.offset];
      if (letter.reason == kDeliveryLimitReason) {
        REQUIRE(seen.nacks + seen.ends >= kMaxDeliveries);
      } else {
        REQUIRE(letter.reason == "invalid");
        REQUIRE(seen.rejected);
        ++rejected;
      }
      seen.done = true;
    }
    core_.dead_round_done(round->sequence);
  }

  void replace_consumer() {
    if (core_.stats().in_flight == 1)
      ++seen_[core_.next_unanswered(last_sent_) == last_sent_ ? last_sent_ : core_.floor()].ends;
    connect();
  }

  void crash_server() {
    core_ = new_core();
    for (const auto& bytes : log_) core_.apply(decode_cursor_record(bytes).value().changes.at(0));
    core_.open(0, kLogEnd, now_);
    wants_.clear();
    connect();
  }

  static SubscriptionCore new_core() {
    SubscriptionCore core(5, Type::unique, Mode::resilient, false);
    core.set_policy({.backoff_ms = 1, .max_backoff_ms = 4});
    return core;
  }

  std::mt19937_64 random_;
  Now now_{.wall_us = 1'000, .steady_us = 50};
  SubscriptionCore core_ = new_core();
  std::vector<std::vector<std::uint8_t>> log_;
  std::deque<SubscriptionCore::Want> wants_;
  StreamId stream_ = 0;
  Offset last_sent_ = 0;
  std::deque<Frame> to_client_;
  std::deque<Answer> to_server_;
  std::deque<Offset> buffer_;
  bool awaits_done_ = false;
  std::optional<Offset> last_done_;  // on this stream
  std::vector<Seen> seen_ = std::vector<Seen>(kLogEnd);
};

TEST_CASE("a pipelined consumer gets every message in order, and unseen messages never fail") {
  const std::uint64_t seed = andyx::test::printed_seed();
  for (std::uint64_t i = 0; i < 10; ++i) {
    CAPTURE(i);
    PipelineSimulation simulation(seed + i);
    simulation.run();
    CHECK(simulation.taken_back > 100);
    CHECK(simulation.rejected > 0);
    CHECK(simulation.max_in_flight >= 32);
  }
}

}  // namespace
}  // namespace andyx::server
