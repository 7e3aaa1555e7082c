// The readers that wait for a partition's committed offset to advance. A reader cancels its watches
// by destroying its CommitWatcher, on any thread, so cancelling does not wake the partition's loop.
//
// Thread: the partition's loop. Owned by PartitionReader.
#pragma once

#include <cstdint>
#include <memory>
#include <utility>
#include <vector>

namespace andyx::server {

class CommitWatcher {
 public:
  // Reports that the committed offset may have advanced, or that the partition has stopped serving.
  // The partition is in the middle of that change, so the watcher must not use it in this call.
  virtual void partition_changed(std::uint32_t tag) = 0;

 protected:
  ~CommitWatcher() = default;
};

class CommitWatches {
 public:
  // Calls `watcher` once with `tag`, at the next notify().
  void add(std::weak_ptr<CommitWatcher> watcher, std::uint32_t tag) {
    if (watches_.size() == watches_.capacity()) {
      std::erase_if(watches_, [](const Watch& watch) { return watch.watcher.expired(); });
      watches_.reserve(2 * watches_.size());  // keeps the cost of pruning constant for each watch
    }
    watches_.push_back({std::move(watcher), tag});
  }

  void notify() {
    for (const Watch& watch : watches_) {
      if (const auto watcher = watch.watcher.lock()) watcher->partition_changed(watch.tag);
    }
    watches_.clear();
  }

 private:
  struct Watch {
    std::weak_ptr<CommitWatcher> watcher;
    std::uint32_t tag = 0;
  };

  std::vector<Watch> watches_;
};

}  // namespace andyx::server
