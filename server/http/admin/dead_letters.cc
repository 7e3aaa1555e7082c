// The dead letters of a topic.
#include "clients/text/dead_letters.h"

#include <string>
#include <vector>

#include "clients/text/show_text.h"
#include "server/api/dead_letters.h"
#include "server/http/admin_call.h"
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

// Returns nothing if the field is missing.
Result<std::optional<std::vector<client::DeadLetterId>>> ids_in(Input& body) {
  if (!body.has("ids")) return std::nullopt;
  std::vector<client::DeadLetterId> ids;
  for (const std::string& text : body.texts("ids")) {
    const auto id = cli::parse_dead_letter_id(text);
    if (!id) return std::unexpected(id.error());
    ids.push_back(*id);
  }
  return ids;
}

// An error after some progress is only a note, so that the client learns the count.
Response handled(const char* name, std::uint64_t count, const Status& status,
                 const cli::Json& more = cli::Json::object()) {
  if (!status && count == 0) return problem(status.error());
  cli::Json fields{{name, count}, {"note", status ? "" : status.error().message}};
  fields.update(more);
  return json(cli::json_line(fields));
}

Response send_back(Caller& caller, const Request& request) {
  Input body = Input::body(request);
  const auto ids = ids_in(body);
  if (!ids) return problem(ids.error());
  const cli::Redrive wanted{
      .topic = level_path(request),
      .subscription = body.text("subscription"),
      .count = body.number("count", 1, kMostRedriven).value_or(kMostRedriven),
      .ids = *ids,
      .only_failed_subscription = body.flag("only_failed_subscription").value_or(false)};
  if (auto good = body.finish(); !good) return problem(good.error());
  if (auto there = caller.admin().describe_topic(wanted.topic); !there)
    return problem(there.error());
  cli::Json more = cli::Json::object();
  if (wanted.only_failed_subscription) {
    std::string missing;
    const auto groups = cli::kafka_groups_of(caller.admin(), wanted.topic, missing);
    if (!groups) return problem(groups.error());
    more["kafka_groups"] = *groups;
    if (!missing.empty()) more["kafka_groups_note"] = missing;
  }
  const cli::Redriven done = cli::redrive(caller.client(), wanted);
  return handled("redriven", done.sent, done.status, more);
}

void get_waiting_offsets(AdminCall& call) {
  Input query = Input::query(call.request);
  const DeadLetterRequest wanted{
      .partition = static_cast<std::uint32_t>(
          query.number("partition", 0, limits::kMaxPartitionsPerTopic).value_or(0)),
      .offsets = {query.number("first", 0, kNoOffset / 2).value_or(0),
                  query.number("last", 0, kNoOffset / 2).value_or(kNoOffset / 2)},
      .action = protocol::DeadLetterAction::list};
  if (call.failed(query.finish())) return;
  const auto text = [](const DeadLettersResolved& found) {
    cli::Json ranges = cli::Json::array();
    for (const OffsetRange& range : found.offsets)
      ranges.push_back({{"first", range.first}, {"last", range.last}});
    return cli::json_line(
        {{"waiting", ranges}, {"next", found.next ? cli::Json(*found.next) : cli::Json()}});
  };
  call.run(resolve_dead_letters, then_show(text), wanted);
}

Response discard(Caller& caller, const Request& request) {
  Input body = Input::body(request);
  const auto ids = ids_in(body);
  if (!ids) return problem(ids.error());
  if (auto good = body.finish(); !good) return problem(good.error());
  if (!*ids) return problem({ErrorCode::kBadArgument, "body field 'ids' is required"});
  const auto done = caller.client().dead_letters(level_path(request)).discard(**ids);
  return handled("discarded", done.count, done.status);
}

}  // namespace

void add_dead_letters(std::vector<Route>& routes) {
  const std::string dead_letters = below(kTopic, "/dead-letters");
  routes.insert(
      routes.end(),
      {{"GET", dead_letters, by_client<show_dead_letters>,
        "Get the number and location of the topic's dead letters", "", "", "dead_letters"},
       {"GET", dead_letters + "/waiting", by_api<get_waiting_offsets>,
        "List the offsets of the dead letters that have not been handled",
        "dead_partition first last", "", "waiting_dead_letters"},
       {"POST", dead_letters + "/redrive", by_client<send_back>,
        "Redrive dead letters to their source topic", "", "redrive", "redriven"},
       {"POST", dead_letters + "/discard", by_client<discard>,
        "Mark dead letters as handled without redriving them", "", "discard", "discarded"}});
}

}  // namespace andyx::server::http
