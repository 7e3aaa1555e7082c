#include "server/api/consume.h"

#include <algorithm>
#include <memory>
#include <utility>

#include <fmt/format.h>

#include "protocol/base/job_limits.h"
#include "protocol/base/kafka_group_name.h"
#include "protocol/base/try_done.h"
#include "server/api/outputs.h"
#include "server/broker/assembly/routing.h"
#include "server/broker/loop/core_loop.h"
#include "server/broker/memory/waiting_memory.h"
#include "server/broker/session/session.h"
#include "server/broker/subscription/queued_answer.h"
#include "server/broker/subscription/subscription_start.h"
#include "server/core/metadata/subscription_rules.h"

namespace andyx::server {
namespace {

// ---- Attaching ----

// A consumer on its way to the coordinator.
struct Attaching {
  TopicId topic = 0;
  std::shared_ptr<const SubscriptionRecord> subscription;
  AttachRequest request;
  Coordinator::Place place;
};

std::unexpected<Error> only_for_share_consumers(const std::string& subscription) {
  return fail(ErrorCode::kBadName,
              "subscription names that start with " + std::string(kShareGroupPrefix) +
                  " belong to Kafka share groups, so this client cannot consume " + subscription,
              "Use a Kafka share consumer, or another subscription name.");
}

Status check(const Topic& topic, const ConsumerRequest& request) {
  if (is_share_group(request.subscription.name))
    return only_for_share_consumers(request.subscription.name);
  if (!request.name.empty()) {
    if (auto good = check_name(request.name, "consumer"); !good) return good;
  }
  if (auto active = check_active(topic); !active) return active;
  if (topic.subscriptions.find(std::string_view(request.subscription.name))) return {};
  const std::string missing =
      "topic " + topic.name.url() + " has no subscription named " + request.subscription.name;
  if (!request.create) return fail(ErrorCode::kUnknownSubscription, missing);
  if (topic.effective.subscription_auto_create) return {};
  return fail(
      ErrorCode::kCreationNotAllowed, missing + ", and subscription-auto-create is false",
      "Check the subscription name. If it is correct, create the subscription before you consume, or set subscription-auto-create to true.");
}

// On the session's loop, when the coordinator has said yes.
void attached(CoreLoop& here, CoreLoop& coordinator, std::uint64_t session, ConsumerAttached now,
              Done<ConsumerAttached> done) {
  auto* found = here.find_session(session);
  if (found == nullptr) {  // it went while it attached
    coordinator.net_loop().post([&coordinator, id = now.subscription, epoch = now.attach_epoch] {
      if (auto* there = broker_of(coordinator).coordinators().find(id)) there->detach(epoch);
    });
    return;
  }
  found->add_attachment({&coordinator, now.subscription, now.attach_epoch, now.topic});
  done(std::move(now));
}

// What the coordinator tells this session later comes behind its answer: both cross by the mailbox
// of its loop.
void attach(CoreLoop& here, Attaching attaching, Done<ConsumerAttached> done) {
  const auto topic = here.image().find_topic(attaching.topic);
  if (!topic) return done(fail(ErrorCode::kUnknownTopic, "the topic was deleted"));
  CoreLoop& coordinator = coordinator_loop(here.node(), *topic, *attaching.subscription);
  coordinator.net_loop().post([&here, &coordinator, attaching = std::move(attaching),
                               done = std::move(done)]() mutable {
    // As this loop knows the topic: it ends those that are attached when it learns otherwise.
    if (const auto now = coordinator.image().find_topic(attaching.topic)) {
      if (auto active = check_active(*now); !active) return done(std::unexpected(active.error()));
    }
    auto found = broker_of(coordinator).coordinators().of(attaching.topic, *attaching.subscription);
    if (!found) return done(std::unexpected(found.error()));
    if (!is_same_type((*found)->record(), *attaching.subscription))
      return done(std::unexpected((*found)->type_changed()));
    const std::uint64_t session = attaching.place.session;
    auto now = (*found)->attach(std::move(attaching.request), std::move(attaching.place));
    if (!now) return done(std::unexpected(now.error()));
    ConsumerAttached consumer{attaching.topic, attaching.subscription->id, now->attach_epoch,
                              std::move(now->grants), attaching.subscription};
    here.net_loop().post([&here, &coordinator, session, consumer = std::move(consumer),
                          done = std::move(done)]() mutable {
      attached(here, coordinator, session, std::move(consumer), std::move(done));
    });
  });
}

}  // namespace

void attach_consumer(Admitted<Action::kSubscribe> admitted, ConsumerRequest request,
                     Done<ConsumerAttached> done) {
  request.subscription.name = admitted.resource().name;
  Session& session = admitted.session();
  CoreLoop& here = admitted.loop();
  const auto topic = here.image().topic_named(admitted.resource().path);
  if (!topic) return done(std::unexpected(topic.error()));
  if (auto good = check(**topic, request); !good) return done(std::unexpected(good.error()));
  const auto existing = (*topic)->subscriptions.find(std::string_view(request.subscription.name));
  const bool must_exist = existing && existing->delivery.is_filtered_or_temporary();
  if (existing && existing->delivery.delete_after_idle_ms != 0) {
    CoreLoop& coordinator = coordinator_loop(here.node(), **topic, *existing);
    coordinator.net_loop().post([&coordinator, id = (*topic)->id, existing] {
      if (const auto found = broker_of(coordinator).coordinators().of(id, *existing))
        (*found)->expect_consumer();
    });
  }
  const auto policy =
      requested_policy(request.queue, {.delete_after_idle_ms = request.delete_after_idle_ms});
  if (!policy) return done(std::unexpected(policy.error()));
  Attaching attaching{
      .topic = (*topic)->id,
      .subscription = nullptr,
      .request = {.name = request.name.empty() ? session.peer() : std::move(request.name),
                  .session = request.session,
                  .connection = session.id(),
                  .priority = request.priority,
                  .take_over = request.take_over,
                  .arrived_ns = net::monotonic_ns()},
      .place = {&here, session.id(), session.peer(), net::wall_time_us()}};
  here.node().controller->propose_subscription(
      {.topic = (*topic)->name,
       .spec = std::move(request.subscription),
       .if_exists = IfExists::kAnswer,
       .adopt_type = request.adopt_type,
       .adopt_mode = request.adopt_mode,
       .delivery = *policy,
       .must_exist = must_exist},
      [&here, name = (*topic)->name, attaching = std::move(attaching),
       done = std::move(done)](Result<std::shared_ptr<const SubscriptionRecord>> record) mutable {
        if (!record) return done(std::unexpected(record.error()));
        attaching.subscription = *record;
        const Node& node = here.node();
        if (auto ours = check_coordinator(*node.controller->image(), node.config.node_id,
                                          attaching.topic, **record);
            !ours)
          return done(std::unexpected(ours.error()));
        when_started(here, std::move(name), *record,
                     [&here, attaching = std::move(attaching),
                      done = std::move(done)](const Status& started) mutable {
                       if (!started) return done(std::unexpected(started.error()));
                       attach(here, std::move(attaching), std::move(done));
                     });
      });
}

void detach_consumer(Admitted<Action::kUnsubscribe> admitted, SubscriptionId subscription,
                     std::uint64_t attach_epoch, StatusDone done) {
  const auto attachment = admitted.session().remove_attachment(subscription, attach_epoch);
  if (!attachment) return done({});
  attachment->coordinator->net_loop().post(
      [attachment = *attachment, done = std::move(done)]() mutable {
        if (auto* found =
                broker_of(*attachment.coordinator).coordinators().find(attachment.subscription))
          found->detach(attachment.attach_epoch);
        done({});
      });
}

// ---- Streams ----

namespace {

// Runs `work(subscription)` on the stream's loop; null: it is not there any more.
template <typename Work>
void on_stream(const Session::Stream& stream, Work work) {
  stream.owner->run_or_post([stream, work = std::move(work)]() mutable {
    auto* partition = broker_of(*stream.owner).find_partition(stream.partition);
    work(partition == nullptr ? nullptr : partition->subscriptions().find(stream.subscription));
  });
}

constexpr std::size_t kMaxReasonBytes = 512;

// Does not split a UTF-8 sequence.
void truncate_reason(std::string& reason) {
  if (reason.size() <= kMaxReasonBytes) return;
  std::size_t size = kMaxReasonBytes;
  while (size > kMaxReasonBytes - 3 && (static_cast<unsigned char>(reason[size]) & 0xC0U) == 0x80U)
    --size;
  reason.resize(size);
}

std::unexpected<Error> subscription_is_gone() {
  return fail(ErrorCode::kUnknownStream,
              "the subscription was deleted, or its partition has moved to another node");
}

// The answer takes its place in the stream's order first, because admitting outputs can take time.
void answer_with_outputs(Admission& admitted, Session::Stream stream, ConsumerAnswer answer,
                         StatusDone done) {
  if (answer.kind != protocol::AnswerKind::acknowledge || answer.ranges.size() != 1 ||
      answer.ranges.front().first != answer.ranges.front().last)
    return done(fail(ErrorCode::kBadArgument,
                     "only the acknowledgement of a single message can have outputs",
                     "Acknowledge each message that has outputs separately."));
  MemoryCharge memory = charge_waiting(admitted.loop().node().memory, admitted.resource().bytes);
  const auto queued =
      std::make_shared<QueuedAnswer>(QueuedAnswer{.kind = answer.kind,
                                                  .ranges = std::move(answer.ranges),
                                                  .done = std::move(done),
                                                  .outputs = std::move(answer.outputs),
                                                  .is_dropped = std::move(answer.is_dropped),
                                                  .memory = std::move(memory)});
  on_stream(stream, [key = StreamKey{admitted.session().id(), answer.stream},
                     queued](Subscription* subscription) {
    if (subscription == nullptr) return queued->done(subscription_is_gone());
    subscription->queue_answer(key, queued);
  });
  admit_outputs(admitted.session(), queued->outputs, [stream, queued](Status admission) {
    on_stream(stream, [queued, verdict = std::move(admission)](Subscription* subscription) {
      queued->verdict = verdict;
      if (subscription != nullptr) subscription->apply_queued_answers();
    });
  });
}

// The subscription, where a stream may be opened on this partition now.
Result<Subscription*> may_open(Partition& partition, SubscriptionId id) {
  // As the partition's loop knows the topic: it ends all streams when it learns otherwise.
  if (const auto topic = partition.loop().image().find_topic(partition.topic_id())) {
    if (auto active = check_active(*topic); !active) return std::unexpected(active.error());
  }
  if (auto readable = partition.subscriptions().check_readable(); !readable)
    return std::unexpected(readable.error());
  if (!partition.serving()) return std::unexpected(partition.not_main());
  auto* subscription = partition.subscriptions().find(id);
  if (subscription != nullptr && subscription->pulled())
    return only_for_share_consumers(subscription->record().name);
  if (subscription != nullptr && subscription->ready()) return subscription;
  // The first record of a new partition waits for a failed replica until that leaves the set.
  if (subscription != nullptr)
    return fail(ErrorCode::kNotMain,
                partition.describe() + " has not committed the start of the subscription yet");
  return fail(ErrorCode::kUnknownSubscription,
              partition.describe() + " has no subscription with id " + std::to_string(id));
}

// Returns true if the internal log must commit a record before a stream opens. In mode resilient,
// that keeps a crash from repeating the messages of several streams.
bool needs_record_first(Partition& partition, const SubscriptionRecord& subscription) {
  return subscription.mode == protocol::SubscriptionMode::resilient &&
         partition.cursor_log().has_unconfirmed(subscription.id);
}

struct StreamOpening : StreamRequest {
  TopicId topic = 0;
  SubscriptionId subscription = 0;
};

Status check_claims(StreamRequest& request) {
  auto& claims = request.claims->requested;
  if (claims.size() > limits::kMaxClaims ||
      std::ranges::adjacent_find(claims, std::ranges::greater_equal{},
                                 &Claims::Requested::offset) != claims.end())
    return fail(
        ErrorCode::kBadArgument,
        fmt::format("a stream can claim at most {} jobs, and their offsets must be ascending",
                    limits::kMaxClaims));
  if (request.options.worker && request.options.session == 0)
    return fail(ErrorCode::kBadArgument, "the stream of a worker must specify a session");
  if (request.options.session == 0) claims.clear();
  return {};
}

void open_stream(Session& session, const StreamOpening& request, bool proved_main,
                 Done<StreamOpened> done) {
  CoreLoop& here = session.loop();
  with_partition(
      here, request.topic, request.partition,
      [&here, request, proved_main, key = StreamKey{session.id(), request.stream},
       to = session.events(), done = std::move(done)](Result<Partition*> found) mutable {
        if (!found) return done(std::unexpected(found.error()));
        Partition& partition = **found;
        auto subscription = may_open(partition, request.subscription);
        if (!subscription) return done(std::unexpected(subscription.error()));
        const bool needs_record = needs_record_first(partition, (*subscription)->record());
        const bool has_read_claims = request.claims->requested.empty();
        if (has_read_claims &&
            (proved_main || (!needs_record && !MainProofs::is_needed(partition))))
          return (*subscription)
              ->open_stream(key, std::move(to), request.options, *request.claims, std::move(done));
        if (request.options.session != 0) (*subscription)->expect_session(request.options.session);
        // By way of the session's loop: it may have ended meanwhile, or closed the stream, or given
        // its number to another one.
        StatusDone open = [&here, request, key, has_read_claims, id = partition.id(),
                           done = std::move(done)](const Status& proved) mutable {
          if (!proved) return done(std::unexpected(proved.error()));
          here.net_loop().post(
              [&here, request, key, has_read_claims, id, done = std::move(done)]() mutable {
                auto* now = here.find_session(key.connection);
                const auto* stream = now == nullptr ? nullptr : now->find_stream(request.stream);
                if (stream != nullptr && stream->partition == id &&
                    stream->subscription == request.subscription)
                  return open_stream(*now, request, has_read_claims, std::move(done));
                done(fail(ErrorCode::kUnknownStream,
                          "the stream was closed while it was being opened"));
              });
        };
        if (!has_read_claims)
          return read_claims(partition, request.subscription, request.claims, std::move(open));
        MainProofs& proofs = partition.main_proofs();
        if (needs_record) return proofs.prove_by_record(partition, std::move(open));
        proofs.prove(partition, std::move(open));
      });
}

void leave_queue(CoreLoop& here, const StreamOpening& request, Done<StreamOpened> done) {
  with_partition(here, request.topic, request.partition,
                 [request, done = std::move(done)](Result<Partition*> found) mutable {
                   if (!found) return done(std::unexpected(found.error()));
                   const auto subscription = may_open(**found, request.subscription);
                   if (!subscription) return done(std::unexpected(subscription.error()));
                   (*subscription)
                       ->leave(request.options.session,
                               [respond = std::move(done)](const Status& committed) mutable {
                                 respond(committed.transform([] { return StreamOpened{}; }));
                               });
                 });
}

}  // namespace

void open_stream(Admitted<Action::kStreamOpen> admitted, const StreamRequest& asked,
                 Done<StreamOpened> done) {
  StreamOpening request{asked, admitted.resource().topic,
                        static_cast<SubscriptionId>(admitted.resource().id)};
  Session& session = admitted.session();
  CoreLoop& here = admitted.loop();
  if (request.leaves) return leave_queue(here, request, std::move(done));
  // A main of the previous release would not wait for longer than the implied limit.
  if (request.takes_lock_limit && here.image().feature_level >= FeatureLevel::kVersion080)
    request.options.lock_limit_ms =
        here.node().config.failure_timeout.scale(Roster::kWorkerLimitMs);
  const PartitionRecord* record = here.image().find_partition(request.topic, request.partition);
  // A number used again (the server had ended that stream, or the client starts anew) names the new
  // one.
  session.close_stream(request.stream);
  if (record != nullptr) {
    const Session::Stream stream{&here.node().loop_of(record->partition_id), record->partition_id,
                                 request.subscription, request.topic, request.options.session != 0};
    if (auto added = session.add_stream(request.stream, stream); !added)
      return done(std::unexpected(added.error()));
  }
  if (request.options.ack_timeout_us > std::uint64_t{limits::kMaxAckTimeoutMs} * 1'000) {
    return done(fail(
        ErrorCode::kBadArgument,
        "the ack timeout exceeds the limit of " + std::to_string(limits::kMaxAckTimeoutMs) + " ms",
        "Use a shorter ack timeout, and extend it for messages that need more time."));
  }
  ANDYX_TRY_DONE(done, check_claims(request));
  open_stream(session, request, false, std::move(done));
}

void close_stream(Admitted<Action::kStreamClose> admitted, std::uint32_t number,
                  std::optional<std::vector<OffsetRange>> in_hand, StatusDone done) {
  const auto stream = admitted.session().remove_stream(number);
  if (!stream) return done({});
  on_stream(*stream,
            [key = StreamKey{admitted.session().id(), number}, in_hand = std::move(in_hand),
             done = std::move(done)](Subscription* subscription) mutable {
              if (subscription != nullptr) subscription->close_stream(key, in_hand);
              done({});
            });
}

void add_credit(Admitted<Action::kCredit> admitted, std::uint32_t number, std::uint64_t bytes,
                std::uint64_t messages, bool paused) {
  const auto* stream = admitted.session().find_stream(number);
  if (stream == nullptr) return;
  on_stream(*stream, [key = StreamKey{admitted.session().id(), number}, bytes, messages,
                      paused](Subscription* subscription) {
    if (subscription != nullptr) subscription->credit(key, bytes, messages, paused);
  });
}

void answer_messages(Admitted<Action::kAnswer> admitted, ConsumerAnswer answer, StatusDone done) {
  const auto* stream = admitted.session().find_stream(answer.stream);
  if (stream == nullptr) {
    return done(fail(ErrorCode::kUnknownStream, "stream " + std::to_string(answer.stream) +
                                                    " is not open on this connection"));
  }
  if (answer.kind > protocol::AnswerKind::MAX)
    return done(fail(ErrorCode::kBadArgument,
                     "the kind of acknowledgement is not known to this server",
                     "Upgrade the server, or use a kind that its version supports."));
  if (answer.ranges.size() > limits::kMaxRangesPerAnswer) {
    return done(fail(ErrorCode::kBadArgument,
                     "the acknowledgement exceeds the limit of " +
                         std::to_string(limits::kMaxRangesPerAnswer) + " offset ranges",
                     "Split the ranges across several requests."));
  }
  if (answer.delay_ms > limits::kMaxRedeliveryDelayMs) {
    return done(fail(ErrorCode::kBadArgument,
                     "the redelivery delay exceeds the limit of " +
                         std::to_string(limits::kMaxRedeliveryDelayMs) + " ms",
                     "Use a shorter delay."));
  }
  if (!answer.outputs.empty())
    return answer_with_outputs(admitted, *stream, std::move(answer), std::move(done));
  truncate_reason(answer.reason);
  const StreamKey key{admitted.session().id(), answer.stream};
  on_stream(*stream, [key, answer = std::move(answer),
                      done = std::move(done)](Subscription* subscription) mutable {
    if (subscription == nullptr) return done(subscription_is_gone());
    subscription->answer(key, answer.kind, answer.ranges, answer.delay_ms, std::move(done),
                         answer.reason);
  });
}

}  // namespace andyx::server
