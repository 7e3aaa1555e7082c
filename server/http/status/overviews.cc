// This node, who asks, and how many of what there are.
#include <algorithm>
#include <nlohmann/json.hpp>
#include <ranges>
#include <string>
#include <utility>
#include <vector>

#include "clients/text/show_text.h"
#include "protocol/base/blocked_reason.h"
#include "protocol/base/kafka_group_name.h"
#include "server/api/lagging.h"
#include "server/broker/group/group_positions.h"
#include "server/broker/loop/core_loop.h"
#include "server/broker/session/dead_letter_access.h"
#include "server/core/cluster/problem_kinds.h"
#include "server/http/admin_call.h"
#include "server/http/input.h"
#include "server/http/name_search.h"
#include "server/http/page.h"
#include "server/http/status/list_details.h"

namespace andyx::server::http {
namespace {

void show_version(const Asker&, Request, Respond respond) {
  respond(json(cli::json_line({{"version", ANDYX_VERSION}})));
}

void show_who_asks(const Asker& asker, Request, Respond respond) {
  const auto& identity = asker.session.identity();
  cli::Json grants = cli::Json::array();
  if (identity) {
    for (const Grant& grant : identity->spec.grants)
      grants.push_back({{"place", grant.place}, {"roles", roles_text(grant.roles)}});
  }
  respond(json(cli::json_line({{"user", identity ? cli::Json(identity->spec.name) : cli::Json()},
                               {"checked", asker.session.access().checks()},
                               {"grants", grants}})));
}

// Of what whoever asks gets to see, as this node knows it.
Result<Response> count(Session& session, const Request& request, const GroupsByTopic& groups) {
  const Access& access = session.access();
  const std::string_view what = request.place("what");
  std::size_t levels = 0, topics = 0, producers = 0, subscriptions = 0;
  const std::size_t depth = what == "tenants" ? 1 : what == "products" ? 2 : 3;
  for (const Scope& scope : session.image().scopes) {
    if (static_cast<std::size_t>(scope.where.level) == depth && access.shows(session, scope.where))
      ++levels;
  }
  for (const Topic& topic : session.image().topics) {
    if (!access.shows(session, topic)) continue;
    ++topics;
    producers += topic.producers.size();
    subscriptions += topic.subscriptions.size() + groups.of(topic.id).size();
  }
  const bool is_level = what == "tenants" || what == "products" || what == "components";
  if (!is_level && what != "topics" && what != "producers" && what != "subscriptions") {
    return problem(404, "not_found", "no count exists for '" + std::string(what) + "'",
                   "Use tenants, products, components, topics, producers or subscriptions.");
  }
  const std::size_t number = is_level              ? levels
                             : what == "topics"    ? topics
                             : what == "producers" ? producers
                                                   : subscriptions;
  cli::Json body{{"count", number}};
  if (what == "subscriptions" && groups.missing.any())
    body["note"] = missing_groups_note(groups.missing);
  return json(cli::json_line(body));
}

Result<SharedListing> list_topics_of_all(Session& session, const Request& request,
                                         const GroupsByTopic& groups) {
  Input query = Input::query(request);
  const Page page = Page::of(query);
  NameSearch search(query.text("match").value_or(""));
  auto listing = std::make_shared<Listing>();
  listing->details = query.flag("details").value_or(false);
  listing->order = TopicOrder::of(query);
  listing->limit = page.limit;
  listing->note = missing_groups_note(groups.missing);
  if (auto good = query.finish(); !good) return std::unexpected(good.error());
  const bool has_pages = listing->order.is_by_name();
  if (!has_pages && (!listing->details || !page.after.empty())) {
    return fail(ErrorCode::kBadArgument,
                "this sort order requires details=true, and cannot be combined with 'after'",
                "Add details=true, and use 'limit' or 'match' instead of 'after'.");
  }
  const auto after = TopicName::parse(page.after);
  if (!page.after.empty() && !after) return std::unexpected(after.error());
  const auto is_listed = [&](const Topic& topic) {
    return session.access().shows(session, topic) && search.finds(topic.name);
  };
  const auto& topics = session.image().topics;
  if (listing->details) {
    for (const Topic& topic : topics) listing->total += is_listed(topic) ? 1 : 0;
  }
  std::string last;
  for (auto at = after ? first_behind(topics, *after) : topics.begin(); at != topics.end(); ++at) {
    const Topic& topic = *at;
    if (!is_listed(topic)) continue;
    if (has_pages && listing->rows.size() == page.limit) {
      listing->next = std::move(last);
      break;
    }
    last = topic.name.path();
    ListedRow& row = listing->rows.emplace_back();
    row.json = {{"topic", topic.name.url()},
                {"partition_count", topic.partitions().size()},
                {"subscription_count", topic.subscriptions.size() + groups.of(topic.id).size()}};
    if (const auto source = dead_letter_source(session.image(), last))
      row.json["source_topic"] = "andyx://" + *source;
    if (listing->details) add_topic_details(row, session, topic);
  }
  return listing;
}

void lagging_json(Admitted<Action::kOverview> admitted, std::uint64_t limit,
                  Done<std::string> done) {
  auto gathered = [&loop = admitted.loop(), id = admitted.session().id(), limit,
                   done = std::move(done)](const Lagging& lagging) mutable {
    Session* const still = loop.find_session(id);
    if (still == nullptr) return;
    cli::Json list = cli::Json::array();
    for (const LaggingSubscription& one : lagging.subscriptions) {
      if (list.size() == limit) break;
      if (!still->access().shows(*still, *one.topic)) continue;
      list.push_back({{"topic", one.topic->name.url()},
                      {"subscription", one.name},
                      {"lag_messages", one.lag_messages},
                      {"lag_ms", one.lag_ms},
                      {"in_flight", one.in_flight},
                      {"blocked", one.blocked},
                      {"blocked_code", blocked_reason(one.blocked).code}});
    }
    cli::Json body{{"subscriptions", std::move(list)}, {"silent_nodes", lagging.silent}};
    for (const Problem& warning : lagging.problems) {
      if (warning.code == problems::kGroupsMissing.code) body["note"] = warning.summary;
    }
    done(cli::json_line(body));
  };
  lagging_everywhere(std::move(admitted), std::move(gathered));
}

void list_lagging(AdminCall& call) {
  Input query = Input::query(call.request);
  const std::uint64_t limit = query.number("limit", 1, kMostLagging).value_or(100);
  if (!call.failed(query.finish())) call.run(lagging_json, then_show(std::identity{}), limit);
}

using NameList = std::vector<std::string_view>;

// Lists the names that `names_of` returns for each topic that the session may see, in order.
// `groups` is null unless the rows are subscriptions with details.
template <typename NamesOf>
Result<SharedListing> list_all(const Session& session, Input query, const char* kind,
                               const GroupsByTopic* groups, NamesOf names_of) {
  const Page page = Page::of(query);
  NameSearch search(query.text("match").value_or(""));
  if (auto good = query.finish(); !good) return std::unexpected(good.error());
  const std::size_t slash = std::min(page.after.rfind('/'), page.after.size());
  const auto after = TopicName::parse(page.after.substr(0, slash));
  if (!page.after.empty() && !after) return std::unexpected(after.error());
  const std::string after_name = page.after.substr(std::min(slash + 1, page.after.size()));
  const auto& topics = session.image().topics;
  auto listing = std::make_shared<Listing>();
  listing->details = groups != nullptr;
  std::string last;
  for (auto at = after ? topics.lower_bound(*after) : topics.begin();
       at != topics.end() && listing->next.empty(); ++at) {
    const Topic& topic = *at;
    if (!session.access().shows(session, topic)) continue;
    const NameList all = names_of(topic);
    auto one = after && topic.name == *after
                   ? std::ranges::upper_bound(all, std::string_view(after_name))
                   : all.begin();
    for (; one != all.end(); ++one) {
      if (!search.finds(topic.name, *one)) continue;
      if (listing->rows.size() == page.limit) {
        listing->next = last;
        break;
      }
      last = topic.name.path() + '/' + std::string(*one);
      ListedRow& row = listing->rows.emplace_back();
      row.json = {{"topic", topic.name.url()}, {kind, *one}};
      if (groups != nullptr) add_subscription_details(row, topic, *one, *groups);
    }
  }
  return listing;
}

Result<SharedListing> list_producers_of_all(Session& session, const Request& request,
                                            const GroupsByTopic&) {
  return list_all(session, Input::query(request), "producer", nullptr, [](const Topic& topic) {
    NameList names;
    for (const ProducerRecord& producer : topic.producers) names.emplace_back(producer.name);
    return names;
  });
}

Result<SharedListing> list_subscriptions_of_all(Session& session, const Request& request,
                                                const GroupsByTopic& groups) {
  Input query = Input::query(request);
  const GroupsByTopic* details = query.flag("details").value_or(false) ? &groups : nullptr;
  auto listing =
      list_all(session, std::move(query), "subscription", details, [&groups](const Topic& topic) {
        NameList names;
        for (const SubscriptionRecord& record : topic.subscriptions)
          names.emplace_back(record.name);
        for (const auto& group : groups.of(topic.id)) names.emplace_back(group->name);
        std::ranges::sort(names);
        return names;
      });
  if (listing) (*listing)->note = missing_groups_note(groups.missing);
  return listing;
}

void respond_as_is(AdminCall& call, const Response& response) { call.respond(response); }

// Serves an overview of this node's metadata and of the Kafka groups.
template <auto show, auto respond>
void overview(AdminCall& call) {
  using Outcome = std::invoke_result_t<decltype(show), Session&, Request, GroupsByTopic>;
  const auto operation = [](Admitted<Action::kOverview> admitted, const Request* request,
                            Done<typename Outcome::value_type> done) {
    CoreLoop& loop = admitted.loop();
    // `done` keeps the call alive, and with it the request.
    loop.node().group_positions->recent(
        loop, [&loop, id = admitted.session().id(), request,
               done = std::move(done)](const KnownGroups& groups) mutable {
          if (Session* const still = loop.find_session(id)) done(show(*still, *request, *groups));
        });
  };
  call.run(
      +operation,
      [](AdminCall& same, const Outcome& shown) {
        if (!same.failed(shown)) respond(same, *shown);
      },
      &call.request);
}

}  // namespace

void add_overviews(std::vector<Route>& routes) {
  const std::string api = "/api/v3";
  routes.insert(
      routes.end(),
      {{"GET", api + "/node/version", show_version, "Get the server version", "", "", "version"},
       {"GET", api + "/node/users/role", show_who_asks,
        "Get the authenticated user and the user's permissions", "", "", "who"},
       {"GET", api + "/activities/producers",
        by_api<overview<list_producers_of_all, respond_with_producers>>,
        "List the named producers of all topics", "limit after match", "", "all_producers"},
       {"GET", api + "/activities/subscriptions",
        by_api<overview<list_subscriptions_of_all, respond_with_subscriptions>>,
        "List the subscriptions of all topics", "limit after match details", "",
        "all_subscriptions"},
       {"GET", api + "/activities/subscriptions/lagging", by_api<list_lagging>,
        "List the subscriptions that have lag, ordered by their oldest unacknowledged message",
        "limit", "", "lagging"},
       {"GET", api + "/activities/topics",
        by_api<overview<list_topics_of_all, respond_with_topics>>, "List the topics of all tenants",
        "limit after match details sort sort_order", "", "all_topics"},
       {"GET", api + "/activities/{what}/count", by_api<overview<count, respond_as_is>>,
        "Count the tenants, products, components, topics, producers or subscriptions", "", "",
        "count"}});
}

}  // namespace andyx::server::http
