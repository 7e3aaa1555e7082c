#include "server/backup/backup_agent.h"

#include <algorithm>
#include <atomic>
#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <utility>
#include <vector>
#include "protocol/base/try.h"
#include "server/broker/assembly/broker_loop.h"
#include "server/broker/calls/over_mains.h"
#include "server/broker/group/group_coordinator.h"
#include "server/broker/group/group_coordinators.h"
#include "server/broker/replica/partition.h"

namespace andyx::server {

struct BackupAgent::Cut {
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
      if (Partition* main = broker_of(loop).find_partition(record.partition_id))
        found.push_back(broker_of(loop).groups().of(*main));
    }
  }
  return found;
}

}  // namespace

BackupAgent::BackupAgent(Node& node) : node_(node), uploads_(*node.remote) {}

void BackupAgent::stop() {
  std::unique_lock lock(mutex_);
  const std::shared_ptr<Cut> last = cut_;
  lock.unlock();
  if (last) cancel(*last);
  uploader_.stop();
  uploads_.writers.stop();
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
    for (const auto& [id, partition] : broker_of(loop).partitions()) {
      if (partition->serving()) visit_main(*partition, step, cut, part);
    }
  }
  const std::scoped_lock lock(gathering->mutex);
  BackupResponse& all = gathering->response;
  all.version = std::max(all.version, loop.image().position);
  all.coordinators += part.coordinators;
  if (step == BackupStep::kRecordEnds) broker_of(loop).restores().list(all.restoring);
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
    // A follower counts lost messages only when it stores their lost batch, so that must stay until
    // then.
    const bool is_spreading_loss =
        main.lost_messages().count() > 0 &&
        !broker_of(main.loop()).healing().damaged_copies(main.id()).empty();
    if (found && found.mapped().main_epoch == main.core().epoch())
      main.tier().adopt(found.mapped().backup,
                        is_spreading_loss ? ChunkSpan{} : found.mapped().evicted);
  } else if (step == BackupStep::kRecordPositions) {
    cut->logs[main.id()] = record_positions(main);
  } else if (const auto log = cut->logs.find(main.id()); log != cut->logs.end()) {
    record_end(main, log->second);
    if (log->second.has_end) response.mains.push_back({main.id(), log->second.main_epoch});
  }
}

// An upload gets its part of the budget for background work, between two rates. The lower one ends
// it within the interval. The upper one avoids bursts, which would delay even occasional syncs.
// Merges and new copies of compacted logs come on top of the pending bytes, and get the upper rate.
UploadPace BackupAgent::pace_for(Cut& cut, bool is_urgent) {
  constexpr std::uint64_t kMinBytesPerMs = 8'000, kBurstlessBytesPerMs = 32'000;
  const std::uint64_t time_ms =
      std::min<std::uint64_t>(node_.config.backup.interval_ms, 60'000) * 9 / 10;
  const std::uint64_t needed = cut.pending_bytes / time_ms;
  const std::uint64_t min_rate = is_urgent ? UINT64_MAX : std::max(kMinBytesPerMs, needed);
  const std::uint64_t max_rate = std::max(kBurstlessBytesPerMs, min_rate);
  return [this, &cut, min_rate, max_rate, began = net::steady_now(), total = std::uint64_t{0}](
             std::size_t bytes, std::chrono::microseconds duration) mutable -> Status {
    total += bytes;
    const net::Instant now = net::steady_now(),
                       earliest = began + std::chrono::milliseconds(total / max_rate),
                       latest =
                           began + std::chrono::milliseconds(
                                       total / (total > cut.pending_bytes ? max_rate : min_rate));
    const auto pause = node_.pace.background()->charge(
        duration, now >= latest ? 1 : storage::BackgroundBudget::kMinShare, bytes);
    std::unique_lock lock(mutex_);
    if (cancelled_.wait_until(lock, std::clamp<net::Instant>(now + pause, earliest, latest),
                              [&] { return cut.is_cancelled.load(); }))
      return backup_was_cancelled();
    return {};
  };
}

Result<BackupResponse> BackupAgent::upload(Cut& cut, const BackupRequest& request) {
  std::unique_lock lock(cut.mutex);
  std::map<PartitionId, LogCut> logs = std::exchange(cut.logs, {});
  lock.unlock();
  node_.remote->store->lower_thread_priority();
  NodeUpload round(
      node_, uploads_, request, [&cut] { return !cut.is_cancelled; },
      pace_for(cut, request.is_urgent));
  ANDYX_TRY(round.check_store_owner());
  for (const LogBackup* previous : round.order()) {
    auto taken = logs.extract(previous->partition);
    if (!taken || cut.is_cancelled) return backup_was_cancelled();
    round.add(std::move(taken.mapped()), *previous);
  }
  BackupResponse response = round.finish();
  lock.lock();
  if (cut.is_cancelled) return backup_was_cancelled();
  cut.adoptions = round.take_adoptions();
  return response;
}

}  // namespace andyx::server
