#include "clients/cpp/src/cluster_check.h"

#include <set>
#include <utility>

namespace andyx::client {

ClusterCheck::ClusterCheck(net::Loop& loop, LinkOptions options, net::Address connected)
    : loop_(loop),
      options_(std::move(options)),
      cluster_id_(std::exchange(options_.cluster_id, {})),
      connected_(std::move(connected)),
      deadline_(loop.timer()) {
  options_.credentials = nullptr;
  options_.clock = nullptr;  // These servers may belong to another cluster.
  options_.front_door = false;
}

void ClusterCheck::start(const std::vector<net::Address>& servers, std::uint64_t wait_ms,
                         OnDone done, OnLate late) {
  done_ = std::move(done);
  late_ = std::move(late);
  std::set<std::string> seen{connected_.text()};
  for (const net::Address& server : servers) {
    if (seen.insert(server.text()).second)
      links_.push_back(std::make_unique<NodeLink>(loop_, server, options_));
  }
  pending_ = links_.size();
  if (pending_ == 0) return finish({});
  deadline_->start(wait_ms, 0, [this] { finish({}); });
  for (const auto& link : links_) link->add_user(this);
}

void ClusterCheck::link_up(NodeLink& link) {
  const auto* id = link.hello()->cluster_id();
  if (id != nullptr && id->size() > 0 && id->str() != cluster_id_) {
    const auto mixed =
        fail(ErrorCode::kWrongCluster,
             "the server addresses belong to different clusters: " + connected_.text() +
                 " is in cluster " + cluster_id_ + ", but " + link.address().text() +
                 " is in cluster " + id->str(),
             "Remove the addresses that do not belong to your cluster. If these nodes should form "
             "one cluster, check their --join options and their logs.");
    if (done_) {
      finish(mixed);
    } else {
      late_(link.address(), mixed.error());
    }
  }
  close(link);
}

void ClusterCheck::link_down(NodeLink& link, const Error&) { close(link); }

void ClusterCheck::close(NodeLink& link) {
  link.shut_down({ErrorCode::kConnectionLost, "the connection is no longer needed"});
  if (--pending_ == 0) finish({});
}

void ClusterCheck::finish(Status status) {
  deadline_->stop();
  if (done_) std::exchange(done_, nullptr)(std::move(status));
}

void ClusterCheck::shut_down(const Error& reason) {
  for (const auto& link : links_) link->shut_down(reason);
  finish(std::unexpected(reason));
}

}  // namespace andyx::client
