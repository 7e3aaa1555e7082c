// What operators do to the cluster.
#include <charconv>
#include <string>
#include <utility>
#include <vector>

#include "clients/text/dead_letters.h"
#include "clients/text/show.h"
#include "clients/text/show_text.h"
#include "protocol/base/limits.h"
#include "server/http/input.h"
#include "server/http/routes.h"

namespace andyx::server::http {
namespace {

constexpr std::uint64_t kMostRedriven = 10'000;  // by one request

// Of a place in the path; nothing: it is no number.
std::optional<std::uint32_t> number_in(const Request& request, std::string_view place) {
  const std::string_view digits = request.place(place);
  std::uint32_t number = 0;
  const auto [end, error] = std::from_chars(digits.data(), digits.data() + digits.size(), number);
  if (error != std::errc{} || end != digits.data() + digits.size()) return std::nullopt;
  return number;
}

Response no_number(std::string_view what) {
  return problem({ErrorCode::kBadArgument, std::string(what) + " in the path is not valid"});
}

Response show_cluster_after(Caller& caller, const Status& done) {
  return done ? shown(caller.admin().cluster_status(), &cli::cluster_json) : problem(done.error());
}

Response change_node(Caller& caller, const Request& request) {
  const auto node = number_in(request, "node");
  if (!node || *node == 0) return no_number("the node id");
  Input body = Input::body(request);
  const auto draining = body.flag("draining");
  if (auto good = body.finish(); !good) return problem(good.error());
  if (!draining) return problem({ErrorCode::kBadArgument, "body field 'draining' is required"});
  return show_cluster_after(caller, caller.admin().node_drain(*node, *draining));
}

Response remove_node(Caller& caller, const Request& request) {
  const auto node = number_in(request, "node");
  if (!node || *node == 0) return no_number("the node id");
  return removed(caller.admin().node_remove(*node), ErrorCode::kUnknownNode);
}

Response advise_stop(Caller& caller, const Request& request) {
  const auto node = number_in(request, "node");
  if (!node || *node == 0) return no_number("the node id");
  const auto advice = caller.admin().safe_to_stop(*node);
  if (!advice) return problem(advice.error());
  return json(cli::json_line(
      {{"safe", advice->safe}, {"why", advice->why}, {"permanent", advice->permanent}}));
}

Response change_balancing(Caller& caller, const Request& request) {
  Input body = Input::body(request);
  const auto paused = body.flag("paused");
  if (auto good = body.finish(); !good) return problem(good.error());
  if (!paused) return problem({ErrorCode::kBadArgument, "body field 'paused' is required"});
  return show_cluster_after(caller, caller.admin().balance_pause(*paused));
}

Response move_partition(Caller& caller, const Request& request) {
  const auto partition = number_in(request, "index");
  if (!partition) return no_number("the partition number");
  Input body = Input::body(request);
  const auto to = body.number("to", 1, ~std::uint32_t{0});
  const auto from = body.number("from", 0, ~std::uint32_t{0});
  if (auto good = body.finish(); !good) return problem(good.error());
  if (!to)
    return problem(
        {ErrorCode::kBadArgument, "body field 'to' is required: the id of the destination node"});
  const std::string topic = level_path(request);
  const Status begun = caller.admin().partition_move(topic, *partition, static_cast<NodeId>(*to),
                                                     static_cast<NodeId>(from.value_or(0)));
  return begun ? shown(caller.admin().describe_topic(topic), &cli::topic_json)
               : problem(begun.error());
}

// Where they are, and from where on: their topic is read like any other.
Response show_dead_letters(Caller& caller, const Request& request) {
  const std::string topic = level_path(request);
  client::Admin admin = caller.admin();
  const auto letters = cli::find_dead(admin, topic);
  const bool none = !letters && letters.error().code == ErrorCode::kUnknownTopic;
  if (!letters && !none) return problem(letters.error());
  if (none) return json(cli::json_line({{"topic", nullptr}, {"waiting", 0}, {"next", ""}}));
  std::string next;
  for (const Offset first : letters->first)
    next += (next.empty() ? "" : ",") + std::to_string(first);
  return json(cli::json_line({{"topic", cli::topic_url(cli::dead_topic(topic))},
                              {"waiting", letters->waiting},
                              {"next", next}}));
}

Response send_back(Caller& caller, const Request& request) {
  Input body = Input::body(request);
  const auto subscription = body.text("subscription");
  const auto count = body.number("count", 1, kMostRedriven);
  if (auto good = body.finish(); !good) return problem(good.error());
  const std::string topic = level_path(request);
  if (auto there = caller.admin().describe_topic(topic); !there) return problem(there.error());
  const cli::Redriven done = cli::redrive(
      caller.client(),
      {.topic = topic, .subscription = subscription, .count = count.value_or(kMostRedriven)});
  if (!done.status && done.sent == 0) return problem(done.status.error());
  return json(cli::json_line(
      {{"redriven", done.sent}, {"note", done.status ? "" : done.status.error().message}}));
}

}  // namespace

void add_operations(std::vector<Route>& routes) {
  const std::string node = "/api/v3/clusters/nodes/{node}";
  const std::string dead_letters = below(kTopic, "/dead-letters");
  routes.insert(
      routes.end(),
      {{"PUT",
        node,
        {},
        by_client<change_node>,
        "Start or stop draining the node",
        "",
        "change_node",
        "cluster"},
       {"DELETE", node, {}, by_client<remove_node>, "Remove the node from the cluster permanently"},
       {"GET",
        node + "/stop-advice",
        {},
        by_client<advise_stop>,
        "Check whether it is safe to stop the node",
        "",
        "",
        "stop_advice"},
       {"PUT",
        "/api/v3/clusters/balancing",
        {},
        by_client<change_balancing>,
        "Pause or resume automatic balancing",
        "",
        "balancing",
        "cluster"},
       {"POST",
        below(kTopic, "/partitions/{index}/move"),
        {},
        by_client<move_partition>,
        "Move a replica to another node",
        "",
        "move",
        "topic"},
       {"GET",
        dead_letters,
        {},
        by_client<show_dead_letters>,
        "Get the number and location of the topic's dead letters",
        "",
        "",
        "dead_letters"},
       {"POST",
        dead_letters + "/redrive",
        {},
        by_client<send_back>,
        "Redrive dead letters to their source topic",
        "",
        "redrive",
        "redriven"}});
}

}  // namespace andyx::server::http
