// Carries out an operator's commands for the disks of this node, and reviews its earlier copies
// once a second. A command that accepts a loss only lists it unless `accept_data_loss` is set.
//
// Threads: runs its own, on which `done` is called. stop() must precede the end of the event loops.
#pragma once

#include <atomic>
#include <deque>
#include <functional>
#include <memory>
#include <mutex>
#include <string>
#include <vector>

#include "protocol/net/threads.h"
#include "server/broker/disks/kept_copies.h"
#include "server/broker/disks/loop_disks.h"
#include "server/runtime/done.h"

namespace andyx::server {

// The fields are those of DiskCommand and DiskReply in protocol/schema/cluster.fbs.
struct DiskRequest {
  enum class Action : std::uint8_t { kListCopies, kAdd, kGiveUp, kReturnToCopy, kDeleteCopy };

  Action action = Action::kListCopies;
  std::string directory{};
  std::string topic{};
  std::uint32_t partition = 0;
  bool accept_data_loss = false;
};

struct DiskOutcome {
  std::vector<StoredPartition> partitions{};
  std::string note{};
  std::uint32_t unlisted = 0;
};

// Logs what giving up the offline disk loses, and then lets its replicas start again without it.
void give_up_disk(const Node& node, DiskIndex disk);

class DiskCommands {
 public:
  // Opens the directory and adds it to the node's DiskSet. Blocks.
  using AddDisk = std::function<Status(const std::string& directory)>;
  using Copies = std::shared_ptr<const std::vector<StoredPartition>>;

  DiskCommands(Node& node, DisksOfLoop disks_of, AddDisk add_disk);
  ~DiskCommands() { stop(); }
  void start();  // after the loops have opened their replicas
  void stop();

  void submit(DiskRequest request, Done<DiskOutcome> done);
  Copies kept_copies() const;                        // as of the last review
  std::vector<std::string> replaced_stores() const;  // as of the last review

 private:
  struct Queued {
    DiskRequest request;
    Done<DiskOutcome> done;
  };

  void run();
  void review();
  void add(Queued command);
  Result<DiskOutcome> carry_out(const DiskRequest& request);
  Result<DiskOutcome> give_up(const DiskRequest& request);
  Result<DiskOutcome> return_to(EarlierCopy copy, const KeptCopies::Kept& kept, bool is_accepted);
  Status exchange_replica(EarlierCopy copy, const PartitionRef& ref, MainEpoch epoch);
  template <typename T>
  Status await(const net::Promise<T>& promise) const;

  Node& node_;
  const DisksOfLoop disks_of_;
  const AddDisk add_disk_;
  KeptCopies copies_;
  mutable std::mutex mutex_;
  net::Condition changed_;
  std::deque<Queued> queue_;  // bounded in submit()
  Copies published_ = std::make_shared<const std::vector<StoredPartition>>();
  std::vector<std::string> replaced_stores_;
  bool has_replaced_stores_ = true;  // They appear only while the node starts.
  std::atomic<bool> is_stopping_{false}, is_adding_{false};
  net::Thread thread_, adder_;
};

}  // namespace andyx::server
