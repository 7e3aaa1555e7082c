// What a cluster says of itself. Values.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "andyx/types.h"

namespace andyx::client {

// Bits of ClusterNode::roles.
inline constexpr std::uint8_t kRoleBroker = 1;
inline constexpr std::uint8_t kRoleMetadata = 2;
inline constexpr std::uint8_t kRoleBalancer = 4;

struct ClusterNode {
  NodeId node_id = 0;
  std::string host;
  std::uint16_t port = 0, peer_port = 0;  // for clients and nodes; for Raft peers, 0: none
  std::uint8_t roles = 0;
  // "online", "offline", "draining", "demoted", "disconnecting", "not-ready" or "unknown"
  std::string status;
  bool alive = false;
  bool draining = false;
  bool controller = false;
  bool voter = false, learner = false;  // of the metadata's Raft group
  std::uint64_t incarnation = 0;
  std::uint64_t version = 0;            // position of its image of the metadata
  std::uint32_t mains = 0, copies = 0;  // partitions that it leads, and that it has at all
  // Of clients, to its mains and from them: since its start, and each second over the last 30 s.
  std::uint64_t bytes_in = 0, bytes_out = 0;
  std::uint64_t in_rate = 0, out_rate = 0;
  std::uint64_t disk_bytes = 0, disk_free_bytes = 0;
  std::uint64_t stored_bytes = 0;  // live, of its copies: no more than are on the disk
  std::string note;                // what is wrong with it; empty: nothing that is known
  std::string zone{};              // empty: none
  std::string server_version{};    // empty: unknown
  std::optional<std::uint32_t> feature_level{};  // the highest that it supports, if that is known
  // "healthy", "starting", "unreachable", "unstable" or "slow".
  std::string verdict{};
  std::string evidence{};  // for the verdict, to be read after the node's name
  bool demoted = false;    // The verdict or an operator keeps it from leading partitions.
  bool demoted_by_operator = false;
  std::vector<NodeId> unreachable_from{};
  std::string connect_error{};  // why other nodes cannot open a new connection to it
};

// A node that carries clearly more or less than the others, in percent of the average.
struct NodeUnevenness {
  NodeId node_id = 0;
  bool copies = false;         // of copies; else of mains
  std::uint32_t score = 0;     // what balancing goes by
  std::uint32_t number = 0;    // how many
  std::uint32_t measured = 0;  // their traffic, or their bytes; where that counts
};

struct ClusterStatus {
  std::string cluster_id;
  std::string status;     // "online", "partially-online", "recovering", "offline"
  NodeId controller = 0;  // 0: none now
  std::uint64_t controller_epoch = 0;
  std::uint64_t version = 0;  // tail of the metadata log
  std::vector<NodeId> voters;
  std::vector<ClusterNode> nodes;
  std::uint32_t partitions = 0;
  std::uint32_t under_replicated = 0;  // their in-sync set is smaller than it should be
  std::uint32_t without_main = 0;
  bool balancing_paused = false;
  std::uint32_t moves = 0;  // copies that move now
  // What balancing goes by beside numbers, where there is enough of it: traffic of mains, bytes of
  // copies. Known to the controller alone.
  bool by_traffic = false, by_disk = false;
  std::vector<NodeUnevenness> uneven;
  std::string note;  // what an operator should know; empty: nothing
  // Where the metadata are, and what that is worth; empty: not known.
  std::string metadata_store;
  std::uint32_t feature_level = 0;    // that the cluster uses
  std::uint64_t discarded = 0;        // the sum of PartitionInfo::discarded over all topics
  std::vector<std::string> notes{};   // the items of `note`
  std::uint32_t zone_violations = 0;  // partitions whose replicas could be spread over more zones
  bool voters_violate_zones = false;  // the voters could be spread over more zones
  // The status is "online", every node has reported and none is stopping, and there are no zone
  // violations.
  bool healthy = false;
  std::uint64_t move_rate = 0;  // bytes per second into and out of each node; 0: no limit
  // What is left of balancing and draining. The bytes and seconds are estimates, and 0 if unknown.
  std::uint32_t replicas_to_move = 0, seconds_to_move = 0;
  std::uint64_t bytes_to_move = 0;
  bool upgrade_held = false;  // The feature level does not rise before Admin::finish_upgrade().
  bool automatic_demotion = false;
};

// The state of erasure on one node. Passes and bytes are counted from the start of the node.
struct NodeErasure {
  NodeId node_id = 0;
  std::string note{};             // why the node is unavailable, or why its pass may miss something
  std::uint64_t incarnation = 0;  // changes when the node restarts; 0: it is unavailable
  std::uint64_t requested_pass = 0;  // set by Admin::erase_deleted()
  std::uint64_t started_passes = 0, ended_passes = 0;
  std::uint32_t done_generations = 0, total_generations = 0;  // of the latest pass
  std::uint64_t freed_bytes = 0, written_bytes = 0;
  TimeUs erased_until_us = 0;  // when the last successful pass started; 0: there was none
  std::string error{};         // why the last pass that ended is incomplete

  bool pending() const { return ended_passes < requested_pass; }
};

struct ErasureStatus {
  std::vector<NodeErasure> nodes;
};

struct BackupInfo {
  std::uint64_t backup = 0;  // its id
  TimeUs time_us = 0;
  bool consistent = false;  // all partitions are from the same moment
};

// The progress and the result of Admin::request_backup_verification().
struct BackupVerification {
  TimeUs requested_us = 0;
  bool running = false;                  // repairs can continue after it
  std::string failure{};                 // why it has ended early
  std::uint64_t objects = 0, bytes = 0;  // an object that is checked again counts again
  std::uint64_t repaired = 0;  // the damaged objects that have become intact since the request
  // The keys of up to 256 that new backups have stopped needing. Older backups still need them.
  std::vector<std::string> replaced{};
  std::vector<std::string> damaged{};  // describes each object that is known to be damaged now
};

// The state of backups. All times are those of the controller.
struct BackupStatus {
  std::uint64_t last_backup = 0;  // the newest consistent one; 0: there is none
  TimeUs now_us = 0;
  TimeUs backed_up_us = 0;  // last_backup has everything that was acknowledged before this time
  TimeUs attempted_us = 0;  // when the latest finished attempt began
  // Why it gave no consistent backup (kOverloaded: catching up), or else what is wrong with the
  // store.
  std::optional<Error> problem{};
  std::uint64_t pending_bytes = 0;  // an estimate, set by Admin::backup_status()
  // When the cluster last began a complete check of the newest backup's objects; 0: never.
  TimeUs checked_us = 0;                             // their names and sizes
  TimeUs verified_us = 0;                            // their contents
  std::optional<BackupVerification> verification{};  // the latest request to this controller
};

struct StopAdvice {
  bool safe = false;
  std::string why;         // where it is not: what would be lost, or would stop
  bool permanent = false;  // it is not safe, and waiting will not change that
};

}  // namespace andyx::client
