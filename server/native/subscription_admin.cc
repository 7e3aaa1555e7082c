// Subscriptions: create, alter, reset, delete, list, describe.
#include "server/api/subscriptions.h"
#include "server/broker/session/session.h"
#include "server/broker/subscription/subscription_start.h"
#include "server/encoding/descriptions.h"
#include "server/native/handlers.h"

namespace andyx::server {
namespace {

// All partitions, or `only` these.
void send_description(const SubscriptionDescription& from, const std::vector<std::uint32_t>* only,
                      Reply reply) {
  reply.body(protocol::Body::SubscriptionReply, [&](flatbuffers::FlatBufferBuilder& builder) {
    return protocol::CreateSubscriptionReply(
        builder, builder.CreateVector({make_info(builder, from, only)}));
  });
}

using Description = std::shared_ptr<const SubscriptionDescription>;

SubscriptionDescribed then_describe_subscription(Reply reply) {
  return then<Description>(std::move(reply), [](const Description& from, Reply owed) {
    send_description(*from, nullptr, std::move(owed));
  });
}

DeliveryChange delivery_change(const protocol::DeliverySettings* settings) {
  if (settings == nullptr) return {};
  return {.ack_timeout_ms = settings->ack_timeout_ms(),
          .backoff_ms = settings->backoff_ms(),
          .max_backoff_ms = settings->max_backoff_ms(),
          .max_deliveries = settings->max_deliveries(),
          .delete_after_idle_ms = settings->delete_after_idle_ms(),
          .set_filter_where = settings->filter_where() != nullptr,
          .set_filter_key = settings->filter_key() != nullptr,
          .filter_where = flatbuffers::GetString(settings->filter_where()),
          .filter_key = flatbuffers::GetString(settings->filter_key()),
          .max_unconfirmed_acks = settings->max_unconfirmed_acks(),
          .max_rate = settings->max_rate(),
          .max_age_ms = settings->max_age_ms(),
          .dead_letter_expired = settings->dead_letter_expired()};
}

// Returns the value for DeliveryChange::paused_until_us.
Result<std::int64_t> requested_pause(const protocol::SubscriptionAlter& body) {
  if (body.pause() == protocol::PauseChange::keep) return -1;
  if (body.pause() == protocol::PauseChange::resume) return 0;
  if (body.pause() != protocol::PauseChange::pause ||
      body.pause_ms() > static_cast<std::uint64_t>(limits::kMaxRetentionMs)) {
    return fail(ErrorCode::kBadArgument, "the pause is of an unknown kind, or is too long",
                "Specify at most 100 years, or no duration to pause until you resume.");
  }
  if (body.pause_ms() == 0) return kUntilResumed;
  return net::wall_time_us() + static_cast<std::int64_t>(body.pause_ms()) * 1'000;
}

}  // namespace

void handle(Admitted<Action::kSubscriptionCreate> admitted,
            const protocol::SubscriptionCreate& body, Reply reply) {
  auto spec = subscription_spec(body.name()->string_view(), body.type(), body.mode(), body.start(),
                                body.key_ordered());
  if (!spec) return reply.error(spec.error());
  create_subscription(std::move(admitted), std::move(*spec), body.queue(),
                      delivery_change(body.delivery()),
                      then_describe_subscription(std::move(reply)));
}

void handle(Admitted<Action::kSubscriptionAlter> admitted, const protocol::SubscriptionAlter& body,
            Reply reply) {
  DeliveryChange delivery = delivery_change(body.delivery());
  const auto until_us = requested_pause(body);
  if (!until_us) return reply.error(until_us.error());
  delivery.paused_until_us = *until_us;
  alter_subscription(std::move(admitted),
                     {.topic = {},
                      .name = {},
                      .set_type = body.set_type(),
                      .type = body.type(),
                      .queue = body.queue(),
                      .set_mode = body.set_mode(),
                      .mode = body.mode(),
                      .set_key_ordered = body.set_key_ordered(),
                      .key_ordered = body.key_ordered(),
                      .delivery = std::move(delivery)},
                     then_describe_subscription(std::move(reply)));
}

void handle(Admitted<Action::kSubscriptionDelete> admitted, const protocol::SubscriptionDelete&,
            Reply reply) {
  delete_subscription(std::move(admitted), then_done(std::move(reply)));
}

void handle(Admitted<Action::kSubscriptionReset> admitted, const protocol::SubscriptionReset& body,
            Reply reply) {
  if (const auto* here = body.local_partitions()) {
    auto node = admit<Action::kNodeRequest>(admitted.session());
    if (!node) return reply.error(node.error());
    return reset_subscription_here(std::move(*node), field_text(body.topic()),
                                   field_text(body.name()), *body.to(),
                                   {here->begin(), here->end()}, then_done(std::move(reply)));
  }
  reset_subscription(std::move(admitted), *body.to(), body.partition(),
                     then_done(std::move(reply)));
}

void handle(Admitted<Action::kSubscriptionList> admitted, const protocol::SubscriptionList&,
            Reply reply) {
  list_subscriptions(
      std::move(admitted),
      then<SubscriptionsOfTopic>(std::move(reply), [](const SubscriptionsOfTopic& list,
                                                      Reply owed) {
        owed.body(protocol::Body::SubscriptionReply, [&](flatbuffers::FlatBufferBuilder& builder) {
          std::vector<flatbuffers::Offset<protocol::SubscriptionInfo>> infos;
          infos.reserve(list.records.size());
          for (const SubscriptionRecord& record : list.records)
            infos.push_back(make_info(builder, *list.topic, record));
          return protocol::CreateSubscriptionReplyDirect(builder, &infos, list.note.c_str());
        });
      }));
}

void handle(Admitted<Action::kSubscriptionDescribe> admitted,
            const protocol::SubscriptionDescribe& body, Reply reply) {
  const auto* here = body.local_partitions();
  if (here == nullptr) {
    return describe_subscription(std::move(admitted), then_describe_subscription(std::move(reply)));
  }
  auto node = admit<Action::kNodeRequest>(admitted.session());
  if (!node) return reply.error(node.error());
  std::vector<std::uint32_t> only(here->begin(), here->end());
  describe_subscription_here(
      std::move(*node),
      {.topic = body.topic()->str(),
       .name = body.name()->str(),
       .version = body.version(),
       .with_consumers = body.local_consumers()},
      then<Description>(std::move(reply),
                        [only = std::move(only)](const Description& from, Reply owed) {
                          send_description(*from, &only, std::move(owed));
                        }));
}

}  // namespace andyx::server
