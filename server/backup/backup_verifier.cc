#include "server/backup/backup_verifier.h"

#include <fmt/format.h>
#include <algorithm>
#include <chrono>
#include <cstdint>
#include <cstdlib>
#include <mutex>
#include <string>
#include <utility>
#include <vector>
#include "protocol/base/try.h"
#include "server/base/log.h"

namespace andyx::server {
namespace {

// Long work gives way to the other checks after this time.
constexpr std::chrono::seconds kVerificationSlice{10};

// Looks up the sizes of objects in a folder. Ascending keys share the pages of the listing.
class FolderListing {
 public:
  FolderListing(ObjectStore& store, const char* folder, const CheckPace& pace)
      : store_(store), folder_(folder), pace_(pace) {}

  // Returns 0 for an object that is not listed.
  Result<std::uint64_t> size_of(const std::string& key) {
    if (after_.empty() || key <= after_ || (!page_.empty() && page_.back().key < key)) {
      after_ = key.substr(0, key.size() - 1);
      auto page = store_.list(folder_, after_);
      ANDYX_TRY(page);
      page_ = std::move(*page);
      ANDYX_TRY(pace_(0));
    }
    const auto found = std::ranges::lower_bound(page_, key, {}, &ListedObject::key);
    return found != page_.end() && found->key == key ? found->bytes : 0;
  }

