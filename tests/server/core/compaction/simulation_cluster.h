// The four nodes of the simulation and their controller. They replicate, compact and repair their
// copies in the way that the server does.
#pragma once

#include <algorithm>
#include <array>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "common_generated.h"
#include "server/core/batch/gaps_and_markers.h"
#include "tests/server/core/compaction/simulation_copy.h"
#include "tests/server/core/compaction/simulation_truth.h"
#include "tests/sim/kit/rng.h"

namespace andyx::server::compaction_test {

class SimCluster {
 public:
  SimCluster(andyx::sim::Rng& rng, const CompactionSettings& topic) : settings(topic), rng_(rng) {
    for (NodeId id = 1; SimCopy& node : nodes) {
      node.id = id++;
      node.founder = node.id <= 3;
      node.start(settings);
      if (node.founder) record.replicas.push_back({.node = node.id});
    }
    record.in_sync = {1, 2, 3};
    elect(nodes[0]);
  }

  SimCopy& node(NodeId id) { return nodes[id - 1]; }
  SimCopy* main() { return record.main != 0 ? &node(record.main) : nullptr; }
  bool has_copy(const SimCopy& one) const { return record.find(one.id) != nullptr; }

  void elect(SimCopy& one) {
    record.main = one.id;
    ++record.main_epoch;
    one.main.reset();
    one.replica.reset();
    one.fetch.reset();
    one.fetched.reset();
    one.copy.marks.limit_to(one.copy.end);
    one.save();
    publish();
    one.main = std::make_unique<MainCore>(one.id, record, one.copy, now_ms, now_ms);
  }

  void crash(SimCopy& one) {
    if (one.pass) ++events["crashes during a pass"];
    one.crash();
    if (record.in_sync.size() > 1) std::erase(record.in_sync, one.id);
    if (record.main == one.id) {
      record.main = 0;
      ++record.main_epoch;
    }
    publish();
  }

  void restart(SimCopy& one) {
    one.start(settings);
    publish();
  }

  void lose_disk(SimCopy& one) {
    crash(one);
    one.truncate({.from = 0, .restart_at = 0});
    one.stored_history.clear();
    restart(one);
  }

  void append(SimCopy& leader, SharedBytes bytes) {
    batch::patch_server_fields(bytes.mutable_data(), record.main_epoch, leader.copy.end, now_us);
    const ModelBatch batch(std::move(bytes));
    truth.appended(batch);
    leader.main->appended(batch.to(), protocol::Acks::quorum, 0, now_ms);
    leader.store(batch);
    leader.main->durable(batch.to(), now_ms);
  }

  // Advances the clocks, and lets every node take a step.
  void work() {
    now_ms += 100;
    now_us += static_cast<TimeUs>(rng_.between(1, 1'000'000));
    SimCopy& candidate = node(rng_.pick(record.in_sync));
    if (record.main == 0 && candidate.is_up()) elect(candidate);
    if (SimCopy* const leader = main()) {
      leader->main->controller_answered(now_ms);
      leader->main->tick(now_ms);
      act_as_main(*leader);
    }
    for (SimCopy& one : nodes) {
      if (!one.is_up() || !has_copy(one)) continue;
      if (one.replica && rng_.permille(one.fetch_permille)) replicate(one);
      if (rng_.permille(one.clean_permille)) compact(one);
      if (one.is_corrupt() && rng_.one_in(3)) repair(one);
    }
  }

  const CompactionSettings settings;
  std::uint64_t now_ms = 1;       // of replication
  TimeUs now_us = 1'000'000'000;  // of compaction, which runs faster
  bool quiet = false;             // no more faults follow
  ReplicationRecord record;
  std::array<SimCopy, 4> nodes;
  SimTruth truth;
  std::map<std::string, std::uint64_t> events;

 private:
  void publish() {
    ++record.version;
    for (ReplicaMember& member : record.replicas) {
      member.incarnation = node(member.node).incarnation;
      member.alive = node(member.node).is_up();
    }
    for (SimCopy& one : nodes) {
      if (!one.is_up() || !has_copy(one)) continue;
      if (one.main) one.main->image_moved(record, now_ms);
      if (one.id == record.main) continue;
      one.main.reset();
      if (!one.replica)
        one.replica =
            std::make_unique<ReplicaCore>(one.id, one.incarnation, one.copy, now_ms * 100);
      one.replica->follow(record.main_epoch, record.main, now_ms);
    }
  }

  // ---- Replication.

