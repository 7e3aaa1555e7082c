#include "server/broker/log/log_location.h"

#include <algorithm>

#include "server/broker/log/partition_log.h"
#include "server/broker/source/remote_storage.h"

namespace andyx::server {

Offset LogLocation::local_start() const {
  return std::max(partition_.core().start_offset(), remote_.end());
}

LogSource LogLocation::source() const {
  const Node& node = partition_.loop().node();
  return {*node.shard, data_log(partition_.id()),
          RemoteLog(node.remote ? &node.remote->cache : nullptr, remote_)};
}

ReadPool* LogLocation::pool_for(Offset offset) const {
  const Node& node = partition_.loop().node();
  return offset < remote_.end() && node.remote ? &node.remote->readers : nullptr;
}

void LogLocation::run_query(bool is_background, std::function<void(const LogSource&)> search,
                            net::Task done) const {
  CoreLoop& loop = partition_.loop();
  net::Task finish = [this, keep = partition_.shared_from_this(), end = remote_.end(),
                      is_background, search, done = std::move(done)]() mutable {
    if (remote_.end() <= end) return done();
    run_query(is_background, std::move(search), std::move(done));
  };
  ReadPool::Job job = [&loop, log = source(), search = std::move(search),
                       finish = std::move(finish)]() mutable {
    search(log);
    loop.net_loop().post(std::move(finish));
  };
  loop.off_loop(std::move(job), pool_for(0), is_background);
}

}  // namespace andyx::server
