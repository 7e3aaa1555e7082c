// The faults that tools/fault-test injects.
//
// - kill-main, kill-replica, kill-controller, kill-main-and-controller, kill-all: kill -9, with a
//   restart within 4 seconds.
// - pause-replicas-kill-main: The followers are paused for 200 to 500 ms. The main is then killed,
//   and stays down until another is elected.
// - power-loss: All nodes are killed and lose unsynced data.
// - restart, rolling-restart: SIGTERM for one node, or for each node once safe-to-stop allows it.
// - shut-down-in-turn: All nodes get SIGTERM one after the other, and the last one returns last.
// - stop-main, stop-replica, stop-controller: SIGSTOP for 1 to 5 seconds.
// - cut-node, cut-one-way-out, cut-one-way-in, cut-pair: A silent network partition for 0.5 to 6
//   seconds.
// - link-down-main, cut-main-from-replicas, cut-main-from-controller: A main is cut off from
//   everyone, from its followers only, or from the controller only.
// - reset-connections, slow-link: All connections are reset, or a link is slowed to 20 to 200 ms
//   and 2 MB/s.
// - full-disk, failed-sync, hung-sync, slow-sync: Disk faults. The node is restarted after a failed
//   or hung sync.
// - hung-disk: A main's syncs hang for two minutes, and the node is not killed. Every subscription
//   and the producers must advance within 15 seconds of the failover. The hang does not count
//   toward --minutes.
// - failed-write-back: A sync fails, and some unsynced data is lost.
// - full-disk-at-start: A killed node must start with no free space.
// - flipped-bit: One bit changes in a file of a stopped node.
// - wiped-disk: A node returns empty under a new id, and the old id is removed.
// - replaced-disk: A node returns empty under the same id.
// - old-copy: A node is killed and returns with a backup of its data directory, which was taken
//   while it was stopped or paused. In half of the cases, the other nodes are killed too.
// - clone: Such a backup is started at another address while the node runs. It must exit with
//   node_conflict.
// - new-address, new-addresses: One node or every node is stopped or killed, and returns at another
//   address.
// - zone-loss: The nodes of one zone are killed, or cut off from the other nodes, the clients and
//   the metadata database.
// - slow-node, firewall, stale-address: A main's syncs take 400 ms, the other nodes cannot connect
//   to it, or it returns at an address at which they do not reach it. It keeps running, and must
//   lose its mains.
// - move, drain: The corresponding andyx-cli cluster command.
// - kill-store, reset-store, cut-store, cut-store-answers, cut-store-from-controller: The metadata
//   database is killed, resets its connections, or is cut off.
#include "tests/fault/nemesis/fault_kind.h"

#include <algorithm>

namespace andyx::test::fault {

const std::vector<KindInfo>& all_kinds() {
  using enum FaultKind;
  static const std::vector<KindInfo> kinds = {
      {kKillMain, "kill-main", 1, false, false, false, false},
      {kKillReplica, "kill-replica", 2, false, false, false, false},
      {kKillController, "kill-controller", 2, false, false, false, false},
      {kKillBoth, "kill-main-and-controller", 2, false, false, false, false},
      {kKillAll, "kill-all", 1, true, false, false, false},
      {kPowerLoss, "power-loss", 1, true, true, false, false},
      {kRestart, "restart", 1, false, false, false, false},
      {kShutDownInTurn, "shut-down-in-turn", 3, true, false, false, false},
      {kStopMain, "stop-main", 1, false, false, false, false},
      {kStopReplica, "stop-replica", 2, false, false, false, false},
      {kStopController, "stop-controller", 2, false, false, false, false},
      {kPauseReplicasKillMain, "pause-replicas-kill-main", 3, true, false, false, false},
      {kCutNode, "cut-node", 2, false, false, false, false},
      {kCutOut, "cut-one-way-out", 2, false, false, false, false},
      {kCutIn, "cut-one-way-in", 2, false, false, false, false},
      {kCutPair, "cut-pair", 3, false, false, false, false},
      {kLinkDown, "link-down-main", 2, false, false, false, false},
      {kMainFromReplicas, "cut-main-from-replicas", 3, false, false, false, false},
      {kMainFromController, "cut-main-from-controller", 3, false, false, false, false},
      {kReset, "reset-connections", 1, false, false, false, false},
      {kSlowLink, "slow-link", 2, false, false, false, false},
      {kFullDisk, "full-disk", 1, true, false, true, false},
      {kFullAtStart, "full-disk-at-start", 1, true, false, true, false},
      {kFailedSync, "failed-sync", 1, false, true, false, false},
      {kFailedWriteBack, "failed-write-back", 1, false, true, false, false},
      {kHungSync, "hung-sync", 1, false, true, false, false},
      {kHungDisk, "hung-disk", 3, true, true, false, false},
      {kSlowSync, "slow-sync", 1, false, true, false, false},
      {kWipedDisk, "wiped-disk", 3, true, false, false, false},
      {kFlippedBit, "flipped-bit", 3, true, false, false, false},
      {kReplacedDisk, "replaced-disk", 3, true, false, false, false},
      {kClone, "clone", 2, true, false, false, false},
      {kOldCopy, "old-copy", 3, true, false, false, false},
      {kNewAddress, "new-address", 2, true, false, false, false},
      {kNewAddresses, "new-addresses", 1, true, false, false, false},
      {kZoneLoss, "zone-loss", 3, true, false, false, false},
      {kSlowNode, "slow-node", 3, true, true, false, false},
      {kFirewall, "firewall", 3, true, false, false, false},
      {kStaleAddress, "stale-address", 3, true, false, false, false},
      {kMove, "move", 2, false, false, false, false},
      {kDrain, "drain", 3, false, false, false, false},
      {kRollingRestart, "rolling-restart", 3, true, false, false, false},
      {kKillStore, "kill-store", 1, false, false, false, true},
      {kCutStore, "cut-store", 1, false, false, false, true},
      {kStoreUnheard, "cut-store-answers", 1, false, false, false, true},
      {kResetStore, "reset-store", 1, false, false, false, true},
      {kControllerFromStore, "cut-store-from-controller", 1, false, false, false, true},
  };
  return kinds;
}

const KindInfo& info(FaultKind kind) {
  return *std::ranges::find(all_kinds(), kind, &KindInfo::kind);
}

std::optional<FaultKind> kind_named(std::string_view name) {
  const auto found = std::ranges::find(all_kinds(), name, &KindInfo::name);
  if (found == all_kinds().end()) return std::nullopt;
  return found->kind;
}

}  // namespace andyx::test::fault
