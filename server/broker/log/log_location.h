// Where the messages of a replica are: on its disk, or only in the object store.
//
// The *local start* is the start of the replicated log. The partition's own start is below it if
// there is a remote range, which always ends at the local start.
//
// Thread: the partition's loop. Owned by PartitionLog.
#pragma once

#include <functional>
#include <memory>

#include "protocol/net/loop.h"
#include "server/broker/source/log_source.h"
#include "server/runtime/done.h"
#include "server/runtime/read_pool.h"

namespace andyx::server {

class PartitionLog;

class LogLocation {
 public:
  LogLocation(const PartitionLog& partition, const RemoteRange& remote)
      : partition_(partition), remote_(remote) {}

  const RemoteRange& remote() const { return remote_; }
  Offset local_start() const;
  LogSource source() const;
  // Returns the threads of the store if reading from `offset` needs them, and otherwise null.
  ReadPool* pool_for(Offset offset) const;
  // Runs `search` off the loop, and again if batches have left the disk meanwhile. Calls `done` on
  // this loop.
  template <typename T>
  void query(bool is_background, std::function<Result<T>(const LogSource&)> search,
             Done<T> done) const {
    const auto result = std::make_shared<Result<T>>();
    run_query(
        is_background,
        [result, search = std::move(search)](const LogSource& log) { *result = search(log); },
        [result, done = std::move(done)]() mutable { done(std::move(*result)); });
  }

 private:
  void run_query(bool is_background, std::function<void(const LogSource&)> search,
                 net::Task done) const;

  const PartitionLog& partition_;
  const RemoteRange& remote_;
};

}  // namespace andyx::server
