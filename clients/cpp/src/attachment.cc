#include "clients/cpp/src/attachment.h"

#include <algorithm>
#include <utility>

#include "clients/cpp/src/admin_values.h"
#include "clients/cpp/src/request.h"
#include "clients/cpp/src/wire_type.h"
#include "protocol/base/backoff.h"
#include "protocol/base/limits.h"
#include "protocol/net/environment.h"
#include "protocol/text/encodings.h"

namespace andyx::client {
namespace {

constexpr std::uint32_t kSignsOfLifePerSession = 3;  // so that one may be late

std::string random_name(std::uint64_t number) { return "consumer-" + to_hex(number, 16); }

template <typename Body>  // SubscribeReply or Assigned
Attachment::Assignment assignment_of(const Body& body) {
  Attachment::Assignment assignment;
  if (body.partitions() == nullptr || body.partition_epochs() == nullptr) return assignment;
  const auto count = std::min(body.partitions()->size(), body.partition_epochs()->size());
  for (std::uint32_t i = 0; i < count; ++i)
    assignment[body.partitions()->Get(i)] = body.partition_epochs()->Get(i);
  return assignment;
}

SubscriptionKind kind_of(const protocol::SubscribeReply& reply) {
  return {type_in(reply), static_cast<SubscriptionMode>(reply.mode()), reply.key_ordered()};
}

}  // namespace

Attachment::Attachment(ClientImpl& client, const ConsumerOptions& options, std::string topic,
                       WatchedLinks& links, Owner& owner, bool is_worker)
    : client_(client),
      options_(options),
      topic_(std::move(topic)),
      links_(links),
      owner_(owner),
      is_worker_(is_worker) {}

void Attachment::begin() {
  retry_timer_ = client_.loop().timer();
  ping_timer_ = client_.loop().timer();
  // These must differ between two processes that have the same seed.
  session_ = net::environment().random() | 1;
  name_ = options_.name.empty() ? random_name(net::environment().random()) : options_.name;
  begun_at_ms_ = client_.loop().now_ms();
  attach();
}

// Metadata, Subscribe to the coordinator, then what it assigns.
void Attachment::attach() {
  if (stopped_) return;
  client_.cluster().topic(
      topic_, false,
      [this, keep = owner_.keep_alive(), attempt = ++attempt_](const Result<TopicMetadata>& topic) {
        if (attempt_ != attempt) return;
        if (!topic) return failed(topic.error(), topic.error().retriable());
        owner_.learned(*topic);
        subscribe();
      });
}

void Attachment::subscribe() {
  const SubscriptionKind wanted = requested_kind(options_);
  const bool queue = wanted.type == SubscriptionType::kQueue;
  // Together with `queue`, this adopts only the key ordering.
  const bool adopts_type = !options_.type || is_worker_;
  auto fill = request(protocol::CreateSubscribe, topic_, options_.subscription,
                      wire_type(wanted.type), wire_mode(wanted.type, wanted.mode),
                      start_of(options_.start), options_.create && !no_recreate_, name_, session_,
                      options_.priority, options_.key_ordered, options_.take_over && !completed_,
                      queue, adopts_type, !options_.mode && !queue, options_.delete_after_idle_ms);
  ++pending_subscribes_;
  client_.cluster().call(coordinator_node_, std::move(fill), Cluster::Repeat::kYes,
                         [this, keep = owner_.keep_alive(), attempt = attempt_,
                          sent_ms = ReceiveBuffer::clock_ms()](const Reply& reply) {
                           --pending_subscribes_;
                           if (stopped_) return leave(reply);
                           if (attempt_ != attempt) return;
                           if (!reply) return failed(reply.error(), reply.error().retriable);
                           const auto* body = reply->frame->body_as_SubscribeReply();
                           if (body == nullptr)
                             return failed(unexpected_response("a subscribe request").error(),
                                           false);
                           subscribed(*answered_by(*reply), *body, sent_ms);
                         });
}

void Attachment::subscribed(NodeLink& coordinator, const protocol::SubscribeReply& reply,
                            std::uint64_t sent_ms) {
  no_recreate_ = reply.no_recreate();
  topic_id_ = reply.topic_id();
  subscription_id_ = reply.subscription_id();
  epoch_ = reply.attach_epoch();
  coordinator_ = &coordinator;
  coordinator_node_ = coordinator.node();
  coordinator_->add_attachment(subscription_id_, epoch_, this);
  links_.add(*coordinator_);
  failures_ = 0;
  session_timeout_ms_ =
      reply.session_timeout_ms() > 0 ? reply.session_timeout_ms() : limits::kConsumerSessionMs;
  const auto every_ms = std::max<std::uint64_t>(session_timeout_ms_ / kSignsOfLifePerSession, 1);
  ping_timer_->start(every_ms, every_ms, [this] { ping(); });
  owner_.attached(topic_id_, kind_of(reply));
  owner_.lease_renewed(coordinator, sent_ms + lease_ms());
  // After a slow response, the lease would expire before the first regular ping.
  if (ReceiveBuffer::clock_ms() + every_ms >= sent_ms + lease_ms()) ping();
  owner_.assigned(assignment_of(reply));
}

// Undoes a Subscribe that has succeeded after the consumer ended, because it would block the next.
void Attachment::leave(const Reply& reply) {
  auto finish = [this, keep = owner_.keep_alive()](const Reply&) {
    if (on_detached_ && pending_subscribes_ == 0) std::exchange(on_detached_, nullptr)();
  };
  const auto* body = reply ? reply->frame->body_as_SubscribeReply() : nullptr;
  if (body == nullptr) return finish(reply);
  client_.cluster().call(answered_by(*reply)->node(),
                         request(protocol::CreateUnsubscribe, body->topic_id(),
                                 body->subscription_id(), body->attach_epoch()),
                         Cluster::Repeat::kNo, std::move(finish));
}

// A lease counts from the time of sending: a response can wait in a socket for any length of time.
void Attachment::ping() {
  const std::uint64_t until_ms = ReceiveBuffer::clock_ms() + lease_ms();
  for (NodeLink* link : std::vector(links_.all())) {
    if (!link->up()) continue;
    link->call(request(protocol::CreatePing), [this, keep = owner_.keep_alive(), link, until_ms,
                                               attempt = attempt_](const Reply& reply) {
      if (reply && attempt_ == attempt) owner_.lease_renewed(*link, until_ms);
    });
  }
}

void Attachment::failed(const Error& error, bool retriable) {
  if (stopped_) return;
  const bool lost = error.code == ErrorCode::kConnectionLost || error.code == ErrorCode::kTimedOut;
  if ((!retriable && !lost) || is_overdue()) return owner_.stop(error);
  ++attempt_;  // what is under way for this one comes too late
  const auto& options = client_.options();
  auto random = client_.cluster().random();
  retry_timer_->start(
      backoff_ms(++failures_, options.backoff_min_ms, options.backoff_max_ms, random), 0,
      [this] { attach(); });
}

bool Attachment::is_overdue() const {
  return !completed_ &&
         client_.loop().now_ms() - begun_at_ms_ > client_.options().request_timeout_ms;
}

void Attachment::lost(const Error& reason) {
  if (stopped_ || coordinator_ == nullptr) return;
  forget();
  coordinator_node_ = reason.node;
  failed(reason, true);
}

void Attachment::start_over(const Error& reason, bool retriable) {
  forget();
  failed(reason, retriable);
}

void Attachment::forget() {
  if (coordinator_ == nullptr) return;
  coordinator_->remove_attachment(subscription_id_, epoch_);
  coordinator_ = nullptr;
  ping_timer_->stop();
  owner_.detached();
}

void Attachment::stop() {
  forget();
  stopped_ = true;
  ++attempt_;
  retry_timer_.reset();
  ping_timer_.reset();
  if (on_detached_) std::exchange(on_detached_, nullptr)();
}

void Attachment::detach(std::move_only_function<void()> done) {
  if (coordinator_ == nullptr) {
    if (stopped_ || pending_subscribes_ == 0) return done();
    constexpr std::uint64_t kMaxWaitMs = 1'000;
    stopped_ = true;
    ++attempt_;
    on_detached_ = std::move(done);
    return retry_timer_->start(kMaxWaitMs, 0, [this] {
      if (on_detached_) std::exchange(on_detached_, nullptr)();
    });
  }
  forget();
  client_.cluster().call(
      coordinator_node_, request(protocol::CreateUnsubscribe, topic_id_, subscription_id_, epoch_),
      Cluster::Repeat::kNo, [done = std::move(done)](const Reply&) mutable { done(); });
}

void Attachment::assigned(const protocol::Assigned& body) { owner_.assigned(assignment_of(body)); }

// Another node coordinates from now on, or somebody has taken over.
void Attachment::detached(const Error& error) {
  const bool moved = error.code == ErrorCode::kNotMain || error.code == ErrorCode::kShuttingDown;
  moved ? lost(error) : owner_.stop(error);
}

}  // namespace andyx::client