 private:
  ObjectStore& store_;
  const std::string folder_;
  const CheckPace& pace_;
  std::string after_;
  std::vector<ListedObject> page_;
};

std::uint64_t verification_rate(const Manifest& manifest, std::chrono::milliseconds interval) {
  std::uint64_t bytes = 0;
  for (const LogBackup& log : manifest.logs) bytes += log.chunk_bytes;
  return std::clamp<std::uint64_t>(2 * bytes / static_cast<std::uint64_t>(interval.count()) * 1'000,
                                   4 * limits::kMiB, 64 * limits::kMiB);
}

std::size_t count_damaged(const VerificationRecord& record, bool is_lost) {
  return static_cast<std::size_t>(
      std::ranges::count(record.damaged, is_lost, &DamagedObject::is_lost));
}

bool lists_damage(const VerificationRecord& record, const std::string& key) {
  return std::ranges::count(record.damaged, key, &DamagedObject::key) != 0;
}

}  // namespace

BackupVerifier::BackupVerifier(RemoteStorage& remote, const BackupConfig& config,
                               std::function<void()> on_damage)
    : cache_(remote.cache),
      store_(*remote.store, {.duration = std::chrono::seconds(30),
                             .is_wanted = [this] { return newest().has_value(); }}),
      pass_interval_(config.verify_interval_ms),
      listing_interval_(std::max<std::uint64_t>(
          std::min(config.retention_ms / 4, config.verify_interval_ms / 28), 200)),
      recent_interval_(
          std::min<std::chrono::milliseconds>(listing_interval_, std::chrono::minutes(10))),
      on_damage_(std::move(on_damage)) {}

void BackupVerifier::start() {
  thread_ = net::Thread("andyx-verify", [this] { run(); });
}

void BackupVerifier::stop() {
  {
    const std::scoped_lock lock(mutex_);
    is_stopping_ = true;
  }
  changed_.notify_all();
  thread_.join();
}

// ---- The record ----

void BackupVerifier::reset(VerificationRecord record) {
  const std::scoped_lock lock(mutex_);
  record_ = std::move(record);
  newest_.reset();
  failure_.reset();
  is_reset_ = true;
  changed_.notify_all();
}

void BackupVerifier::follow(std::shared_ptr<const StoredBackup> newest) {
  const std::scoped_lock lock(mutex_);
  newest_ = std::move(newest);
  changed_.notify_all();
}

void BackupVerifier::suspect(const std::string& key) {
  const std::scoped_lock lock(mutex_);
  if (lists_damage(record_, key) || examined_.contains(key) ||
      suspects_.size() + examined_.size() >= kMaxDamaged)
    return;
  suspects_.insert(key);
  changed_.notify_all();
}

void BackupVerifier::forget(const std::string& key) {
  const std::scoped_lock lock(mutex_);
  std::erase_if(record_.damaged, [&](const DamagedObject& object) { return object.key == key; });
  changed_.notify_all();
}

void BackupVerifier::mark_lost(const std::string& key) {
  const std::scoped_lock lock(mutex_);
  const auto found = std::ranges::find(record_.damaged, key, &DamagedObject::key);
  if (found == record_.damaged.end()) return;
  if (count_damaged(record_, true) < kMaxDamaged)
    found->is_lost = true;
  else
    record_.damaged.erase(found);
  changed_.notify_all();
}

VerificationRecord BackupVerifier::record() const {
  const std::scoped_lock lock(mutex_);
  return record_;
}

Status BackupVerifier::progress() const {
  constexpr std::chrono::minutes kTolerance{10};
  const std::scoped_lock lock(mutex_);
  if (failure_ && net::steady_now() > failing_since_ + kTolerance)
    return fail(failure_->code, "the stored objects cannot be verified: " + failure_->message,
                std::string(failure_->borrowed_remedy()));
  const TimeUs since_us = record_.verified_us != 0 ? record_.verified_us : record_.pass_began_us;
  const std::chrono::microseconds age(net::wall_time_us() - since_us);
  if (since_us == 0 || age <= 2 * pass_interval_ + kTolerance) return {};
  return fail(
      ErrorCode::kOverloaded,
      fmt::format("some stored objects have not been read for {} minutes",
                  std::chrono::duration_cast<std::chrono::minutes>(age).count()),
      "After downtime, wait for the verification to finish. If the store is too large or too slow for it, raise --backup-verify-interval-ms.");
}

Status BackupVerifier::check_wanted() const {
  if (!is_stopping_ && !is_reset_) return {};
  return fail(ErrorCode::kShuttingDown, "the verification was interrupted");
}

Result<BackupVerifier::Backup> BackupVerifier::newest() const {
  const std::scoped_lock lock(mutex_);
  ANDYX_TRY(check_wanted());
  return newest_;
}

Status BackupVerifier::update(const std::function<void()>& change) {
  const std::scoped_lock lock(mutex_);
  ANDYX_TRY(check_wanted());
  change();
  return {};
}

// ---- The schedule ----

void BackupVerifier::run() {
  store_.lower_thread_priority();
  std::unique_lock lock(mutex_);
  while (true) {
    changed_.wait(lock, [this] { return is_stopping_ || newest_; });
    if (is_stopping_) return;
    if (std::exchange(is_reset_, false)) next_recent_ = next_listing_ = {};
    lock.unlock();
    const Status checked = run_due_checks();
    lock.lock();
    if (!check_wanted()) continue;
    if (!failure_) failing_since_ = net::steady_now();
    failure_ = checked ? std::nullopt : std::optional(checked.error());
    if (checked && record_.pass_began_us != 0) continue;
    changed_.wait_for(
        lock, std::min<std::chrono::milliseconds>(recent_interval_, std::chrono::minutes(1)),
        [&] { return !check_wanted() || (checked && !suspects_.empty()); });
  }
}

Status BackupVerifier::run_due_checks() {
  auto backup = newest();
  ANDYX_TRY(backup);
  bytes_per_s_ = verification_rate((*backup)->manifest, pass_interval_);
  ANDYX_TRY(check_suspects());
  const TimeUs began_us = net::wall_time_us();
  const bool compares = net::steady_now() >= next_listing_;
  if (compares || net::steady_now() >= next_recent_) {
    ANDYX_TRY(check_recent_objects(**backup));
    ANDYX_TRY(check_lost_objects());
    ANDYX_TRY(update([this] { examined_.clear(); }));
    next_recent_ = net::steady_now() + recent_interval_;
  }
  if (compares) {
    ANDYX_TRY(compare_chunks(**backup));
    ANDYX_TRY(update([&] { record_.checked_us = began_us; }));
    next_listing_ = net::steady_now() + listing_interval_;
  }
  backup = newest();
  ANDYX_TRY(backup);
  return continue_pass(**backup);
}

// A request counts as 64 KiB at least, so that the rate of requests is bounded too.
Status BackupVerifier::pace(std::uint64_t bytes) {
  const std::chrono::microseconds cost(std::max<std::uint64_t>(bytes, 64 * limits::kKiB) *
                                       1'000'000 / bytes_per_s_);
  next_request_ = std::max<net::Instant>(next_request_ + cost, net::steady_now());
  std::unique_lock lock(mutex_);
  changed_.wait_until(lock, next_request_, [this] { return is_stopping_ || is_reset_; });
  return check_wanted();
}

// ---- Single objects ----

// An object that keeps failing while the store works, as on a bad sector, counts as corrupt.
Status BackupVerifier::inspect(const NeededObject& object, CheckDepth depth) {
  for (int attempt = 1;; ++attempt) {
    const auto condition = check_object(store_, object, depth, pace_);
    if (condition)
      return *condition == ObjectCondition::kIntact ? Status() : add_damage(object, *condition);
    const auto backup = newest();
    ANDYX_TRY(backup);
    ANDYX_TRY(store_.get((*backup)->name.key(), ByteRange{0, 1}));
    if (attempt < 2) continue;
    log::warn("cannot read an object although the object store works",
              {{"object", object.key}, {"error", condition.error().message}});
    return add_damage(object, ObjectCondition::kCorrupt);
  }
}

Status BackupVerifier::add_damage(const NeededObject& object, ObjectCondition condition) {
  const DamagedObject damaged{object.kind, condition, object.key, object.partition, object.chunk};
  const auto backup = newest();
  ANDYX_TRY(backup);
  // The check may have begun with a backup that has expired since.
  if (!needs_object(cache_, **backup, damaged)) return {};
  std::unique_lock lock(mutex_);
  changed_.wait(lock,
                [this] { return !check_wanted() || count_damaged(record_, false) < kMaxDamaged; });
  ANDYX_TRY(check_wanted());
  if (lists_damage(record_, object.key)) return {};
  record_.damaged.push_back(damaged);
  lock.unlock();
  log::error("an object of the newest backup is damaged",
             {{"object", object.key}, {"condition", condition_name(condition)}});
  on_damage_();
  return {};
}

Status BackupVerifier::check_suspects() {
  std::set<std::string> keys;
  ANDYX_TRY(update([&] {
    keys.swap(suspects_);
    examined_.insert(keys.begin(), keys.end());
  }));
  for (const std::string& key : keys) {
    const auto named = parse_object_key(kChunkFolder, key);
    if (!named) continue;
    const auto index = read_stored_index(store_, *named);
    ANDYX_TRY(index);
    if (!*index) {
      next_listing_ = {};  // only the walk knows which offsets the chunk had
      continue;
    }
    for (const ObjectKind kind : {ObjectKind::kChunk, ObjectKind::kIndex})
      ANDYX_TRY(inspect(NeededObject::of_chunk(kind, (*index)->chunk), CheckDepth::kContents));
  }
  return {};
}

// Somebody may have put them back.
Status BackupVerifier::check_lost_objects() {
  const std::vector<DamagedObject> damaged = record().damaged;
  const net::Instant deadline = net::steady_now() + kVerificationSlice;
  for (std::size_t i = 0; i < damaged.size() && net::steady_now() < deadline; ++i) {
    const DamagedObject& object = damaged[next_lost_++ % damaged.size()];
    if (!object.is_lost || check_object(store_, {object.kind, object.key, object.chunk},
                                        CheckDepth::kContents, pace_) != ObjectCondition::kIntact)
      continue;
    log::info("a lost object is intact again", {{"object", object.key}});
    forget(object.key);
  }
  return {};
}

// ---- Names and sizes ----

Status BackupVerifier::check_recent_objects(const StoredBackup& backup) {
  ANDYX_TRY(inspect({ObjectKind::kManifest, backup.name.key()}, CheckDepth::kContents));
  ANDYX_TRY(inspect({ObjectKind::kImage, object_key(kImageFolder, backup.manifest.image)},
                    CheckDepth::kContents));
  std::map<std::string, std::uint64_t> sizes;
  for (const ObjectId bundle : backup.manifest.bundles)
    sizes[object_key(kBundleFolder, bundle)] = 0;
  FolderListing listing(store_, kBundleFolder, pace_);
  for (auto& [key, bytes] : sizes) {
    const auto listed = listing.size_of(key);
    ANDYX_TRY(listed);
    bytes = *listed;
    const auto known = bundle_bytes_.find(key);
    if (bytes == 0 || (known != bundle_bytes_.end() && known->second != bytes))
      ANDYX_TRY(inspect({ObjectKind::kBundle, key}, CheckDepth::kContents));
  }
  bundle_bytes_ = std::move(sizes);
  return {};
}

// A chunk consists of its blocks, a copy of its index, and the size of that copy.
Status BackupVerifier::compare_chunks(const StoredBackup& backup) {
  FolderListing chunks(store_, kChunkFolder, pace_), indexes(store_, kIndexFolder, pace_);
  const auto compare = [&](const NeededObject& chunk) -> Status {
    if (chunk.kind != ObjectKind::kChunk) return {};
    const auto index = NeededObject::of_chunk(ObjectKind::kIndex, chunk.chunk, chunk.partition);
    const auto chunk_bytes = chunks.size_of(chunk.key), index_bytes = indexes.size_of(index.key);
    ANDYX_TRY(chunk_bytes);
    ANDYX_TRY(index_bytes);
    if (*chunk_bytes == chunk.block_bytes() + *index_bytes + sizeof(std::uint64_t)) return {};
    ANDYX_TRY(inspect(chunk, CheckDepth::kSize));
    return inspect(index, CheckDepth::kSize);
  };
  for (const LogBackup& log : backup.manifest.logs)
    ANDYX_TRY(for_each_object(store_, log.remote(), log.partition, compare));
  return {};
}

// ---- Contents ----

Status BackupVerifier::continue_pass(const StoredBackup& backup) {
  VerificationRecord pass = record();
  if (pass.pass_began_us == 0) {
    const TimeUs now_us = net::wall_time_us();
    // A time in the future comes from a wrong clock, and must not postpone the pass.
    if (std::chrono::microseconds(std::abs(now_us - pass.verified_us)) < pass_interval_) return {};
    pass = {.pass_began_us = now_us, .pass_backup = backup.name.id.backup};
  }
  const net::Instant deadline = net::steady_now() + kVerificationSlice;
  Result<bool> is_complete = pass.next_partition != 0 ? true : read_bundles(backup, pass, deadline);
  for (const LogBackup& log : backup.manifest.logs) {
    if (!is_complete.value_or(false)) break;
    if (log.partition >= pass.next_partition) is_complete = read_log(log, pass, deadline);
  }
  ANDYX_TRY(update([&] {
    if (is_complete.value_or(false)) record_.verified_us = std::exchange(pass, {}).pass_began_us;
    record_.pass_began_us = pass.pass_began_us;
    record_.pass_backup = pass.pass_backup;
    record_.next_partition = pass.next_partition;
    record_.next_position = pass.next_position;
  }));
  ANDYX_TRY(is_complete);
  return {};
}

Result<bool> BackupVerifier::read_bundles(const StoredBackup& backup, VerificationRecord& pass,
                                          net::Instant deadline) {
  for (const ObjectId bundle : backup.manifest.bundles) {
    if (bundle.backup < pass.next_position || bundle.backup > pass.pass_backup) continue;
    if (std::exchange(pass.next_position, bundle.backup) != bundle.backup &&
        net::steady_now() > deadline)
      return false;
    ANDYX_TRY(
        inspect({ObjectKind::kBundle, object_key(kBundleFolder, bundle)}, CheckDepth::kContents));
  }
  return true;
}

Result<bool> BackupVerifier::read_log(const LogBackup& log, VerificationRecord& pass,
                                      net::Instant deadline) {
  if (std::exchange(pass.next_partition, log.partition) != log.partition) pass.next_position = 0;
  bool is_late = false;
  const auto read = [&](const NeededObject& object) -> Status {
    // A pass that included later chunks would never catch up with a busy partition.
    if (object.chunk.last.backup <= pass.pass_backup)
      ANDYX_TRY(inspect(object, CheckDepth::kContents));
    if (object.kind == ObjectKind::kChunk) return {};
    pass.next_position = object.chunk.to;
    is_late = net::steady_now() > deadline;
    return is_late ? fail(ErrorCode::kTimedOut, "the time is up") : Status();
  };
  const Status walked = for_each_object(
      store_, {std::max<Offset>(log.start, pass.next_position), log.chunks}, log.partition, read);
  if (is_late) return false;
  ANDYX_TRY(walked);
  return true;
}

}  // namespace andyx::server
