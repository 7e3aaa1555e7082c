#include "clients/cpp/src/producer_impl.h"

#include <algorithm>
#include <utility>

#include "clients/cpp/src/out_batch.h"
#include "clients/cpp/src/request.h"
#include "protocol/base/limits.h"
#include "protocol/base/names.h"
#include "protocol/base/try.h"
#include "protocol/net/threads.h"

namespace andyx::client {
namespace {

constexpr std::uint64_t kRefreshMs = 1'000;

Status check(const ProducerOptions& options) {
  if (options.max_in_flight_batches < 1 ||
      options.max_in_flight_batches > limits::kProducerBatchesRemembered) {
    return option_out_of_range("max_in_flight_batches", options.max_in_flight_batches,
                               "from 1 to " + std::to_string(limits::kProducerBatchesRemembered));
  }
  if (options.batch_bytes < 1 || options.batch_bytes > limits::kMaxBatchBytes) {
    return option_out_of_range("batch_bytes", options.batch_bytes,
                               "from 1 to " + std::to_string(limits::kMaxBatchBytes));
  }
  if (options.buffer_bytes < 1) return option_out_of_range("buffer_bytes", 0, "at least 1");
  if (options.delivery_timeout_ms < 1)
    return option_out_of_range("delivery_timeout_ms", 0, "at least 1");
  if (!options.name.empty() && !options.idempotent) {
    return fail(ErrorCode::kBadArgument, "a named producer must be idempotent",
                "Leave idempotence enabled, or remove the producer's name.");
  }
  return {};
}

}  // namespace

// ---- Opening and ending ----

ProducerImpl::ProducerImpl(std::shared_ptr<ClientImpl> client, ProducerOptions options,
                           std::string topic)
    : client_(std::move(client)),
      options_(std::move(options)),
      topic_(std::move(topic)),
      accumulator_(options_, topic_, *this),
      links_(*this) {}

Result<std::shared_ptr<ProducerImpl>> ProducerImpl::make(const std::shared_ptr<ClientImpl>& client,
                                                         ProducerOptions options) {
  if (auto good = check(options); !good) return std::unexpected(good.error());
  auto topic = TopicName::parse(options.topic);
  if (!topic) return std::unexpected(topic.error());
  return std::shared_ptr<ProducerImpl>(new ProducerImpl(client, std::move(options), topic->path()));
}

Result<std::shared_ptr<ProducerImpl>> ProducerImpl::open(const std::shared_ptr<ClientImpl>& client,
                                                         ProducerOptions options) {
  auto impl = make(client, std::move(options));
  if (!impl) return impl;
  auto begun = client->wait<bool>([&impl](auto done) { (*impl)->begin(std::move(done)); });
  if (!begun) return std::unexpected(begun.error());
  return impl;
}

void ProducerImpl::open(const std::shared_ptr<ClientImpl>& client, ProducerOptions options,
                        OnMade done) {
  const auto impl = make(client, std::move(options));
  if (!impl) return done(impl);
  client->begin<bool>([impl = *impl](auto opened) { impl->begin(std::move(opened)); },
                      [impl = *impl, done = std::move(done)](const Result<bool>& opened) {
                        opened ? done(impl) : done(std::unexpected(opened.error()));
                      });
}

void ProducerImpl::begin(OnOpened done) {
  client_->cluster().topic(
      topic_, true,
      [self = shared_from_this(), done = std::move(done)](Result<TopicMetadata> topic) mutable {
        if (!topic) return done(std::unexpected(topic.error()));
        const NodeId first_main = topic->partitions.front().main;
        auto go_on = [self, topic = std::move(*topic),
                      done = std::move(done)](Result<batch::ProducerStamp> identity) mutable {
          if (!identity) return done(std::unexpected(identity.error()));
          self->opened(topic, *identity);
          done(true);
        };
        if (!self->options_.idempotent) return go_on({});
        if (self->options_.name.empty()) return self->open_anonymous(std::move(go_on));
        self->place_.emplace(*self->client_, self->options_, self->topic_);
        self->place_->take(first_main, std::move(go_on));
      });
}

void ProducerImpl::open_anonymous(OnIdentity done) {
  client_->cluster().call(
      0, request(protocol::CreateProducerOpen), Cluster::Repeat::kYes,
      [done = std::move(done)](const Reply& reply) mutable { done(identity_in(reply)); });
}

void ProducerImpl::opened(const TopicMetadata& topic, const batch::ProducerStamp& identity) {
  identity_ = identity;
  linger_timer_ = client_->loop().timer();
  look_timer_ = client_->loop().timer();
  timer_ = client_->loop().timer();
  refresh_timer_ = client_->loop().timer();
  place_timer_ = client_->loop().timer();
  if (place_) links_.add(*place_->link());
  client_->remember(shared_from_this());
  refreshed(topic);
}

// Partitions that came into being. Callers may choose them once their senders are there.
void ProducerImpl::grow(std::size_t partitions) {
  while (senders_.size() < partitions) {
    senders_.push_back(
        std::make_unique<PartitionSender>(*client_, options_, accumulator_, *this,
                                          static_cast<std::uint32_t>(senders_.size()), identity_));
    senders_.back()->begin_topic(topic_id_);
  }
  accumulator_.grow(senders_.size(), identity_,
                    static_cast<std::uint32_t>(client_->cluster().random()));
}

Status ProducerImpl::flush() {
  if (auto allowed = client_->check_may_wait(); !allowed) return allowed;
  return accumulator_.flush();
}

Status ProducerImpl::close() {
  if (client_->inherited()) return ForkGuard::error();
  // The first call reports failed messages even if the client was closed before it.
  if (close_called_.exchange(true) && accumulator_.closed()) return {};
  auto flushed = flush();
  // Whoever opens the name after this finds the place free.
  static_cast<void>(client_->wait<bool>([self = shared_from_this()](auto done) {
    if (!self->place_) return done(true);
    self->place_->leave([self, done]() mutable { done(true); });
  }));
  abandon();
  return flushed;
}

void ProducerImpl::abandon() {
  if (client_->inherited()) return;
  client_->run_and_wait([self = shared_from_this()] { self->end(closed_error("producer")); });
}

void ProducerImpl::end(const Error& reason) {
  if (std::exchange(ended_, true)) return;
  accumulator_.close(reason);
  take_ready();
  give_up(reason, true);
  for (auto& sender : senders_) sender->stop();
  if (place_) place_->leave([] {});
  links_.clear();
  linger_timer_.reset();
  look_timer_.reset();
  timer_.reset();
  refresh_timer_.reset();
  place_timer_.reset();
  client_->forget(shared_from_this());
}

void ProducerImpl::give_up(const Error& reason, bool for_good) {
  for (auto& sender : senders_) sender->give_up(reason, for_good);
}

// Fenced, or deleted: everything fails, and what comes later is refused.
void ProducerImpl::fail_for_good(const Error& reason) {
  accumulator_.fail_for_good(reason);
  give_up(reason, true);
}

// ---- Batches ----

void ProducerImpl::warn_if_ids_are_ignored() {
  if (!ids_ignored_ || warned_of_ids_ || warned_of_ids_.exchange(true)) return;
  client_->post(
      [self = shared_from_this()] { self->client_->warn(ids_are_ignored(self->topic_)); });
}

void ProducerImpl::warn_if_unit_is_wrong(TimeUs deliver_at_us) {
  constexpr TimeUs kYear2001Us = 978'307'200'000'000;
  if (deliver_at_us >= kYear2001Us || warned_of_unit_.exchange(true)) return;
  client_->post([self = shared_from_this(), deliver_at_us] {
    self->client_->warn(
        {.code = "deliver_at_in_past",
         .topic = self->topic_,
         .message = "deliver_at_us is " + std::to_string(deliver_at_us) +
                    ", which is before the year 2001, so the message is not delayed; specify "
                    "microseconds since 1970, or set delay_ms instead"});
  });
}

Status ProducerImpl::send_with_delay(const OutMessage& message, SendCallback&& callback,
                                     WhenFull when_full) {
  const Result<OutMessage> delayed = with_absolute_delay(message, *client_->cluster_clock());
  ANDYX_TRY(delayed);
  return send(*delayed, std::move(callback), when_full);
}

Status ProducerImpl::send_with_ttl(const OutMessage& message, SendCallback&& callback,
                                   WhenFull when_full) {
  ExpiringHeaders headers;
  ANDYX_TRY(headers.assign(message, *client_->cluster_clock()));
  OutMessage expiring = message;
  expiring.headers = headers.view();
  return accumulator_.add(expiring, std::move(callback), when_full);
}

void ProducerImpl::batches_ready() {
  client_->post([self = shared_from_this()] { self->take_ready(); });
}

void ProducerImpl::linger_begins() {
  client_->post([self = shared_from_this()] {
    if (self->ended_) return;
    const std::uint32_t linger_ms = self->accumulator_.linger_ms();
    if (linger_ms == 0) return self->accumulator_.linger_is_over();
    self->linger_timer_->start(linger_ms, 0,
                               [impl = self.get()] { impl->accumulator_.linger_is_over(); });
  });
}

void ProducerImpl::look_soon() {
  client_->post([self = shared_from_this()] {
    if (self->ended_) return;
    self->look_timer_->start(BatchAccumulator::kLookMs, 0,
                             [impl = self.get()] { impl->accumulator_.look(); });
  });
}

void ProducerImpl::take_ready() {
  auto ready = accumulator_.take_ready();
  for (auto& batch : ready) senders_[batch.partition]->take(std::move(batch));
  for (const auto& batch : ready) senders_[batch.partition]->begin_taken();
  // Partitions may have been added: a look about once a second, while there is traffic.
  if (!ready.empty() && client_->loop().now_ms() - refreshed_at_ms_ >= kRefreshMs) refresh(nullptr);
}

void ProducerImpl::wake_at(std::uint64_t ms) {
  if (ended_ || ms >= timer_at_ms_) return;
  timer_at_ms_ = ms;
  const auto now_ms = client_->loop().now_ms();
  timer_->start(ms > now_ms ? ms - now_ms : 1, 0, [this] { tick(); });
}

void ProducerImpl::tick() {
  const auto keep = shared_from_this();  // a callback may drop the producer
  timer_at_ms_ = ~0ull;
  const auto now_ms = client_->loop().now_ms();
  for (auto& sender : senders_) sender->tick(now_ms);
}

void ProducerImpl::renew_identity(PartitionSender& sender, bool sequence_known) {
  if (place_) {
    const auto next = place_->renumber(sender.identity(), sequence_known);
    return next ? sender.renewed(*next) : fail_for_good(next.error());
  }
  open_anonymous([self = shared_from_this(), &sender](const Result<batch::ProducerStamp>& next) {
    if (!self->ended_) sender.renewed(next);
  });
}

// ---- The mains ----

void ProducerImpl::refresh(const NodeLink* doubted) {
  if (ended_ || std::exchange(refreshing_, true)) return;
  if (doubted != nullptr) client_->cluster().doubt(*doubted);
  refreshed_at_ms_ = client_->loop().now_ms();
  client_->cluster().refresh(topic_,
                             [self = shared_from_this()](const Result<TopicMetadata>& topic) {
                               self->refreshing_ = false;
                               if (self->ended_) return;
                               if (topic) return self->refreshed(*topic);
                               if (topic.error().code == ErrorCode::kUnauthorized)
                                 return self->fail_for_good(topic.error());
                               if (topic.error().code == ErrorCode::kUnknownTopic) {
                                 if (self->place_) return self->fail_for_good(topic.error());
                                 self->give_up(topic.error(), false);
                               }
                               self->refresh_later();
                             });
}

void ProducerImpl::link_slowed(NodeLink& link) {
  for (auto& sender : senders_) {
    if (sender->link() == &link) sender->link_slowed();
  }
}

void ProducerImpl::refresh_later() {
  if (ended_) return;
  refresh_timer_->start(client_->options().backoff_max_ms, 0, [this] { refresh(nullptr); });
}

void ProducerImpl::refreshed(const TopicMetadata& topic) {
  if (topic.topic_id < topic_id_) return refresh_later();  // from before it was made anew
  if (topic.topic_id > topic_id_) {
    topic_id_ = topic.topic_id;
    for (auto& sender : senders_) sender->begin_topic(topic_id_);
  }
  accumulator_.set_max_message_bytes(topic.max_message_bytes);
  accumulator_.set_partitioner(topic.partitioner);
  ids_ignored_ = topic.dedup_window_ms == 0;
  grow(topic.partitions.size());
  for (std::size_t i = 0; i < topic.partitions.size(); ++i)
    senders_[i]->learned(topic.partitions[i]);
  for (auto& sender : senders_) sender->follow_route();
  links_.drop_unused([this](const NodeLink* link) {
    return (place_ && link == place_->link()) ||
           std::ranges::any_of(senders_, [&](const auto& one) { return one->link() == link; });
  });
  if (place_ && senders_.front()->main() != place_->node()) retake_place();
  // Some main is away: soon again where something waits for it, with the back-off of refreshes.
  bool away = false, urgent = false;
  for (const auto& sender : senders_) {
    away |= !sender->is_up();
    urgent |= !sender->is_up() && sender->has_unanswered();
  }
  if (urgent && may_send()) return refresh(nullptr);
  if (away) refresh_later();
}

// Its connection was lost, or the first partition has another main: no link that comes up is used
// before the same session has its place again.
void ProducerImpl::retake_place() {
  if (ended_ || place_->left() || std::exchange(retaking_place_, true)) return;
  place_->take(senders_.front()->main(),
               [self = shared_from_this()](const Result<batch::ProducerStamp>& taken) {
                 self->retaking_place_ = false;
                 if (self->ended_ || self->place_->left()) return;
                 if (taken) {
                   self->links_.add(*self->place_->link());
                   for (auto& sender : self->senders_) sender->follow_route();
                   self->refresh(nullptr);
                 } else if (taken.error().retriable()) {
                   self->place_timer_->start(self->client_->options().backoff_max_ms, 0,
                                             [impl = self.get()] { impl->retake_place(); });
                 } else {
                   self->fail_for_good(taken.error());
                 }
               });
}

void ProducerImpl::link_up(NodeLink& link) {
  const auto keep = shared_from_this();  // a callback may drop the producer
  if (place_ && &link == place_->link() && !place_->held()) return retake_place();
  for (auto& sender : senders_) {
    if (sender->link() == &link) sender->follow_route();
  }
}

void ProducerImpl::link_down(NodeLink& link, const Error& reason) {
  const auto keep = shared_from_this();  // likewise
  bool used = false;
  for (auto& sender : senders_) {
    if (sender->link() != &link) continue;
    used = true;
    sender->link_down(reason);
  }
  if (place_ && &link == place_->link()) {
    place_->lost();
    retake_place();
  }
  if (used) refresh(nullptr);
}

// ---- The handle ----

Producer::Producer(std::shared_ptr<ProducerImpl> impl) : impl_(std::move(impl)) {}
Producer::Producer(Producer&&) noexcept = default;

Producer& Producer::operator=(Producer&& other) noexcept {
  if (impl_ != nullptr) impl_->abandon();
  impl_ = std::move(other.impl_);
  return *this;
}

Producer::~Producer() {
  if (impl_ != nullptr) impl_->abandon();
}

std::uint32_t Producer::partitions() const { return impl_->partitions(); }

Status Producer::send(const OutMessage& message, SendCallback callback) {
  return impl_->send(message, std::move(callback), ProducerImpl::WhenFull::kWait);
}

Status Producer::try_send(const OutMessage& message, SendCallback callback) {
  return impl_->send(message, std::move(callback), ProducerImpl::WhenFull::kRefuse);
}

std::future<SendOutcome> Producer::send_future(const OutMessage& message) {
  std::promise<SendOutcome> promise;
  auto outcome = promise.get_future();
  // Shared, because a refused message gives its callback back to nobody.
  auto shared = std::make_shared<std::promise<SendOutcome>>(std::move(promise));
  auto sent = send(message, [shared](const SendOutcome& result) { shared->set_value(result); });
  if (!sent) shared->set_value(std::unexpected(SendError{sent.error(), Storedness::kNotStored}));
  return outcome;
}

SendOutcome Producer::send_and_wait(const OutMessage& message) {
  const net::Promise<SendOutcome> outcome;
  auto sent = send(message, [outcome](const SendOutcome& result) { outcome.set(result); });
  if (!sent) outcome.set(std::unexpected(SendError{sent.error(), Storedness::kNotStored}));
  impl_->seal_for_waiter();
  return outcome.get();
}

Status Producer::flush() { return impl_->flush(); }
Status Producer::close() { return impl_->close(); }
ProducerStats Producer::stats() const { return impl_->stats(); }

}  // namespace andyx::client