  void act_as_main(SimCopy& leader) {
    truth.follow(leader);  // first, because a pass or retention may follow
    for (const MainAction& action : leader.main->take_actions()) {
      if (const auto* fetch = std::get_if<AnswerFetch>(&action)) respond(leader, *fetch);
      if (const auto* row = std::get_if<StoreSyncedEpoch>(&action)) {
        leader.copy.synced = row->synced;
        leader.main->epoch_synced(now_ms);
      }
      const auto* set = std::get_if<ProposeSet>(&action);
      if (set == nullptr || set->proposal.version != record.version) continue;
      record.in_sync.clear();
      for (const SetProposal::Member& member : set->proposal.in_sync)
        record.in_sync.push_back(member.node);
      publish();
    }
  }

  // Returns the first intact batches of [from, to), clipped to that range.
  std::vector<ModelBatch> read(SimCopy& source, Offset from, Offset to) {
    std::vector<ModelBatch> batches;
    from = std::max(from, source.log.first);
    auto at = source.log.find(from);
    for (auto left = rng_.between(1, 3); left > 0 && from < to; --left, ++at) {
      if (at == source.log.batches.end() || at->corrupt) break;
      if (at->from() < from && at->header.is_gap()) ++events["reads that begin inside a gap"];
      batches.emplace_back(batch::batch_part(at->bytes, from, std::min(to, at->to())).value());
      from = batches.back().to();
    }
    return batches;
  }

  void respond(SimCopy& leader, const AnswerFetch& fetch) {
    const FetchAnswer& answer = fetch.answer;
    SimCopy::Transfer transfer{.answer = answer};
    if (answer.kind == FetchAnswer::Kind::kMatched)
      transfer.batches = read(leader, answer.from, answer.to);
    if (node(fetch.replica).replica) node(fetch.replica).fetched = std::move(transfer);
  }

  void replicate(SimCopy& one) {
    const auto fetched = std::exchange(one.fetched, {});
    if (fetched) {
      std::vector<BatchSpan> spans;
      for (const ModelBatch& batch : fetched->batches)
        spans.push_back({batch.header.main_epoch, batch.from(), batch.to()});
      (void)one.replica->answered(fetched->answer, spans, now_ms);  // a late one is dropped
    }
    one.replica->tick(now_ms);
    for (auto actions = one.replica->take_actions(); !actions.empty();
         actions = one.replica->take_actions()) {
      for (const ReplicaAction& action : actions) act_as_replica(one, action, fetched);
    }
    SimCopy* const leader = main();
    if (leader == nullptr || !one.fetch) return;
    FetchEntry entry = *std::exchange(one.fetch, {});
    entry.durable = one.copy.durable;  // instead of a separate report
    leader->main->fetch(entry, now_ms, now_ms);
    act_as_main(*leader);
  }

  void act_as_replica(SimCopy& one, const ReplicaAction& action,
                      const std::optional<SimCopy::Transfer>& fetched) {
    if (const auto* send = std::get_if<SendFetch>(&action); send && !send->entry.progress_only)
      one.fetch = send->entry;
    if (std::holds_alternative<StoreBatches>(action)) {
      for (const ModelBatch& batch : fetched->batches) one.store(batch);
      one.replica->durable(one.log.end(), now_ms);
    }
    if (const auto* moved = std::get_if<ReplicaStartMoved>(&action))
      one.log.advance_start(moved->start);
    if (const auto* row = std::get_if<StoreSyncedEpoch>(&action)) {
      one.copy.synced = row->synced;
      one.replica->epoch_synced();
    }
    if (const auto* cut = std::get_if<CutLog>(&action)) {
      if (cut->restart_at && !one.log.batches.empty()) ++events["resets"];
      const auto at = one.log.find(cut->from);
      if (!cut->restart_at && at != one.log.batches.end() && at->from() != cut->from)
        violated("a log is truncated inside a batch", "");
      one.truncate(*cut);
      one.replica->log_cut(now_ms);
    }
  }

  // ---- Compaction and repair.

