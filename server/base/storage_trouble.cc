#include "server/base/storage_trouble.h"

#include "protocol/base/count_text.h"

namespace andyx::server {
namespace {

// A sync under way for so long is worth a word: disks that are only busy take less.
constexpr std::uint64_t kSlowSyncUs = 3'000'000;

StorageTrouble hindrance(const storage::ShardStatus& status, const std::string& data_dir) {
  if (status.error == ErrorCode::kStorageFailed &&
      status.state.find("Corruption") != std::string::npos) {
    return {"the storage in " + data_dir + " has stopped (" + status.state + ')',
            "a database file and its mirror are both corrupt: start the node once "
            "with --accept-data-loss, and check the disk (smartctl)"};
  }
  if (status.error == ErrorCode::kStorageFailed) {
    return {
        "the storage in " + data_dir + " has stopped (" + status.state + ')',
        "no acknowledged messages are lost if its files are intact; check the disk (dmesg, smartctl). "
        "The node restarts automatically once the disk accepts writes again, or "
        "you can restart it earlier"};
  }
  if (status.error == ErrorCode::kDiskFull) {
    return {"the disk of " + data_dir + " is full: only " + std::to_string(status.free_bytes) +
                " bytes are free, which is less than --min-free-bytes",
            "delete unused topics or subscriptions, shorten retention, or enlarge "
            "the disk; reading, acknowledging and deleting still work"};
  }
  if (status.sync_running_us > kSlowSyncUs) {
    return {"the disk of " + data_dir + " has not completed a write for " +
                std::to_string(status.sync_running_us / 1'000'000) + " s",
            "check the disk (dmesg, smartctl) and the other processes that use it"};
  }
  return {};
}

}  // namespace

StorageTrouble storage_trouble(const storage::ShardStatus& status, const std::string& data_dir) {
  StorageTrouble trouble = hindrance(status, data_dir);
  if (!trouble.problem.empty() || status.lost_stretches == 0) return trouble;
  return {count_text(status.lost_stretches, "range") + " of corrupt messages found in " + data_dir,
          "corrupt messages are fetched from other replicas: start the nodes that "
          "have them, and drain any that are permanently lost. andyx-cli topic "
          "describe lists messages that no replica has. Also check the disk "
          "(smartctl)"};
}

StorageTrouble sorting_trouble(const storage::SortingStatus& status, const std::string& data_dir) {
  const auto because = [&](const std::string& cause) {
    return "batches in " + data_dir + " remain unsorted and are slower to replay, because " + cause;
  };
  switch (status.stall) {
    case storage::SortStall::kNone:
      if (!status.is_behind) break;
      return {because("producers have been writing faster than the node can sort"),
              "let the producers send larger batches, or add a disk or a node"};
    case storage::SortStall::kNoRoom:
      return {because("the disk has too little free space for sorting"),
              "free some space or enlarge the disk; sorting needs up to five times "
              "--generation-bytes above --min-free-bytes"};
    case storage::SortStall::kCorruptIndex:
      return {because("the storage index is corrupt"),
              "start the node once with --accept-data-loss, and check the disk (smartctl)"};
    case storage::SortStall::kBlocked:
      return {because("sorting has been waiting for the disk for over a minute"),
              "check the disk (dmesg, smartctl) and the other processes that use it, and restart "
              "the node if this persists"};
    case storage::SortStall::kGaveUp:
      return {because("sorting failed repeatedly (" + status.error + ')'),
              "check the disk (dmesg, smartctl); sorting continues with newer batches"};
  }
  return {};
}

std::string why_it_stores_nothing(const storage::ShardStatus& status, const std::string& data_dir) {
  const StorageTrouble trouble = hindrance(status, data_dir);
  return trouble.problem.empty() ? std::string() : trouble.problem + ": " + trouble.remedy;
}

}  // namespace andyx::server
