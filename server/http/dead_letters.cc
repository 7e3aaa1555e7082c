// The dead letters of a topic.
#include "clients/text/dead_letters.h"

#include <string>
#include <vector>

#include "clients/text/show_text.h"
#include "server/http/input.h"
#include "server/http/routes.h"

namespace andyx::server::http {
namespace {

constexpr std::uint64_t kMostRedriven = 10'000;  // by one request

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

void add_dead_letters(std::vector<Route>& routes) {
  const std::string dead_letters = below(kTopic, "/dead-letters");
  routes.insert(
      routes.end(),
      {{"GET", dead_letters, by_client<show_dead_letters>,
        "Get the number and location of the topic's dead letters", "", "", "dead_letters"},
       {"POST", dead_letters + "/redrive", by_client<send_back>,
        "Redrive dead letters to their source topic", "", "redrive", "redriven"}});
}

}  // namespace andyx::server::http
