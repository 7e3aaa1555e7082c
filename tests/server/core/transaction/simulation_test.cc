// Simulates transactional producers, with and without KIP-890, against simulated_cluster.h.
// Requests are delayed, lost and repeated. Producers pause, crash, give up and fence each other,
// while coordinators and partitions fail over or lose power. The simulation checks that
//
// - a transaction is visible entirely or not at all, in partitions and in the offsets of groups,
// - it is visible if its commit was confirmed, and invisible if it was not committed,
// - the stable offset never falls, and reaches the end of each log,
// - every producer commits again when the faults have ended.
//
// ANDYX_TRANSACTION_SEEDS sets the number of seeds.
#include <doctest/doctest.h>

#include <algorithm>
#include <cstdlib>
#include <deque>
#include <string>
#include <utility>

#include "protocol/base/injected_fault.h"
#include "tests/server/core/transaction/simulated_cluster.h"
#include "tests/sim/kit/violation.h"

namespace andyx::server::transaction_test {
namespace {

using sim::kMs;
using sim::kSecond;
using Kind = TransactionRequest::Kind;

constexpr std::int32_t kTimeoutMs = 1'500;

struct Attempt {
  // What its producer knows.
  enum class Fate : std::uint8_t { kNotCommitted, kUnknown, kCommitted };

  std::vector<Value> values;
  Fate fate = Fate::kNotCommitted;
};

struct World {
  explicit World(std::uint64_t seed) : rng(seed, 0) {}

  sim::Rng rng;
  sim::Schedule schedule;
  SimulatedCluster cluster{schedule, rng};
  std::deque<Attempt> attempts;
  Value next_value = 1;
  bool has_faults = true;
};

class SimulatedProducer {
 public:
  SimulatedProducer(World& world, std::string id, bool raises_epoch)
      : world_(world), key_{"n", std::move(id)}, raises_epoch_(raises_epoch) {
    restart();
  }

  void stop() { is_stopped_ = true; }

  std::uint64_t commits = 0;

 private:
  using Send = std::function<void(std::uint32_t node, std::uint64_t connection, const Reply&)>;

  bool misbehaves(std::uint64_t one_in) { return world_.has_faults && world_.rng.one_in(one_in); }

  // Repeats a request until it has a final result or the producer gives up. As real clients do, it
  // abandons a connection on which a request has timed out.
  void call(const Send& send, const Reply& done) {
    if (is_stopped_) return;
    const std::uint32_t node =
        world_.cluster.guess_node(transaction_partition(key_, kCoordinatorPartitions));
    if (connections_[node] == 0) connections_[node] = world_.cluster.connect();
    const Reply finish = [this, send, done, node,
                          call_number = ++calls_](const Result<TransactionGrant>& result) {
      if (call_number != calls_) return;
      ++calls_;
      const ErrorCode code = result ? ErrorCode::kOk : result.error().code;
      if (code == ErrorCode::kTimedOut || code == ErrorCode::kConnectionLost)
        connections_[node] = 0;
      must_raise_ = must_raise_ || code == ErrorCode::kProducerFenced;
      const bool is_final = code != ErrorCode::kTimedOut && code != ErrorCode::kConnectionLost &&
                            code != ErrorCode::kTransactionBusy;
      if (is_final || misbehaves(8)) return done(result);
      call(send, done);
    };
    world_.cluster.transmit([this, send, node, connection = connections_[node], finish] {
      send(node, connection, [this, finish](const Result<TransactionGrant>& result) {
        world_.cluster.transmit([finish, result] { finish(result); });
      });
    });
    world_.schedule.after(200 * kMs, [this, finish, call_number = calls_] {
      if (call_number != calls_) return;
      must_raise_ = true;
      finish(fail(ErrorCode::kTimedOut, "no response"));
    });
  }

  void ask(Kind kind, std::vector<ParticipantId> participants, const Reply& done) {
    const TransactionRequest request{kind,       key_,         producer_, std::move(participants),
                                     kTimeoutMs, raises_epoch_};
    call(
        [this, request](std::uint32_t node, std::uint64_t connection, const Reply& reply) {
          TransactionRequest sent = request;
          if (!raises_epoch_) sent.connection = connection;
          world_.cluster.request(node, std::move(sent), reply);
        },
        done);
  }

