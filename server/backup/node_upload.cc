// An upload repeats a throttled or failed write for three minutes, and keeps what it has stored.
// The reads and repairs of a backup are repeated for 15 seconds.
#include "server/backup/node_upload.h"

#include <algorithm>
#include <utility>
#include "server/backup/catalog.h"
#include "server/backup/eviction_check.h"
#include "server/broker/loop/node.h"

namespace andyx::server {
namespace {

TimeUs tail_duration_us(const BackupConfig& config) {
  constexpr std::uint64_t kMaxTailAgeMs = 3'600'000;
  return static_cast<TimeUs>(std::min(config.retention_ms, kMaxTailAgeMs)) * 1'000;
}

Error upload_is_behind(const std::string& name) {
  return {
      .code = ErrorCode::kOverloaded,
      .message = "the upload of " + name + " is still catching up",
      .specific_remedy = "Wait while the pending bytes fall. If they rise, the store is too slow."};
}

}  // namespace

NodeUpload::NodeUpload(Node& node, UploadState& state, const BackupRequest& request,
                       const std::function<bool()>& is_wanted, UploadPace pace)
    : node_(node),
      state_(state),
      request_(request),
      store_(*node.remote->store, {.duration = kShortUploadPatience, .is_wanted = is_wanted}),
      queue_(*node.remote, state.writers, state.buffers, state.bundle, request.backup, is_wanted),
      context_{
          .shard = *node.shard,
          .store = store_,
          .cache = node.remote->cache,
          .queue = queue_,
          .buffers = state.buffers,
          .merge_bytes = merge_bytes_,
          .chunk_bytes = std::min(node.config.backup.chunk_bytes, node.remote->buffer_bytes / 4),
          .is_urgent = request.is_urgent,
          .now_us = request.time_us,
          .tail_us = tail_duration_us(node.config.backup),
          .copies_from_us =
              request.time_us - static_cast<TimeUs>(node.config.erase_within_ms / 2) * 1'000,
          .deadline = began_ + kUploadTime,
          .pace = std::move(pace)} {
  // Many partitions are due in the same hour, and their merges must not delay one backup for long.
  constexpr std::uint64_t kMergedChunksPerBackup = 8;
  merge_bytes_ = kMergedChunksPerBackup * context_.chunk_bytes;
  context_.tails_from_us = request.time_us / context_.tail_us * context_.tail_us;
  state.failures.keep_only(request.logs);
  std::set<PartitionId> damaged;
  for (const LogBackup& log : request.logs) damaged.insert(state.damaged.extract(log.partition));
  state.damaged = std::move(damaged);
}

Status NodeUpload::check_store_owner() {
  return check_owner(store_, request_.owner, node_.cluster_id.text());
}

// A backlog can use up the time of an upload, so the partitions with the fewest in-sync replicas go
// first, and those that keep failing go last.
std::vector<const LogBackup*> NodeUpload::order() const {
  const auto image = node_.controller->image();
  std::vector<const LogBackup*> logs;
  logs.reserve(request_.logs.size());
  for (const LogBackup& log : request_.logs) logs.push_back(&log);
  std::ranges::stable_sort(logs, {}, [&](const LogBackup* log) {
    const PartitionRef* const ref =
        image->loads.replicas_of(node_.config.node_id).find(log->partition);
    return std::pair(state_.failures.has(log->partition),
                     ref == nullptr ? 0 : image->partition(*ref).in_sync.size());
  });
  return logs;
}

void NodeUpload::report(const std::string& name, const Error& error) {
  response_.state.set_problem(error);
  response_.state.problem.insert(0, "cannot back up " + name + ": ");
}

void NodeUpload::add(LogCut cut, const LogBackup& previous) {
  // The controller waits for an hour, and all progress would be lost after that.
  constexpr std::chrono::minutes kMaxUploadTime{30};
  const net::Instant now = net::steady_now();
  if (const Status accepts = queue_.status(); !accepts) return report(cut.name, accepts.error());
  if (now > began_ + kMaxUploadTime) return response_.state.set_problem(upload_is_behind(cut.name));
  const PartitionId id = cut.partition;
  UploadFailures& failures = state_.failures;
  const Status is_due = request_.is_urgent ? Status() : failures.check_due(id, now);
  if (failures.has(id)) queue_.expect_failure(id);
  Result<UploadedLog> uploaded =
      is_due ? upload_log(context_, cut, state_.damaged.contains(id) ? LogBackup{} : previous)
             : std::unexpected(is_due.error());
  const net::Instant ended = net::steady_now();
  if (!uploaded) {
    if (is_due && uploaded.error().code != ErrorCode::kShuttingDown)
      failures.add(id, uploaded.error(), ended - now, ended);
    report(cut.name, uploaded.error());
    // A corrupt range may wait for a repair from the chunks.
    if (uploaded.error().code == ErrorCode::kCorrupt && previous.start <= cut.start)
      adoptions_[id] = {cut.main_epoch, previous, {}};
    return;
  }
  if (uploaded->evicted.empty()) cut.pin.reset();
  cut.positions = {};
  attempts_.push_back({std::move(cut), previous, std::move(*uploaded), ended - now});
}

void NodeUpload::conclude(Attempt& attempt) {
  const PartitionId id = attempt.cut.partition;
  std::optional<LogBackup> stored = attempt.uploaded.backup;
  if (const auto failed = queue_.failed().find(id); failed != queue_.failed().end()) {
    const UploadQueue::Failure& failure = failed->second;
    // If the whole store has failed, the partition must not pause after the outage.
    if (failure.is_own)
      state_.failures.add(id, failure.error,
                          queue_.status() ? attempt.spent : std::chrono::nanoseconds(0),
                          net::steady_now());
    report(attempt.cut.name, failure.error);
    stored = attempt.uploaded.stored_part(attempt.previous, failure.stored_below);
    attempt.uploaded.evicted = {};
  } else {
    state_.failures.forget(id);
    if (stored->end < attempt.cut.end && response_.state.problem.empty())
      response_.state.set_problem(upload_is_behind(attempt.cut.name));
  }
  if (!stored) return;
  state_.damaged.erase(id);
  response_.logs.push_back(*stored);
  if (attempt.uploaded.lost_messages > 0)
    response_.state.diverged.push_back({id, attempt.uploaded.lost_messages});
  response_.is_root = response_.is_root || attempt.uploaded.is_root;
  adoptions_[id] = {attempt.cut.main_epoch, *stored, {}};
}

void NodeUpload::check_evictions() {
  // The checks keep up with any rate that the uploads reach, and at most double their time.
  constexpr std::chrono::nanoseconds kMinCheckTime = std::chrono::seconds(10);
  const net::Instant now = net::steady_now();
  EvictionCheck check(context_, state_.writers,
                      now + std::max<std::chrono::nanoseconds>(now - began_, kMinCheckTime));
  const auto range_of = [](const UploadedLog& log) {
    return RemoteRange{log.backup.start, log.evicted};
  };
  for (const Attempt& attempt : attempts_) {
    if (!attempt.uploaded.evicted.empty()) check.start(attempt.cut, range_of(attempt.uploaded));
  }
  for (const Attempt& attempt : attempts_) {
    if (attempt.uploaded.evicted.empty()) continue;
    const EvictionCheck::Outcome outcome = check.finish(attempt.cut, range_of(attempt.uploaded));
    adoptions_[attempt.cut.partition].evicted = outcome.verified;
    if (outcome.needs_upload) state_.damaged.insert(attempt.cut.partition);
    if (!outcome.status) report(attempt.cut.name, outcome.status.error());
  }
}

BackupResponse NodeUpload::finish() {
  response_.bundles = queue_.finish();
  for (Attempt& attempt : attempts_) conclude(attempt);
  check_evictions();
  attempts_.clear();
  state_.buffers.trim();
  state_.bundle.trim();
  return std::move(response_);
}

}  // namespace andyx::server
