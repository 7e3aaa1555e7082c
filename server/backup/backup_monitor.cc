#include "server/backup/backup_monitor.h"

#include <fmt/format.h>
#include <algorithm>
#include <chrono>
#include <cstdint>
#include <mutex>
#include <string>
#include <utility>
#include <vector>
#include "protocol/base/count_text.h"
#include "protocol/base/try.h"
#include "server/backup/backup_calls.h"
#include "server/backup/backup_sweeper.h"
#include "server/backup/backup_verifier.h"
#include "server/base/log.h"
#include "server/broker/calls/ask.h"
#include "server/broker/loop/core_loop.h"
#include "server/core/cluster/cluster_problems.h"

namespace andyx::server {
namespace {

using BrokerFailures = std::map<NodeId, Result<std::vector<ReaderFailure>>>;

constexpr const char* kLostObjectRemedy =
    "Put the object back from a copy of the store, or give up its messages: move consumers past them, or remove them with andyx-cli topic purge. Until then, a restore needs --allow-missing-chunks. The controller checks the object again about every ten minutes.";

std::string offsets_text(const Image& image, PartitionId partition, Offset from, Offset to) {
  std::string offsets = fmt::format("the offsets {} to {}", from, to - 1);
  for (const Topic& topic : image.topics_by_id) {
    for (const PartitionRecord& record : topic.partitions()) {
      if (record.partition_id == partition)
        return fmt::format("{} of {} partition {}", offsets, topic.name.path(), record.index);
    }
  }
  return offsets;
}

Status check_attempt(const BackupState& state, std::optional<net::Instant> began) {
  constexpr std::chrono::minutes kLongAttempt{10};
  if (!state.problem.empty()) return fail(state.problem_code, state.problem, state.remedy);
  if (!began || net::steady_now() < *began + kLongAttempt) return {};
  return fail(ErrorCode::kOverloaded,
              fmt::format("the current backup has been running for {} minutes",
                          (net::steady_now() - *began) / std::chrono::minutes(1)),
              "Check that the object store responds to every node.");
}

Status check_no_damage(const Image& image, const std::vector<DamagedObject>& damaged) {
  if (damaged.empty()) return {};
  const auto lost = std::ranges::find(damaged, true, &DamagedObject::is_lost);
  const bool has_lost = lost != damaged.end();
  const DamagedObject& shown = has_lost ? *lost : damaged.front();
  std::string message = describe_damage(shown);
  if (has_lost) {
    const PartitionId partition = shown.partition != 0 ? shown.partition : shown.chunk.folder;
    message += " and cannot be uploaded again; it had " +
               offsets_text(image, partition, shown.chunk.from, shown.chunk.to);
  }
  if (damaged.size() > 1)
    message += fmt::format("; the log names {}{}",
                           damaged.size() >= BackupVerifier::kMaxDamaged ? "at least " : "",
                           count_text(damaged.size() - 1, "other damaged object"));
  if (shown.last_backup != 0)
    return fail(
        ErrorCode::kObjectStoreUnavailable, std::move(message),
        "Put the object back from a copy of the store, or wait until the backups that need it expire. Find out what changes or deletes its objects.");
  return fail(ErrorCode::kObjectStoreUnavailable, std::move(message),
              has_lost
                  ? kLostObjectRemedy
                  : "The cluster uploads it again. Find out what changes or deletes its objects.");
}

Status check_readers(const Image& image, const BrokerFailures& brokers) {
  std::string first;
  std::set<std::string_view> keys;
  for (const auto& [node, failures] : brokers) {
    if (!failures || failures->empty()) continue;
    for (const ReaderFailure& failure : *failures) keys.insert(failure.key);
    const ReaderFailure& one = failures->front();
    if (first.empty())
      first = fmt::format("consumers on node {} cannot read {}: {}", node,
                          offsets_text(image, one.partition, one.from, one.to), one.error);
  }
  if (keys.empty()) return {};
  if (keys.size() > 1)
    first += "; they also wait for " + count_text(keys.size() - 1, "other object");
  return fail(
      ErrorCode::kObjectStoreUnavailable, std::move(first),
      "If the object is damaged, put it back or move the consumers past it. Otherwise, check the store.");
}

Status check_state_is_known(const BackupState& state, const BrokerFailures& brokers) {
  if (state.attempted_us == 0)
    return fail(ErrorCode::kOverloaded, "the controller has not finished its first backup yet",
                "Try again shortly.");
  for (const auto& [node, failures] : brokers) {
    if (!failures)
      return fail(ErrorCode::kOverloaded,
                  fmt::format("node {} has not reported whether it can read tiered messages: {}",
                              node, failures.error().message),
                  "Run andyx-cli cluster status, then try again.");
  }
  return {};
}

// A client that waits for a backup goes by the code, so the attempt's own problem must be the
// first.
void combine_problems(const std::vector<BackupProblem>& problems, BackupState& state) {
  for (const BackupProblem& problem : problems) {
    if (&problem == &problems.front()) {
      state.set_problem(problem.error);
      continue;
    }
    state.problem += "; " + problem.error.message;
    if (const std::string_view remedy = problem.error.borrowed_remedy();
        !state.remedy.contains(remedy))
      state.remedy.append(" ").append(remedy);
  }
}

}  // namespace

bool BackupHealth::has(const BackupProblemKind& kind) const {
  return std::ranges::any_of(
      problems, [&](const BackupProblem& problem) { return problem.kind.code == kind.code; });
}

bool BackupHealth::is_healthy() const {
  const bool has_read_store = state.attempted_us != 0 || sweep_age_ms.has_value();
  return has_read_store && std::ranges::none_of(problems, [](const BackupProblem& problem) {
           return problem.error.code == ErrorCode::kDataLoss ||
                  problem.kind.code == kReaderStuck.code ||
                  (problem.kind.code == kBackupFailing.code &&
                   problem.error.code == ErrorCode::kObjectStoreUnavailable);
         });
}

std::vector<std::string> BackupHealth::notes() const {
  std::vector<std::string> texts;
  texts.reserve(problems.size());
  for (const BackupProblem& problem : problems)
    texts.push_back(fmt::format("{} (see andyx-cli backup status)", problem.kind.note));
  return texts;
}

std::vector<ReaderFailure> reader_failures_of(const Node& node) {
  std::vector<ReaderFailure> failures;
  for (UnreadableObject& object : node.remote->cache.unreadable().list())
    failures.push_back({std::move(object.key), object.chunk.folder, object.chunk.from,
                        object.chunk.to, std::move(object.error)});
  return failures;
}

// ---- Attempts ----

void BackupMonitor::reset(ControllerEpoch epoch) {
  const std::scoped_lock lock(mutex_);
  known_ = {.epoch = epoch};
}

void BackupMonitor::found_backup(const BackupName& consistent) {
  const std::scoped_lock lock(mutex_);
  if (consistent.id.backup <= known_.state.last_backup) return;
  known_.state.last_backup = consistent.id.backup;
  // If a clock was far ahead, the age is not known, and the backup must not pass for a recent one.
  const TimeUs now_us = net::wall_time_us();
  known_.state.backed_up_us = consistent.time_us > now_us + net::kClockToleranceUs
                                  ? 0
                                  : std::min(consistent.time_us, now_us);
}

void BackupMonitor::found_owner() {
  const std::scoped_lock lock(mutex_);
  known_.owns_store = true;
}

void BackupMonitor::attempt_begins() {
  node_.loops.front()->net_loop().post([this] { poll_brokers(); });
  const std::scoped_lock lock(mutex_);
  known_.attempt_began = net::steady_now();
}

void BackupMonitor::attempt_ended(TimeUs began_us, const Result<BackupId>& outcome) {
  const std::scoped_lock lock(mutex_);
  BackupState& state = known_.state;
  if (outcome && !state.problem.empty()) log::info("backups are working again");
  if (!outcome && outcome.error().message != state.problem)
    log::warn("cannot take a consistent backup",
              {{"error", outcome.error().message}, {"remedy", outcome.error().remedy()}});
  if (outcome)
    state = {.last_backup = *outcome, .backed_up_us = began_us};
  else
    state.set_problem(outcome.error());
  if (!outcome && outcome.error().code == ErrorCode::kReadOnly) known_.owns_store = false;
  state.attempted_us = began_us;
  known_.attempt_began.reset();
}

// ---- Problems ----

bool BackupMonitor::is_controller() const {
  return !node_.stopping && node_.controller->epoch() != 0;
}

std::optional<BackupHealth> BackupMonitor::health() const {
  if (!is_controller()) return std::nullopt;
  const ControllerEpoch epoch = node_.controller->epoch();
  const auto image = node_.controller->image();
  std::unique_lock lock(mutex_);
  Known known = known_.epoch == epoch ? known_ : Known{};
  lock.unlock();
  const std::vector<NodeId> online = online_brokers(*image);
  std::erase_if(known.brokers,
                [&](const auto& entry) { return std::ranges::count(online, entry.first) == 0; });
  known.brokers[node_.config.node_id] = reader_failures_of(node_);

  BackupHealth health{.state = known.state, .problems = {}, .sweep_age_ms = {}};
  const auto add = [&](const BackupProblemKind& kind, const Status& status) {
    if (!status) health.problems.push_back({kind, status.error()});
  };
  add(kBackupFailing, check_attempt(known.state, known.attempt_began));
  if (known.owns_store) {
    const VerificationRecord verification = verifier_.record();
    const RetentionRecord retention = sweeper_.record();
    health.state.checked_us = verification.checked_us;
    health.state.verified_us = verification.verified_us;
    health.sweep_age_ms = retention.running_ms - retention.swept_ms;
    Status intact = check_no_damage(*image, verification.damaged);
    if (std::ranges::any_of(verification.damaged, &DamagedObject::is_lost))
      intact.error().code = ErrorCode::kDataLoss;
    add(kObjectDamaged, intact);
    Status swept = sweeper_.progress();
    if (!swept) swept.error().message.insert(0, "deleted data stays in the object store: ");
    add(kSweepStalled, swept);
    add(kVerificationStalled, verifier_.progress());
  }
  add(kReaderStuck, check_readers(*image, known.brokers));
  add(kBackupStateUnknown, check_state_is_known(known.state, known.brokers));
  combine_problems(health.problems, health.state);
  health.state.now_us = net::wall_time_us();
  return health;
}

// ---- The timer ----

void BackupMonitor::start() {
  node_.loops.front()->net_loop().post([this] { tick(); });
}

void BackupMonitor::tick() {
  constexpr std::uint64_t kTickMs = 10'000;
  node_.loops.front()->run_later(kTickMs, [this] { tick(); });
  poll_brokers();
}

void BackupMonitor::poll_brokers() {
  if (!is_controller()) return;
  CoreLoop& loop = *node_.loops.front();
  ask_each(loop, backup_call(), online_brokers(loop.image()), {.step = BackupStep::kPendingBytes},
           [this, poll = ++polls_](const Responses<BackupResponse>& responses) {
             if (poll < last_answered_poll_) return;
             last_answered_poll_ = poll;
             BrokerFailures brokers;
             for (const auto& [node, response] : responses) {
               if (!response) {
                 brokers.emplace(node, std::unexpected(response.error()));
                 continue;
               }
               brokers.emplace(node, response->state.reader_failures);
               for (const ReaderFailure& failure : response->state.reader_failures)
                 verifier_.suspect(failure.key);
             }
             const std::scoped_lock lock(mutex_);
             known_.brokers = std::move(brokers);
           });
}

}  // namespace andyx::server
