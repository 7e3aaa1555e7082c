// Watches the storage of a node. What is wrong with it stands in the log, once. Where it has
// stopped for good, and that of the metadata too, the disk is tried again and again; once it takes
// writes and gives them back, the node is to begin anew: recovery reads what the disk really has.
// In a cluster others lead meanwhile.
//
// Thread: the control loop.
#pragma once

#include <functional>
#include <memory>
#include <string>

#include "protocol/net/loop.h"
#include "server/app/node_storage.h"
#include "server/base/disk_trial.h"
#include "server/base/storage_trouble.h"
#include "server/broker/disks/disk_reports.h"

namespace andyx::server {

class StorageWatch {
 public:
  StorageWatch(net::Loop& loop, const Node& node, std::shared_ptr<NodeStorage> disk,
               std::function<void()> begin_anew);

  void metadata_failed(const Error& error);

 private:
  void look();
  void say(const DiskReport& disk);
  void report_sorting(const DiskReport& disk);
  void say_mended(std::uint64_t files);

  net::Loop& loop_;
  const Node& node_;
  const std::shared_ptr<NodeStorage> disk_;  // a trial can outlive the server
  const std::string data_dir_;
  const std::function<void()> begin_anew_;
  const std::uint64_t since_ms_;
  bool metadata_failed_ = false;
  // By path: the trouble that was logged, and when there last was trouble.
  std::map<std::string, std::pair<StorageTrouble, std::uint64_t>> said_;
  struct LoggedSorting {
    bool is_stalled = false;
    std::uint64_t abandoned_plans = 0, next_warning_ms = 0;
  };
  std::map<std::string, LoggedSorting> logged_sorting_;  // by path
  std::uint64_t mended_files_ = 0;
  std::unique_ptr<DiskTrial> trial_;
  std::uint64_t try_at_ms_ = 0;
  std::unique_ptr<net::Loop::Timer> timer_;
};

}  // namespace andyx::server
