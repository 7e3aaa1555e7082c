// Topics, their named producers and subscriptions.
#include <string>
#include <utility>
#include <vector>

#include "clients/text/show.h"
#include "clients/text/start_check.h"
#include "protocol/base/limits.h"
#include "server/http/input.h"
#include "server/http/page.h"
#include "server/http/routes.h"

namespace andyx::server::http {
namespace {

using client::SubscriptionInfo;
using client::TopicInfo;

// ---- Topics ----

Response list_topics(Caller& caller, const Request& request) {
  Input query = Input::query(request);
  const Page page = Page::of(query);
  if (auto good = query.finish(); !good) return problem(good.error());
  const std::string component = level_path(request);
  // The default component is created with its first topic. Until then, its list is empty.
  if (auto there = caller.admin().scopes().describe(component);
      !there &&
      (there.error().code != ErrorCode::kUnknownScope || component != "default/default/default"))
    return problem(there.error());
  auto topics = caller.admin().list_topics(component + "/");
  if (!topics) return problem(topics.error());
  const std::string next = page.cut(*topics, [](const TopicInfo& topic) { return topic.topic; });
  return json(with_next(cli::topics_json(*topics), next));
}

Response describe_topic(Caller& caller, const Request& request) {
  return shown(caller.admin().describe_topic(level_path(request)), &cli::topic_json);
}

// Makes it, or makes it so: more partitions, another number of copies.
Response put_topic(Caller& caller, const Request& request) {
  Input body = Input::body(request);
  const auto partitions = body.number("partitions", 1, limits::kMaxPartitionsPerTopic);
  const auto copies = body.number("replication_factor", 1, limits::kMaxReplicationFactor);
  const bool async = body.flag("async").value_or(false);
  if (auto good = body.finish(); !good) return problem(good.error());
  const std::string topic = level_path(request);
  const auto made = caller.admin().create_topic(
      topic, {.partitions = static_cast<std::uint32_t>(partitions.value_or(1)),
              .replication_factor = static_cast<std::uint32_t>(copies.value_or(0)),
              .async = async});
  if (made || made.error().code != ErrorCode::kTopicExists)
    return shown(made, &cli::topic_json, 201);
  if (!partitions && !copies) return describe_topic(caller, request);
  const auto changed = caller.admin().alter_topic(
      topic,
      client::TopicChange{.partitions = static_cast<std::uint32_t>(partitions.value_or(0)),
                          .replication_factor = static_cast<std::uint32_t>(copies.value_or(0))});
  return shown(changed, &cli::topic_json);
}

Response delete_topic(Caller& caller, const Request& request) {
  return removed(caller.admin().delete_topic(level_path(request)), ErrorCode::kUnknownTopic);
}

Response purge_topic(Caller& caller, const Request& request) {
  Input body = Input::body(request);
  const client::Start before = body.start("before").value_or(client::Start::latest());
  const auto partition = body.number("partition", 0, limits::kMaxPartitionsPerTopic);
  if (auto good = body.finish(); !good) return problem(good.error());
  const auto purged = caller.admin().purge_topic(
      level_path(request), before, partition ? static_cast<std::int32_t>(*partition) : -1);
  return purged ? describe_topic(caller, request) : problem(purged.error());
}

// ---- Producers ----

Response list_producers(Caller& caller, const Request& request) {
  Input query = Input::query(request);
  const Page page = Page::of(query);
  if (auto good = query.finish(); !good) return problem(good.error());
  auto producers = caller.admin().list_producers(level_path(request));
  if (!producers) return problem(producers.error());
  const std::string next = page.cut(*producers, [](const auto& producer) { return producer.name; });
  return json(with_next(cli::producers_json(*producers), next));
}

Response put_producer(Caller& caller, const Request& request) {
  Input body = Input::body(request);
  const auto instance = body.choice("instance", tools::instance_choices());
  if (auto good = body.finish(); !good) return problem(good.error());
  return shown(
      caller.admin().create_producer(level_path(request), name_in(request, "producer"),
                                     instance.value_or(client::ProducerInstance::kMultiple)),
      &cli::producer_json);
}

Response delete_producer(Caller& caller, const Request& request) {
  return removed(caller.admin().delete_producer(level_path(request), name_in(request, "producer")),
                 ErrorCode::kUnknownProducer);
}

// ---- Subscriptions ----

Response list_subscriptions(Caller& caller, const Request& request) {
  Input query = Input::query(request);
  const Page page = Page::of(query);
  if (auto good = query.finish(); !good) return problem(good.error());
  auto subscriptions = caller.admin().list_subscriptions(level_path(request));
  if (!subscriptions) return problem(subscriptions.error());
  const std::string next =
      page.cut(*subscriptions, [](const SubscriptionInfo& one) { return one.name; });
  for (SubscriptionInfo& one : *subscriptions) {  // their lag is known to the mains
    if (auto described = caller.admin().describe_subscription(one.topic, one.name))
      one = std::move(*described);
  }
  return json(with_next(cli::subscriptions_json(*subscriptions), next));
}

Response describe_subscription(Caller& caller, const Request& request) {
  return shown(
      caller.admin().describe_subscription(level_path(request), name_in(request, "subscription")),
      &cli::subscription_json);
}

// Once more: it is as it was, where that is what is asked for.
Response put_subscription(Caller& caller, const Request& request) {
  Input body = Input::body(request);
  const auto type = body.choice("type", tools::type_choices());
  const auto mode = body.choice("mode", tools::mode_choices());
  const auto from = body.start("from");
  const auto key_ordered = body.flag("key_ordered");
  if (auto good = body.finish(); !good) return problem(good.error());
  const std::string topic = level_path(request), name = name_in(request, "subscription");
  if (from) {
    if (auto there = cli::check_start(caller.admin(), topic, *from); !there)
      return problem(there.error());
  }
  const auto made = caller.admin().create_subscription(
      topic, name,
      {.type = type.value_or(client::SubscriptionType::kUnique),
       .mode = mode.value_or(client::SubscriptionMode::kResilient),
       .start = from.value_or(client::Start::latest()),
       .key_ordered = key_ordered.value_or(false)});
  const bool is_there = !made && (made.error().code == ErrorCode::kSubscriptionExists ||
                                  made.error().code == ErrorCode::kSubscriptionConflict);
  if (!made && !is_there) return problem(made.error());
  const auto now = caller.admin().describe_subscription(topic, name);
  if (now && is_there &&
      (type.value_or(now->type) != now->type || mode.value_or(now->mode) != now->mode ||
       key_ordered.value_or(now->key_ordered) != now->key_ordered))
    return problem(made.error());
  return shown(now, &cli::subscription_json, is_there ? 200 : 201);
}

Response delete_subscription(Caller& caller, const Request& request) {
  return removed(
      caller.admin().delete_subscription(level_path(request), name_in(request, "subscription")),
      ErrorCode::kUnknownSubscription);
}

Response reset_subscription(Caller& caller, const Request& request) {
  Input body = Input::body(request);
  const auto to = body.start("to");
  const auto partition = body.number("partition", 0, limits::kMaxPartitionsPerTopic);
  if (auto good = body.finish(); !good) return problem(good.error());
  if (!to)
    return problem({ErrorCode::kBadArgument,
                    "body field 'to' is required: earliest, latest, offset:N or a time"});
  const std::string topic = level_path(request);
  const auto only =
      partition ? std::optional(static_cast<std::uint32_t>(*partition)) : std::nullopt;
  if (auto there = cli::check_start(caller.admin(), topic, *to, only); !there)
    return problem(there.error());
  const auto reset = caller.admin().reset_subscription(
      topic, name_in(request, "subscription"), *to, only ? static_cast<std::int32_t>(*only) : -1);
  return reset ? describe_subscription(caller, request) : problem(reset.error());
}

}  // namespace

void add_topics(std::vector<Route>& routes) {
  const std::string topics = below(kComponent, "/topics"), topic(kTopic);
  const std::string producers = topic + "/producers", producer = producers + "/{producer}";
  const std::string subscriptions = topic + "/subscriptions",
                    subscription = subscriptions + "/{subscription}";
  routes.insert(
      routes.end(),
      {{"GET", topics, {}, by_client<list_topics>, "List topics", "limit after", "", "topics"},
       {"GET", topic, {}, by_client<describe_topic>, "Describe the topic", "", "", "topic"},
       {"PUT",
        topic,
        {},
        by_client<put_topic>,
        "Create the topic, or change its partition count or replication factor",
        "",
        "new_topic",
        "topic"},
       {"POST", topic, {}, by_client<put_topic>, "Same as PUT", "", "new_topic", "topic"},
       {"DELETE", topic, {}, by_client<delete_topic>, "Delete the topic and its messages"},
       {"POST",
        topic + "/purge",
        {},
        by_client<purge_topic>,
        "Delete messages but keep the topic",
        "",
        "purge",
        "topic"},
       {"GET",
        producers,
        {},
        by_client<list_producers>,
        "List named producers",
        "limit after",
        "",
        "producers"},
       {"PUT",
        producer,
        {},
        by_client<put_producer>,
        "Create a named producer",
        "",
        "new_producer",
        "producer"},
       {"POST",
        producer,
        {},
        by_client<put_producer>,
        "Same as PUT",
        "",
        "new_producer",
        "producer"},
       {"DELETE",
        producer,
        {},
        by_client<delete_producer>,
        "Delete the named producer and disconnect its instances"},
       {"GET",
        subscriptions,
        {},
        by_client<list_subscriptions>,
        "List subscriptions",
        "limit after",
        "",
        "subscriptions"},
       {"GET",
        subscription,
        {},
        by_client<describe_subscription>,
        "Describe the subscription, including its position, lag and consumers",
        "",
        "",
        "subscription"},
       {"PUT",
        subscription,
        {},
        by_client<put_subscription>,
        "Create the subscription",
        "",
        "new_subscription",
        "subscription"},
       {"POST",
        subscription,
        {},
        by_client<put_subscription>,
        "Same as PUT",
        "",
        "new_subscription",
        "subscription"},
       {"DELETE", subscription, {}, by_client<delete_subscription>, "Delete the subscription"},
       {"POST",
        subscription + "/reset",
        {},
        by_client<reset_subscription>,
        "Reset the subscription to another position",
        "",
        "reset",
        "subscription"}});
}

}  // namespace andyx::server::http
