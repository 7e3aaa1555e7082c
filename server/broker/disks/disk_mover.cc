// A replica moves only to a disk that stays below 85% full. The balancing rate and the budget for
// background work apply unless the source is fuller than that.
#include "server/broker/disks/disk_mover.h"

#include <algorithm>
#include <cassert>
#include <tuple>

#include "protocol/base/try.h"
#include "server/base/log.h"
#include "server/broker/disks/disk_reports.h"
#include "server/broker/disks/replica_data.h"
#include "server/broker/loop/core_loop.h"
#include "server/core/cluster/problem_kinds.h"
#include "server/core/metadata/cluster_scope.h"
#include "server/metadata/controller.h"
#include "server/runtime/durable_rows.h"

namespace andyx::server {
namespace {

constexpr auto kMoverPoll = std::chrono::milliseconds(10);
constexpr std::chrono::seconds kMaxMovePause(300);

struct DiskContent {
  std::vector<std::pair<double, PartitionId>> replicas{};  // with their bytes, the largest first
  double bytes = 0, count = 0, capacity = 1, spare_bytes = 0;
  bool is_target = false;
};

DiskContent content_of_disk(const DiskSet& set, DiskIndex disk, const DiskState& state) {
  if (state.is_offline()) return {};
  DiskContent content{.capacity = state.capacity(),
                      .spare_bytes = static_cast<double>(state.spare_bytes()),
                      .is_target = state.accepts_writes() && !set.disks()[disk].is_draining};
  for (const PartitionId id : set.replicas_on(disk)) {
    const auto log = set.disks()[disk].shard->log_state(data_log(id));
    content.bytes +=
        content.replicas.emplace_back(log ? static_cast<double>(log->bytes) : 0, id).first;
    ++content.count;
  }
  std::ranges::sort(content.replicas, std::greater());
  return content;
}

}  // namespace

DiskMover::DiskMover(Node& node, DisksOfLoop disks_of)
    : node_(node),
      disks_of_(disks_of),
      set_(*node.disks),
      job_(*node.pace.background()),
      thread_("andyx-disks", [this] { run(); }) {}

DiskMover::~DiskMover() {
  stopped_.set();
  thread_.join();
}

void DiskMover::run() {
  constexpr auto kPlanInterval = std::chrono::seconds(5);
  while (!stopped_.wait_for(kPlanInterval)) {
    set_.forget_released();
    report_failures();
    planned_at_ = net::steady_now();
    if (set_.is_single()) continue;
    const auto image = node_.controller->image();
    std::erase_if(failures_, [now = net::steady_now()](const auto& entry) {
      return now > entry.second.retry_at + kMaxMovePause;
    });
    planned_at_changes_ = set_.error_changes();
    for (const Move& move : plan(*image)) {
      if (node_.stopping || set_.error_changes() != planned_at_changes_ ||
          node_.controller->image()->balancing_paused != image->balancing_paused)
        break;
      if (!set_.begin_move(move.id, move.from, move.to)) continue;
      const Status moved = carry_out(move);
      if (!moved && moved.error().code == ErrorCode::kShuttingDown) return;
      set_.end_move();
      note_outcome(move, moved);
    }
  }
}

void DiskMover::note_outcome(const Move& move, const Status& moved) {
  constexpr std::chrono::seconds kFirstPause(4);
  const std::string name = partition_name_on(node_, move.id);
  if (moved) {
    failures_.erase(move.id);
    return log::info(
        "moved a replica to another disk",
        {{"partition_id", move.id}, {"partition", name}, {"to", set_.disks()[move.to].path}});
  }
  Failure& failure = failures_[move.id];
  if (failure.pause.count() > 0) failure.repeated_error = moved.error().message;
  failure.pause = std::clamp(2 * failure.pause, kFirstPause, kMaxMovePause);
  failure.retry_at = net::steady_now() + failure.pause;
  log::warn("could not move a replica to another disk; this will be retried",
            {{"partition_id", move.id},
             {"partition", name},
             {"error", moved.error().message},
             {"retry_in_s", failure.pause.count()}});
}

// A move that was due in the last plan, but was not attempted, is no longer needed.
void DiskMover::report_failures() const {
  Problems stalled;
  for (const auto& [id, failure] : failures_) {
    if (failure.repeated_error.empty() || failure.retry_at < planned_at_) continue;
    Problem& found = stalled.emplace_back(problems::kDiskMoveStalled,
                                          "node " + std::to_string(node_.config.node_id) +
                                              " cannot move " + partition_name_on(node_, id) +
                                              " to another disk: " + failure.repeated_error);
    found.nodes = {node_.config.node_id};
    found.tenant = kOperatorsOnly;
  }
  node_.problems->report("disk moves", std::move(stalled));
}

// Replicas that accept no messages go first, and then those with the fewest replicas in sync.
void DiskMover::sort_by_danger(std::vector<Move>& moves, const Image& image) const {
  const std::vector<DiskState> states = set_.states();
  std::ranges::stable_sort(moves, {}, [&](const Move& move) {
    const PartitionRef* const ref = image.loads.replicas_of(node_.config.node_id).find(move.id);
    return std::tuple(
        states[move.from].status.error != ErrorCode::kDiskFull, !move.is_required,
        failures_.contains(move.id),
        move.is_required && ref != nullptr ? image.partition(*ref).in_sync.size() : 0);
  });
}

// As between nodes, the number of replicas and their bytes count equally.
std::vector<DiskMover::Move> DiskMover::plan(const Image& image) const {
  constexpr double kStartAbove = 1.25, kStopBelow = 1.05, kMinReplicaBytes = 256 * limits::kMiB;
  const std::vector<DiskState> states = set_.states();
  // A disk that has returned looks empty until its replicas have been opened again.
  const bool evens_out =
      !image.balancing_paused && std::ranges::none_of(states, [](const DiskState& state) {
        return state.is_retired && state.replicas > 0;
      });
  std::vector<DiskContent> disks;
  double bytes = 0, count = 1;
  for (DiskIndex disk = 0; disk < states.size(); ++disk) {
    bytes += disks.emplace_back(content_of_disk(set_, disk, states[disk])).bytes;
    count += disks.back().count;
  }
  const double per_replica = std::max(bytes / count, kMinReplicaBytes);
  const auto score = [&](const DiskContent& disk, double more = 0) {
    return (disk.bytes + disk.count * per_replica + more) / disk.capacity;
  };
  std::vector<Move> moves;
  for (DiskIndex from = 0; from < disks.size(); ++from) {
    DiskContent& source = disks[from];
    const bool must_leave =
        set_.disks()[from].is_draining || states[from].status.error == ErrorCode::kDiskFull;
    double threshold = source.spare_bytes < 0 ? kStopBelow : kStartAbove;
    for (const auto& replica : source.replicas) {
      const double size = replica.first;
      if (const auto failure = failures_.find(replica.second);
          failure != failures_.end() && net::steady_now() < failure->second.retry_at)
        continue;
      const auto fits = [&](const DiskContent& disk) {
        return disk.is_target && &disk != &source && disk.spare_bytes >= size &&
               !set_.has_copy({replica.second, static_cast<DiskIndex>(&disk - disks.data())});
      };
      const auto target = std::ranges::min_element(disks, {}, [&](const DiskContent& disk) {
        return std::pair(!fits(disk), score(disk, size + per_replica));
      });
      if (!fits(*target)) continue;
      if (!must_leave &&
          (!evens_out || score(source) <= threshold * score(*target, size + per_replica)))
        continue;
      threshold = kStopBelow;
      moves.push_back(
          {replica.second, from, static_cast<DiskIndex>(target - disks.begin()), must_leave});
      source.bytes -= size;
      --source.count;
      target->bytes += size;
      ++target->count;
      target->spare_bytes -= size;
    }
  }
  sort_by_danger(moves, image);
  return moves;
}

// kShuttingDown leaves both copies, of which the next start keeps the one with the route.
Status DiskMover::carry_out(const Move& move) {
  constexpr std::uint64_t kMaxRemainderBytes = 16 * limits::kMiB;
  constexpr int kMaxRounds = 100;
  assert(move.from != move.to && !set_.has_copy({move.id, move.to}));
  set_.set_mark({move.id, move.to}, CopyMark::kSuperseded);
  Status status = delete_replica_data(shard(move.to), move.id);
  job_.resume();
  bool has_copied_index = false;
  for (int round = 1; status; ++round) {
    const auto copied = copy_replica_logs(
        shard(move.from), shard(move.to), move.id, [&](std::size_t bytes) -> Status {
          if (must_give_way(move))
            return fail(ErrorCode::kOverloaded, "another disk is full, and its replicas go first");
          // Otherwise, a replica that grows faster than the rate would never move.
          const DiskState source = set_.states()[move.from];
          return throttle(
              move, bytes,
              round == 1 && source.spare_bytes() >= 0 && source.status.error == ErrorCode::kOk);
        });
    if (copied && *copied <= kMaxRemainderBytes &&
        (std::exchange(has_copied_index, true) || !copy_index(move)))
      break;
    if (!copied) status = std::unexpected(copied.error());
    if (status && round == kMaxRounds)
      status = fail(ErrorCode::kOverloaded, "it grows faster than it can be copied");
  }
  if (status) status = switch_disks(move);
  if (!status && status.error().code == ErrorCode::kShuttingDown) return status;
  while (set_.has_old_readers()) {
    if (stopped_.wait_for(kMoverPoll)) return fail(ErrorCode::kShuttingDown, {});
  }
  // If the replica's disk has just failed, a complete copy on the other one may be all that is
  // left.
  const DiskIndex routed = status ? move.to : move.from, other = status ? move.from : move.to;
  const bool has_failed = shard(routed).status().error == ErrorCode::kStorageFailed;
  if (has_failed) set_.set_mark({move.id, other}, CopyMark::kKept);
  if (has_failed || !delete_replica_data(shard(other), move.id))
    set_.add_copy({move.id, other});
  else
    set_.set_mark({move.id, other}, CopyMark::kNone);
  return status;
}

// Returns whether there was anything to copy. A failure does not end the move, because the index
// can be built again.
bool DiskMover::copy_index(const Move& move) {
  bool has_index = false;
  const Status copied =
      copy_key_index(shard(move.from), shard(move.to), move.id, [&](std::size_t bytes) {
        has_index = true;
        return throttle(move, bytes, false);
      });
  if (!copied && copied.error().code != ErrorCode::kShuttingDown)
    log::warn(
        "could not copy a key index to another disk; it is built again after the move",
        {{"partition", partition_name_on(node_, move.id)}, {"error", copied.error().message}});
  return has_index;
}

// A throttled move can take hours, while the replicas on a full disk accept no messages.
bool DiskMover::must_give_way(const Move& move) const {
  if (set_.error_changes() == planned_at_changes_) return false;
  const std::vector<DiskState> states = set_.states();
  const auto is_full = [](const DiskState& state) {
    return state.status.error == ErrorCode::kDiskFull && state.replicas > 0;
  };
  return !is_full(states[move.from]) && std::ranges::any_of(states, is_full);
}

Status DiskMover::copy_remainder(const Move& move) {
  const auto check = [this](std::size_t) { return set_.check_move(); };
  ANDYX_TRY(copy_replica_logs(shard(move.from), shard(move.to), move.id, check));
  ANDYX_TRY(copy_log_starts(shard(move.from), shard(move.to), move.id));
  ANDYX_TRY(copy_replica_rows(shard(move.from), shard(move.to), move.id));
  // A write to Table::kMeta is synced even with --fsync false.
  ANDYX_TRY(remove_durably(shard(move.to), "sync"));
  // A failed write may or may not be in the log.
  if (shard(move.from).status().error == ErrorCode::kStorageFailed)
    return fail(ErrorCode::kStorageFailed, "its disk has failed");
  return set_.check_move();
}

Status DiskMover::switch_disks(const Move& move) {
  constexpr std::uint64_t kMaxTargetStallMs = 2'000;
  CoreLoop& loop = node_.loop_of(move.id);
  const net::Promise<> paused, resumed;
  loop.net_loop().post([&disks = disks_of_(loop), id = move.id, paused] {
    disks.pause(id, [paused] { paused.set(); });
  });
  if (!await(paused)) return fail(ErrorCode::kShuttingDown, {});
  Status copied = set_.freeze_move();
  // The replica's writes are waiting, so they must not wait for a target that hangs. The thread is
  // joined after they have resumed.
  const net::Promise<Status> remainder;
  net::Thread copier;
  if (copied) copier = net::Thread([&] { remainder.set(copy_remainder(move)); });
  while (copied && !remainder.wait_for(10 * kMoverPoll)) {
    const DiskState target = set_.states()[move.to];
    if (std::max(target.stalled_ms, target.status.sync_running_us / 1'000) > kMaxTargetStallMs)
      copied = fail(ErrorCode::kOverloaded, "the other disk is not responding");
  }
  if (copied) copied = remainder.get();
  Status committed = copied ? set_.commit_move(move.to) : copied;
  set_.thaw_move();
  if (copied && !committed && committed.error().code == ErrorCode::kStorageFailed)
    return fail(ErrorCode::kShuttingDown, {});
  loop.net_loop().post(
      [&disks = disks_of_(loop), resumed] { disks.resume([resumed] { resumed.set(); }); });
  return await(resumed) ? committed : fail(ErrorCode::kShuttingDown, {});
}

// A required move is as urgent as a replica that catches up, and so is the chase of a growing log.
Status DiskMover::throttle(const Move& move, std::size_t bytes, bool has_rate) {
  const bool is_urgent = move.is_required || !has_rate;
  const net::Instant resumes =
      net::steady_now() +
      job_.end_step(is_urgent ? 1 : storage::BackgroundBudget::kMinShare, bytes);
  const net::Instant since = paid_until_;
  const auto is_too_early = [&] {
    const std::uint64_t rate = move_rate(*node_.controller->image());
    return has_rate && rate != 0 &&
           net::steady_now() < since + std::chrono::microseconds(bytes * 1'000'000 / rate);
  };
  // Polling lets a new rate or a shutdown take effect during the wait.
  while (!node_.stopping &&
         (is_too_early() || net::steady_now() < resumes || (is_urgent && !node_.pace.take(bytes))))
    net::sleep_for(kMoverPoll);
  job_.resume();
  paid_until_ = net::steady_now();
  return node_.stopping ? fail(ErrorCode::kShuttingDown, {}) : set_.check_move();
}

bool DiskMover::await(const net::Promise<>& promise) const {
  while (!promise.wait_for(kMoverPoll)) {
    if (stopped_.wait_for({})) return false;
  }
  return true;
}

}  // namespace andyx::server
