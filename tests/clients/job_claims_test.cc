// What the receive buffer of a queue claims, sends and cancels, without a connection.
#include <doctest/doctest.h>

#include "clients/cpp/src/receive_buffer.h"

namespace andyx::client {
namespace {

// One partition of a queue whose streams take claims.
struct ClaimingQueue final : ReceiveBuffer::Owner {
  using Offsets = std::vector<Offset>;
  using Sent = std::vector<std::pair<AnswerKind, Offset>>;
  static constexpr WorkerRole kWorker{.time_limit_ms = 60'000};

  explicit ClaimingQueue(bool key_ordered, std::optional<WorkerRole> worker = {})
      : options{.topic = "t",
                .subscription = "s",
                .type = SubscriptionType::kQueue,
                .key_ordered = key_ordered},
        buffer(options, *this, worker) {
    buffer.grow(1);
    open();
  }
  void work_due() override {}
  bool may_wait() const override { return false; }

  void open(const RejectedClaims& rejected = {}) {
    buffer.stream_opened(0, {.ack_timeout_ms = 30'000, .takes_claims = true}, rejected);
  }
  void disconnect() { buffer.stream_ended(0, std::exchange(in_flight, {}), true); }
  void receive(OffsetRange range) {
    buffer.add({.ranges = {range}, .credit_messages = range.count()});
  }
  std::shared_ptr<JobRun> take() {
    const ReceiveBuffer::Received received = buffer.take(0).value();
    REQUIRE_FALSE(received.ranges.empty());
    if (received.progress) received.progress->reach(0);
    return received.run;
  }
  bool has_job() { return !buffer.take(0).value().ranges.empty(); }
  void answer(AnswerKind kind, Offset offset) { buffer.answer(kind, 0, {offset, offset}, 0); }
  Sent send() {
    Sent sent;
    while (auto group = buffer.take_answers(0)) {
      for (const OffsetRange& range : group->ranges)
        for (Offset offset = range.first; offset <= range.last; ++offset)
          sent.emplace_back(group->kind, offset);
      in_flight.emplace(in_flight.size(), std::move(*group));
    }
    return sent;
  }
  void respond(ReceiveBuffer::AnswerOutcome outcome = ReceiveBuffer::AnswerOutcome::kConfirmed) {
    for (auto& [id, group] : std::exchange(in_flight, {}))
      buffer.answers_sent(0, std::move(group), outcome);
  }
  Offsets claims() const {
    Offsets offsets;
    for (const JobClaim& claim : buffer.claims(0)) offsets.push_back(claim.offset);
    return offsets;
  }
  Offsets cancelled() {
    Offsets offsets;
    for (const auto& run : buffer.take_reports().cancelled) offsets.push_back(run->offset);
    return offsets;
  }

  const ConsumerOptions options;
  ReceiveBuffer buffer;
  ReceiveBuffer::Unconfirmed in_flight;
};

}  // namespace

TEST_CASE("a consumer claims received jobs until their response is confirmed, and repeats it") {
  ClaimingQueue queue(false);
  queue.receive({0, 4});
  for (int i = 0; i < 4; ++i) queue.take();
  queue.answer(AnswerKind::kAcknowledge, 0);
  queue.send();
  queue.respond();
  queue.answer(AnswerKind::kAcknowledge, 1);
  queue.answer(AnswerKind::kUnacknowledge, 2);
  const auto unconfirmed = queue.send();
  queue.buffer.give_back(0, {{4, 4}});
  queue.disconnect();
  CHECK(queue.claims() == ClaimingQueue::Offsets{1, 2, 3});
  queue.open();
  CHECK(queue.send() == unconfirmed);
  queue.respond();
  CHECK(queue.claims() == ClaimingQueue::Offsets{3});
}

TEST_CASE("with key order, a nack is sent for an accepted claim but not for a lost one") {
  ClaimingQueue queue(true);
  queue.receive({0, 2});
  for (int i = 0; i < 3; ++i) queue.take();
  queue.disconnect();
  queue.answer(AnswerKind::kUnacknowledge, 0);
  queue.open({.lost = {{0, 1}}});
  queue.answer(AnswerKind::kUnacknowledge, 1);
  queue.answer(AnswerKind::kUnacknowledge, 2);
  CHECK(queue.send() == ClaimingQueue::Sent{{AnswerKind::kUnacknowledge, 2}});
}

TEST_CASE("the confirmation of a nack does not end the claim of the job's next run") {
  ClaimingQueue queue(true, ClaimingQueue::kWorker);
  queue.receive({0, 0});
  queue.buffer.end_run(*queue.take(), {.kind = AnswerKind::kUnacknowledge});
  queue.send();
  queue.receive({0, 0});
  queue.take();
  queue.respond();
  CHECK(queue.claims() == ClaimingQueue::Offsets{0});
}

TEST_CASE("nothing is sent for an invalid claim, and its handler is cancelled") {
  ClaimingQueue queue(false, ClaimingQueue::kWorker);
  queue.receive({0, 1});
  const auto succeeded = queue.take(), running = queue.take();
  queue.buffer.end_run(*succeeded, {});
  queue.disconnect();
  queue.open({.invalid = {{0, 1}}});
  CHECK(queue.cancelled() == ClaimingQueue::Offsets{1});
  queue.receive({0, 1});
  queue.take();
  queue.take();
  queue.buffer.end_run(*running, {});
  CHECK(queue.send().empty());
}

TEST_CASE("a finished claim is a lost lock unless its acknowledgement has been sent") {
  ClaimingQueue queue(false, ClaimingQueue::kWorker);
  queue.receive({0, 2});
  const auto sent = queue.take(), unsent = queue.take();
  queue.take();
  queue.buffer.end_run(*sent, {});
  queue.send();
  queue.disconnect();
  queue.buffer.end_run(*unsent, {});
  queue.open({.finished = {{0, 2}}});
  const auto warnings = queue.buffer.take_reports().warnings;
  REQUIRE(warnings.size() == 2);
  for (std::size_t i = 0; i < warnings.size(); ++i) {
    CHECK(warnings[i].code == "lock_lost");
    CHECK(warnings[i].message.contains("offset " + std::to_string(i + 1)));
  }
}

TEST_CASE("after a lost lock, a success is sent but an error is not") {
  for (const bool key_ordered : {false, true}) {
    ClaimingQueue queue(key_ordered, ClaimingQueue::kWorker);
    queue.receive({0, 2});
    const auto failing = queue.take(), succeeding = queue.take();
    queue.buffer.locks_expired(0, {{0, 2}});
    const JobReports::Due due = queue.buffer.take_reports();
    CHECK(due.cancelled.size() == (key_ordered ? 2 : 0));
    REQUIRE(due.warnings.size() == 2);
    CHECK(due.warnings[1].code == "lock_lost");
    CHECK(due.warnings[1].message.contains("partition 0, offset 1"));
    CHECK(queue.claims().empty());
    CHECK(queue.buffer.jobs_to_extend(0).empty());
    CHECK_FALSE(queue.has_job());
    queue.buffer.end_run(*failing, {.kind = AnswerKind::kUnacknowledge});
    queue.buffer.end_run(*succeeding, {});
    CHECK(queue.send() == ClaimingQueue::Sent{{AnswerKind::kAcknowledge, 1}});
  }
}

TEST_CASE("a job that is running or acknowledged does not start again, and its credit returns") {
  ClaimingQueue queue(false, ClaimingQueue::kWorker);
  queue.receive({0, 1});
  queue.take();
  queue.buffer.end_run(*queue.take(), {});
  queue.buffer.locks_expired(0, {{0, 1}});
  queue.buffer.take_credit(0);
  queue.receive({0, 1});
  CHECK_FALSE(queue.has_job());
  CHECK(queue.buffer.take_credit(0).messages == 2);
  CHECK(queue.claims() == ClaimingQueue::Offsets{0, 1});
}

TEST_CASE("a job that another consumer has finished is cancelled, extended and given back") {
  ClaimingQueue queue(false, ClaimingQueue::kWorker);
  queue.receive({0, 1});
  const auto run = queue.take();
  queue.buffer.finished_by_other(0, {{0, 1}});
  CHECK(queue.cancelled() == ClaimingQueue::Offsets{0});
  CHECK(queue.buffer.jobs_to_extend(0) == ReceiveBuffer::Ranges{{0, 0}});
  CHECK_FALSE(queue.has_job());
  CHECK_FALSE(queue.buffer.end_run(*run, {.kind = AnswerKind::kUnacknowledge}));
  CHECK(queue.send() ==
        ClaimingQueue::Sent{{AnswerKind::kGiveBack, 0}, {AnswerKind::kGiveBack, 1}});
}

TEST_CASE("five seconds without a confirmation cancel a job with key order, but keep its claim") {
  for (const bool key_ordered : {false, true}) {
    ClaimingQueue queue(key_ordered, ClaimingQueue::kWorker);
    queue.receive({0, 0});
    const std::uint64_t started_ms = queue.take()->started_ms;
    queue.buffer.locks_confirmed(0, started_ms + 1'000);
    CHECK(queue.buffer.check_runs(started_ms + 5'500) == 500);
    CHECK(queue.cancelled().empty());
    queue.buffer.check_runs(started_ms + 6'000);
    CHECK(queue.cancelled().size() == (key_ordered ? 1 : 0));
    CHECK(queue.claims() == ClaimingQueue::Offsets{0});
  }
}

TEST_CASE("a worker follows the lock limit of its stream") {
  ClaimingQueue queue(true, ClaimingQueue::kWorker);
  queue.buffer.stream_opened(0, {.takes_claims = true, .lock_limit_ms = 15'000});
  queue.receive({0, 0});
  const std::uint64_t started_ms = queue.take()->started_ms;
  CHECK(queue.buffer.check_runs(started_ms + 14'500) == 500);
  CHECK(queue.cancelled().empty());
  queue.buffer.check_runs(started_ms + 15'000);
  CHECK(queue.cancelled() == ClaimingQueue::Offsets{0});
}

TEST_CASE("an error is a failure after the time limit, but not after a shutdown's cancellation") {
  ClaimingQueue queue(false, ClaimingQueue::kWorker);
  queue.receive({0, 1});
  const auto overdue = queue.take(), recent = queue.take();
  recent->started_ms += 10'000;
  queue.buffer.check_runs(overdue->started_ms + ClaimingQueue::kWorker.time_limit_ms);
  CHECK(queue.cancelled() == ClaimingQueue::Offsets{0});
  CHECK(queue.buffer.jobs_to_extend(0) == ReceiveBuffer::Ranges{{1, 1}});
  queue.buffer.cancel_for_shutdown();
  for (const auto& run : {overdue, recent})
    queue.buffer.end_run(*run, {.kind = AnswerKind::kUnacknowledge});
  CHECK(queue.send() ==
        ClaimingQueue::Sent{{AnswerKind::kUnacknowledge, 0}, {AnswerKind::kGiveBack, 1}});
  const auto warnings = queue.buffer.take_reports().warnings;
  REQUIRE(warnings.size() == 1);
  CHECK(warnings[0].code == "job_interrupted");
  CHECK(warnings[0].message.contains("offset 1"));
}

TEST_CASE("a worker that is shutting down gives back what arrives, and grants no credit") {
  ClaimingQueue queue(false, ClaimingQueue::kWorker);
  queue.receive({0, 1});
  queue.take();
  queue.buffer.stop_intake();
  queue.receive({2, 2});
  CHECK_FALSE(queue.has_job());
  CHECK(queue.send() ==
        ClaimingQueue::Sent{{AnswerKind::kGiveBack, 1}, {AnswerKind::kGiveBack, 2}});
  CHECK(queue.buffer.take_credit(0).messages == 0);
  CHECK(queue.buffer.credit().messages == 0);
}

TEST_CASE("a consumer that holds a job and has stopped polling gives back its prefetch") {
  for (const bool holds_job : {false, true}) {
    ClaimingQueue queue(false);
    queue.receive({0, 0});
    queue.take();
    if (!holds_job) queue.answer(AnswerKind::kAcknowledge, 0);
    queue.send();
    const std::uint64_t before_ms = ReceiveBuffer::clock_ms();
    CHECK_FALSE(queue.has_job());
    queue.receive({1, 1});
    queue.buffer.check_deadlines(before_ms + 9'999);
    CHECK(queue.send().empty());
    queue.buffer.check_deadlines(ReceiveBuffer::clock_ms() + 10'000);
    CHECK(queue.send().size() == (holds_job ? 1 : 0));
  }
}

TEST_CASE("a plain consumer's lost locks and late acknowledgements are summarized") {
  ClaimingQueue queue(false);
  queue.receive({0, 2});
  for (int i = 0; i < 3; ++i) queue.take();
  queue.buffer.locks_expired(0, {{0, 1}});
  queue.answer(AnswerKind::kAcknowledge, 0);
  CHECK(queue.send().size() == 1);
  queue.respond(ReceiveBuffer::AnswerOutcome::kRefused);
  const auto warnings = queue.buffer.take_reports().warnings;
  REQUIRE(warnings.size() == 2);
  CHECK(warnings[0].code == "lock_lost");
  CHECK(warnings[0].message.contains("partition 0, offset 0 and 1 other job"));
  CHECK(warnings[1].code == "ack_too_late");
  queue.buffer.locks_expired(0, {{2, 2}});
  CHECK(queue.buffer.take_reports().warnings.empty());
}

}  // namespace andyx::client
