#include "server/broker/disks/disk_set.h"

#include <fmt/format.h>

#include <algorithm>
#include <cassert>
#include <cstring>
#include <tuple>

#include "protocol/base/try.h"
#include "server/broker/disks/isolated_shard.h"
#include "server/broker/disks/replica_data.h"
#include "server/core/partition/state_keys.h"
#include "server/runtime/durable_rows.h"

namespace andyx::server {
namespace {

constexpr std::string_view kRoutePrefix = "disk-of/";

}  // namespace

Result<std::map<PartitionId, std::uint32_t>> read_routes(const storage::StorageShard& first) {
  std::map<PartitionId, std::uint32_t> routes;
  const auto take = [&](std::string_view key, std::string_view value) {
    std::uint32_t& number = routes[partition_of_state_key(key.substr(kRoutePrefix.size() - 1))];
    std::memcpy(&number, value.data(), std::min(value.size(), sizeof number));
    return true;
  };
  ANDYX_TRY(first.scan(storage::Table::kMeta, kRoutePrefix, take));
  return routes;
}

storage::StatePut route_row(PartitionId id, std::uint32_t number) {
  storage::StatePut row{storage::Table::kMeta,
                        std::string(kRoutePrefix) + state_key('/', id).substr(1), std::nullopt};
  if (number != 0) row.value.emplace(reinterpret_cast<const char*>(&number), sizeof number);
  return row;
}

DiskSet::DiskSet(std::vector<NodeDisk> disks, const std::map<PartitionId, DiskIndex>& routes,
                 CopyMarks marks, std::set<EarlierCopy> copies)
    : count_(disks.size()),
      states_(disks.size()),
      rejected_reads_(kMaxIndexes),
      marks_(std::move(marks)),
      copies_(std::move(copies)) {
  assert(!disks.empty() && disks.size() <= kMaxIndexes);
  std::ranges::move(disks, disks_.begin());
  for (const auto& [id, disk] : routes) route_of(id)->disk = disk;
  refresh();
}

std::string DiskSet::name_of(DiskIndex disk) const {
  const NodeDisk& named = disks_[disk];
  const auto all = disks();
  const bool was_replaced = std::ranges::any_of(all, [&](const NodeDisk& other) {
    return other.path == named.path && other.number > named.number;
  });
  return was_replaced ? fmt::format("{} (former disk {})", named.path, named.number) : named.path;
}

void DiskSet::add(NodeDisk disk, const std::set<PartitionId>& stored) {
  assert(disk.isolated != nullptr && count_ < kMaxIndexes);
  DiskState state{.status = disk.isolated->recent_status()};
  state.device_free_bytes = state.status.free_bytes;
  const Lock lock(mutex_);
  const DiskIndex index = count_;
  for (DiskIndex earlier = 0; earlier < index; ++earlier) {
    if (disks_[earlier].number != disk.number) continue;
    assert(states_[earlier].is_offline());
    states_[earlier].is_retired = true;
    states_[earlier].is_given_up = false;
    std::erase_if(copies_, [earlier](const EarlierCopy& copy) { return copy.disk == earlier; });
  }
  // This includes the replicas that wait for the disk, until they have rejoined it.
  for (const PartitionId id : stored) copies_.insert({id, index});
  disks_[index] = std::move(disk);
  states_.push_back(state);
  ++count_;
  ++error_changes_;
  share_free_space(disks_[index].device);
}

// All disks of a device change at once, because balancing compares their capacities.
void DiskSet::share_free_space(std::uint64_t device) {
  std::vector<DiskState*> sharing;
  for (DiskIndex index = 0; index < states_.size(); ++index) {
    if (disks_[index].device != device) continue;
    states_[index].status.free_bytes = 0;
    if (!states_[index].is_offline()) sharing.push_back(&states_[index]);
  }
  for (DiskState* state : sharing)
    state->status.free_bytes = state->device_free_bytes / sharing.size();
}

void DiskSet::give_up(DiskIndex disk) {
  const Lock lock(mutex_);
  assert(disk != 0 && states_[disk].is_offline());
  states_[disk].is_given_up = true;
  ++error_changes_;
}

void DiskSet::refresh() {
  const auto all = disks();
  for (DiskIndex index = 0; index < all.size(); ++index) {
    const NodeDisk& disk = all[index];
    storage::ShardStatus status{.state = "failed: " + disk.why_missing,
                                .error = ErrorCode::kStorageFailed};
    std::uint64_t stalled_ms = 0, rejected = 0;
    if (disk.isolated != nullptr) {
      status = disk.isolated->recent_status();
      stalled_ms = disk.isolated->threads().stalled_ms();
      rejected = disk.isolated->threads().rejected_loop_reads();
    } else if (disk.shard) {
      status = disk.shard->status();
    }
    const Lock lock(mutex_);
    const bool was_replaced = std::ranges::any_of(
        all.subspan(index + 1),
        [&](const NodeDisk& other) { return other.path == disk.path && other.shard; });
    DiskState& state = states_[index];
    assert(!state.is_offline() || index == 0 || status.error != ErrorCode::kOk);
    if (state.status.error != status.error) ++error_changes_;
    // The loops then try again to open the replicas that they could not wait for.
    if (stalled_ms < DiskThreads::kStalledMs &&
        std::exchange(rejected_reads_[index], rejected) != rejected)
      ++error_changes_;
    state.device_free_bytes = status.free_bytes;
    state.status = std::move(status);
    share_free_space(disk.device);
    state.stalled_ms = stalled_ms;
    if (was_replaced && state.replicas == 0) state.is_retired = true;
  }
}

std::vector<DiskState> DiskSet::states() const {
  const Lock lock(mutex_);
  return states_;
}

DiskIndex DiskSet::disk_of(PartitionId id) const {
  if (is_single()) return 0;
  const Lock lock(mutex_);
  const auto found = routes_.find(id);
  return found == routes_.end() ? 0 : found->second->disk;
}

ErrorCode DiskSet::error_of(PartitionId id) const {
  const DiskIndex disk = disk_of(id);
  const Lock lock(mutex_);
  return states_[disk].status.error;
}

std::vector<PartitionId> DiskSet::replicas_on(DiskIndex disk) const {
  const Lock lock(mutex_);
  std::vector<PartitionId> ids;
  for (const auto& [id, route] : routes_) {
    if (route->disk == disk && route->is_claimed) ids.push_back(id);
  }
  return ids;
}

std::vector<PartitionId> DiskSet::routed_to(std::uint32_t number) const {
  const Lock lock(mutex_);
  std::vector<PartitionId> ids;
  for (const auto& [id, route] : routes_) {
    if (disks_[route->disk].number == number) ids.push_back(id);
  }
  return ids;
}

std::vector<PartitionId> DiskSet::offline_partitions() const {
  const Lock lock(mutex_);
  std::vector<PartitionId> ids;
  for (const auto& [id, route] : routes_) {
    if (states_[route->disk].is_offline()) ids.push_back(id);
  }
  return ids;
}

const std::shared_ptr<DiskSet::Route>& DiskSet::route_of(PartitionId id) {
  std::shared_ptr<Route>& route = routes_[id];
  if (!route) route = std::make_shared<Route>();
  return route;
}

void DiskSet::set_disk(Route& route, DiskIndex disk) {
  if (route.is_claimed) {
    --states_[route.disk].replicas;
    ++states_[disk].replicas;
  }
  route.disk = disk;
}

// ---- Access

Result<std::shared_ptr<storage::StorageShard>> DiskSet::access(PartitionId id, Intent intent) {
  using Shard = std::shared_ptr<storage::StorageShard>;
  Lock lock(mutex_);
  if (intent != Intent::kRead)
    changed_.wait(lock, [&] {
      return is_stopping_ || !routes_.contains(id) || !routes_.at(id)->is_changing;
    });
  const auto found = routes_.find(id);
  const auto route = found == routes_.end() ? std::make_shared<Route>() : found->second;
  if (route->disk != 0 && states_[route->disk].is_offline())
    return fail(ErrorCode::kStorageFailed, "the disk of this replica is offline",
                "Run andyx-cli cluster status for the cause and the remedy.");
  storage::StorageShard* const shard = disks_[route->disk].shard.get();
  if (intent == Intent::kRead) return Shard(route, shard);
  if (route->is_changing || route->is_uncertain)
    return fail(ErrorCode::kStorageFailed, "the disk of this replica could not be recorded");
  ++route->writers;
  if (intent == Intent::kRewriteLog) route->was_rewritten = true;
  return Shard(shard, [this, route](const storage::StorageShard*) {
    const Lock ending(mutex_);
    if (--route->writers == 0) changed_.notify_all();
  });
}

// It is called on event loops, so it cannot wait for a move. If the route changes meanwhile, the
// call is repeated on the new disk.
Status DiskSet::advance_start(storage::LogId log, Offset start) {
  while (true) {
    const auto shard = access(log / 2, Intent::kRead);
    ANDYX_TRY(shard);
    ANDYX_TRY((*shard)->advance_start(log, start));
    if (disks_[disk_of(log / 2)].shard.get() == shard->get()) return {};
  }
}

void DiskSet::stop_waiting() {
  constexpr std::uint64_t kStopLimitMs = 3'000;
  for (const NodeDisk& disk : disks()) {
    if (disk.isolated != nullptr) disk.isolated->threads().hurry(kStopLimitMs);
  }
  const Lock lock(mutex_);
  is_stopping_ = true;
  changed_.notify_all();
}

// ---- The life of a replica

std::vector<storage::StatePut> DiskSet::route_rows(PartitionId id, DiskIndex disk) const {
  return {route_row(id, disks_[disk].number),
          copy_mark_row(id, disks_[disk].number, CopyMark::kNone)};
}

std::optional<DiskIndex> DiskSet::best_disk(PartitionId id) const {
  const auto rank = [this](DiskIndex index) {
    const DiskState& state = states_[index];
    return std::tuple(state.is_offline(), !state.accepts_writes(), disks_[index].is_draining,
                      state.spare_bytes() < 0, (state.replicas + 0.5) / state.capacity());
  };
  std::optional<DiskIndex> best;
  for (DiskIndex index = 0; index < states_.size(); ++index) {
    if ((index != 0 && states_[index].is_offline()) || copies_.contains({id, index})) continue;
    if (!best || rank(index) < rank(*best)) best = index;
  }
  return best;
}

bool DiskSet::claim(PartitionId id, const std::function<void(ErrorCode)>& stored) {
  Lock lock(mutex_);
  released_.erase(id);
  const std::shared_ptr<Route> route = route_of(id);
  if (std::exchange(route->is_claimed, true)) return false;
  const DiskIndex before = route->disk, best = best_disk(id).value_or(before);
  ++states_[before].replicas;
  if (best == before || id == moving_ || id == pinned_ || route->is_changing ||
      states_[before].is_offline())
    return false;
  // The replica counts on its new disk from now on, because the other loops choose at the same
  // time.
  --states_[before].replicas;
  ++states_[best].replicas;
  route->is_changing = true;
  lock.unlock();
  const bool is_new =
      !has_replica_data(*disks_[before].shard, id) && !has_replica_data(*disks_[best].shard, id);
  const auto on_stored = [this, route, stored](ErrorCode error) {
    Lock ending(mutex_);
    route->is_changing = false;
    route->is_uncertain = error != ErrorCode::kOk;
    changed_.notify_all();
    ending.unlock();
    stored(error);
  };
  lock.lock();
  route->disk = best;
  if (is_new &&
      write_then(*disks_[0].shard, {.appends = {}, .puts = route_rows(id, best)}, on_stored)) {
    remember_mark({id, best}, CopyMark::kNone);
    return true;
  }
  set_disk(*route, before);
  route->is_changing = false;
  changed_.notify_all();
  return false;
}

void DiskSet::release(PartitionId id) {
  const Lock lock(mutex_);
  Route& route = *route_of(id);
  if (std::exchange(route.is_claimed, false)) --states_[route.disk].replicas;
  route.was_rewritten = true;
  released_[id] = false;
}

void DiskSet::release_unclaimed(const std::function<bool(PartitionId)>& is_kept) {
  const Lock lock(mutex_);
  for (const auto& [id, route] : routes_) {
    if (!route->is_claimed && !is_kept(id)) released_[id] = false;
  }
}

void DiskSet::forget_released() {
  Lock lock(mutex_);
  std::vector<PartitionId> due;
  for (auto& [id, was_seen] : released_) {
    if (std::exchange(was_seen, true)) due.push_back(id);
  }
  for (const PartitionId id : due) {
    lock.unlock();
    const auto shard = access(id, Intent::kRead);
    const bool has_data = shard && has_replica_data(**shard, id);
    lock.lock();
    const Route& route = *routes_.at(id);
    // Without its route, an earlier copy on disk 0 would count as the replica.
    if (has_data || !released_.contains(id) || !released_.at(id) || route.is_changing ||
        route.writers > 0 || id == moving_ || id == pinned_ || copies_.contains({id, 0}))
      continue;
    // Under the lock, this precedes the route of a later claim.
    if (route.disk != 0 &&
        !write_then(*disks_[0].shard, {.appends = {}, .puts = {route_row(id, 0)}},
                    [](ErrorCode) {}))
      continue;
    routes_.erase(id);
    released_.erase(id);
  }
}

Status DiskSet::relocate(PartitionId id, CopyMark mark) {
  Lock lock(mutex_);
  const std::shared_ptr<Route> route = route_of(id);
  const DiskIndex from = route->disk, to = best_disk(id).value_or(from);
  if (id == moving_ || id == pinned_ || route->is_changing || !states_[from].is_offline() ||
      returned_as(from) || !states_[to].accepts_writes() ||
      (states_[to].spare_bytes() < 0 && !states_[from].is_given_up))
    return fail(ErrorCode::kOverloaded, "no disk can take the replica now");
  assert(!copies_.contains({id, to}));
  route->is_changing = true;
  ++states_[to].replicas;
  std::vector<storage::StatePut> rows = route_rows(id, to);
  rows.push_back(copy_mark_row(id, disks_[from].number, mark));
  // The replica that has superseded other copies is being given up itself.
  for (auto at = marks_.lower_bound({id, 0});
       mark == CopyMark::kKept && at != marks_.end() && at->first.first == id; ++at) {
    if (at->first.second != disks_[to].number)
      rows.push_back(copy_mark_row(id, at->first.second, at->second = mark));
  }
  lock.unlock();
  Status done = delete_replica_data(*disks_[to].shard, id);
  if (done) done = write_durably(*disks_[0].shard, std::move(rows));
  lock.lock();
  --states_[to].replicas;
  if (done) {
    set_disk(*route, to);
    remember_mark({id, to}, CopyMark::kNone);
    remember_mark({id, from}, mark);
  }
  route->is_changing = false;
  changed_.notify_all();
  return done;
}

std::optional<DiskIndex> DiskSet::returned_as(DiskIndex disk) const {
  for (DiskIndex later = disk + 1; later < states_.size(); ++later) {
    if (disks_[later].number == disks_[disk].number && !states_[later].is_offline()) return later;
  }
  return std::nullopt;
}

bool DiskSet::has_disk_returned(PartitionId id) const {
  const DiskIndex disk = disk_of(id);
  const Lock lock(mutex_);
  return returned_as(disk).has_value();
}

void DiskSet::rejoin_disk(PartitionId id) {
  const Lock lock(mutex_);
  const auto found = routes_.find(id);
  if (found == routes_.end() || found->second->is_changing || id == moving_) return;
  const auto disk = returned_as(found->second->disk);
  if (!disk) return;
  set_disk(*found->second, *disk);
  copies_.erase({id, *disk});
}

// ---- Moving an open replica

bool DiskSet::begin_move(PartitionId id, DiskIndex from, DiskIndex to) {
  const Lock lock(mutex_);
  assert(moving_ == 0);
  if (!routes_.contains(id) || id == pinned_ || copies_.contains({id, to})) return false;
  Route& route = *routes_.at(id);
  if (route.disk != from || !route.is_claimed || route.is_changing || route.is_uncertain ||
      route.writers > 0)
    return false;
  route.was_rewritten = false;
  moving_ = id;
  return true;
}

Status DiskSet::check_move() const {
  const Lock lock(mutex_);
  if (is_stopping_) return fail(ErrorCode::kShuttingDown, "the node is shutting down");
  const Route& route = *routes_.at(moving_);
  if (states_[route.disk].is_offline())
    return fail(ErrorCode::kStorageFailed, "its disk has failed");
  if (route.was_rewritten)
    return fail(ErrorCode::kOverloaded, "its log was compacted, truncated or deleted meanwhile");
  return {};
}

Status DiskSet::freeze_move() {
  Lock lock(mutex_);
  Route& route = *routes_.at(moving_);
  route.is_changing = true;
  changed_.wait(lock, [&] { return route.writers == 0 || route.was_rewritten || is_stopping_; });
  lock.unlock();
  return check_move();
}

Status DiskSet::commit_move(DiskIndex to) {
  const EarlierCopy source{moving_, disk_of(moving_)};
  std::vector<storage::StatePut> rows = route_rows(moving_, to);
  rows.push_back(copy_mark_row(source.id, disks_[source.disk].number, CopyMark::kSuperseded));
  Status stored = write_durably(*disks_[0].shard, std::move(rows));
  const Lock lock(mutex_);
  std::shared_ptr<Route>& route = routes_.at(moving_);
  assert(route->is_changing && route->writers == 0);
  if (!stored) {
    route->is_uncertain = stored.error().code == ErrorCode::kStorageFailed;
    return stored;
  }
  // This fails only if the new disk has failed, which the next refresh() reports.
  static_cast<void>(copy_log_starts(*disks_[route->disk].shard, *disks_[to].shard, moving_));
  old_route_ = route;
  route = std::make_shared<Route>(*route);
  set_disk(*route, to);
  remember_mark({moving_, to}, CopyMark::kNone);
  remember_mark(source, CopyMark::kSuperseded);
  return {};
}

bool DiskSet::has_old_readers() const { return !old_route_.expired(); }

void DiskSet::thaw_move() {
  const Lock lock(mutex_);
  routes_.at(moving_)->is_changing = false;
  changed_.notify_all();
}

void DiskSet::end_move() {
  const Lock lock(mutex_);
  moving_ = 0;
}

}  // namespace andyx::server
