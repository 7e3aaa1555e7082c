// Messages that are sent by HTTP: one as a body, or many as JSON. Answered when they are durable.
#include "server/http/messages/publish.h"

#include <fmt/format.h>
#include <algorithm>
#include <memory>
#include <mutex>
#include <nlohmann/json.hpp>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "clients/text/choices.h"
#include "clients/text/show_text.h"
#include "clients/text/time_text.h"
#include "protocol/base/expiry_header.h"
#include "protocol/base/limits.h"
#include "protocol/base/try.h"
#include "protocol/batch/key_hash.h"
#include "protocol/net/loop.h"
#include "server/api/append.h"
#include "server/api/compaction.h"
#include "server/broker/loop/core_loop.h"
#include "server/broker/loop/node.h"
#include "server/broker/memory/connection_memory.h"
#include "server/broker/schemas/batch_validation.h"
#include "server/broker/schemas/loop_schemas.h"
#include "server/broker/session/session.h"
#include "server/http/input.h"
#include "server/http/messages/encoding.h"
#include "server/http/messages/fetch.h"
#include "server/http/messages/message_list.h"
#include "server/http/routes.h"

namespace andyx::server::http {
namespace {

// Covers a message's callback in the producer, its outcome, and its part of the response.
constexpr std::size_t kBytesPerOutcome = 400;

std::size_t size_of(const client::OutMessage& message) {
  std::size_t bytes = message.payload.size() + message.key.value_or("").size();
  for (const auto& [name, value] : message.headers) bytes += name.size() + value.size();
  return bytes;
}

bool has_delay_or_expiry(const client::OutMessage& message) {
  return message.deliver_at_us != 0 || std::ranges::any_of(message.headers, [](const auto& header) {
           return header.name == kExpiresHeader;
         });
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
  // The producer would wait for the confirmation, and then store times from the unconfirmed clock.
  const Status timed = topic ? node.clock.check_append((*topic)->partitions()[0].replicas.size())
                             : node.clock.check_confirmed();
  const TimeUs now_us = net::wall_time_us();
  return wanted.messages.for_each([&](std::size_t i, const client::OutMessage& message) -> Status {
    if (!timed && has_delay_or_expiry(message)) return timed;
    // Requests share batches, and a rejected batch would fail the messages of other requests too.
    if (topic) {
      Status valid =
          check_compactable_message(**topic, message.key.has_value(), message.deliver_at_us);
      if (!valid && !message.key && !wanted.many) {
        valid.error().specific_remedy =
            "Put the key in the Andyx-Key header. If the body is JSON with the fields key and "
            "payload, add ?format=json to the URL.";
      }
      if (!valid) return valid;
    }
    Status timely =
        check_delivery_time(message.deliver_at_us, now_us, topic ? topic->get() : nullptr);
    const std::size_t bytes = size_of(message);
    if (!timely || bytes <= most) return timely;
    return fail(ErrorCode::kMessageTooLarge,
                "message " + std::to_string(i + 1) + " has " + std::to_string(bytes) +
                    " bytes, but the topic's limit is " + std::to_string(most));
  });
}

// Returns whether a new producer could succeed. That includes an unknown partition, because an idle
// producer does not learn that partitions were added.
bool producer_has_ended(const client::SendError& error) {
  return error.stored == Storedness::kNotStored &&
         (error.code == ErrorCode::kUnknownTopic || error.code == ErrorCode::kUnauthorized ||
          error.code == ErrorCode::kTenantInactive || error.code == ErrorCode::kProducerFenced ||
          error.code == ErrorCode::kUnknownProducer || error.code == ErrorCode::kUnknownPartition);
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
        outcomes_(wanted_.messages.count()),
        memory_(charge_memory()) {}

  // Encodes and validates all messages first, because they share batches with those of other
  // requests.
  void validate_and_begin(SchemaValidation mode, bool has_caught_up = false) {
    Status valid = wanted_.must_encode ? encode() : Status();
    if (valid && mode != SchemaValidation::kOff) valid = validate(mode);
    if (valid) return begin();
    if (valid.error().code == ErrorCode::kUnknownSchema && !has_caught_up) {
      caller_->workers().loop.net_loop().post(
          [self = shared_from_this(), mode] { self->catch_up(mode); });
      return;
    }
    if (valid.error().code == ErrorCode::kUnknownSchema)
      valid.error().code = ErrorCode::kSchemaViolation;
    if (valid.error().code == ErrorCode::kSchemaViolation)
      count_schema_rejections(caller_->workers().node, wanted_.topic, outcomes_.size());
    respond_(problem(valid.error()));
  }

  void begin() {
    if (wanted_.is_key_write)
      return write_keys(caller_, std::move(wanted_), std::move(memory_), std::move(respond_));
    left_ = outcomes_.size();
    caller_->with_producer(wanted_.topic, wanted_.acks,
                           [self = shared_from_this()](const auto& producer) {
                             if (producer) return self->send(*producer);
                             for (std::size_t i = 0; i < self->outcomes_.size(); ++i)
                               self->set(i, std::unexpected(client::SendError{producer.error()}));
                           });
  }

 private:
  // The producer keeps a second copy of the messages.
  HttpMemory::RequestCharge charge_memory() const {
    return caller_->workers().memory.charge_request(2 * wanted_.messages.size_bytes() +
                                                    outcomes_.size() * kBytesPerOutcome);
  }

  Status encode() {
    const Node& node = caller_->workers().node;
    auto encoded = encode_messages(node, wanted_.topic, wanted_.protobuf_message, wanted_.messages);
    ANDYX_TRY(encoded);
    wanted_.messages = std::move(*encoded);
    wanted_.must_encode = false;
    memory_ = charge_memory();
    return check(wanted_, node);
  }

  Status validate(SchemaValidation mode) const {
    auto schemas = schemas_of_topic(caller_->workers().node, wanted_.topic);
    const std::uint64_t deadline_ms = now_ms() + kAnswerMs;
    return wanted_.messages.for_each(
        [&](std::size_t i, const client::OutMessage& message) -> Status {
          if (now_ms() > deadline_ms)
            return fail(ErrorCode::kSchemaViolation, "validating the messages takes too long",
                        "Send fewer messages in each request.");
          Status valid = schemas.validate(message.payload, message.headers, mode);
          if (!valid)
            valid.error().message = fmt::format("message {}: {}", i + 1, valid.error().message);
          return valid;
        });
  }

  // On the loop.
  void catch_up(SchemaValidation mode) {
    caller_->workers().loop.catch_up().request(
        [self = shared_from_this(), mode](const Status& status) {
          if (!status) return self->respond_(problem(status.error()));
          if (!self->caller_->submit([self, mode] { self->validate_and_begin(mode, true); }))
            self->respond_(problem({ErrorCode::kOverloaded, "too many requests are in progress"}));
        });
  }

  void send(const std::shared_ptr<client::Producer>& producer) {
    producer_ = producer;
    const auto send_one = [&](std::size_t i, client::OutMessage message) -> Status {
      message.partition = wanted_.partition;
      const std::string id = wanted_.message_id(i);
      if (!id.empty()) {  // A repeated request goes where the first one went, and is known there.
        if (!message.key && !message.partition)
          message.partition =
              batch::partition_of_key(wanted_.idempotency_key, producer->partitions());
        message.message_id = id;
      }
      const auto sent = producer->try_send(
          message, [self = shared_from_this(), i](const auto& outcome) { self->set(i, outcome); });
      if (!sent) set(i, std::unexpected(client::SendError{sent.error()}));
      return {};
    };
    static_cast<void>(wanted_.messages.for_each(send_one));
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
    cli::Json& body = *response.problem_fields;
    if (!wanted_.many) body.update(json_of(outcomes_.front()));
    body.erase("error");
    response.body = cli::json_line(body);
    if (wanted_.many) response.body.replace(response.body.size() - 2, 2, ',' + all_outcomes());
    if (wanted_.many && response.status == 401) {  // forbidden() may write the body again
      for (const auto& outcome : outcomes_) body["messages"].push_back(json_of(outcome));
    }
    respond_(std::move(response));
  }

  std::string body_of_all() const {
    return wanted_.many ? '{' + all_outcomes() : cli::json_line(json_of(outcomes_.front()));
  }

  // Returns the field "messages" and the end of its object. A JSON tree of all outcomes would take
  // several times the memory of this text.
  std::string all_outcomes() const {
    std::string text = "\"messages\":[";
    for (const auto& outcome : outcomes_) {
      text += cli::json_line(json_of(outcome));
      text.back() = ',';
    }
    text.back() = ']';
    text += "}\n";
    return text;
  }

  const std::shared_ptr<Caller> caller_;
  ToPublish wanted_;
  Respond respond_;
  std::mutex mutex_;
  std::vector<client::SendOutcome> outcomes_;
  std::size_t left_ = 0;
  bool again_ = false;
  std::shared_ptr<client::Producer> producer_;
  HttpMemory::RequestCharge memory_;
};

Status parse_messages(const Request& request, Input& query, ToPublish& wanted) {
  wanted.acks = query.choice("acks", tools::acks_choices()).value_or(client::Acks::kQuorum);
  const std::string format = query.text("format").value_or("raw");
  if (const auto partition = query.number("partition", 0, limits::kMaxPartitionsPerTopic - 1))
    wanted.partition = static_cast<std::uint32_t>(*partition);
  ANDYX_TRY(query.finish());
  wanted.many = format != "raw";
  if (wanted.many && format != "json" && format != "lines")
    return fail(ErrorCode::kBadArgument, "query parameter 'format' must be one of raw|json|lines");
  const auto json_format = format == "lines" ? JsonFormat::kValuePerLine : JsonFormat::kOneValue;
  auto messages =
      wanted.many ? MessageList::from_json(request, json_format) : MessageList::from_raw(request);
  ANDYX_TRY(messages);
  wanted.messages = std::move(*messages);
  return {};
}

// Topics without an index ignore these headers, as released servers do.
Status check_unconditional(const Request& request, const std::string& path, const Node& node) {
  for (const auto& [name, value] : request.fields) {
    if (name != "if-match" && name != "if-none-match") continue;
    const auto topic = node.controller->image()->topic_named(path);
    if (!topic || !(*topic)->effective.key_index) break;
    return fail(ErrorCode::kBadArgument, "this endpoint accepts no precondition headers",
                "For a conditional write, use PUT TOPIC/keys/KEY.");
  }
  return {};
}

void publish(const std::shared_ptr<Caller>& caller, const Request& request, Respond respond,
             SchemaValidation validation, ParseMessages parse, bool is_key_write) {
  Input query = Input::query(request);
  const bool encode = query.flag("encode").value_or(false);
  ToPublish wanted{.topic = level_path(request),
                   .idempotency_key = std::string(request.field("idempotency-key")),
                   .must_encode = encode,
                   .protobuf_message = query.text("message").value_or(""),
                   .is_key_write = is_key_write};
  if (auto good = check_throttled_body(*caller, request); !good)
    return respond(problem(good.error()));
  if (auto good = parse(request, query, wanted); !good) return respond(problem(good.error()));
  if (!is_key_write) {
    if (auto good = check_unconditional(request, wanted.topic, caller->workers().node); !good)
      return respond(problem(good.error()));
  }
  if (!encode && !wanted.protobuf_message.empty())
    return respond(
        problem({ErrorCode::kBadArgument, "query parameter 'message' requires encode=true"}));
  // The limits apply to the encoded messages.
  if (auto good = encode ? Status() : check(wanted, caller->workers().node); !good)
    return respond(problem(good.error()));
  std::make_shared<Publishing>(caller, std::move(wanted), std::move(respond))
      ->validate_and_begin(validation);
}

void start_producing(const Asker& asker, Request request, Respond respond) {
  start_publishing(asker, std::move(request), std::move(respond), parse_messages);
}

}  // namespace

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

Status check_throttled_body(Caller& caller, const Request& request) {
  if (caller.has_quotas() && request.body.size() > ConnectionMemory::kSmallRequestBytes &&
      caller.workers().memory.limits_throttled_bodies(request.body.size()))
    return fail(ErrorCode::kOverloaded, "too many large requests are in progress");
  return {};
}

void start_publishing(const Asker& asker, Request request, Respond respond, ParseMessages parse,
                      bool is_key_write) {
  Session& session = asker.session;
  const auto topic = session.image().topic_named(level_path(request));
  // A key write has a batch to itself, so the validation on its main is sufficient.
  SchemaValidation validation =
      topic && !is_key_write ? (*topic)->effective.schema_validation : SchemaValidation::kOff;
  // A client that may not produce must learn nothing about the schema. Its producer is rejected.
  if (validation != SchemaValidation::kOff &&
      !session.access().permits(session, Right::kProduce, Place::of(*topic)))
    validation = SchemaValidation::kOff;
  const bool encode = !request.query.empty() && Input::query(request).flag("encode") == true;
  if (encode) {
    const Status permitted = session.access().check(
        session, Right::kProduce, Place::of_topic(session.image(), level_path(request)));
    if (!permitted) return respond(problem(permitted.error()));
  }
  asker.gateway.ask(session, std::move(request), std::move(respond),
                    encode || validation == SchemaValidation::kPayload ? Gateway::Kind::kWaiting
                                                                       : Gateway::Kind::kQuick,
                    [validation, parse, is_key_write](const std::shared_ptr<Caller>& caller,
                                                      const Request& asked, Respond answered) {
                      publish(caller, asked, std::move(answered), validation, parse, is_key_write);
                    });
}

void add_publishing(std::vector<Route>& routes) {
  routes.push_back({"POST", below(kTopic, "/messages"), start_producing,
                    "Produce one message, or several with format=json or format=lines",
                    "acks body_format target_partition encode protobuf_message", "messages",
                    "stored"});
}

}  // namespace andyx::server::http
