// The five rules of a queue, case by case.
#include "tests/server/core/subscription/job_fixture.h"

namespace andyx::server {
namespace {

using JobOffsets = std::vector<Offset>;
constexpr TimeUs kJobSecond = JobFixture::kSecondUs;
constexpr StreamId kAliceAgain = 3;

// Alice's lock on job 0 has expired, and Bob holds that job. Job 1 has the same key.
struct LateAlice : JobFixture {
  LateAlice() : JobFixture({}) {
    append({{7}, {7}});
    attach(kAlice, 1);
    REQUIRE(deliver() == JobOffsets{0});
    attach(kBob, 10);
    CHECK(answer(kBob, 0) == ErrorCode::kNotYours);
    pass_time(kLockUs);
    CHECK(core.lost_locks().at(0).stream == kAlice);
    pass_time(kJobSecond);
    REQUIRE(deliver() == JobOffsets{0});
  }
};

TEST_CASE("a late ack finishes the job, and the key stays with its second holder") {
  LateAlice f;
  CHECK(f.answer(kAlice, 0, Kind::unacknowledge) == ErrorCode::kNotYours);
  CHECK(f.core.check_outputs(kAlice, 0).value());
  REQUIRE(f.answer(kAlice, 0) == ErrorCode::kOk);
  f.commit();
  CHECK(f.core.floor() == 1);
  CHECK(f.core.finished_elsewhere().at(0).stream == kBob);
  CHECK_FALSE(f.core.check_outputs(kBob, 0).value());
  f.pass_time(JobFixture::kLockUs - kJobSecond);
  REQUIRE(f.answer(kBob, 0, Kind::extend) == ErrorCode::kOk);
  f.pass_time(2 * kJobSecond);
  CHECK(f.deliver().empty());
  SUBCASE("until it responds") {
    REQUIRE(f.answer(kBob, 0, Kind::unacknowledge) == ErrorCode::kOk);
  }
  SUBCASE("until its lock expires") { f.pass_time(JobFixture::kLockUs); }
  CHECK(f.deliver() == JobOffsets{1});
}

TEST_CASE("a lock that expires twice is reported") {
  LateAlice f;
  CHECK(f.core.take_repeated_timeout() == kNoOffset);
  f.pass_time(JobFixture::kLockUs);
  CHECK(f.core.take_repeated_timeout() == 0);
}

TEST_CASE("a share member's late response counts only until another member acquires the record") {
  JobFixture f({.mode = KeyOrder::Mode::kExclusive, .is_ordered = false});
  f.append({{}, {}});
  f.attach(kAlice, 2);
  f.deliver();
  f.pass_time(JobFixture::kLockUs);
  f.pass_time(kJobSecond);
  CHECK_FALSE(f.core.holds(kAlice, {0, 1}));
  CHECK(f.core.holds(kAlice, {0, 1}, true));
  CHECK(f.core.run_at({.from = 0}).has_timed_out);
  f.attach(kBob, 1);
  REQUIRE(f.deliver() == JobOffsets{0});
  REQUIRE(f.answer(kBob, 0, Kind::unacknowledge) == ErrorCode::kOk);
  CHECK_FALSE(f.core.holds(kAlice, {0, 0}, true));
  CHECK(f.core.holds(kAlice, {1, 1}, true));
}

TEST_CASE("a worker's key is freed when its ack is committed") {
  JobFixture f({});
  f.append({{7}, {7}, {8}});
  f.attach(kAlice, 10);
  REQUIRE(f.deliver() == JobOffsets{0, 2});
  REQUIRE(f.answer(kAlice, 0) == ErrorCode::kOk);
  const std::uint64_t ticket = f.core.take_commit_ticket();
  f.core.report_commit(ticket, false);
  CHECK(f.deliver().empty());
  f.core.report_commit(ticket, true);
  CHECK(f.deliver() == JobOffsets{1});
}

TEST_CASE("a worker gets no job until its entry in the roster is committed") {
  JobFixture f({});
  f.append({{7}});
  const StreamOptions options{.credit_bytes = 1'000'000,
                              .credit_messages = 1,
                              .inherit = true,
                              .session = kAlice,
                              .worker = true};
  REQUIRE(f.core.attach(kAlice, options, f.now).has_value());
  const std::uint64_t ticket = f.core.take_commit_ticket();
  f.core.report_commit(ticket, false);
  CHECK(f.deliver().empty());
  f.core.report_commit(ticket, true);
  CHECK(f.deliver() == JobOffsets{0});
}

TEST_CASE("a plain consumer can hold several jobs of a key") {
  JobFixture f({});
  f.append({{7}, {7}});
  f.attach(kAlice, 10, false);
  CHECK(f.deliver() == JobOffsets{0, 1});
}

TEST_CASE("a new main waits for the claims of the workers") {
  JobFixture f({});
  f.append({{7}, {8}, {9}, {7}, {8}});
  f.attach(kAlice, 2);
  REQUIRE(f.deliver() == JobOffsets{0, 1});
  f.attach(kBob, 1);
  REQUIRE(f.deliver() == JobOffsets{2});
  REQUIRE(f.answer(kAlice, 1) == ErrorCode::kOk);
  f.commit();
  f.fail_over();
  const auto attached = f.attach(kAlice, 10, true, {0, 1});
  CHECK(attached.lost_claims.empty());
  CHECK(attached.finished_claims == Ranges{{1, 1}});
  CHECK(f.deliver().empty());
  SUBCASE("all return") {
    CHECK(f.attach(kBob, 0, true, {2}).lost_claims.empty());
    CHECK(f.deliver() == JobOffsets{4});
  }
  SUBCASE("one returns too late, and its ack still counts") {
    f.pass_time(5 * kJobSecond);
    CHECK(f.deliver() == JobOffsets{2, 4});
    CHECK(f.attach(kBob, 0, true, {2}).lost_claims == Ranges{{2, 2}});
    CHECK(f.answer(kBob, 2) == ErrorCode::kOk);
  }
  SUBCASE("a reset ends all claims") {
    REQUIRE(f.core.reset(0).has_value());
    CHECK(f.attach(kBob, 0, true, {2}).invalid_claims == Ranges{{2, 2}});
  }
}

TEST_CASE("a late ack counts after a failover while another worker has claimed the job") {
  LateAlice f;
  f.commit();
  f.fail_over();
  f.attach(kAlice, 0);
  REQUIRE(f.attach(kBob, 0, true, {0}).lost_claims.empty());
  CHECK(f.answer(kAlice, 0) == ErrorCode::kOk);
}

TEST_CASE("a worker that is still running a finished job keeps its key through a reconnect") {
  LateAlice f;
  REQUIRE(f.answer(kAlice, 0) == ErrorCode::kOk);
  REQUIRE(f.core.credit(kAlice, 0, 1).has_value());
  f.commit();
  f.core.finished_elsewhere();
  f.core.suspend(kBob, f.now);
  CHECK(f.deliver().empty());
  CHECK(f.attach(kAliceAgain, 0, true, {0}, kBob).finished_claims.empty());
  CHECK(f.core.finished_elsewhere().at(0).stream == kAliceAgain);
  CHECK(f.deliver().empty());
  REQUIRE(f.answer(kAliceAgain, 0, Kind::give_back) == ErrorCode::kOk);
  CHECK(f.deliver() == JobOffsets{1});
}

TEST_CASE("a request that a worker has abandoned does not replace its newer stream") {
  JobFixture f({});
  f.append({{7}});
  const auto open = [&](StreamId stream, std::uint64_t epoch) {
    return f.core.attach(stream,
                         {.attach_epoch = epoch,
                          .credit_bytes = 1'000,
                          .credit_messages = 1,
                          .inherit = true,
                          .session = kAlice,
                          .worker = true},
                         f.now);
  };
  REQUIRE(open(kAlice, 2));
  f.commit();
  REQUIRE(f.deliver() == JobOffsets{0});
  const auto late = open(kAliceAgain, 1);
  REQUIRE_FALSE(late);
  CHECK(late.error().code == ErrorCode::kNotMain);
  CHECK(f.answer(kAlice, 0) == ErrorCode::kOk);
}

TEST_CASE("a nack whose confirmation was lost does not count twice") {
  JobFixture f({});
  f.append({{7}, {8}});
  f.attach(kAlice, 2);
  f.deliver();
  REQUIRE(f.answer(kAlice, 0, Kind::unacknowledge) == ErrorCode::kOk);
  f.commit();
  SUBCASE("on the same main, even after its delay") { f.pass_time(2 * kJobSecond); }
  SUBCASE("on a new main") { f.fail_over(); }
  CHECK(f.attach(kAliceAgain, 0, true, {0, 1}, kAlice).lost_claims == Ranges{{0, 0}});
}

TEST_CASE("repeated ranges in a worker's ack pin each key once") {
  constexpr std::uint32_t kKeys = 5'000;
  JobFixture f({});
  for (std::uint32_t key = 1; key <= kKeys; ++key) f.append({{key}});
  f.attach(kAlice, kKeys);
  REQUIRE(f.deliver().size() == kKeys);
  // Without merging, this takes minutes and most of a gigabyte.
  const Ranges repeated(limits::kMaxRangesPerAnswer, {0, kKeys - 1});
  REQUIRE(f.core.answer(kAlice, Kind::acknowledge, repeated, 0, f.now).has_value());
  CHECK(f.core.floor() == kKeys);
}

TEST_CASE("keys whose due jobs wait for a retry do not fill the look-ahead") {
  JobFixture f({.limits = {.look_ahead = 2}});
  f.append({{7, 2 * kJobSecond}, {8, 2 * kJobSecond}});
  f.attach(kAlice, 100);
  f.deliver();
  f.pass_time(kJobSecond);
  for (const Offset offset : f.deliver())
    REQUIRE(f.answer(kAlice, offset, Kind::unacknowledge) == ErrorCode::kOk);
  f.append({{7}, {8}});
  f.append({{9}});
  CHECK(f.deliver() == JobOffsets{4});
}

TEST_CASE("partitions retry the jobs of one crashed worker at different times") {
  std::set<TimeUs> delays_us;
  for (TimeUs partition = 0; partition < 4; ++partition) {
    JobFixture f({});
    f.now.wall_us += partition;
    f.append({{7}});
    for (StreamId stream = 1; stream <= 3; ++stream) {
      f.attach(stream, 1);
      REQUIRE(f.deliver() == JobOffsets{0});
      f.core.detach(stream, f.now);
    }
    const TimeUs delay_us = f.core.next_deadline_us().value_or(0) - f.now.steady_us;
    CHECK((delay_us >= kJobSecond / 2 && delay_us < 3 * kJobSecond / 2));
    delays_us.insert(delay_us / 10'000);
    f.append({{8}});
    f.pass_time(2 * kJobSecond);
    f.attach(4, 10);
    CHECK(f.deliver() == JobOffsets{0});  // It is still tested alone.
  }
  CHECK(delays_us.size() == 4);
}

// Alice is running job 0, and Bob has room for it.
struct RunningAlice : JobFixture {
  static constexpr TimeUs kWaitUs = 16'500'000;

  RunningAlice() : JobFixture({.limits = {.lease_ms = 1'500}, .lock_limit_ms = 15'000}) {
    append({{7}});
    REQUIRE(attach(kAlice, 1).lock_limit_ms == 15'000);
    REQUIRE(deliver() == JobOffsets{0});
    attach(kBob, 1);
  }

  void move_main() {
    fail_over();
    attach(kBob, 1);
  }

  // Returns how much of this time has passed when Bob gets the job.
  TimeUs await_job(TimeUs at_most_us) {
    constexpr TimeUs kStepUs = kJobSecond / 10;
    TimeUs passed_us = 0;
    for (; passed_us < at_most_us && deliver().empty(); passed_us += kStepUs) {
      pass_time(kStepUs);
      commit();
    }
    return passed_us;
  }
};

TEST_CASE("a job stays locked for its worker's limit and one lease") {
  RunningAlice f;
  SUBCASE("on the same main") { f.core.suspend(kAlice, f.now); }
  SUBCASE("on a new main") { f.move_main(); }
  CHECK(f.await_job(JobFixture::kLockUs) == RunningAlice::kWaitUs);
}

TEST_CASE("a worker that takes no limit is awaited for five seconds and one lease") {
  JobFixture f({.limits = {.lease_ms = 1'500}});
  f.append({{7}});
  CHECK(f.attach(kAlice, 1).lock_limit_ms == 0);
  CHECK(f.core.state().lock_limits_ms.empty());
  f.fail_over();
  f.attach(kBob, 1);
  f.pass_time(6'499'999);
  CHECK(f.deliver().empty());
  f.pass_time(1);
  CHECK(f.deliver() == JobOffsets{0});
}

TEST_CASE("the wait for a crashed worker does not start again with each main") {
  RunningAlice f;
  f.core.suspend(kAlice, f.now);
  TimeUs waited_us = 0;
  for (int move = 0; move < 3; ++move) {
    waited_us += f.await_job(4 * kJobSecond);
    f.move_main();
  }
  CHECK(waited_us + f.await_job(JobFixture::kLockUs) == RunningAlice::kWaitUs);
}

TEST_CASE("a worker that returns late gets its whole limit only after that is committed") {
  RunningAlice f;
  f.move_main();
  f.await_job(10 * kJobSecond);
  const std::size_t records = f.log.size();
  CHECK(f.attach(kAlice, 1, true, {0}).lock_limit_ms == 5'000);
  SUBCASE("the commit is lost") {
    f.log.resize(records);
    f.move_main();
    CHECK(f.await_job(JobFixture::kLockUs) == 6'500'000);
  }
  SUBCASE("it opens another stream") {
    CHECK(f.core.end_outdated(f.now) == std::vector<StreamId>{kAlice});
    const auto attached = f.attach(kAliceAgain, 1, true, {0}, kAlice);
    CHECK(attached.lost_claims.empty());
    CHECK(attached.lock_limit_ms == 15'000);
    CHECK(f.core.end_outdated(f.now).empty());
    f.move_main();
    CHECK(f.await_job(JobFixture::kLockUs) == RunningAlice::kWaitUs);
  }
}

TEST_CASE("no main waits for a worker that has left") {
  RunningAlice f;
  SUBCASE("its stream is open") {}
  SUBCASE("it has lost its stream") { f.core.suspend(kAlice, f.now); }
  SUBCASE("the main has moved") { f.move_main(); }
  f.core.leave(kAlice, f.now);
  CHECK(f.deliver() == JobOffsets{0});
  f.commit();
  f.move_main();
  CHECK(f.deliver() == JobOffsets{0});
}

TEST_CASE("a worker that has lost its connection keeps its running jobs for five seconds") {
  JobFixture f({.is_ordered = false});
  f.append({{}, {}});
  f.attach(kAlice, 2);
  f.deliver();
  f.attach(kBob, 10);
  f.core.suspend(kAlice, f.now);
  f.pass_time(4 * kJobSecond);
  CHECK(f.deliver().empty());
  SUBCASE("it returns") {
    CHECK(f.attach(kAliceAgain, 0, true, {0}, kAlice).lost_claims.empty());
    f.pass_time(kJobSecond);
    CHECK(f.deliver() == JobOffsets{1});
  }
  SUBCASE("it returns, but its stream cannot open yet") {
    f.core.expect_session(kAlice, f.now);
    f.pass_time(4 * kJobSecond);
    CHECK(f.deliver().empty());
  }
  SUBCASE("it does not") {
    f.pass_time(kJobSecond);
    CHECK(f.deliver() == JobOffsets{0, 1});
    f.commit();
    CHECK(f.core.state().joined == std::vector<std::uint64_t>{kBob});
  }
}

TEST_CASE("an extension writes nothing") {
  JobFixture f({});
  f.append({{7}});
  f.attach(kAlice, 1);
  f.deliver();
  REQUIRE(f.answer(kAlice, 0, Kind::extend) == ErrorCode::kOk);
  CHECK_FALSE(f.core.has_change());
  CHECK(f.core.take_commit_ticket() == 0);
}

TEST_CASE("the due jobs of a key run in the order of their times") {
  JobFixture f({});
  for (const TimeUs seconds : {9, 5, 7}) f.append({{7, seconds * kJobSecond}});
  f.attach(kAlice, 10);
  CHECK(f.deliver().empty());
  f.pass_time(10 * kJobSecond);
  for (const Offset offset : {1, 2, 0}) {
    REQUIRE(f.deliver() == JobOffsets{offset});
    REQUIRE(f.answer(kAlice, offset) == ErrorCode::kOk);
    f.commit();
  }
}

TEST_CASE("a busy key does not stop the others, and its jobs are scanned at most three times") {
  constexpr Offset kBacklog = 100'000;
  JobFixture f({});
  for (Offset offset = 0; offset < kBacklog; offset += 100)
    f.append(std::vector<JobFixture::Job>(100, {7}));
  f.append({{8}});
  f.attach(kAlice, 2 * kBacklog);
  REQUIRE(f.deliver() == JobOffsets{0});
  REQUIRE(f.core.next_deadline_us() == f.now.steady_us + kJobSecond);
  f.pass_time(kJobSecond);
  REQUIRE(f.deliver() == JobOffsets{kBacklog});
  for (Offset offset = 1; offset < kBacklog; ++offset) {
    REQUIRE(f.answer(kAlice, offset - 1) == ErrorCode::kOk);
    f.core.report_commit(f.core.take_commit_ticket(), true);
    REQUIRE(f.deliver() == JobOffsets{offset});
    REQUIRE(f.core.stats().set_aside - f.core.stats().deferred <= limits::kMaxKeyLookAhead / 2);
  }
  CHECK(f.offsets_read <= 3 * kBacklog);
}

TEST_CASE("due jobs that wait for a retry do not stop others until the second limit is reached") {
  JobFixture f({.is_ordered = false, .limits = {.ready_due = 2, .all_due = 5}});
  f.append(std::vector<JobFixture::Job>(6, {0, 2 * kJobSecond}));
  f.attach(kAlice, 100);
  f.deliver();
  f.pass_time(kJobSecond);
  CHECK(f.core.reached_limit().empty());
  for (const Offset offset : f.deliver())
    REQUIRE(f.answer(kAlice, offset, Kind::unacknowledge) == ErrorCode::kOk);
  CHECK(f.core.stats().waiting_redelivery == 5);
  CHECK_FALSE(f.core.reached_limit().empty());
}

TEST_CASE("the text of a nack is stored only at the delivery limit") {
  JobFixture f({.max_deliveries = 2});
  f.append({{7}});
  f.attach(kAlice, 10);
  for (const char* error : {"first", "second"}) {
    CHECK_FALSE(f.core.begin_dead_round());
    f.pass_time(kJobSecond);
    REQUIRE(f.deliver() == JobOffsets{0});
    REQUIRE(f.answer(kAlice, 0, Kind::unacknowledge, error) == ErrorCode::kOk);
    f.commit();
  }
  REQUIRE(f.core.begin_dead_round());
  CHECK(f.core.dead_round().value_or(SubscriptionCore::DeadRound{}).letters.at(0).reason ==
        "max-deliveries: second");
}

}  // namespace
}  // namespace andyx::server
