#include "tests/clients/conformance/values.h"

#include <initializer_list>
#include <stdexcept>
#include <utility>

namespace andyx::test::conformance {
namespace {

template <typename T>
T find(const std::string& word, std::initializer_list<std::pair<std::string_view, T>> words) {
  for (const auto& [name, value] : words) {
    if (name == word) return value;
  }
  throw std::invalid_argument("'" + word + "' is not known here");
}

std::optional<std::string> bytes(const Json& from, const char* name) {
  const auto found = from.find(name);
  if (found == from.end()) return std::nullopt;
  return from_hex(found->get<std::string>());
}

}  // namespace

std::string from_hex(std::string_view hex) {
  const auto digit = [](char c) { return c <= '9' ? c - '0' : c - 'a' + 10; };
  std::string out(hex.size() / 2, '\0');
  for (std::size_t i = 0; i < out.size(); ++i)
    out[i] = static_cast<char>(digit(hex[2 * i]) * 16 + digit(hex[2 * i + 1]));
  return out;
}

std::string to_hex(std::string_view bytes) {
  constexpr char kDigits[] = "0123456789abcdef";
  std::string out;
  out.reserve(bytes.size() * 2);
  for (const char c : bytes) {
    out.push_back(kDigits[static_cast<unsigned char>(c) >> 4]);
    out.push_back(kDigits[static_cast<unsigned char>(c) & 15]);
  }
  return out;
}

Acks acks_of(const std::string& word) {
  return find<Acks>(word,
                    {{"none", Acks::kNone}, {"main", Acks::kMain}, {"quorum", Acks::kQuorum}});
}
Compression compression_of(const std::string& word) {
  return find<Compression>(
      word,
      {{"none", Compression::kNone}, {"lz4", Compression::kLz4}, {"zstd", Compression::kZstd}});
}
ProducerInstance instance_of(const std::string& word) {
  return find<ProducerInstance>(
      word, {{"multiple", ProducerInstance::kMultiple}, {"single", ProducerInstance::kSingle}});
}
SubscriptionType type_of(const std::string& word) {
  return find<SubscriptionType>(word, {{"unique", SubscriptionType::kUnique},
                                       {"failover", SubscriptionType::kFailover},
                                       {"shared", SubscriptionType::kShared},
                                       {"queue", SubscriptionType::kQueue}});
}
SubscriptionMode mode_of(const std::string& word) {
  return find<SubscriptionMode>(word, {{"resilient", SubscriptionMode::kResilient},
                                       {"nonresilient", SubscriptionMode::kNonresilient}});
}
AnswerKind answer_of(const std::string& word) {
  return find<AnswerKind>(word, {{"acknowledge", AnswerKind::kAcknowledge},
                                 {"skip", AnswerKind::kSkip},
                                 {"unacknowledge", AnswerKind::kUnacknowledge},
                                 {"extend", AnswerKind::kExtend},
                                 {"give_back", AnswerKind::kGiveBack},
                                 {"dead_letter", AnswerKind::kDeadLetter}});
}

Start start_of(const Json& start) {
  if (start.is_string())
    return find<Start>(start.get<std::string>(),
                       {{"earliest", Start::earliest()}, {"latest", Start::latest()}});
  if (const auto offset = start.find("offset"); offset != start.end())
    return Start::offset(offset->get<Offset>());
  return Start::time(start.at("time_us").get<TimeUs>());
}

Outgoing::Outgoing(const Json& message)
    : key_(bytes(message, "key")),
      message_id_(bytes(message, "message_id")),
      payload_(bytes(message, "payload").value_or("")) {
  if (const auto headers = message.find("headers"); headers != message.end()) {
    for (const auto& header : *headers) {
      header_bytes_.emplace_back(header.at(0).get<std::string>(),
                                 from_hex(header.at(1).get<std::string>()));
    }
  }
  for (const auto& [name, value] : header_bytes_) headers_.push_back({name, value});
  take(message, "time_us", message_.time_us);
  take(message, "deliver_at_us", message_.deliver_at_us);
  take(message, "tombstone", is_tombstone_);
  take(message, "ttl_ms", message_.ttl_ms);
  take(message, "delay_ms", message_.delay_ms);
  if (const auto partition = message.find("partition"); partition != message.end())
    message_.partition = partition->get<std::uint32_t>();
}

OutMessage Outgoing::out() const {
  OutMessage out = message_;
  out.key = key_;
  out.payload = is_tombstone_ ? kNull : payload_;
  out.headers = headers_;
  out.message_id = message_id_;
  return out;
}

Json show(const Message& message) {
  Json out{{"partition", message.partition},     {"offset", message.offset},
           {"payload", to_hex(message.payload)}, {"headers", Json::array()},
           {"time_us", message.time_us},         {"append_time_us", message.append_time_us}};
  if (is_null(message.payload)) out["tombstone"] = true;
  if (message.key) out["key"] = to_hex(*message.key);
  for (const Header& header : message.headers)
    out["headers"].push_back({std::string(header.name), to_hex(header.value)});
  if (message.first_delivered_us != 0) out["redelivered"] = message.delivery_count - 1;
  return out;
}

Json show(const Error& error) {
  return {{"code", std::string(error.name())},
          {"message", error.message},
          {"retriable", error.retriable()}};
}

Json show(const SendOutcome& outcome) {
  if (!outcome) {
    Json error = show(static_cast<const Error&>(outcome.error()));
    error["stored"] =
        outcome.error().stored == Storedness::kNotStored ? "not_stored" : "maybe_stored";
    return {{"error", std::move(error)}};
  }
  return {{"partition", outcome->partition},
          {"offset", outcome->offset},
          {"duplicate", outcome->duplicate},
          {"copies", outcome->copies}};
}

}  // namespace andyx::test::conformance
