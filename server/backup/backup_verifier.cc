#include "server/backup/backup_verifier.h"

#include <fmt/format.h>
#include <algorithm>
#include <chrono>
#include <cstdint>
#include <cstdlib>
#include <limits>
#include <mutex>
#include <string>
#include <utility>
#include <vector>
#include "protocol/base/try.h"
#include "server/backup/catalog.h"
#include "server/backup/stored_chunks.h"
#include "server/base/log.h"
#include "server/broker/source/remote_log.h"
#include "server/core/backup/object_encoding.h"

namespace andyx::server {
namespace {

// Long work gives way to the other checks after this time.
constexpr std::chrono::seconds kVerificationSlice{10};
constexpr int kRecentChecksPerPass = 1'008;  // ten minutes in seven days
// This many chunks take one page of each listing, and the reads of about 70 indexes.
constexpr std::int64_t kChunksPerRecentCheck = 1'000;
constexpr std::uint64_t kMaxVerifiedBytesPerS = 64 * limits::kMiB;
// The value of VerificationRecord::next_partition in the last part of a pass.
constexpr PartitionId kOlderBackups = std::numeric_limits<PartitionId>::max();

std::uint64_t verification_rate(const Manifest& manifest, std::chrono::milliseconds interval) {
  std::uint64_t bytes = 0;
  for (const LogBackup& log : manifest.logs) bytes += log.chunk_bytes;
  return std::clamp<std::uint64_t>(2 * bytes / static_cast<std::uint64_t>(interval.count()) * 1'000,
                                   4 * limits::kMiB, kMaxVerifiedBytesPerS);
}

bool is_of_older_backup(const DamagedObject& object) { return object.last_backup != 0; }

bool has_room_for(const VerificationRecord& record,
                  const std::function<bool(const DamagedObject&)>& is_of_kind) {
  return std::cmp_less(std::ranges::count_if(record.damaged, is_of_kind),
                       BackupVerifier::kMaxDamaged);
}

// A restored topic can need an object of an older backup again, so such an entry does not count.
bool lists_damage(const VerificationRecord& record, const std::string& key) {
  return std::ranges::any_of(record.damaged, [&](const DamagedObject& object) {
    return object.key == key && !is_of_older_backup(object);
  });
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
      recent_interval_(std::min(listing_interval_,
                                std::clamp<std::chrono::milliseconds>(
                                    pass_interval_ / kRecentChecksPerPass,
                                    std::chrono::milliseconds(200), std::chrono::minutes(10)))),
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
  report_ = {};
  has_new_request_ = false;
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

bool BackupVerifier::request() {
  const std::scoped_lock lock(mutex_);
  if (!newest_) return false;
  if (report_.is_running) return true;
  report_ = {.requested_us = net::wall_time_us(), .is_running = true};
  has_new_request_ = true;
  changed_.notify_all();
  return true;
}

VerificationReport BackupVerifier::report() const {
  const std::scoped_lock lock(mutex_);
  if (report_.requested_us == 0) return {};
  VerificationReport current = report_;
  for (const DamagedObject& object : record_.damaged) {
    if (std::ranges::count(current.replaced, object.key) != 0 && is_of_older_backup(object))
      continue;
    current.damaged.push_back(describe_damage(object) +
                              (object.is_lost ? ", and cannot be uploaded again" : ""));
  }
  return current;
}

void BackupVerifier::mark_intact(const std::string& key) {
  const std::scoped_lock lock(mutex_);
  report_.repaired += std::erase_if(record_.damaged,
                                    [&](const DamagedObject& object) { return object.key == key; });
  changed_.notify_all();
}

void BackupVerifier::mark_replaced(const std::string& key) {
  const std::scoped_lock lock(mutex_);
  if (report_.replaced.size() < kMaxDamaged) report_.replaced.push_back(key);
  std::erase_if(record_.damaged, [&](const DamagedObject& object) { return object.key == key; });
  changed_.notify_all();
}

void BackupVerifier::mark_lost(const std::string& key) {
  const std::scoped_lock lock(mutex_);
  const auto found = std::ranges::find(record_.damaged, key, &DamagedObject::key);
  if (found == record_.damaged.end()) return;
  if (has_room_for(record_, &DamagedObject::is_lost))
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
    const bool is_new_request = std::exchange(has_new_request_, false);
    if (is_new_request) begin_requested_pass();
    bytes_per_s_ = report_.is_running ? kMaxVerifiedBytesPerS
                                      : verification_rate(newest_->manifest, pass_interval_);
    lock.unlock();
    const Status checked = run_due_checks(is_new_request);
    lock.lock();
    if (!check_wanted() || has_new_request_) continue;
    if (report_.is_running && !checked) report_.failure = checked.error().message;
    if (!checked || record_.pass_began_us == 0) report_.is_running = false;
    if (!failure_) failing_since_ = net::steady_now();
    failure_ = checked ? std::nullopt : std::optional(checked.error());
    if (checked && (record_.pass_began_us != 0 || !unread_bundles_.empty())) continue;
    changed_.wait_for(
        lock, std::min<std::chrono::milliseconds>(recent_interval_, std::chrono::minutes(1)),
        [&] { return !check_wanted() || has_new_request_ || (checked && !suspects_.empty()); });
  }
}

// An unfinished pass is abandoned, because objects may have been damaged since it read them.
void BackupVerifier::begin_requested_pass() {
  next_listing_ = {};
  paused_ = {};
  record_.pass_began_us = net::wall_time_us();
  record_.pass_backup = newest_->name.id.backup;
  record_.next_partition = 0;
  record_.next_position = 0;
  report_.objects = report_.bytes = 0;
}

Status BackupVerifier::run_due_checks(bool is_new_request) {
  auto backup = newest();
  ANDYX_TRY(backup);
  ANDYX_TRY(check_suspects());
  const TimeUs began_us = net::wall_time_us();
  const bool compares = net::steady_now() >= next_listing_;
  if (compares || net::steady_now() >= next_recent_) {
    ANDYX_TRY(check_recent_objects(**backup));
    ANDYX_TRY(check_lost_objects(is_new_request));
    ANDYX_TRY(forget_expired_damage());
    ANDYX_TRY(update([this] { examined_.clear(); }));
    next_recent_ = net::steady_now() + recent_interval_;
  }
  if (compares) {
    const auto chunks = compare_chunks(**backup);
    ANDYX_TRY(chunks);
    ANDYX_TRY(update([&] { record_.checked_us = began_us; }));
    next_listing_ =
        net::steady_now() +
        std::min(listing_interval_, recent_interval_ * (1 + *chunks / kChunksPerRecentCheck));
  }
  backup = newest();
  ANDYX_TRY(backup);
  ANDYX_TRY(read_new_bundles());
  return continue_pass(**backup);
}

// A request counts as 64 KiB at least, so that the rate of requests is bounded too.
Status BackupVerifier::pace(std::uint64_t bytes) {
  const std::chrono::microseconds cost(std::max<std::uint64_t>(bytes, 64 * limits::kKiB) *
                                       1'000'000 / bytes_per_s_);
  next_request_ = std::max<net::Instant>(next_request_ + cost, net::steady_now());
  std::unique_lock lock(mutex_);
  if (report_.is_running) report_.bytes += bytes;
  changed_.wait_until(lock, next_request_, [this] { return is_stopping_ || is_reset_; });
  return check_wanted();
}

// ---- Single objects ----

// An object that keeps failing while the store works, as on a bad sector, counts as corrupt.
Status BackupVerifier::inspect(const NeededObject& object, CheckDepth depth,
                               const BackupName* older) {
  ANDYX_TRY(update([this] { report_.objects += report_.is_running ? 1 : 0; }));
  for (int attempt = 1;; ++attempt) {
    const auto condition = check_object(store_, object, depth, pace_);
    // Only the download may have been bad.
    if (attempt == 1 && condition && *condition != ObjectCondition::kIntact) continue;
    if (condition)
      return *condition == ObjectCondition::kIntact ? Status()
                                                    : add_damage(object, *condition, older);
    const auto backup = newest();
    ANDYX_TRY(backup);
    ANDYX_TRY(store_.get((*backup)->name.key(), ByteRange{0, 1}));
    if (attempt < 2) continue;
    log::warn("cannot read an object although the object store works",
              {{"object", object.key}, {"error", condition.error().message}});
    return add_damage(object, ObjectCondition::kCorrupt, older);
  }
}

Status BackupVerifier::add_damage(const NeededObject& object, ObjectCondition condition,
                                  const BackupName* older) {
  const DamagedObject damaged{object.kind, condition, object.key, object.partition, object.chunk};
  const auto backup = newest();
  ANDYX_TRY(backup);
  // The check may have begun with a backup that has expired since.
  if (!needs_object(cache_, **backup, damaged))
    return older == nullptr ? Status() : add_older_damage(damaged, *older);
  std::unique_lock lock(mutex_);
  changed_.wait(lock, [this] {
    return !check_wanted() || has_room_for(record_, &DamagedObject::awaits_repair);
  });
  ANDYX_TRY(check_wanted());
  if (lists_damage(record_, object.key)) return {};
  std::erase_if(record_.damaged, [&](const DamagedObject& one) { return one.key == object.key; });
  record_.damaged.push_back(damaged);
  lock.unlock();
  log::error("an object of the newest backup is damaged",
             {{"object", object.key}, {"condition", condition_name(condition)}});
  on_damage_();
  return {};
}

Status BackupVerifier::add_older_damage(DamagedObject damaged, const BackupName& older) {
  // A sweep deletes a manifest before its objects.
  const auto manifest = store_.get(older.key(), ByteRange{0, 1});
  ANDYX_TRY(manifest);
  if (!*manifest) return {};
  damaged.last_backup = older.id.backup;
  std::unique_lock lock(mutex_);
  ANDYX_TRY(check_wanted());
  const auto known = std::ranges::find(record_.damaged, damaged.key, &DamagedObject::key);
  if (known != record_.damaged.end()) {
    if (is_of_older_backup(*known))
      known->last_backup = std::max(known->last_backup, older.id.backup);
    return {};
  }
  if (has_room_for(record_, is_of_older_backup)) record_.damaged.push_back(damaged);
  lock.unlock();
  log::error("an object of an older backup is damaged",
             {{"object", damaged.key},
              {"condition", condition_name(damaged.condition)},
              {"last_backup", damaged.last_backup}});
  return {};
}

Status BackupVerifier::check_suspects() {
  std::set<std::string> keys;
  ANDYX_TRY(update([&] {
    keys.swap(suspects_);
    examined_.insert(keys.begin(), keys.end());
  }));
  for (const std::string& key : keys) {
    if (key.starts_with(kBundleFolder))
      ANDYX_TRY(inspect({ObjectKind::kBundle, key}, CheckDepth::kContents));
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
Status BackupVerifier::check_lost_objects(bool checks_all) {
  const std::vector<DamagedObject> damaged = record().damaged;
  const net::Instant deadline = net::steady_now() + kVerificationSlice;
  for (std::size_t i = 0; i < damaged.size() && (checks_all || net::steady_now() < deadline); ++i) {
    const DamagedObject& object = damaged[next_lost_++ % damaged.size()];
    if (object.awaits_repair() ||
        check_object(store_, {object.kind, object.key, object.chunk}, CheckDepth::kContents,
                     pace_) != ObjectCondition::kIntact)
      continue;
    log::info("a lost object is intact again", {{"object", object.key}});
    mark_intact(object.key);
  }
  return {};
}

Status BackupVerifier::forget_expired_damage() {
  if (std::ranges::none_of(record().damaged, is_of_older_backup)) return {};
  const auto backups = list_backups(store_);
  ANDYX_TRY(backups);
  return update([&] {
    std::erase_if(record_.damaged, [&](const DamagedObject& object) {
      return is_of_older_backup(object) && !find_backup(*backups, object.last_backup);
    });
  });
}

// ---- Names and sizes ----

Status BackupVerifier::check_recent_objects(const StoredBackup& backup) {
  ANDYX_TRY(inspect({ObjectKind::kManifest, backup.name.key()}, CheckDepth::kContents));
  ANDYX_TRY(inspect({ObjectKind::kImage, object_key(kImageFolder, backup.manifest.image)},
                    CheckDepth::kContents));
  std::map<std::string, std::uint64_t> sizes;
  for (const ObjectId bundle : backup.manifest.bundles)
    sizes[object_key(kBundleFolder, bundle)] = 0;
  ListedSizes listing(store_, kBundleFolder, pace_);
  for (auto& [key, bytes] : sizes) {
    const auto listed = listing.of(key);
    ANDYX_TRY(listed);
    bytes = listed->value_or(0);
    const auto known = bundle_bytes_.find(key);
    if (bytes == 0 || (known != bundle_bytes_.end() && known->second != bytes))
      ANDYX_TRY(inspect({ObjectKind::kBundle, key}, CheckDepth::kContents));
    else if (known == bundle_bytes_.end())
      unread_bundles_.insert(key);
  }
  bundle_bytes_ = std::move(sizes);
  std::erase_if(unread_bundles_,
                [this](const std::string& key) { return !bundle_bytes_.contains(key); });
  return {};
}

// A chunk consists of its blocks, a copy of its index, and the size of that copy.
Result<std::int64_t> BackupVerifier::compare_chunks(const StoredBackup& backup) {
  std::int64_t count = 0;
  ListedSizes chunks(store_, kChunkFolder, pace_), indexes(store_, kIndexFolder, pace_);
  const auto compare = [&](const NeededObject& chunk) -> Status {
    if (chunk.kind != ObjectKind::kChunk) return {};
    ++count;
    const auto index = NeededObject::of_chunk(ObjectKind::kIndex, chunk.chunk, chunk.partition);
    const auto chunk_bytes = chunks.of(chunk.key), index_bytes = indexes.of(index.key);
    ANDYX_TRY(chunk_bytes);
    ANDYX_TRY(index_bytes);
    if (*chunk_bytes == chunk.block_bytes() + index_bytes->value_or(0) + sizeof(std::uint64_t))
      return {};
    ANDYX_TRY(inspect(chunk, CheckDepth::kSize));
    return inspect(index, CheckDepth::kSize);
  };
  for (const LogBackup& log : backup.manifest.logs)
    ANDYX_TRY(for_each_object(store_, log.remote(), log.partition, compare));
  return count;
}

// ---- Contents ----

// Most bundles begin and end between two passes.
Status BackupVerifier::read_new_bundles() {
  const net::Instant deadline = net::steady_now() + kVerificationSlice;
  while (!unread_bundles_.empty() && net::steady_now() < deadline) {
    ANDYX_TRY(inspect({ObjectKind::kBundle, *unread_bundles_.begin()}, CheckDepth::kContents));
    unread_bundles_.erase(unread_bundles_.begin());
  }
  return {};
}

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
  if (is_complete.value_or(false)) is_complete = read_older_backups(pass, deadline);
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

// This part comes last, so that it also reads the objects that have left the newest backup during
// the pass.
Result<bool> BackupVerifier::read_older_backups(VerificationRecord& pass, net::Instant deadline) {
  if (std::exchange(pass.next_partition, kOlderBackups) != kOlderBackups) pass.next_position = 0;
  std::string after = object_key(kManifestFolder, {pass.next_position, 0});
  after.pop_back();
  const auto names = list_backups(store_, after);
  ANDYX_TRY(names);
  StoredBackup older;
  for (const BackupName& name : *names) {
    auto next = read_manifest(name);
    ANDYX_TRY(next);
    if (next->manifest.image == ObjectId{}) continue;
    if (older.name.id.backup != 0) {
      auto is_read = read_difference(older, next->manifest, pass.pass_backup, deadline);
      if (!is_read.value_or(false)) return is_read;
      pass.next_position = name.id.backup;
      if (net::steady_now() > deadline) return false;
    }
    older = std::move(*next);
  }
  return true;
}

Result<StoredBackup> BackupVerifier::read_manifest(const BackupName& name) {
  const auto bytes = store_.get(name.key(), std::nullopt);
  if (bytes) {
    ANDYX_TRY(pace(*bytes ? (*bytes)->size() : 0));
    auto manifest = decode_object<Manifest>(*bytes ? (*bytes)->span() : ByteSpan());
    if (manifest) return StoredBackup{name, std::move(*manifest)};
  }
  ANDYX_TRY(inspect({ObjectKind::kManifest, name.key()}, CheckDepth::kContents, &name));
  return StoredBackup{name};
}

Result<bool> BackupVerifier::read_difference(const StoredBackup& older, const Manifest& next,
                                             BackupId pass_backup, net::Instant deadline) {
  const Manifest& manifest = older.manifest;
  if (paused_.backup != older.name.id.backup) paused_ = {.backup = older.name.id.backup};
  bool is_late = false;
  const auto read = [&](const NeededObject& object, ObjectId id) {
    return id.backup > pass_backup ? Status() : inspect(object, CheckDepth::kContents, &older.name);
  };
  const auto read_chunk = [&](const NeededObject& object) -> Status {
    ANDYX_TRY(read(object, object.chunk.last));
    if (object.kind == ObjectKind::kChunk) return {};
    paused_.next = object.chunk.to;
    is_late = net::steady_now() > deadline;
    return is_late ? fail(ErrorCode::kTimedOut, "the time is up") : Status();
  };
  if (paused_.partition == 0 && paused_.next == 0 && manifest.image != next.image)
    ANDYX_TRY(read({ObjectKind::kImage, object_key(kImageFolder, manifest.image)}, manifest.image));
  while (paused_.partition == 0 && paused_.next < manifest.bundles.size()) {
    const ObjectId bundle = manifest.bundles[paused_.next];
    const bool is_shared = std::ranges::count(next.bundles, bundle) != 0;
    if (!is_shared)
      ANDYX_TRY(read({ObjectKind::kBundle, object_key(kBundleFolder, bundle)}, bundle));
    ++paused_.next;
    if (!is_shared && net::steady_now() > deadline) return false;
  }
  for (const LogBackup& log : manifest.logs) {
    if (log.partition < paused_.partition) continue;
    if (std::exchange(paused_.partition, log.partition) != log.partition) paused_.next = 0;
    const LogBackup* const continued = next.find(log.partition);
    const RemoteRange rest{std::max<Offset>(log.start, paused_.next), log.chunks};
    const RemoteLog kept(&cache_, continued == nullptr ? RemoteRange{} : continued->remote());
    // A chunk leads to the same earlier ones in every backup, but a later start can exclude some.
    const auto is_kept = [&](const ChunkSpan& span) {
      return (span.level == 0 || std::max(span.from, rest.start) >= kept.range().start) &&
             kept.contains(span).value_or(false);
    };
    const Status walked = for_each_object(store_, rest, log.partition, read_chunk, is_kept);
    if (is_late) return false;
    ANDYX_TRY(walked);
  }
  paused_ = {};
  return true;
}

}  // namespace andyx::server
