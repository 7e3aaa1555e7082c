#include "tests/server/core/compaction/simulation.h"

#include <algorithm>
#include <sstream>

#include "tests/server/core/compaction/simulation_cluster.h"
#include "tests/server/core/compaction/simulation_producers.h"

namespace andyx::server::compaction_test {
namespace {

constexpr int kSteps = 1'500, kMaxQuietSteps = 4'000;

CompactionSettings random_settings(andyx::sim::Rng& rng) {
  return {.policy = CleanupPolicy::kCompact,
          .tombstone_retention_ms = rng.pick<std::int64_t>({0, 0, 20'000, 60'000}),
          .min_lag_ms = rng.one_in(4) ? 15'000 : 0,
          .min_dirty_ratio = rng.one_in(2) ? 0.5 : 0.1};
}

// Runs producers and faults on a cluster, and then lets it settle.
class World {
 public:
  explicit World(std::uint64_t seed)
      : rng_(seed, 0),
        cluster_(rng_, random_settings(rng_)),
        transactions_(rng_.one_in(2)),
        trims_(!transactions_ && rng_.one_in(3)),
        producers_(rng_, transactions_, rng_.between(3, 20)) {}

  void run() {
    if (rng_.one_in(2)) mix_stale_and_new_replicas();
    while (steps_ < kSteps) {
      if (rng_.one_in(12)) disturb();
      advance();
    }
    settle();
  }

  const auto& events() const { return cluster_.events; }

 private:
  void advance() {
    if (rng_.one_in(4)) produce();
    cluster_.work();
    if (steps_++ % 16 == 0) check_folds();
  }

  // Returns false if the run ends first.
  bool advance_until(const auto& condition) {
    while (steps_ < kSteps && !condition()) advance();
    return steps_ < kSteps;
  }

  void produce() {
    if (SimCopy* const leader = cluster_.main())
      cluster_.append(*leader, producers_.next_batch(*leader));
  }

  // ---- The faults.

  bool any_corrupt() const { return std::ranges::any_of(cluster_.nodes, &SimCopy::is_corrupt); }

  void disturb() {
    SimCopy& one = cluster_.nodes[rng_.below(cluster_.nodes.size())];
    const bool expendable = !cluster_.record.is_in_sync(one.id) && !any_corrupt();
    switch (rng_.below(12)) {
      case 0:
        if (one.is_up()) cluster_.crash(one);
        break;
      case 1:
      case 2:
      case 3:
        if (!one.is_up()) cluster_.restart(one);
        break;
      case 4:
        one.fetch_permille = rng_.pick<std::uint32_t>({0, 300, 1000, 1000});
        one.clean_permille = rng_.pick<std::uint32_t>({0, 200, 1000, 1000});
        break;
      case 5:
        if (one.is_up() && cluster_.record.is_in_sync(one.id)) cluster_.elect(one);
        break;
      case 6:
        if (cluster_.has_copy(one) && !any_corrupt() &&
            (expendable || cluster_.record.in_sync.size() > 1))
          move_copy(one);
        break;
      case 7:
        if (expendable && rng_.one_in(2)) cluster_.lose_disk(one);
        break;
      case 8:
      case 9:
        corrupt(one, rng_.below(one.log.end() + 1));
        break;
      case 10:
        if (one.is_up()) one.compaction->request();
        break;
      default:
        trims_ ? trim() : elect_uncleanly();
    }
  }

  // The node keeps its data, like one that is offline until it gets a copy again.
  SimCopy& reassign(SimCopy& from) {
    SimCopy& to =
        *std::ranges::find_if(cluster_.nodes, [&](auto& one) { return !cluster_.has_copy(one); });
    cluster_.record.find(from.id)->node = to.id;
    from.founder = false;
    cluster_.crash(from);
    cluster_.restart(from);
    return to;
  }

  void move_copy(SimCopy& from) {
    SimCopy& to = reassign(from);
    // The node that returns is most dangerous while it is slow and another needs a repair.
    to.clean_permille = rng_.one_in(2) ? 0 : 1000;
    to.fetch_permille = rng_.one_in(3) ? 0 : 1000;
    if (to.fetch_permille == 0 && to.log.end() > 20)
      corrupt(cluster_.node(rng_.pick(cluster_.record.in_sync)),
              to.log.end() - rng_.between(1, 20));
  }

  void corrupt(SimCopy& one, Offset offset) {
    if (any_corrupt() || cluster_.record.in_sync.size() < 2 ||
        !cluster_.record.is_in_sync(one.id) || one.log.batches.empty())
      return;
    auto at = one.log.find(offset);
    for (auto left = rng_.between(1, 12); left > 0 && at != one.log.batches.end(); --left, ++at)
      at->corrupt = at->to() <= one.copy.committed;
  }

  // The copies must agree afterwards, unless one that is not truncated holds gaps that lost records
  // have caused.
  void elect_uncleanly() {
    const auto lags = [&](SimCopy& each) {
      return cluster_.has_copy(each) && cluster_.truth.extends(each) &&
             each.stored_marks.reach <= each.log.end();
    };
    const auto found = std::ranges::find_if(cluster_.nodes, lags);
    if (transactions_ || any_corrupt() || found == cluster_.nodes.end()) return;
    SimCopy& one = *found;
    for (const SimCopy& each : cluster_.nodes) {
      if (each.log.end() <= one.log.end() && each.stored_marks.reach > one.log.end()) return;
    }
    if (!one.is_up()) cluster_.restart(one);
    ++cluster_.events["unclean elections"];
    cluster_.truth.truncate(one.copy.end);
    cluster_.record.in_sync = {one.id};
    cluster_.elect(one);
  }