  void compact(SimCopy& one) {
    if (one.pass) return continue_pass(one);
    const LogFacts facts = one.facts();
    if (one.compaction->begin_poll(facts, now_us)) poll(one);
    const auto request = one.compaction->look(facts, now_us);
    if (!request) return;
    auto plan = one.compaction->plan(one.measure(*request), now_us);
    if (!plan) return;
    check_plan(one, *plan);
    one.save();
    plan->remembered = one.producers.remembered_offsets();
    if (plan->expires()) ++events["expiries"];
    one.pass = std::make_unique<CompactionPass>(one.log, std::move(*plan),
                                                PassOptions{.max_keys = rng_.between(4, 40),
                                                            .max_offsets = rng_.between(30, 300),
                                                            .step_bytes = rng_.between(400, 4'000),
                                                            .seed = rng_.next()});
  }

  void check_plan(SimCopy& one, const PassPlan& plan) {
    if (plan.cleans() &&
        now_us - one.log.find(plan.to - 1)->header.append_time_us < settings.min_lag_ms * 1'000 &&
        one.log.find(plan.to - 1)->header.records() > 0)
      violated("a message is compacted before the minimum lag", "");
    for (const SimCopy& other : nodes) {
      if (other.founder && plan.expire_to > other.highest_clean)
        violated("a tombstone expires before every copy is clean", "");
    }
  }

  void continue_pass(SimCopy& one) {
    for (auto left = rng_.between(1, 8); left > 0 && !one.pass->done(); --left) {
      const Status stepped = one.pass->step();
      if (stepped) continue;
      if (stepped.error().code != ErrorCode::kCorrupt)
        violated("a pass has failed", stepped.error().message);
      one.compaction->failed(now_us);
      return one.pass.reset();
    }
    if (!one.pass->done()) return;
    if (one.pass->counters().rounds > 2) ++events["passes with several rounds"];
    one.compaction->finished(one.pass->outcome(), now_us);
    one.pass.reset();
    one.highest_clean = std::max(one.highest_clean, one.copy.marks.clean);
    if (quiet || !rng_.one_in(4)) one.save();  // else a crash may come first
  }

  void poll(SimCopy& one) {
    std::vector<std::optional<Offset>> responses;
    for (const ReplicaMember& member : record.replicas) {
      SimCopy& other = node(member.node);
      if (&other == &one) continue;
      responses.emplace_back();
      if (!other.is_up()) continue;
      other.compaction->wanted(one.copy.marks.clean, false);
      responses.back() = other.log.batches.empty() ? 0 : other.stored_marks.clean;
      // As in Healing::read_range(), a copy reports only what a repair cannot lower.
      const auto corrupt = std::ranges::find_if(other.log.batches, &ModelBatch::corrupt);
      if (corrupt != other.log.batches.end())
        responses.back() = std::min(*responses.back(), corrupt->from());
      other.highest_clean = std::max(other.highest_clean, other.stored_marks.clean);
    }
    one.highest_clean = std::max(one.highest_clean, one.copy.marks.clean);
    if (one.compaction->polled(responses, now_us)) one.save();
  }

  void repair(SimCopy& one) {
    auto& batches = one.log.batches;
    const auto first = std::ranges::find_if(batches, &ModelBatch::corrupt);
    const auto end = std::find_if_not(first, batches.end(), std::mem_fn(&ModelBatch::corrupt));
    const Offset from = std::max(first->from(), one.log.first), to = std::prev(end)->to();
    auto repair = std::exchange(one.repair, {});
    if (!repair) {
      SimCopy& source = node(rng_.pick(record.replicas).node);
      if (&source == &one || !source.is_up()) return;
      source.compaction->wanted(one.copy.marks.needed_to_restore(from, to), true);
      one.repair = {{.marks = source.stored_marks}, read(source, from, to)};
      if (!source.founder && source.stored_marks.clean < one.copy.marks.clean) one.founder = false;
      // As in Healing, only a copy in sync may say that records were removed.
      const auto& offered = one.repair->batches;
      if (!record.is_in_sync(source.id) && !offered.empty() && offered.front().header.removed != 0)
        one.repair.reset();
      return;
    }
    if (repair->batches.empty() || repair->batches.front().from() != from) return;
    const ModelBatch& batch = repair->batches.front();
    const CompactionMarks& source = repair->answer.marks;
    if (batch.to() > to || batch.header.main_epoch != first->header.main_epoch) return;
    if (!one.copy.marks.may_restore(
            from, batch.header.is_transactional() && !batch.header.is_marker(), source)) {
      ++events["postponed repairs"];
      // An operator replaces a copy that data of a former copy has left too dirty for a repair.
      const bool stuck = source.horizon > std::max(from, one.copy.marks.clean);
      if (stuck && !one.founder && record.in_sync.size() > 1) lose_disk(one);
      return;
    }
    if (source.clean < one.copy.marks.clean) ++events["repairs from a less compacted copy"];
    one.cancel_pass();
    one.compaction->wanted(one.copy.marks.clean, true);
    one.copy.marks.take(from, source);
    one.save();
    const auto last = one.log.find(batch.to() - 1);
    std::vector<ModelBatch> patch{batch};
    if (last->to() > batch.to()) {
      patch.emplace_back(batch::batch_part(last->bytes, batch.to(), last->to()).value());
      patch.back().corrupt = true;
    }
    batches.insert(batches.erase(first, std::next(last)), patch.begin(), patch.end());
  }

  andyx::sim::Rng& rng_;
};

}  // namespace andyx::server::compaction_test
