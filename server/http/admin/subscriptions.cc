// The administration of subscriptions. Their messages are in subscribed.cc.
#include "server/api/subscriptions.h"

#include <limits>
#include <string>
#include <vector>

#include "clients/text/show.h"
#include "clients/text/start_check.h"
#include "protocol/base/limits.h"
#include "protocol/base/unconfirmed_acks.h"
#include "protocol/net/loop.h"
#include "server/api/topics.h"
#include "server/broker/subscription/subscription_start.h"
#include "server/core/metadata/subscription_rules.h"
#include "server/http/admin_call.h"
#include "server/http/input.h"
#include "server/http/page.h"
#include "server/http/status/problems.h"

namespace andyx::server::http {
namespace {

using client::SubscriptionInfo;
using Described = std::shared_ptr<const SubscriptionDescription>;

cli::Json subscription_text(const Described& subscription) {
  return cli::subscription_json(client_value(client::subscription_info, *subscription));
}

// Describes the subscriptions from `index` on, because their lag is known to the mains.
void describe_each(AdminCall& call, const std::shared_ptr<std::vector<SubscriptionInfo>>& infos,
                   std::size_t index, const std::string& next, const std::string& note) {
  if (index == infos->size()) {
    cli::Json body = cli::subscriptions_json(*infos);
    if (!note.empty()) body["note"] = note;
    return call.respond(json(with_next(std::move(body), next)));
  }
  call.name = (*infos)[index].name;
  call.run(server::describe_subscription, [=](AdminCall& same, const Result<Described>& one) {
    if (one) (*infos)[index] = client_value(client::subscription_info, **one);
    describe_each(same, infos, index + 1, next, note);
  });
}

void list_subscriptions(AdminCall& call) {
  Input query = Input::query(call.request);
  const Page page = Page::of(query);
  if (call.failed(query.finish())) return;
  call.run(server::list_subscriptions, [page](AdminCall& same, const auto& list) {
    if (same.failed(list)) return;
    const auto infos = std::make_shared<std::vector<SubscriptionInfo>>();
    for (const SubscriptionRecord& record : list->records)
      infos->push_back(client_value(client::subscription_info, *list->topic, record));
    const std::string next = page.cut(*infos, [](const SubscriptionInfo& one) { return one.name; });
    describe_each(same, infos, 0, next, list->note);
  });
}

void describe_subscription(AdminCall& call) {
  call.run(server::describe_subscription, [](AdminCall& same, const Result<Described>& found) {
    if (!same.failed(found))
      respond_with_problems(same, subscription_text(*found), (*found)->topic->name.path(),
                            same.name);
  });
}

// Continues with `next`, unless `start` is an offset beyond the end of the topic.
template <typename Next>
void check_start(AdminCall& call, client::Start start, std::optional<std::uint32_t> partition,
                 Next next) {
  if (start.kind != client::Start::Kind::kOffset) return next(call);
  call.run(describe_topic, [=](AdminCall& same, const Result<TopicDescription>& topic) {
    if (!same.failed(topic) &&
        !same.failed(cli::check_start(client_value(client::topic_info, *topic), start, partition)))
      next(same);
  });
}

// Reads the properties that a body specifies.
SubscriptionAlteration properties_in(Input& body) {
  const auto type = body.choice("type", tools::type_choices());
  const auto mode = body.choice("mode", tools::mode_choices());
  const auto key_ordered = body.flag("key_ordered");
  const auto dead_letter_expired = body.flag("dead_letter_expired");
  const auto where = body.text("where");
  const auto key = body.text("key");
  const auto setting = [&body](const char* name, std::uint64_t max) {
    const auto value = body.number(name, 0, max);
    return value ? static_cast<std::int64_t>(*value) : -1;
  };
  const bool queue = type == client::SubscriptionType::kQueue;
  const auto default_mode =
      queue ? client::SubscriptionMode::kNonresilient : client::SubscriptionMode::kResilient;
  return {
      .set_type = type.has_value(),
      .type = queue ? protocol::SubscriptionType::shared
                    : static_cast<protocol::SubscriptionType>(
                          type.value_or(client::SubscriptionType::kUnique)),
      .queue = queue,
      .set_mode = mode.has_value(),
      .mode = static_cast<protocol::SubscriptionMode>(mode.value_or(default_mode)),
      .set_key_ordered = key_ordered.has_value(),
      .key_ordered = key_ordered.value_or(false),
      .delivery = {
          .ack_timeout_ms = setting("ack_timeout_ms", limits::kMaxAckTimeoutMs),
          .backoff_ms = setting("backoff_ms", limits::kMaxRedeliveryDelayMs),
          .max_backoff_ms = setting("max_backoff_ms", limits::kMaxRedeliveryDelayMs),
          .max_deliveries = setting("max_deliveries", std::numeric_limits<std::uint32_t>::max()),
          .delete_after_idle_ms = setting("delete_after_idle_ms", limits::kMaxSubscriptionIdleMs),
          .set_filter_where = where.has_value(),
          .set_filter_key = key.has_value(),
          .filter_where = where.value_or(""),
          .filter_key = key.value_or(""),
          .max_unconfirmed_acks = setting("max_unconfirmed_acks", limits::kMaxUnconfirmedAcks),
          .max_rate = setting("max_rate", kMaxDeliveryRate),
          .max_age_ms = setting("max_age_ms", limits::kMaxRetentionMs),
          .dead_letter_expired = dead_letter_expired ? std::int64_t{*dead_letter_expired} : -1}};
}

// Returns whether `existing` has every property that is specified. A queue counts as shared.
bool has_properties(const SubscriptionRecord& existing, const SubscriptionAlteration& wanted) {
  return (!wanted.set_type || wanted.type == existing.type) &&
         (!wanted.queue || existing.delivery.queue) &&
         (!wanted.set_mode || wanted.mode == existing.mode) &&
         (!wanted.set_key_ordered || wanted.key_ordered == existing.key_ordered) &&
         changed_policy(existing.delivery, wanted.delivery).value_or(DeliveryPolicy{}) ==
             existing.delivery;
}

// Once more: it is as it was, where that is what is asked for.
void put_subscription(AdminCall& call) {
  Input body = Input::body(call.request);
  const SubscriptionAlteration wanted = properties_in(body);
  const auto from = body.start("from").value_or(client::Start::latest());
  if (call.failed(body.finish())) return;
  const auto start = client::start_of(from);
  const auto spec =
      subscription_spec(call.name, wanted.type, wanted.mode, &start, wanted.key_ordered);
  if (call.failed(spec)) return;
  const auto created = [wanted](AdminCall& same, const Result<Described>& made) {
    if (made || (made.error().code != ErrorCode::kSubscriptionExists &&
                 made.error().code != ErrorCode::kSubscriptionConflict))
      return then_show(subscription_text, 201)(same, made);
    Error conflict = made.error();
    conflict.specific_remedy =
        "Omit the fields that differ, or change the subscription with PATCH.";
    same.run(server::describe_subscription, [=](AdminCall& again, const Result<Described>& now) {
      if (again.failed(now)) return;
      again.respond(has_properties(*(*now)->record, wanted) ? json(subscription_text(*now))
                                                            : problem(conflict));
    });
  };
  check_start(call, from, std::nullopt, [=](AdminCall& same) {
    same.run(create_subscription, created, *spec, wanted.queue, wanted.delivery);
  });
}

void patch_subscription(AdminCall& call) {
  Input body = Input::body(call.request);
  const SubscriptionAlteration change = properties_in(body);
  if (!call.failed(body.finish()))
    call.run(alter_subscription, then_show(subscription_text), change);
}

void set_pause_end(AdminCall& call, const Input& body, TimeUs until_us) {
  SubscriptionAlteration change{};
  change.delivery.paused_until_us = until_us;
  if (!call.failed(body.finish()))
    call.run(alter_subscription, then_show(subscription_text), change);
}

void pause_subscription(AdminCall& call) {
  Input body = Input::body(call.request);
  const auto for_ms = body.number("for_ms", 1, limits::kMaxRetentionMs);
  set_pause_end(
      call, body,
      for_ms ? net::wall_time_us() + static_cast<TimeUs>(*for_ms) * 1'000 : kUntilResumed);
}

void resume_subscription(AdminCall& call) { set_pause_end(call, Input::body(call.request), 0); }

void delete_subscription(AdminCall& call) {
  call.run(server::delete_subscription, then_removed(ErrorCode::kUnknownSubscription));
}

void reset_subscription(AdminCall& call) {
  Input body = Input::body(call.request);
  const auto to = body.start("to");
  const auto partition = body.number("partition", 0, limits::kMaxPartitionsPerTopic);
  if (call.failed(body.finish())) return;
  if (!to)
    return call.respond(
        problem({ErrorCode::kBadArgument,
                 "body field 'to' is required: earliest, latest, offset:N or a time"}));
  const auto only =
      partition ? std::optional(static_cast<std::uint32_t>(*partition)) : std::nullopt;
  check_start(call, *to, only, [=](AdminCall& same) {
    same.run(server::reset_subscription, then_continue(describe_subscription),
             client::start_of(*to), only ? static_cast<std::int32_t>(*only) : -1);
  });
}

}  // namespace

void add_subscriptions(std::vector<Route>& routes) {
  const std::string subscriptions = below(kTopic, "/subscriptions"),
                    subscription = subscriptions + "/{subscription}";
  routes.insert(routes.end(),
                {{"GET", subscriptions, by_api<list_subscriptions>, "List subscriptions",
                  "limit after", "", "subscriptions"},
                 {"GET", subscription, by_api<describe_subscription>,
                  "Describe the subscription, including its position, lag and consumers", "", "",
                  "subscription"},
                 {"PUT", subscription, by_api<put_subscription>, "Create the subscription", "",
                  "new_subscription", "subscription"},
                 {"POST", subscription, by_api<put_subscription>, "Same as PUT", "",
                  "new_subscription", "subscription"},
                 {"PATCH", subscription, by_api<patch_subscription>,
                  "Change the type, mode, filter or delivery settings, and keep the position", "",
                  "change_subscription", "subscription"},
                 {"DELETE", subscription, by_api<delete_subscription>, "Delete the subscription"},
                 {"POST", subscription + "/pause", by_api<pause_subscription>,
                  "Stop the deliveries of the subscription", "", "pause", "subscription"},
                 {"POST", subscription + "/resume", by_api<resume_subscription>,
                  "Continue the deliveries of the subscription", "", "", "subscription"},
                 {"POST", subscription + "/reset", by_api<reset_subscription>,
                  "Reset the subscription to another position", "", "reset", "subscription"}});
}

}  // namespace andyx::server::http
