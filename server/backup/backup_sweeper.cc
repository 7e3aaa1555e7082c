#include "server/backup/backup_sweeper.h"

#include <fmt/format.h>
#include <algorithm>
#include <chrono>
#include <cstdint>
#include <mutex>
#include <utility>
#include <vector>
#include "protocol/base/count_text.h"
#include "protocol/base/try.h"
#include "server/backup/catalog.h"
#include "server/backup/sweep.h"
#include "server/base/log.h"
#include "server/broker/loop/node.h"
#include "server/core/cluster/problem_kinds.h"
#include "server/core/metadata/backup_records.h"
#include "server/core/metadata/problem_mutes.h"
#include "server/objects/patient_store.h"

namespace andyx::server {
namespace {

std::set<BackupId> restore_sources(const Image& image) {
  std::set<BackupId> sources;
  for (const Topic& topic : image.topics_by_id) {
    if (const auto source = restore_source(topic)) sources.insert(source->backup);
  }
  return sources;
}

// Returns nothing if the backup may expire.
std::optional<Problem> problem_of_kept(const Image& image, const KeptBackup& kept) {
  const auto topic = image.find_topic(kept.topic);
  if (!topic) return std::nullopt;
  Problem found(
      problems::kBackupKept,
      fmt::format(
          "topic {} has lost about {}, so backup {}, the last one with them, does not expire",
          short_topic_name(topic->name.path()), count_text(kept.messages, "message"), kept.backup));
  found.set_topic(*topic);
  found.subject = std::to_string(kept.backup);
  found.messages = kept.messages;
  if (find_mute(image, found.id()).accepted_messages != 0) return std::nullopt;
  return found;
}

// The check of the owner also ends a sweep whose deletions fail because of an outage.
Status complete_sweep(Sweep& sweep, ObjectStore& store, const StoreOwner& owner,
                      const std::function<bool()>& is_wanted) {
  while (is_wanted()) {
    ANDYX_TRY(check_owner(store, owner.number, owner.cluster));
    const auto is_complete = sweep.step(net::steady_now() + std::chrono::seconds(10));
    ANDYX_TRY(is_complete);
    if (*is_complete) break;
  }
  return {};
}

}  // namespace

void BackupSweeper::reset(RetentionRecord record, std::vector<KeptBackup> kept_backups) {
  const std::scoped_lock lock(mutex_);
  ++resets_;
  record_ = std::move(record);
  kept_ = std::move(kept_backups);
  measured_at_ = net::steady_now();
  next_sweep_ = {};
  failure_.reset();
}

void BackupSweeper::set_backups(std::vector<BackupName> backups) {
  const std::scoped_lock lock(mutex_);
  backups_ = std::move(backups);
  std::erase_if(backups_, [this](const BackupName& name) {
    return std::ranges::binary_search(expired_, name.id.backup, {},
                                      [](const BackupName& one) { return one.id.backup; });
  });
}

void BackupSweeper::add_backup(const BackupName& name) {
  const std::scoped_lock lock(mutex_);
  backups_.push_back(name);
}

void BackupSweeper::note_dependencies(BackupId backup, const Image& image) {
  const std::set<BackupId> sources = restore_sources(image);
  const std::scoped_lock lock(mutex_);
  for (const BackupId source : sources) note_restore(record_, backup, source);
}

Result<BackupName> BackupSweeper::pin(BackupId backup) {
  const std::scoped_lock lock(mutex_);
  if (backups_.empty())
    return fail(ErrorCode::kNoController, "the controller has not yet read the object store",
                "Try again shortly.");
  auto name = find_backup(backups_, backup);
  if (name) pinned_.insert(backup);
  return name;
}

void BackupSweeper::unpin(BackupId backup) {
  const std::scoped_lock lock(mutex_);
  pinned_.erase(pinned_.find(backup));
}

void BackupSweeper::keep(const KeptBackup& backup) {
  constexpr std::size_t kMaxKept = 1'000;
  const std::scoped_lock lock(mutex_);
  const auto covers = [&](const KeptBackup& other) {
    return other.backup == backup.backup &&
           (other.topic == backup.topic || kept_.size() >= kMaxKept);
  };
  if (std::ranges::none_of(kept_, covers)) kept_.push_back(backup);
}

std::vector<KeptBackup> BackupSweeper::kept() const {
  const std::scoped_lock lock(mutex_);
  return kept_;
}

Problems BackupSweeper::problems() const {
  const auto image = node_.controller->image();
  Problems all;
  for (const KeptBackup& backup : kept()) {
    if (auto found = problem_of_kept(*image, backup)) all.push_back(std::move(*found));
  }
  return all;
}

std::uint64_t BackupSweeper::running_ms() const {
  return record_.running_ms + static_cast<std::uint64_t>((net::steady_now() - measured_at_) /
                                                         std::chrono::milliseconds(1));
}

RetentionRecord BackupSweeper::record() const {
  const std::scoped_lock lock(mutex_);
  RetentionRecord current = record_;
  current.running_ms = running_ms();
  return current;
}

Status BackupSweeper::progress() const {
  constexpr std::uint64_t kToleranceMs = 600'000;
  const BackupConfig& config = node_.config.backup;
  const std::scoped_lock lock(mutex_);
  if (failure_) return std::unexpected(*failure_);
  // A sweep begins after a backup.
  const std::uint64_t age_ms = running_ms() - record_.swept_ms;
  if (age_ms <= config.retention_ms + config.interval_ms + kToleranceMs) return {};
  return fail(ErrorCode::kOverloaded,
              fmt::format("no sweep has been completed for {} minutes", age_ms / 60'000),
              "Check that backups work, and that the object store responds quickly.");
}

bool BackupSweeper::is_due() const {
  const std::scoped_lock lock(mutex_);
  return !is_sweeping_ && net::steady_now() >= next_sweep_;
}

void BackupSweeper::start(const std::vector<BackupName>& backups, const StoreOwner& owner,
                          std::function<bool()> is_wanted) {
  if (backups.empty()) return;
  const std::uint64_t retention_ms = node_.config.backup.retention_ms;
  const std::scoped_lock lock(mutex_);
  record_.running_ms = running_ms();
  measured_at_ = net::steady_now();
  next_sweep_ = measured_at_ + std::chrono::milliseconds((retention_ms + 3) / 4);
  const BackupId old_through = mark_backups(record_, backups.back().id.backup, retention_ms);
  // After a take-over, the operator may still find that another backup was the right one.
  if (owner.since_us != 0 && old_through == 0) {
    record_.swept_ms = record_.running_ms;
    return;
  }
  std::multiset<BackupId> pinned = pinned_;
  const auto image = node_.controller->image();
  pinned.merge(restore_sources(*image));
  std::erase_if(kept_, [&](const KeptBackup& one) {
    return !find_backup(backups, one.backup) || !problem_of_kept(*image, one);
  });
  for (const KeptBackup& one : kept_) pinned.insert(one.backup);
  SweepPlan plan = plan_sweep(backups, old_through, pinned, record_.restores);
  backups_ = plan.retained;
  expired_ = plan.expired;
  std::erase_if(record_.restores, [this](const RestoreDependency& restore) {
    return !find_backup(backups_, restore.source);
  });
  is_sweeping_ = worker_.submit([this, planned = std::move(plan), owner, resets = resets_.load(),
                                 is_leading = std::move(is_wanted)]() mutable {
    sweep(std::move(planned), owner, [&] { return resets_ == resets && is_leading(); });
  });
}

void BackupSweeper::sweep(SweepPlan plan, const StoreOwner& owner,
                          const std::function<bool()>& is_wanted) {
  PatientStore store(*node_.remote->store,
                     {.duration = std::chrono::seconds(20), .is_wanted = is_wanted});
  Sweep pass(store, node_.remote->cache, std::move(plan));
  const Status ended = complete_sweep(pass, store, owner, is_wanted);
  const Status swept = ended ? pass.check_leftovers() : ended;
  const std::scoped_lock lock(mutex_);
  is_sweeping_ = false;
  if (!is_wanted()) return;
  if (swept) {
    record_.swept_ms = running_ms();
    failure_.reset();
    return;
  }
  if (!failure_ || failure_->message != swept.error().message)
    log::warn("cannot delete obsolete objects from the object store",
              {{"error", swept.error().message}, {"remedy", swept.error().remedy()}});
  failure_ = swept.error();
  // An outage ends by itself, whereas an object can be protected for years.
  next_sweep_ =
      std::min<net::Instant>(next_sweep_, net::steady_now() + std::chrono::minutes(ended ? 60 : 5));
}

}  // namespace andyx::server
