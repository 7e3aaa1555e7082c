// Messages that are sent by HTTP: one as a body, or many as JSON. Answered when they are durable.
#include <algorithm>
#include <memory>
#include <mutex>
#include <nlohmann/json.hpp>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "clients/text/choices.h"
#include "clients/text/parsed_message.h"
#include "clients/text/show_text.h"
#include "clients/text/time_text.h"
#include "protocol/auth/crypto.h"
#include "protocol/batch/key_hash.h"
#include "protocol/net/loop.h"
#include "server/api/append.h"
#include "server/broker/node.h"
#include "server/http/input.h"
#include "server/http/routes.h"

namespace andyx::server::http {
namespace {

using cli::ParsedMessage;
using Messages = std::vector<ParsedMessage>;

constexpr std::string_view kHeader = "andyx-header-";
constexpr std::size_t kMostMessages = 100'000;

std::unexpected<Error> unfit(std::string message) {
  return fail(ErrorCode::kBadArgument, std::move(message));
}

Result<TimeUs> time_in(const Request& request, std::string_view field) {
  const std::string_view said = request.field(field);
  return said.empty() ? Result<TimeUs>(0) : tools::parse_time(said, net::wall_time_us());
}

Result<Messages> one_message(const Request& request) {
  ParsedMessage message;
  message.payload = request.body;
  for (const auto& [name, value] : request.fields) {
    if (!name.starts_with("andyx-") || name == "andyx-time" || name == "andyx-deliver-at") continue;
    if (name == "andyx-key") {
      message.key = value;
    } else if (name == "andyx-key-base64") {
      auto key = auth::from_base64(value);
      if (!key) return unfit("the header Andyx-Key-Base64 is not valid Base64");
      message.key = std::move(*key);
    } else if (name.starts_with(kHeader)) {
      message.headers.emplace_back(name.substr(kHeader.size()), value);
    } else {
      return fail(
          ErrorCode::kBadArgument, "unknown header '" + name + "'",
          "Use Andyx-Key, Andyx-Key-Base64, Andyx-Time, Andyx-Deliver-At or Andyx-Header-NAME.");
    }
  }
  const auto time = time_in(request, "andyx-time"),
             deliver_at = time_in(request, "andyx-deliver-at");
  if (!time) return std::unexpected(time.error());
  if (!deliver_at) return std::unexpected(deliver_at.error());
  message.time_us = *time;
  message.deliver_at_us = *deliver_at;
  return Messages{std::move(message)};
}

// Those of read --print json, and of what was taken here.
constexpr std::string_view kNames[] = {"payload", "payload_base64",  "key",        "key_base64",
                                       "headers", "headers_base64",  "time",       "deliver_at",
                                       "topic",   "partition",       "offset",     "append_time",
                                       "id",      "first_delivered", "redelivered"};

Status add_message(Messages& messages, const nlohmann::json& object) {
  const std::string which = "message " + std::to_string(messages.size() + 1) + ": ";
  if (!object.is_object()) return unfit(which + "each message must be a JSON object");
  for (const auto& [name, value] : object.items()) {
    if (std::ranges::find(kNames, name) != std::end(kNames)) continue;
    std::string unknown = which;
    unknown.append("unknown field '").append(name).append("'");
    return fail(ErrorCode::kBadArgument, std::move(unknown),
                "Use the fields payload, key, headers, time and deliver_at. For binary data, use "
                "payload_base64, key_base64 and headers_base64.");
  }
  if (messages.size() == kMostMessages)
    return fail(ErrorCode::kBadArgument,
                "the request has more than " + std::to_string(kMostMessages) + " messages",
                "Split the messages into several requests.");
  if (!object.contains("payload") && !object.contains("payload_base64"))
    return unfit(which + "the field \"payload\" is missing");
  auto message = cli::message_of(object);
  if (!message) return unfit(which + message.error().message);
  messages.push_back(std::move(*message));
  return {};
}

// A list, or an object on each line.
Result<Messages> many_messages(const Request& request, bool lines) {
  for (const auto& [name, value] : request.fields) {
    if (name.starts_with("andyx-"))
      return fail(ErrorCode::kBadArgument,
                  "the header " + name + " cannot be used with format=json or format=lines",
                  "Set the key, headers and times in the JSON object of each message.");
  }
  Messages messages;
  std::string_view rest = request.body;
  for (std::size_t line = 1; !rest.empty(); ++line) {
    const std::string_view text = lines ? rest.substr(0, rest.find('\n')) : rest;
    rest.remove_prefix(std::min(rest.size(), text.size() + 1));
    if (lines && text.find_first_not_of(" \t\r") == std::string_view::npos) continue;
    nlohmann::json json;
    try {
      json = nlohmann::json::parse(text);
    } catch (const nlohmann::json::exception& error) {
      const std::string_view said = error.what();
      const std::size_t at = said.find(lines ? "column " : "line ");
      return unfit((lines ? "the body is not valid JSON: line " + std::to_string(line) + ", "
                          : std::string("the body is not valid JSON: ")) +
                   std::string(at == std::string_view::npos ? said : said.substr(at)));
    }
    if (!lines && !json.is_array()) return unfit("the body must be a JSON array of messages");
    if (lines) json = nlohmann::json::array({std::move(json)});
    for (const nlohmann::json& object : json) {
      if (auto added = add_message(messages, object); !added) return std::unexpected(added.error());
    }
  }
  if (messages.empty()) return unfit("the body contains no messages");
  return messages;
}

// ---- What became of one ----

cli::Json json_of(const client::SendOutcome& outcome) {
  if (!outcome) {
    const client::SendError& error = outcome.error();
    return {{"error", error.name()},
            {"detail", error.message},
            {"stored", error.stored == Storedness::kMaybeStored ? "perhaps" : "no"}};
  }
  return {{"partition", outcome->partition},
          {"offset", outcome->offset == kNoOffset ? cli::Json() : cli::Json(outcome->offset)},
          {"append_time", outcome->append_time_us == 0
                              ? cli::Json()
                              : cli::Json(tools::format_time(outcome->append_time_us))},
          {"copies", outcome->copies == 0 ? cli::Json() : cli::Json(outcome->copies)},
          {"duplicate", outcome->duplicate}};
}

// ---- Sending ----

struct ToPublish {
  std::string topic;
  client::Acks acks{};
  bool many = false;
  std::string idempotency_key;  // empty: there is none
  Messages messages;
};

bool producer_has_ended(const client::SendError& error) {
  return error.stored == Storedness::kNotStored &&
         (error.code == ErrorCode::kUnknownTopic || error.code == ErrorCode::kUnauthorized ||
          error.code == ErrorCode::kTenantInactive || error.code == ErrorCode::kProducerFenced ||
          error.code == ErrorCode::kUnknownProducer);
}

// Sends them, and answers when it is known what became of the last one. Where the producer had
// ended, with its topic or its rights, and these are there again, it is done once more with
// another.
class Publishing : public std::enable_shared_from_this<Publishing> {
 public:
  Publishing(std::shared_ptr<Caller> caller, ToPublish wanted, Respond respond)
      : caller_(std::move(caller)),
        wanted_(std::move(wanted)),
        respond_(std::move(respond)),
        outcomes_(wanted_.messages.size()) {}

