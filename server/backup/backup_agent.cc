#include "server/backup/backup_agent.h"

#include <algorithm>
#include <atomic>
#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <utility>
#include <vector>
#include "protocol/base/try.h"
#include "server/backup/catalog.h"
#include "server/broker/core_loop.h"
#include "server/broker/group/group_coordinator.h"
#include "server/broker/over_mains.h"
#include "server/broker/partition/partition.h"

namespace andyx::server {

struct BackupAgent::Cut {
  struct Adoption {
    MainEpoch main_epoch = 0;
    LogBackup backup;
    ChunkSpan evicted;
  };

  std::uint64_t id = 0, controller_epoch = 0;
  std::atomic<bool> is_cancelled = false;
  std::atomic<std::uint64_t> pending_bytes = 0;
  std::mutex mutex;
  std::map<PartitionId, LogCut> logs;  // until the upload takes them
  std::map<PartitionId, Adoption> adoptions;
};

// Responds when the last loop or coordinator has released it.
struct BackupAgent::Gathering {
  CoreLoop& home;
  Done<BackupResponse> done;
  std::mutex mutex;
  BackupResponse response;

  Gathering(CoreLoop& here, Done<BackupResponse> then) : home(here), done(std::move(then)) {}
  Gathering(const Gathering&) = delete;
  Gathering& operator=(const Gathering&) = delete;
  ~Gathering() {
    home.net_loop().post([then = std::move(done), result = std::move(response)]() mutable {
      then(std::move(result));
    });
  }
};

namespace {

std::unexpected<Error> backup_was_cancelled() {
  return fail(ErrorCode::kShuttingDown, "the backup was interrupted",
              "It is repeated automatically.");
}

std::vector<std::shared_ptr<GroupCoordinator>> coordinators_on(CoreLoop& loop) {
  std::vector<std::shared_ptr<GroupCoordinator>> found;
  if (const auto topic = loop.image().group_topic()) {
    for (const PartitionRecord& record : topic->partitions()) {
      if (Partition* main = loop.find_partition(record.partition_id))
        found.push_back(loop.groups().of(*main));
    }
  }
  return found;
}

}  // namespace

BackupAgent::BackupAgent(Node& node)
    : node_(node), writers_(node.remote->threads / 2, 100'000, "andyx-put") {}

void BackupAgent::stop() {
  std::unique_lock lock(mutex_);
  const std::shared_ptr<Cut> last = cut_;
  lock.unlock();
  if (last) cancel(*last);
  uploader_.stop();
  writers_.stop();
}

void BackupAgent::cancel(Cut& cut) {
  const std::scoped_lock lock(mutex_, cut.mutex);
  cut.is_cancelled = true;
  cut.logs.clear();
  cut.adoptions.clear();
  cancelled_.notify_all();
}

Result<std::shared_ptr<BackupAgent::Cut>> BackupAgent::cut_for(CoreLoop& here,
                                                               const BackupRequest& request) {
  constexpr std::uint64_t kMaxWaitForUploadMs = 30'000;
  std::unique_lock lock(mutex_);
  if (request.step == BackupStep::kPendingBytes) return nullptr;
  if (cut_ && cut_->id == request.cut) return cut_;
  if (request.step != BackupStep::kPauseCommits ||
      (cut_ && request.controller_epoch < cut_->controller_epoch))
    return backup_was_cancelled();
  auto cut = std::make_shared<Cut>();
  cut->id = request.cut;
  cut->controller_epoch = request.controller_epoch;
  const std::shared_ptr<Cut> previous = std::exchange(cut_, cut);
  lock.unlock();
  if (previous) cancel(*previous);
  // The logs must not stay pinned if the controller fails.
  here.deadlines().add(here.net_loop().now_ms() + kMaxWaitForUploadMs,
                       std::shared_ptr<bool>(cut, nullptr), [weak = std::weak_ptr(cut)] {
                         if (const auto abandoned = weak.lock()) {
                           const std::scoped_lock held(abandoned->mutex);
                           abandoned->logs.clear();
                         }
                       });
  return cut;
}

void BackupAgent::handle(CoreLoop& here, BackupRequest request, Done<BackupResponse> done) {
  const auto found = cut_for(here, request);
  if (!found) return done(std::unexpected(found.error()));
  if (request.step == BackupStep::kUpload) {
    return here.off_loop(
        [this, &here, cut = *found, request = std::move(request),
         done = std::move(done)]() mutable {
          here.net_loop().post([result = upload(*cut, request), done = std::move(done)]() mutable {
            done(std::move(result));
          });
        },
        &uploader_);
  }
  after_image(
      here, request.version,
      [&here, step = request.step, cut = *found,
       done = std::move(done)](const Status& applied) mutable {
        if (!applied) return done(std::unexpected(applied.error()));
        const auto gathering = std::make_shared<Gathering>(here, std::move(done));
        for (const auto& loop : here.node().loops)
          loop->net_loop().post([there = loop.get(), step, cut, held = gathering]() mutable {
            run_step(*there, step, cut.get(), std::exchange(held, nullptr));
          });
      });
}

void BackupAgent::run_step(CoreLoop& loop, BackupStep step, Cut* cut,
                           const std::shared_ptr<Gathering>& gathering) {
  BackupResponse part;
  if (step == BackupStep::kPauseCommits) {
    for (const auto& coordinator : coordinators_on(loop))
      coordinator->pause_commits(cut->id, gathering);
  } else if (step == BackupStep::kResumeCommits) {
    for (const auto& coordinator : coordinators_on(loop))
      part.coordinators += coordinator->resume_commits(cut->id) ? 1 : 0;
  } else {
    for (const auto& [id, partition] : loop.partitions()) {
      if (partition->serving()) visit_main(*partition, step, cut, part);
    }
  }
  const std::scoped_lock lock(gathering->mutex);
  BackupResponse& all = gathering->response;
  all.version = std::max(all.version, loop.image().position);
  all.coordinators += part.coordinators;
  if (step == BackupStep::kRecordEnds) loop.restores().list(all.restoring);
  all.state.pending_bytes += part.state.pending_bytes;
  all.mains.insert(all.mains.end(), part.mains.begin(), part.mains.end());
}

void BackupAgent::visit_main(Partition& main, BackupStep step, Cut* cut, BackupResponse& response) {
  if (step == BackupStep::kPendingBytes) {
    response.state.pending_bytes += main.tier().pending_bytes();
    return;
  }
  if (step == BackupStep::kRecordEnds) cut->pending_bytes += main.tier().pending_bytes();
  std::unique_lock lock(cut->mutex);
  if (cut->is_cancelled) return;
  if (step == BackupStep::kAdopt) {
    const auto found = cut->adoptions.extract(main.id());
    lock.unlock();
    if (found && found.mapped().main_epoch == main.core().epoch())
      main.tier().adopt(found.mapped().backup, found.mapped().evicted);
  } else if (step == BackupStep::kRecordPositions) {
    cut->logs[main.id()] = record_positions(main);
  } else if (const auto log = cut->logs.find(main.id()); log != cut->logs.end()) {
    record_end(main, log->second);
    if (log->second.has_end) response.mains.push_back({main.id(), log->second.main_epoch});
  }
}

// A burst at full speed would delay the producers' syncs, so it is spread over the interval.
std::function<Status(std::size_t)> BackupAgent::pace_for(Cut& cut, bool is_urgent) {
  constexpr std::uint64_t kMinBytesPerMs = 32'000;
  const std::uint64_t time_ms =
      std::min<std::uint64_t>(node_.config.backup.interval_ms, 60'000) * 9 / 10;
  const std::uint64_t rate =
      is_urgent ? UINT64_MAX : std::max(kMinBytesPerMs, cut.pending_bytes / time_ms);
  return [this, &cut, rate, began = net::steady_now(),
          total = std::uint64_t{0}](std::size_t bytes) mutable -> Status {
    total += bytes;
    std::unique_lock lock(mutex_);
    if (cancelled_.wait_until(lock, began + std::chrono::milliseconds(total / rate),
                              [&] { return cut.is_cancelled.load(); }))
      return backup_was_cancelled();
    return {};
  };
}

// A backlog can use up the time of an upload, so the partitions with the fewest in-sync replicas go
// first, and those that keep failing go last.
std::vector<const LogBackup*> BackupAgent::upload_order(const BackupRequest& request) const {
  const auto image = node_.controller->image();
  std::vector<const LogBackup*> order;
  order.reserve(request.logs.size());
  for (const LogBackup& log : request.logs) order.push_back(&log);
  std::ranges::stable_sort(order, {}, [&](const LogBackup* log) {
    const PartitionRef* const ref =
        image->loads.replicas_of(node_.config.node_id).find(log->partition);
    return std::pair(failures_.has(log->partition),
                     ref == nullptr ? 0 : image->partition(*ref).in_sync.size());
  });
  return order;
}

Result<BackupResponse> BackupAgent::upload(Cut& cut, const BackupRequest& request) {
  constexpr std::uint64_t kMaxTailAgeMs = 3'600'000;
  std::unique_lock lock(cut.mutex);
  std::map<PartitionId, LogCut> logs = std::exchange(cut.logs, {});
  lock.unlock();
  RemoteStorage& remote = *node_.remote;
  remote.store->lower_thread_priority();
  ANDYX_TRY(check_owner(*remote.store, request.owner, node_.cluster_id.text()));
  UploadQueue queue(remote, writers_, request.backup);
  const TimeUs tail_us =
      static_cast<TimeUs>(std::min(node_.config.backup.retention_ms, kMaxTailAgeMs)) * 1'000;
  const UploadContext context{
      .shard = *node_.shard,
      .store = *remote.store,
      .cache = remote.cache,
      .queue = queue,
      .chunk_bytes = std::min(node_.config.backup.chunk_bytes, remote.buffer_bytes / 4),
      .now_us = request.time_us,
      .tails_from_us = request.time_us / tail_us * tail_us,
      .copies_from_us =
          request.time_us - static_cast<TimeUs>(node_.config.erase_within_ms / 2) * 1'000,
      .deadline = net::steady_now() + kUploadTime,
      .pace = pace_for(cut, request.is_urgent)};
  BackupResponse response;
  std::map<PartitionId, Cut::Adoption> adoptions;
  std::map<PartitionId, Offset> evictions;
  std::map<PartitionId, std::pair<std::string, std::chrono::nanoseconds>> attempts;  // names, times
  const auto report = [&](const std::string& name, const Error& error) {
    response.state.set_problem(error);
    response.state.problem.insert(0, "cannot back up " + name + ": ");
  };
  failures_.keep_only(request.logs);
  for (const LogBackup* next : upload_order(request)) {
    if (!queue.status()) break;
    const LogBackup& previous = *next;
    const auto taken = logs.extract(previous.partition);  // which unpins it after its upload
    if (!taken || cut.is_cancelled) return backup_was_cancelled();
    const LogCut& log = taken.mapped();
    const net::Instant began = net::steady_now();
    const Status is_due = request.is_urgent ? Status() : failures_.check_due(log.partition, began);
    if (failures_.has(log.partition)) queue.expect_failure(log.partition);
    const Result<UploadedLog> uploaded =
        is_due ? upload_log(context, log, previous) : std::unexpected(is_due.error());
    const net::Instant ended = net::steady_now();
    if (uploaded) attempts[log.partition] = {log.name, ended - began};
    if (!uploaded) {
      if (is_due && !cut.is_cancelled)
        failures_.add(log.partition, uploaded.error(), ended - began, ended);
      report(log.name, uploaded.error());
      // A corrupt range may wait for a repair from the chunks.
      if (uploaded.error().code == ErrorCode::kCorrupt && previous.start <= log.start)
        adoptions[log.partition] = {log.main_epoch, previous, {}};
      continue;
    }
    if (uploaded->backup.end < log.end)
      response.state.set_problem(
          {.code = ErrorCode::kOverloaded,
           .message = "the upload of " + log.name + " is still catching up",
           .specific_remedy =
               "Wait while the pending bytes fall. If they rise, the store is too slow."});
    response.logs.push_back(uploaded->backup);
    response.is_root = response.is_root || uploaded->is_root;
    adoptions[log.partition] = {log.main_epoch, uploaded->backup, {}};
    if (log.pin && uploaded->evict_below > log.pin->start)
      evictions[log.partition] = uploaded->evict_below;
  }
  const std::map<PartitionId, Error>& failed = queue.failed();
  for (const auto& [id, attempt] : attempts) {
    const auto failure = failed.find(id);
    if (failure == failed.end()) {
      failures_.forget(id);
      continue;
    }
    failures_.add(id, failure->second, attempt.second, net::steady_now());
    report(attempt.first, failure->second);
    adoptions.erase(id);
    evictions.erase(id);
  }
  std::erase_if(response.logs,
                [&](const LogBackup& log) { return failed.contains(log.partition); });
  const auto bundles = queue.finish();
  ANDYX_TRY(bundles);
  response.bundles = *bundles;
  for (const auto& [id, below] : evictions)
    adoptions[id].evicted = RemoteLog(&remote.cache, adoptions[id].backup.remote())
                                .chunks_below(below)
                                .value_or(ChunkSpan{});
  lock.lock();
  cut.adoptions = std::move(adoptions);
  return response;
}

}  // namespace andyx::server
