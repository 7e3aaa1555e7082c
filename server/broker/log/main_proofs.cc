// A main confirms its role before it reports the latest offset, searches by timestamp, rejects an
// offset as too high, attaches a consumer, or describes a Kafka group. If every other node refuses
// connections, it assumes that they are down and answers native offset lookups, so that its
// messages remain readable.
#include "server/broker/log/main_proofs.h"

#include <cassert>
#include <cstdint>
#include <utility>
#include <vector>

#include "server/broker/log/partition_log.h"
#include "server/broker/loop/across_loops.h"

namespace andyx::server {
namespace {

// At the default failure timeout.
constexpr std::uint64_t kAwaitCatchUpMs = 200, kProveMainMs = 2'000;

Status unconfirmed_main(const PartitionLog& partition) {
  return fail(ErrorCode::kNotMain,
              partition.describe() +
                  ": this node cannot confirm that it is still the main, because it cannot reach "
                  "the controller or all in-sync replicas");
}

}  // namespace

struct MainProofs::Round {
  struct Call {
    std::shared_ptr<PartitionLog> partition;
    StatusDone done;  // null once it has been called
  };

  std::vector<Call> calls;
  std::size_t unfinished = 0;
  bool commits_records = false, awaits_catch_up = false;
  std::list<RoundPtr>::iterator position;
};

bool MainProofs::is_needed(const PartitionLog& partition) {
  return partition.replication().replicas.size() > 1;
}

void MainProofs::prove(PartitionLog& partition, StatusDone done) {
  assert(loop_.net_loop().on_loop_thread());
  if (!is_needed(partition))
    return done(partition.serving() ? Status{} : std::unexpected(partition.not_main()));
  if (!gathering_) {
    gathering_ = add_round();
    loop_.net_loop().at_end_of_turn([this, weak = std::weak_ptr(gathering_)] {
      if (!weak.expired()) start(std::exchange(gathering_, nullptr));
    });
  }
  gathering_->calls.push_back({.partition = partition.shared_from_this(), .done = std::move(done)});
  ++gathering_->unfinished;
}

void MainProofs::prove_by_record(PartitionLog& partition, StatusDone done) {
  const RoundPtr round = add_round();
  round->calls.push_back({.partition = partition.shared_from_this(), .done = std::move(done)});
  round->unfinished = 1;
  limit_time(round);
  commit_records(round);
}

MainProofs::RoundPtr MainProofs::add_round() {
  auto round = std::make_shared<Round>();
  round->position = rounds_.insert(rounds_.end(), round);
  return round;
}

void MainProofs::limit_time(const RoundPtr& round) {
  loop_.deadlines().add(
      loop_.net_loop().now_ms() + loop_.node().config.failure_timeout.scale(kProveMainMs),
      std::shared_ptr<bool>(round, nullptr),
      [this, weak = std::weak_ptr(round)] { finish_all(weak.lock(), false); });
}

void MainProofs::start(const RoundPtr& round) {
  round->awaits_catch_up = loop_.node().controller != nullptr;
  const bool has_lease = holds_lease(loop_);
  if (has_lease && !round->awaits_catch_up) return finish_all(round, true);
  limit_time(round);
  if (!has_lease) commit_records(round);
  if (!round->awaits_catch_up) return;
  const std::weak_ptr<Round> weak = round;
  loop_.deadlines().add(
      loop_.net_loop().now_ms() + loop_.node().config.failure_timeout.scale(kAwaitCatchUpMs),
      std::shared_ptr<bool>(round, nullptr), [this, weak] { commit_records(weak.lock()); });
  loop_.catch_up().request([this, weak](const Status& caught_up) {
    const RoundPtr waiting = weak.lock();
    if (!waiting) return;
    if (caught_up) return finish_all(waiting, true);
    commit_records(waiting);
  });
}

// A record that fails, for example below min-in-sync, leaves the outcome to the catch-up.
void MainProofs::commit_records(const RoundPtr& round) {
  if (std::exchange(round->commits_records, true)) return;
  for (std::size_t index = 0; index < round->calls.size(); ++index) {
    if (!round->calls[index].done) continue;
    const std::shared_ptr<PartitionLog> partition = round->calls[index].partition;
    if (!partition->serving()) {
      finish(round, index, std::unexpected(partition->not_main()));
      continue;
    }
    partition->prove_by_record([this, weak = std::weak_ptr(round), index](const Status& committed) {
      const RoundPtr waiting = weak.lock();
      if (!waiting || !waiting->calls[index].done) return;
      if (committed || !waiting->awaits_catch_up || !waiting->calls[index].partition->serving())
        finish(waiting, index, committed);
    });
  }
}

void MainProofs::finish(const RoundPtr& round, std::size_t index, const Status& proof) {
  Round::Call call = std::exchange(round->calls[index], {});
  assert(call.done && round->unfinished > 0);
  if (--round->unfinished == 0) rounds_.erase(round->position);
  call.done(call.partition->serving() ? proof : std::unexpected(call.partition->not_main()));
}

void MainProofs::finish_all(const RoundPtr& round, bool is_proved) {
  for (std::size_t index = 0; index < round->calls.size(); ++index) {
    if (!round->calls[index].done) continue;
    finish(round, index, is_proved ? Status{} : unconfirmed_main(*round->calls[index].partition));
  }
}

}  // namespace andyx::server
