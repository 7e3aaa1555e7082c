#include "server/broker/calls/markers.h"

#include <algorithm>
#include <cassert>
#include <map>
#include <memory>
#include <utility>
#include <vector>

#include "server/broker/calls/ask.h"
#include "server/broker/calls/broker_calls.h"
#include "server/broker/loop/core_loop.h"
#include "server/core/cluster/problem_kinds.h"

namespace andyx::server {
namespace {

constexpr std::uint64_t kMarkerRetryMinMs = 20, kMarkerRetryMaxMs = 500;

// Sends a marker until all participants confirm it. Pending requests and timers keep it alive.
class MarkerDelivery : public std::enable_shared_from_this<MarkerDelivery> {
 public:
  MarkerDelivery(CoreLoop& here, const MarkerRequest& request, Deadlines::Alive alive,
                 net::Task done)
      : here_(here),
        marker_(request.marker),
        alive_(std::move(alive)),
        done_(std::move(done)),
        unconfirmed_(request.participants.size()),
        started_ms_(here.net_loop().now_ms()) {}

  void send(const std::vector<ParticipantId>& participants) {
    const Image& image = here_.image();
    const NodeId self = here_.node_id();
    std::map<NodeId, std::vector<ParticipantId>> by_main;
    for (const ParticipantId to : participants) {
      const PartitionRecord* record = image.find_partition(to.topic, to.partition);
      const bool is_deleted =
          record == nullptr && to.topic < image.next_topic_id && !image.find_topic(to.topic);
      if (is_deleted)
        --unconfirmed_;
      else  // without a main, the local attempt supplies the error
        by_main[record != nullptr && record->main != 0 ? record->main : self].push_back(to);
    }
    if (unconfirmed_ == 0) return done_();
    for (auto& [node, share] : by_main) {
      for (const ParticipantId to : share)
        watched_[to].begin(here_, {&problems::kTransactionStalled, "complete a transaction on",
                                   to.topic, to.partition});
      MarkerRequest request{share, marker_};
      Done<MarkerResult> then = [delivery = shared_from_this(),
                                 sent = std::move(share)](Result<MarkerResult> result) {
        delivery->receive(sent,
                          result ? std::move(*result) : MarkerResult{sent, result.error().message});
      };
      ask_node(here_, kMarkerCall, node, std::move(request), std::move(then));
    }
  }

 private:
  void receive(const std::vector<ParticipantId>& sent, MarkerResult result) {
    if (alive_.expired()) return;
    assert(sent.size() <= unconfirmed_);
    unconfirmed_ -= sent.size() - result.unconfirmed.size();
    if (unconfirmed_ == 0) return done_();
    std::ranges::sort(result.unconfirmed);
    for (const ParticipantId to : sent) {
      if (std::ranges::binary_search(result.unconfirmed, to))
        watched_[to].end(fail(ErrorCode::kUnreachable, result.reason));
      else
        watched_.erase(to);
    }
    if (result.unconfirmed.empty()) return;
    const std::uint64_t now_ms = here_.net_loop().now_ms(), elapsed_ms = now_ms - started_ms_;
    here_.deadlines().add(
        now_ms + std::clamp(elapsed_ms / 10, kMarkerRetryMinMs, kMarkerRetryMaxMs), alive_,
        [self = shared_from_this(), again = std::move(result.unconfirmed)] { self->send(again); });
  }

  CoreLoop& here_;
  const TransactionMarker marker_;
  const Deadlines::Alive alive_;
  net::Task done_;
  std::size_t unconfirmed_;
  const std::uint64_t started_ms_;
  std::map<ParticipantId, WatchedWork> watched_;  // those that have not confirmed
};

}  // namespace

void deliver_markers(CoreLoop& here, const MarkerRequest& request, Deadlines::Alive alive,
                     net::Task done) {
  std::make_shared<MarkerDelivery>(here, request, std::move(alive), std::move(done))
      ->send(request.participants);
}

}  // namespace andyx::server