  void begin() {
    left_ = outcomes_.size();
    caller_->with_producer(wanted_.topic, wanted_.acks,
                           [self = shared_from_this()](const auto& producer) {
                             if (producer) return self->send(*producer);
                             for (std::size_t i = 0; i < self->outcomes_.size(); ++i)
                               self->set(i, std::unexpected(client::SendError{producer.error()}));
                           });
  }

 private:
  void send(const std::shared_ptr<client::Producer>& producer) {
    producer_ = producer;
    for (std::size_t i = 0; i < wanted_.messages.size(); ++i) {
      const auto sent = producer->try_send(
          message(i),
          [self = shared_from_this(), i](const auto& outcome) { self->set(i, outcome); });
      if (!sent) set(i, std::unexpected(client::SendError{sent.error()}));
    }
  }

  // A view. A repeated request goes where the first one went, and is known there.
  client::OutMessage message(std::size_t index) {
    const ParsedMessage& message = wanted_.messages[index];
    headers_.clear();
    for (const auto& [name, value] : message.headers) headers_.push_back({name, value});
    client::OutMessage out{.payload = message.payload,
                           .headers = headers_,
                           .time_us = message.time_us,
                           .deliver_at_us = message.deliver_at_us};
    if (message.key) out.key = *message.key;
    if (wanted_.idempotency_key.empty()) return out;
    id_ = wanted_.idempotency_key + (wanted_.many ? '/' + std::to_string(index) : "");
    out.message_id = id_;
    if (!message.key)
      out.partition = batch::partition_of_key(wanted_.idempotency_key, producer_->partitions());
    return out;
  }

  void set(std::size_t index, const client::SendOutcome& outcome) {
    {
      const std::lock_guard lock(mutex_);
      outcomes_[index] = outcome;
      if (--left_ > 0) return;
    }
    finish();
  }

