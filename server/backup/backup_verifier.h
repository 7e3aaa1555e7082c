// Finds the damaged objects that the backups need, while this node is the controller.
//
//   Check                                              How often
//   the newest backup's manifest and image, the        every 10 minutes, and with the next row
//     sizes of its bundles, and its new bundles
//   the names and sizes of its chunks and indexes      every 10 minutes per 1,000 chunks, but at
//                                                        least once per sweep and 28 times per pass
//   every byte of all backups, at 4 to 64 MiB/s        every BackupConfig::verify_interval_ms
//
// The last is a *pass*, which aims to take half of its interval. It reads the newest backup, and
// then what each older one has that its successor lacks. It keeps its position in the
// VerificationRecord. A request makes all checks due, and begins a new pass at the highest rate.
//
// Thread-safe. It has its own thread, on which it calls `on_damage`.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <set>
#include <string>
#include "server/backup/object_check.h"
#include "server/backup/stored_backup.h"
#include "server/broker/source/remote_storage.h"
#include "server/core/backup/backup_messages.h"
#include "server/objects/patient_store.h"

namespace andyx::server {

class BackupVerifier {
 public:
  // The limit for each kind of listed object: lost, awaiting its repair, and of older backups.
  static constexpr std::size_t kMaxDamaged = 256;

  BackupVerifier(RemoteStorage& remote, const BackupConfig& config,
                 std::function<void()> on_damage);
  void start();
  void stop();  // blocks

  // Abandons its work, and continues from `record` after the next call of follow().
  void reset(VerificationRecord record);
  void follow(std::shared_ptr<const StoredBackup> newest);
  // Has a bundle, or a chunk and its index, read soon because a reader or restore has failed on it.
  void suspect(const std::string& key);
  // Has everything verified now, unless an earlier request is still running. Returns false if there
  // is no backup to follow yet.
  bool request();
  // Describes the latest request since reset(), if any.
  VerificationReport report() const;

  // The outcomes of a repair.
  void mark_intact(const std::string& key);
  void mark_replaced(const std::string& key);
  void mark_lost(const std::string& key);

  VerificationRecord record() const;
  // Fails if the checks have failed for a long time, or if the last complete pass is too old.
  Status progress() const;

 private:
  using Backup = std::shared_ptr<const StoredBackup>;
  // Where read_difference() has stopped. A new controller begins that backup again.
  struct OlderPosition {
    BackupId backup = 0;
    PartitionId partition = 0;  // 0: the image and the bundles
    std::uint64_t next = 0;     // an offset, or an index into the bundles
  };

  void run();
  void begin_requested_pass();  // the caller holds the mutex
  Status run_due_checks(bool is_new_request);
  Status check_suspects();
  Status check_recent_objects(const StoredBackup& backup);
  Status read_new_bundles();
  Status check_lost_objects(bool checks_all);
  Status forget_expired_damage();
  Result<std::int64_t> compare_chunks(const StoredBackup& backup);  // returns their number
  Status continue_pass(const StoredBackup& backup);
  // These four return false if the time is up.
  Result<bool> read_bundles(const StoredBackup& backup, VerificationRecord& pass,
                            net::Instant deadline);
  Result<bool> read_log(const LogBackup& log, VerificationRecord& pass, net::Instant deadline);
  Result<bool> read_older_backups(VerificationRecord& pass, net::Instant deadline);
  Result<bool> read_difference(const StoredBackup& older, const Manifest& next,
                               BackupId pass_backup, net::Instant deadline);
  // Returns an empty manifest if it is damaged or has expired.
  Result<StoredBackup> read_manifest(const BackupName& name);
  // `older` is the last backup that needs the object, or null for the newest one.
  Status inspect(const NeededObject& object, CheckDepth depth, const BackupName* older = nullptr);
  Status add_damage(const NeededObject& object, ObjectCondition condition, const BackupName* older);
  Status add_older_damage(DamagedObject damaged, const BackupName& older);
  Status pace(std::uint64_t bytes);
  // These three fail after reset() or stop().
  Result<Backup> newest() const;
  Status update(const std::function<void()>& change);
  Status check_wanted() const;  // the caller holds the mutex

  ChunkCache& cache_;
  PatientStore store_;
  const std::chrono::milliseconds pass_interval_, listing_interval_, recent_interval_;
  const std::function<void()> on_damage_;
  const CheckPace pace_ = [this](std::uint64_t bytes) { return pace(bytes); };

  // Only its thread uses these.
  net::Instant next_recent_, next_listing_, next_request_;
  std::uint64_t bytes_per_s_ = 1;
  std::size_t next_lost_ = 0;
  std::map<std::string, std::uint64_t> bundle_bytes_;  // of the newest backup, as first listed
  std::set<std::string> unread_bundles_;               // some of those
  OlderPosition paused_;

  mutable std::mutex mutex_;
  net::Condition changed_;
  bool is_stopping_ = false, is_reset_ = false, has_new_request_ = false;
  Backup newest_;
  VerificationRecord record_;
  VerificationReport report_;  // without `damaged`; at most kMaxDamaged are `replaced`
  std::set<std::string> suspects_, examined_;  // at most kMaxDamaged per `recent_interval_`
  std::optional<Error> failure_;
  net::Instant failing_since_;
  net::Thread thread_;
};

}  // namespace andyx::server
