#include "clients/cpp/src/producer_place.h"

#include <utility>

#include "clients/cpp/src/request.h"
#include "protocol/base/limits.h"
#include "protocol/net/environment.h"

namespace andyx::client {
namespace {

std::uint64_t session_of(const ProducerOptions& options) {
  std::uint64_t session = options.session;
  while (session == 0) session = net::environment().random();  // even if the client has a seed
  return session;
}

}  // namespace

Result<batch::ProducerStamp> identity_in(const Reply& reply) {
  if (!reply) return std::unexpected(Error(reply.error()));
  const auto* opened = reply->frame->body_as_ProducerOpenReply();
  if (opened == nullptr) return unexpected_response("opening a producer");
  return batch::ProducerStamp{opened->producer_id(), opened->producer_epoch()};
}

ProducerPlace::ProducerPlace(ClientImpl& client, const ProducerOptions& options, std::string topic)
    : client_(client), options_(options), topic_(std::move(topic)), session_(session_of(options)) {}

void ProducerPlace::take(NodeId node, OnTaken done) {
  node_ = node;
  auto fill = request(protocol::CreateProducerOpen, options_.name, topic_,
                      static_cast<protocol::ProducerInstance>(options_.instance), session_,
                      identity_.producer_id, identity_.producer_epoch);
  client_.cluster().call(
      node, std::move(fill), Cluster::Repeat::kYes,
      [this, done = std::move(done)](const Reply& reply) mutable {
        const auto identity = identity_in(reply);
        if (!identity) return done(identity);
        link_ = answered_by(*reply);
        held_ = true;
        const auto* opened = reply->frame->body_as_ProducerOpenReply();
        if (single()) link_->ping_at_least_every(opened->session_timeout_ms() / 3);
        if (identity_.producer_id == 0) identity_ = *identity;
        if (identity->producer_id != identity_.producer_id ||
            identity->producer_epoch != identity_.producer_epoch) {
          return done(
              fail(ErrorCode::kProducerFenced,
                   "producer " + options_.name + " was deleted and created again while it was open",
                   "Open the producer again if this instance should continue."));
        }
        done(identity);
      });
}

void ProducerPlace::leave(std::move_only_function<void()> done) {
  if (std::exchange(left_, true) || !held_ || !link_->up()) return done();
  link_->call(
      request(protocol::CreateProducerClose, identity_.producer_id, identity_.producer_epoch),
      [done = std::move(done)](const Reply&) mutable { done(); });
}

Result<batch::ProducerStamp> ProducerPlace::renumber(batch::ProducerStamp stamp,
                                                     bool sequence_known) const {
  if (!sequence_known) {
    stamp.sequence = 0;
    ++stamp.producer_epoch;
  }
  if (single() &&
      stamp.producer_epoch - identity_.producer_epoch >= limits::kProducerEpochsPerOpen) {
    return fail(ErrorCode::kLimitReached,
                "producer " + options_.name +
                    " has restarted its sequence numbers too often since it was opened",
                "Close the producer and open it again.");
  }
  return stamp;
}

}  // namespace andyx::client
