// Messages of a subscription by HTTP: some are taken, then each is answered.
#include <algorithm>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "clients/text/show_text.h"
#include "protocol/base/expiry_header.h"
#include "protocol/base/limits.h"
#include "protocol/base/try.h"
#include "server/broker/loop/mains.h"
#include "server/broker/loop/node.h"
#include "server/http/input.h"
#include "server/http/messages/publish.h"
#include "server/http/messages/taken_messages.h"
#include "server/http/routes.h"

namespace andyx::server::http {
namespace {

constexpr std::uint64_t kLeaseMs = 30'000;
constexpr std::uint64_t kLeastWaitMs = 200;  // what is there needs a moment to come
constexpr std::uint64_t kMostAhead = 100;    // messages that a consumer holds for the next request

void take(const std::shared_ptr<Caller>& caller, const Request& request, Respond respond) {
  Input query = Input::query(request);
  const auto count = static_cast<std::uint32_t>(query.number("count", 1, 1'000).value_or(10));
  const auto wait_ms = static_cast<std::uint32_t>(
      std::max(kLeastWaitMs, query.number("wait_ms", 0, kMostWaitMs).value_or(0)));
  const auto lease_ms = query.number("lease_ms", 1'000, limits::kMaxAckTimeoutMs);
  if (auto good = query.finish(); !good) return respond(problem(good.error()));
  if (auto good = Input::body(request).finish(); !good) return respond(problem(good.error()));
  const std::string topic = level_path(request), name = name_in(request, "subscription");
  const auto taken = caller->taken(topic, name);
  if (!taken) {
    return respond(
        problem({ErrorCode::kOverloaded,
                 "too many subscriptions are being consumed over HTTP at the same time"}));
  }
  if (!taken->is_open()) {
    if (caller->workers().memory.limits_new_consumers())
      return respond(problem({ErrorCode::kOverloaded, "the node is short of memory"}));
    const auto known = caller->admin().describe_subscription(topic, name);
    if (!known) return respond(problem(known.error()));
    const bool inherits_lease = known->delivery.ack_timeout_ms.value_or(0) > 0;
    client::ConsumerOptions options{
        .topic = topic,
        .subscription = name,
        .create = false,
        .ack_timeout_ms =
            static_cast<std::uint32_t>(lease_ms.value_or(inherits_lease ? 0 : kLeaseMs)),
        .credit_bytes = kMaxResponseBytes,
        .credit_messages = kMostAhead,
        // The response to an acknowledgement promises that it is durable, so nothing is gained.
        .max_unconfirmed_acks = 0};
    taken->open(caller->client(), std::move(options));
  }
  taken->take(count, wait_ms, std::move(respond));
}

// Returns kNotInSync if one of the messages is on a partition that cannot confirm anything now.
Status check_confirmable(const Image& image, const std::string& path,
                         const std::vector<TakenMessages::Answer>& answers) {
  const auto topic = image.topic_named(path);
  if (!topic) return {};
  for (const TakenMessages::Answer& one : answers) {
    if (one.kind == client::AnswerKind::kExtend) continue;
    if (Status enough = check_min_in_sync(**topic, one.id.partition); !enough) return enough;
  }
  return {};
}

// Returns the text of the array "produce", or an empty view if the body has none.
Result<std::string_view> find_outputs(std::string_view body) {
  const char *begin = nullptr, *end = nullptr;
  bool is_produce = false;
  if (body.empty()) return {};
  ANDYX_TRY(parse_json(body, JsonFormat::kOneValue, [&](const JsonEvent& event) -> Status {
    if (event.depth != 1 || end != nullptr) return {};
    if (event.kind == JsonEvent::Kind::kName)
      is_produce = event.string.text() == "produce";
    else if (is_produce && event.kind == JsonEvent::Kind::kArray)
      begin = event.token.data();
    else if (begin != nullptr)
      end = event.token.data() + 1;
    return {};
  }));
  return std::string_view(begin, end);
}

// Applies the answers. If there are outputs, the first answer is their acknowledgement.
Result<TakenMessages::Settled> settle(TakenMessages& taken,
                                      std::vector<TakenMessages::Answer> answers,
                                      std::string_view reason, const MessageList& messages,
                                      const std::vector<std::string>& topics) {
  if (messages.count() == 0) return taken.answer(answers, reason);
  const MessageList::Unpacked unpacked = messages.unpack();
  std::vector<client::Output> outputs(topics.size());
  for (std::size_t i = 0; i < outputs.size(); ++i) outputs[i] = {topics[i], unpacked.messages[i]};
  auto first = taken.acknowledge(answers.front().id, outputs);
  answers.erase(answers.begin());
  if (!first || answers.empty()) return first;
  const auto rest = taken.answer(answers, reason);
  ANDYX_TRY(rest);
  return TakenMessages::Settled{first->confirmed + rest->confirmed, first->late + rest->late};
}

Response answer_taken(Caller& caller, const Request& request) {
  const auto produce = find_outputs(request.body);
  if (!produce) return problem(produce.error());
  if (request.body.size() - produce->size() > kMostAdminBytes) {
    return problem(413, "body_too_large",
                   "without produce, the body exceeds the limit of " +
                       std::to_string(kMostAdminBytes) + " bytes",
                   "Split the ids into several requests.");
  }
  if (!produce->empty()) {
    if (auto good = check_throttled_body(caller, request); !good) return problem(good.error());
    if (auto good = caller.workers().node.clock.check_undisputed(); !good)
      return problem(good.error());
  }
  // They are packed here, and copied into batches by the consumer.
  const auto memory = caller.workers().memory.charge_request(2 * produce->size());
  MessageList::Extras extras{.needs_topics = true};
  const Status timed = caller.workers().node.clock.check_confirmed();  // before the clock is read
  const auto outputs = MessageList::from_json(*produce, JsonFormat::kOneValue, &extras);
  if (!outputs) return problem(outputs.error());
  if (!timed) {
    const Status good = outputs->for_each([&](std::size_t, const client::OutMessage& message) {
      const bool expires = std::ranges::any_of(
          message.headers, [](const auto& header) { return header.name == kExpiresHeader; });
      return message.deliver_at_us != 0 || expires ? timed : Status{};
    });
    if (!good) return problem(good.error());
  }
  Request rest;
  rest.body = request.body;
  if (!produce->empty())
    rest.body.replace(produce->data() - request.body.data(), produce->size(), "null");
  Input body = Input::body(rest);
  if (body.has("produce"))
    return problem({ErrorCode::kBadArgument, "body field 'produce' must be an array of messages"});
  const auto delay_ms = body.number("delay_ms", 0, limits::kMaxRedeliveryDelayMs).value_or(0);
  const std::string reason = body.text("reason").value_or("");
  const std::pair<const char*, client::AnswerKind> kinds[] = {
      {"acknowledge", client::AnswerKind::kAcknowledge},
      {"skip", client::AnswerKind::kSkip},
      {"return", client::AnswerKind::kUnacknowledge},
      {"extend", client::AnswerKind::kExtend},
      {"dead_letter", client::AnswerKind::kDeadLetter}};
  std::vector<TakenMessages::Answer> answers;
  for (const auto& [name, kind] : kinds) {
    for (const std::string& id : body.texts(name)) {
      const auto known = TakenMessages::Id::parse(id);
      if (!known) {
        return problem({.code = ErrorCode::kBadArgument,
                        .message = std::string(name) + ": '" + id.substr(0, 100) +
                                   "' is not a valid message id",
                        .specific_remedy = "Use the \"id\" that take returned with the message."});
      }
      const bool again = kind == client::AnswerKind::kUnacknowledge;
      answers.push_back({kind, *known, static_cast<std::uint32_t>(again ? delay_ms : 0)});
    }
  }
  if (auto good = body.finish(); !good) return problem(good.error());
  if (outputs->count() > 0 && body.texts("acknowledge").size() != 1) {
    return problem({.code = ErrorCode::kBadArgument,
                    .message = "body field 'produce' requires exactly one id in 'acknowledge'",
                    .specific_remedy = "Send one request for each message that has outputs."});
  }
  const auto taken = caller.taken(level_path(request), name_in(request, "subscription"));
  const Status confirmable =
      check_confirmable(*caller.workers().node.controller->image(), level_path(request), answers);
  if (!confirmable) {
    if (taken) taken->extend_leases(answers);  // so that the caller can repeat the request
    return problem(confirmable.error());
  }
  const auto settled = taken ? settle(*taken, std::move(answers), reason, *outputs, extras.topics)
                             : fail(ErrorCode::kShuttingDown, "the node is shutting down");
  if (!settled) return problem(settled.error());
  return json(cli::json_line({{"confirmed", settled->confirmed}, {"late", settled->late}}));
}

}  // namespace

void add_subscribed(std::vector<Route>& routes) {
  const std::string subscription = below(kTopic, "/subscriptions/{subscription}");
  routes.insert(
      routes.end(),
      {{"POST", subscription + "/take", by_async_client<take>,
        "Receive messages, which you must acknowledge within lease_ms", "count wait_ms lease_ms",
        "", "taken"},
       {"POST", subscription + "/answers", by_client<answer_taken>,
        "Acknowledge, skip, return or dead-letter received messages, or extend their lease", "",
        "answers", "settled"}});
}

}  // namespace andyx::server::http
