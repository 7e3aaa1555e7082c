// Knows the state of the cluster's backups and of its object store while this node is the
// controller. `backup status`, `cluster status`, the console and the metrics all show its problems.
// It asks the brokers every few seconds for the objects that their readers cannot get.
//
// Thread-safe. Its timer runs on the first core loop, which must stop before it is destroyed.
#pragma once

#include <array>
#include <cstdint>
#include <map>
#include <mutex>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>
#include "protocol/net/threads.h"
#include "server/core/backup/backup_messages.h"
#include "server/core/metadata/image.h"

namespace andyx::server {

class BackupSweeper;
class BackupVerifier;
struct Node;

struct BackupProblemKind {
  std::string_view code;
  std::string_view note;  // for `cluster status`, which every user can see
};
inline constexpr BackupProblemKind kBackupFailing{"backup_failing", "backups are failing"},
    kObjectDamaged{"object_damaged", "the object store has damaged objects"},
    kReaderStuck{"reader_stuck", "consumers cannot read tiered messages"},
    kSweepStalled{"sweep_stalled", "deleted data is not leaving the object store"},
    kVerificationStalled{"verification_stalled", "the object store is not being verified"},
    kBackupStateUnknown{"backup_state_unknown", "the state of backups is not completely known"};
inline constexpr std::array kBackupProblemKinds{kBackupFailing,       kObjectDamaged,
                                                kReaderStuck,         kSweepStalled,
                                                kVerificationStalled, kBackupStateUnknown};

struct BackupProblem {
  BackupProblemKind kind;
  Error error;
};

struct BackupHealth {
  BackupState state;                          // its problem combines all of `problems`
  std::vector<BackupProblem> problems;        // at most one of each kind
  std::optional<std::uint64_t> sweep_age_ms;  // nothing unless this cluster owns the store

  bool has(const BackupProblemKind& kind) const;
  // Returns false if messages are lost or unreadable, if the store makes backups fail, or if it has
  // not been read yet. A backup that a failover spoils does not count, nor does a read-only
  // cluster.
  bool is_healthy() const;
  // Returns the notes for `cluster status`.
  std::vector<std::string> notes() const;
};

// Returns the objects that this node's readers cannot get.
std::vector<ReaderFailure> reader_failures_of(const Node& node);

class BackupMonitor {
 public:
  BackupMonitor(Node& node, BackupVerifier& verifier, const BackupSweeper& sweeper)
      : node_(node), verifier_(verifier), sweeper_(sweeper) {}
  void start();

  // ---- For the controller's thread.
  void reset(ControllerEpoch epoch);
  void found_backup(const BackupName& consistent);
  void found_owner();
  void attempt_begins();
  void attempt_ended(TimeUs began_us, const Result<BackupId>& outcome);

  // Returns nothing unless this node is the controller of a cluster that can take backups.
  std::optional<BackupHealth> health() const;

 private:
  struct Known {
    ControllerEpoch epoch = 0;
    BackupState state{};
    bool owns_store = false;
    std::optional<net::Instant> attempt_began{};
    std::map<NodeId, Result<std::vector<ReaderFailure>>> brokers{};  // from the latest poll
  };

  bool is_controller() const;
  void tick();
  void poll_brokers();

  Node& node_;
  BackupVerifier& verifier_;
  const BackupSweeper& sweeper_;
  // Only the loop uses these.
  std::uint64_t polls_ = 0, last_answered_poll_ = 0;
  mutable std::mutex mutex_;
  Known known_;
};

}  // namespace andyx::server
