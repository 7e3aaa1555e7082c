// The composition root: makes the parts of a node, in order, and ends them in the reverse order.
#pragma once

#include <atomic>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <vector>

#include "protocol/net/threads.h"
#include "server/app/applied_metadata.h"
#include "server/app/certificate_watch.h"
#include "server/app/cluster_entry.h"
#include "server/app/cluster_parts.h"
#include "server/app/http_service.h"
#include "server/app/metadata_start.h"
#include "server/app/node_storage.h"
#include "server/app/registration.h"
#include "server/app/storage_watch.h"
#include "server/app/stray_guard.h"
#include "server/broker/loop/core_loop.h"
#include "server/broker/loop/node.h"
#include "storage/rocksdb_shard.h"

namespace andyx::server {

class DiskMover;

class Server {
 public:
  // Opens the data directory, starts the threads, recovers, listens. When it returns the node
  // serves, and is registered: where it is not the controller, that takes as long as the voters of
  // the metadata need to have one. `file_system`: for tests that inject faults; null: the real one.
  static Result<std::unique_ptr<Server>> start(
      Config config, std::shared_ptr<rocksdb::FileSystem> file_system = nullptr);
  // Does the same on other storage than RocksDB.
  static Result<std::unique_ptr<Server>> start(Config config,
                                               const std::shared_ptr<NodeStorage>& storage);

  // Stops at once where stop() was not called: nothing acknowledged is lost.
  ~Server();

  Node& node() { return node_; }  // for adding a frontend
  const net::Address& address() const { return node_.address; }
  // Drains, syncs, closes: everything accepted is answered. Blocks for at most about 5 s,
  // unless a disk hangs. Idempotent.
  Status stop();
  // SIGTERM, SIGINT and SIGHUP are noticed between these calls, and therefore also during stop().
  void watch_signals();
  void stop_watching_signals();  // Idempotent. It does not wait for a disk.
  // Blocks until one of them came, or the storage wants to be opened anew (storage_watch.h): by a
  // new process, after stop(). Once.
  enum class End : std::uint8_t { kSignal, kRestart };
  End wait_for_end();
  bool signalled() const { return signalled_; }  // also after wait_for_end()
  // Returns whether the control loop and every event loop have run since the last call that
  // returned true. Does not block. One thread may call it, until stop().
  bool loops_have_turned();

 private:
  Server(Config config, std::shared_ptr<NodeStorage> storage);
  Status prepare_access();
  Status prepare_tls();
  Status open_storage();
  Result<NodeSpec> introduce_node();
  Status start_controller();
  Result<std::unique_ptr<MetadataLog>> open_metadata(ControllerOptions& options);
  Result<Joined> join(std::vector<net::Address> addresses, const NodeSpec& node);
  std::vector<net::Address> known_addresses() const;
  void meet_known_peers();
  // `outdated_by` is an incarnation that an earlier attempt has found in the cluster.
  static Result<std::unique_ptr<Server>> start_once(Config config,
                                                    std::shared_ptr<NodeStorage> storage,
                                                    std::uint64_t outdated_by = 0);
  std::uint64_t find_later_incarnation(const Error& rejection);
  Status find_kept_logs();
  Status create_loops();
  Status start_loops();
  void release_hold();
  void end(End how);
  void send_clients_away();
  void hand_over();
  void drain_loops();
  void stop_threads();
  void publish(std::shared_ptr<const Image> image);

  const std::shared_ptr<NodeStorage> storage_;
  Node node_;
  std::uint64_t outdated_by_ = 0;                       // as in start_once()
  std::optional<net::AddressClaim> claim_, tls_claim_;  // as long as the loops may listen
  std::vector<net::AddressClaim> kafka_claims_;
  std::unique_ptr<HealthListener> health_;  // null if HTTP is off
  std::unique_ptr<net::Loop> control_loop_;
  StrayGuard stray_guard_{node_};
  std::unique_ptr<ClusterEntry> entry_;
  std::unique_ptr<ClusterParts> parts_;
  std::unique_ptr<Registration> registration_;
  std::unique_ptr<AppliedMetadata> applied_;  // of the control loop
  std::unique_ptr<Controller> controller_;
  std::unique_ptr<net::Loop> signal_loop_;
  std::unique_ptr<net::SignalWatch> signals_;      // of that loop
  std::unique_ptr<CertificateWatch> certificate_;  // of the control loop
  std::unique_ptr<StorageWatch> storage_watch_;    // of the control loop
  std::unique_ptr<DiskMover> disk_mover_;
  std::mutex reload_mutex_;
  bool can_reload_ = true;                   // until the control loop stops
  std::vector<std::size_t> given_up_disks_;  // by --accept-data-loss
  std::atomic<bool> ending_{false};
  std::atomic<bool> signalled_{false};
  net::Promise<End> end_;
  net::Thread control_thread_, signal_thread_;
  std::vector<net::Thread> loop_threads_;
  std::unique_ptr<HttpService> http_;  // of the control loop while that runs; null: off
  std::vector<KnownNode> known_;       // other nodes, before there is metadata that names them
  bool ends_proved_ = true;            // storage::RecoveryReport, until the node was registered
  std::weak_ptr<void> loop_probe_;     // expires when every loop has run the last probe
  bool loops_listen_ = false;
  bool stopped_ = false;
};

}  // namespace andyx::server