  void finish() {
    const auto refused = std::ranges::find_if(outcomes_, [](const auto& one) { return !one; });
    if (refused == outcomes_.end()) return respond_(json(body_of_all()));
    if (producer_ && producer_has_ended(refused->error())) {
      caller_->drop_producer(wanted_.topic, wanted_.acks, std::exchange(producer_, nullptr));
      const bool all = std::ranges::all_of(
          outcomes_, [](const auto& one) { return !one && producer_has_ended(one.error()); });
      if (all && !std::exchange(again_, true)) return begin();
    }
    Response response = problem(refused->error());
    auto body = cli::Json::parse(response.body);
    body.update(cli::Json::parse(body_of_all()));
    if (!wanted_.many) body.erase("error");
    response.body = cli::json_line(body);
    respond_(std::move(response));
  }

  std::string body_of_all() const {
    if (!wanted_.many) return cli::json_line(json_of(outcomes_.front()));
    cli::Json all = cli::Json::array();
    for (const auto& outcome : outcomes_) all.push_back(json_of(outcome));
    return cli::json_line({{"messages", std::move(all)}});
  }

  const std::shared_ptr<Caller> caller_;
  const ToPublish wanted_;
  Respond respond_;
  std::mutex mutex_;
  std::vector<client::SendOutcome> outcomes_;
  std::size_t left_ = 0;
  bool again_ = false;
  std::shared_ptr<client::Producer> producer_;
  std::vector<client::Header> headers_;  // of the message that is being sent, as its id
  std::string id_;
};

std::size_t size_of(const ParsedMessage& message) {
  std::size_t bytes = message.payload.size() + message.key.value_or("").size();
  for (const auto& [name, value] : message.headers) bytes += name.size() + value.size();
  return bytes;
}

// What would be refused later, when a part of it is stored.
Status check(const ToPublish& wanted, const Node& node) {
  const auto topic = node.controller->image()->topic_named(wanted.topic);
  if (!wanted.idempotency_key.empty()) {
    if (!topic) return std::unexpected(topic.error());
    if ((*topic)->effective.dedup_window_ms == 0) {
      return fail(
          ErrorCode::kBadArgument,
          "Idempotency-Key cannot be used, because topic " + wanted.topic +
              " has no deduplication window (dedup-window-ms is 0)",
          "Set the topic's dedup-window-ms setting, for example to 600000, or remove the header.");
    }
  }
  const std::uint64_t of_node = node.config.max_message_bytes;
  const std::uint64_t most = topic ? max_message_bytes(**topic, of_node) : of_node;
  const TimeUs now_us = net::wall_time_us();
  for (std::size_t i = 0; i < wanted.messages.size(); ++i) {
    // Requests share batches, and a rejected batch would fail the messages of other requests too.
    Status timely = check_delivery_time(wanted.messages[i].deliver_at_us, now_us,
                                        topic ? topic->get() : nullptr);
    if (!timely) return timely;
    const std::size_t bytes = size_of(wanted.messages[i]);
    if (bytes <= most) continue;
    return fail(ErrorCode::kMessageTooLarge,
                "message " + std::to_string(i + 1) + " has " + std::to_string(bytes) +
                    " bytes, but the topic's limit is " + std::to_string(most));
  }
  return {};
}

void publish(const std::shared_ptr<Caller>& caller, const Request& request, Respond respond) {
  Input query = Input::query(request);
  const auto acks = query.choice("acks", tools::acks_choices()).value_or(client::Acks::kQuorum);
  const std::string format = query.text("format").value_or("raw");
  if (auto good = query.finish(); !good) return respond(problem(good.error()));
  const bool many = format != "raw";
  if (many && format != "json" && format != "lines")
    return respond(problem(
        {ErrorCode::kBadArgument, "query parameter 'format' must be one of raw|json|lines"}));
  auto messages = many ? many_messages(request, format == "lines") : one_message(request);
  if (!messages) return respond(problem(messages.error()));
  ToPublish wanted{.topic = level_path(request),
                   .acks = acks,
                   .many = many,
                   .idempotency_key = std::string(request.field("idempotency-key")),
                   .messages = std::move(*messages)};
  if (auto good = check(wanted, caller->workers().node); !good)
    return respond(problem(good.error()));
  std::make_shared<Publishing>(caller, std::move(wanted), std::move(respond))->begin();
}

}  // namespace

void add_publishing(std::vector<Route>& routes) {
  routes.push_back({"POST",
                    below(kTopic, "/messages"),
                    {},
                    by_quick_client<publish>,
                    "Produce one message, or several with format=json or format=lines",
                    "acks body_format",
                    "messages",
                    "stored"});
}

}  // namespace andyx::server::http