  void trim() {
    SimCopy* const leader = cluster_.main();
    if (leader == nullptr || leader->copy.committed <= leader->log.first) return;
    const Offset start =
        leader->log.first + rng_.below(leader->copy.committed - leader->log.first) / 3;
    leader->log.advance_start(start);
    leader->main->start_advanced(start, cluster_.now_ms);
  }

  // Lets a replica that was never compacted exchange batches with one that knows of compaction only
  // from its inherited marks. Independent faults rarely lead there.
  void mix_stale_and_new_replicas() {
    SimCopy& leader = cluster_.node(1);
    SimCopy& fresh = cluster_.node(2);
    SimCopy& stale = cluster_.node(3);
    stale.clean_permille = 0;
    const Offset stale_end = rng_.between(20, 60);
    if (!advance_until([&] { return stale.log.end() >= stale_end; })) return;

    // Tombstones expire only if the stale replica leaves. If it stays, the others still remove
    // aborted transactions.
    const bool leaves = !transactions_ || rng_.one_in(3);
    if (leaves) reassign(stale);
    const auto is_compacted = [&] {
      if (rng_.one_in(16)) leader.compaction->request();
      return leaves ? leader.copy.marks.horizon > stale_end + 20
                    : leader.copy.marks.clean > stale_end;
    };
    if (!advance_until([&] { return is_compacted() && !leader.pass; })) return;

    cluster_.lose_disk(fresh);
    fresh.clean_permille = 0;
    if (!advance_until([&] { return cluster_.record.in_sync.size() == 3; })) return;

    // The stale replica either catches up from the new one, or offers batches for its repairs.
    const bool catches_up = leaves && rng_.one_in(3);
    ++cluster_.events["stale replicas next to new ones"];
    if (catches_up) cluster_.elect(fresh);
    if (leaves) reassign(cluster_.node(4));
    if (catches_up) {
      advance_until([&] { return cluster_.record.is_in_sync(stale.id); });
    } else {
      if (leaves) stale.fetch_permille = 0;
      for (ModelBatch& batch : fresh.log.batches) batch.corrupt = batch.from() < stale_end;
      advance_until([&] {
        if (fresh.repair) check_fold(fresh);
        return !fresh.is_corrupt();
      });
    }
    check_folds();
    stale.fetch_permille = stale.clean_permille = fresh.clean_permille = 1000;
  }

  // ---- The checks.

  // Every copy that could be elected has the same last record of each key as the full log. A
  // corrupt batch keeps its records in the model, so an unfinished repair is checked as well.
  void check_folds() {
    for (const NodeId id : cluster_.record.in_sync) check_fold(cluster_.node(id));
  }

  void check_fold(const SimCopy& one) {
    const TimeUs expired_us = cluster_.now_us - cluster_.settings.tombstone_retention_ms * 1'000;
    cluster_.truth.check_fold(one, expired_us);
  }

  bool is_minimal(const SimCopy& one) {
    return cluster_.main() != nullptr && cluster_.truth.is_minimal(one, *cluster_.main());
  }

  // Without faults or requests, every copy becomes minimal.
  void settle() {
    cluster_.quiet = true;
    for (SimCopy& one : cluster_.nodes) {
      one.fetch_permille = one.clean_permille = 1000;
      if (!one.is_up()) cluster_.restart(one);
      one.save();
    }
    while (cluster_.main() == nullptr) cluster_.work();
    for (ProducerId id = 1; id <= SimProducers::kCount; ++id) {
      if (cluster_.main()->producers.transactions().is_open(id))
        cluster_.append(*cluster_.main(), SimProducers::marker(*cluster_.main(), id, true));
    }
    const auto is_done = [&](NodeId id) { return is_minimal(cluster_.node(id)); };
    for (int step = 0; step < kMaxQuietSteps; ++step) {
      cluster_.work();
      if (step % 16 != 0 || cluster_.main() == nullptr) continue;
      check_folds();
      if (cluster_.record.in_sync.size() == 3 &&
          std::ranges::all_of(cluster_.record.in_sync, is_done))
        return check_producers();
    }
    violated("a copy is never fully compacted", describe_nodes());
  }

  std::string describe_nodes() {
    std::ostringstream text;
    for (SimCopy& one : cluster_.nodes) {
      const CompactionMarks& marks = one.copy.marks;
      text << "\nnode " << one.id << (one.main ? " main" : "")
           << (cluster_.record.is_in_sync(one.id) ? " in sync" : "")
           << (one.is_corrupt() ? " corrupt" : "") << (is_minimal(one) ? " minimal" : "") << ": "
           << one.log.first << " to " << one.log.end() << ", clean " << marks.clean << ", horizon "
           << marks.horizon << ", reach " << marks.reach << ", first tombstone "
           << marks.first_tombstone;
    }
    return text.str();
  }

  void check_producers() {
    if (trims_) return;
    for (const NodeId id : cluster_.record.in_sync)
      cluster_.truth.check_producers(cluster_.node(id));
  }

  andyx::sim::Rng rng_;
  SimCluster cluster_;
  const bool transactions_, trims_;
  SimProducers producers_;
  int steps_ = 0;
};

}  // namespace

SimulationResult simulate_compaction(std::uint64_t seed) {
  World world(seed);
  try {
    world.run();
  } catch (const andyx::sim::Violation& violation) {
    return {violation.invariant, violation.detail, world.events()};
  }
  return {"", "", world.events()};
}

}  // namespace andyx::server::compaction_test