  void restart() {
    producer_ = {};
    world_.schedule.after(world_.rng.between(1, world_.has_faults ? 1'000 : 50) * kMs,
                          [this] { init(); });
  }

  void init() {
    ask(Kind::kInit, {}, [this](const Result<TransactionGrant>& grant) {
      if (!grant) return restart();
      producer_ = grant->producer;
      begin(true);
    });
  }

  void begin(bool is_first = false) {
    is_first_ = is_first;
    attempt_ = &world_.attempts.emplace_back();
    must_raise_ = false;
    world_.schedule.after(world_.rng.between(0, 150) * kMs,
                          [this] { next_write(world_.rng.between(1, 3)); });
  }

  void next_write(std::uint64_t remaining) {
    if (misbehaves(60)) return restart();
    const sim::Time pause = misbehaves(40) ? world_.rng.between(1, 2'500) * kMs : kMs;
    world_.schedule.after(pause, [this, remaining] {
      if (remaining == 0) return world_.rng.one_in(4) ? abort() : commit();
      const bool is_offset = world_.rng.one_in(4);
      const ParticipantId to{is_offset ? kGroupTopic : kDataTopic,
                             static_cast<std::uint32_t>(world_.rng.below(
                                 is_offset ? kCoordinatorPartitions : kDataPartitions))};
      // A faulty client forgets to add the partition. Later in its epoch, such a write could reach
      // the previous transaction before its marker does, which no server can tell from a valid one.
      if (raises_epoch_ || (is_first_ && misbehaves(8))) return write(to, remaining);
      ask(Kind::kAdd, {to}, [this, to, remaining](const Result<TransactionGrant>& added) {
        added ? write(to, remaining) : abort();
      });
    });
  }

  void write(ParticipantId to, std::uint64_t remaining) {
    const Write sent{key_, producer_, raises_epoch_, to, world_.next_value++};
    attempt_->values.push_back(sent.value);
    call([this, sent](std::uint32_t, std::uint64_t,
                      const Reply& reply) { world_.cluster.write(sent, reply); },
         [this, remaining](const Result<TransactionGrant>& stored) {
           stored ? next_write(remaining - 1) : abort();
         });
  }

  void commit() {
    attempt_->fate = Attempt::Fate::kUnknown;
    ask(Kind::kCommit, {}, [this](const Result<TransactionGrant>& grant) {
      if (!grant) return abort();
      attempt_->fate = Attempt::Fate::kCommitted;
      ++commits;
      producer_ = grant->producer;
      begin();
    });
  }

  // Without KIP-890, a write of an aborted transaction that is still in the network can join the
  // next one, unless the client raises its epoch.
  void abort() {
    ask(Kind::kAbort, {}, [this, must_raise = must_raise_](const Result<TransactionGrant>& grant) {
      if (!grant) return init();
      attempt_->fate = Attempt::Fate::kNotCommitted;
      if (raises_epoch_) producer_ = grant->producer;
      must_raise && !raises_epoch_ ? init() : begin();
    });
  }

  World& world_;
  const TransactionKey key_;
  const bool raises_epoch_;
  TransactionProducer producer_;
  std::array<std::uint64_t, kNodes> connections_{};
  std::uint64_t calls_ = 0;
  Attempt* attempt_ = nullptr;
  bool is_first_ = false, must_raise_ = false, is_stopped_ = false;
};

void check_attempts(World& world) {
  const std::set<Value> visible = world.cluster.visible();
  for (const Attempt& attempt : world.attempts) {
    const auto seen = static_cast<std::size_t>(std::ranges::count_if(
        attempt.values, [&](Value value) { return visible.contains(value); }));
    const std::string which =
        attempt.values.empty() ? "" : "value " + std::to_string(attempt.values[0]);
    if (attempt.fate == Attempt::Fate::kNotCommitted && seen > 0)
      sim::violated("an aborted write was read", which);
    if (seen > 0 && seen < attempt.values.size()) sim::violated("a transaction is torn", which);
    if (attempt.fate == Attempt::Fate::kCommitted && seen == 0)
      sim::violated("a committed transaction is lost", which);
  }
}

struct Run {
  sim::Violation violation{};
  std::uint64_t commits = 0, trims = 0, rollbacks = 0, late_markers = 0;
};

Run simulate(std::uint64_t seed) {
  World world(seed);
  const auto run_for = [&](sim::Time duration) {
    for (const sim::Time end = world.schedule.now() + duration; world.schedule.run_next(end);) {
    }
  };
  std::deque<SimulatedProducer> producers;
  for (const char* id : {"a", "b", "c", "d"})
    producers.emplace_back(world, id, producers.size() % 2 == 0);
  SimulatedProducer rival(world, seed % 2 == 0 ? "a" : "b", world.rng.one_in(2));
  Run run;
  try {
    for (int step = 0; step < 80; ++step) {
      run_for(world.rng.between(1, 500) * kMs);
      if (world.rng.one_in(2))
        world.cluster.fail_over_coordinator(world.rng.one_in(2));
      else
        world.cluster.fail_over_partition(world.rng.one_in(2));
    }
    world.has_faults = false;
    world.cluster.end_faults();
    rival.stop();
    run_for(4 * kSecond);
    for (SimulatedProducer& producer : producers) run.commits += std::exchange(producer.commits, 0);
    run_for(3 * kSecond);
    for (SimulatedProducer& producer : producers) producer.stop();
    run_for(5 * kSecond);
    world.cluster.check_nothing_open();
    check_attempts(world);
    if (std::ranges::count(producers, 0U, &SimulatedProducer::commits) > 0)
      sim::violated("a producer makes no progress", {});
  } catch (const sim::Violation& violation) {
    run.violation = violation;
  }
  run.trims = world.cluster.trims;
  run.rollbacks = world.cluster.rollbacks;
  run.late_markers = world.cluster.late_markers;
  return run;
}

TEST_CASE("transactions are atomic through delays, retries, failovers and power failures") {
  const char* const wanted = std::getenv("ANDYX_TRANSACTION_SEEDS");
  const std::uint64_t seeds = wanted != nullptr ? std::stoull(wanted) : 15;
  Run sum;
  for (std::uint64_t seed = 1; seed <= seeds; ++seed) {
    const Run run = simulate(seed);
    INFO("seed ", seed, ": ", run.violation.invariant, ", ", run.violation.detail);
    REQUIRE(run.violation.invariant.empty());
    sum.commits += run.commits;
    sum.trims += run.trims;
    sum.rollbacks += run.rollbacks;
    sum.late_markers += run.late_markers;
  }
  // The checks mean little unless all of this happens often.
  for (const std::uint64_t count : {sum.commits, sum.trims, sum.rollbacks, sum.late_markers})
    CHECK(count > 2 * seeds);
}

#ifdef ANDYX_INJECTED_FAULTS
TEST_CASE("the simulation of transactions finds every injected fault") {
  using enum InjectedFault;
  const std::string aborted = "an aborted write was read", torn = "a transaction is torn",
                    lost = "a committed transaction is lost", hangs = "a transaction hangs";
  const std::vector<std::pair<InjectedFault, std::string>> faults{
      {kMarkersBeforeDecision, aborted},
      {kNextBeforeMarkers, torn},
      {kCompletionNotResumed, hangs},
      {kParticipantsNotStored, hangs},
      {kVerifiesAnyParticipant, torn},
      {kEndKeepsEpoch, aborted},
      {kTimeoutKeepsEpoch, torn},
      {kOppositeEndAccepted, aborted},
      {kRepeatWithoutProof, lost},
      {kOldConnectionAccepted, aborted},
      {kSnapshotLacksProducers, hangs},
      {kTransactionsNeverExpire, hangs},
      {kWriteAfterMarker, "a record follows its marker"},
      {kLateMarkerEndsNext, torn},
      {kStableBeforeMarkerCommit, "the stable offset has fallen"},
      {kMarkerNotRolledBack, aborted},
      {kGroupRespondsBeforeCommit, torn},
  };
  for (const auto& [fault, violation] : faults) {
    injected_fault = fault;
    std::uint64_t seed = 1;
    constexpr std::uint64_t kMaxSeeds = 200;
    while (seed <= kMaxSeeds && simulate(seed).violation.invariant != violation) ++seed;
    injected_fault = kNoFault;
    CHECK_MESSAGE(seed <= kMaxSeeds, "fault ", static_cast<int>(fault), ": ", violation);
  }
}
#endif

}  // namespace
}  // namespace andyx::server::transaction_test
