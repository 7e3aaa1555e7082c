// Messages that are read by HTTP, without a subscription. What was read is remembered by whoever
// reads: "next" is where he goes on in each partition.
#include "server/http/messages/fetch.h"

#include <algorithm>
#include <memory>
#include <ranges>
#include <string>
#include <utility>
#include <vector>

#include "clients/text/message_text.h"
#include "protocol/base/limits.h"
#include "protocol/text/encodings.h"
#include "protocol/text/numbers.h"
#include "server/broker/loop/core_loop.h"
#include "server/broker/schemas/node_schemas.h"
#include "server/http/input.h"
#include "server/http/messages/live_messages.h"
#include "server/http/messages/positions.h"
#include "server/http/messages/preconditions.h"
#include "server/http/messages/topic_tail.h"
#include "server/http/routes.h"

namespace andyx::server::http {
namespace {

constexpr std::uint32_t kBytesAtOnce = 1'048'576;
constexpr std::size_t kMostSearchedBytes = 64 * limits::kMiB;  // for a key, by one request

struct Wanted {
  std::string topic;
  bool lines = false;
  std::uint64_t count = 100;
  std::uint32_t wait_ms = 0;
  std::optional<std::string> key{};       // nothing else
  std::size_t preview = ~std::size_t{0};  // bytes of a payload that are shown
  bool partial = false;                   // skip partitions that are offline
  bool decode = false;
};

struct Found {
  std::string text;  // objects, joined by commas or each on a line
  std::uint64_t count = 0;
  std::size_t searched_bytes = 0;  // after decompression

  bool is_enough(const Wanted& wanted) const {
    return count >= wanted.count || text.size() >= kMaxResponseBytes ||
           searched_bytes >= kMostSearchedBytes;
  }
};

// `line`: JSON and LF.
void add(Found& found, std::string_view line, bool lines) {
  if (!lines && found.count > 0) found.text += ',';
  found.text += lines ? line : line.substr(0, line.size() - 1);
  ++found.count;
}

// Text is cut between two letters.
std::string_view beginning(std::string_view payload, std::size_t bytes) {
  if (payload.size() <= bytes) return payload;
  std::size_t end = bytes;
  while (end > 0 && bytes - end < 4 && (payload[end] & 0xc0) == 0x80) --end;
  return payload.substr(0, end);
}

// As many as are wanted; `next` behind the last one.
Status add_all(Found& found, client::ReadResult& read, const Wanted& wanted, Offset& next,
               Workers& workers) {
  TopicDecoder decoder(workers.node, wanted.topic);
  MemoryCharge decompressed = workers.memory.charge(MemoryKind::kDecompressed);
  client::Message message;
  while (!found.is_enough(wanted)) {
    if (!read.messages.next(message)) {
      if (read.messages.status()) next = read.next_offset;
      return read.messages.status();
    }
    decompressed.resize(read.messages.decompressed_bytes());
    const bool is_wanted = !wanted.key || message.key == *wanted.key;
    formats::DecodedMessage decoded;
    if (is_wanted && wanted.decode)
      decoded = {decoder.decode_payload(message), decoder.decode_key(message)};
    found.searched_bytes += searched_size(message, decoded);
    if (is_wanted) add(found, message_line(message, wanted.preview, decoded), wanted.lines);
    next = message.offset + 1;
  }
  return {};
}

Response answer(const Wanted& wanted, const Positions& positions, Found found) {
  const std::string next = positions.text();
  std::string offline;
  for (const std::size_t index : positions.offline)
    offline += (offline.empty() ? "" : ",") + std::to_string(positions.first + index);
  if (wanted.lines) {
    Fields fields{{"Andyx-Next", next}};
    if (!offline.empty()) fields.emplace_back("Andyx-Offline-Partitions", offline);
    return {
        .type = "application/x-ndjson", .body = std::move(found.text), .fields = std::move(fields)};
  }
  return json("{\"messages\":[" + std::move(found.text) + "],\"next\":\"" + next + '"' +
              (wanted.partial ? ",\"offline_partitions\":[" + offline + "]" : "") + "}\n");
}

// Nothing is there yet: the first partition that has something answers. On the loop that answers.
class Awaited final : public TopicTail::Follower, public std::enable_shared_from_this<Awaited> {
 public:
  Awaited(Wanted wanted, Positions positions, std::shared_ptr<TopicTail> tail, Respond respond)
      : wanted_(std::move(wanted)),
        positions_(std::move(positions)),
        tail_(std::move(tail)),
        respond_(std::move(respond)) {}

  void begin(CoreLoop& loop) {
    loop.deadlines().add(loop.net_loop().now_ms() + wanted_.wait_ms, alive_,
                         [self = shared_from_this()] { self->finish({}); });
    for (std::size_t i = 0; i < positions_.next.size(); ++i) {
      if (!positions_.offline.contains(i)) ask(i);
    }
  }

  void came(const TopicTail::Chunk& chunk) override {
    if (!respond_) return;
    const std::size_t index = chunk.partition - positions_.first;
    if (chunk.error && chunk.error->retriable()) return;  // others may have something
    if (chunk.error) return std::exchange(respond_, nullptr)(problem(*chunk.error));
    if (chunk.messages.empty()) return ask(index);
    // Many requests may wait for this chunk. The next request of each waits for memory in turn.
    if (tail_->memory().limits_responses()) return finish({});
    Found found;
    for (const auto& [offset, line] : chunk.messages) {
      if (found.count == wanted_.count) break;
      add(found, line, wanted_.lines);
      positions_.next[index] = offset + 1;
    }
    finish(std::move(found));
  }

 private:
  void ask(std::size_t index) {
    tail_->ask(positions_.first + static_cast<std::uint32_t>(index), positions_.next[index],
               weak_from_this());
  }
  void finish(Found found) {
    if (respond_) std::exchange(respond_, nullptr)(answer(wanted_, positions_, std::move(found)));
  }

  const Wanted wanted_;
  Positions positions_;
  const std::shared_ptr<TopicTail> tail_;
  Respond respond_;
  const std::shared_ptr<bool> alive_ = std::make_shared<bool>(true);
};

// Where to begin: "next" of the last answer, or a position in one partition or in all.
Result<Positions> positions_of(const client::Admin& admin, const std::string& topic, Input& query,
                               bool partial = false) {
  const auto next = query.text("next");
  const auto from = query.start("from").value_or(client::Start::earliest());
  const auto partition = query.number("partition", 0, limits::kMaxPartitionsPerTopic);
  if (auto good = query.finish(); !good) return std::unexpected(good.error());
  return Positions::find(
      admin, topic, next.value_or(""), from,
      partition ? std::optional(static_cast<std::uint32_t>(*partition)) : std::nullopt, partial);
}

// Behind messages that are damaged for good.
Error with_way_on(Error error, Positions positions, std::size_t index) {
  if (error.code != ErrorCode::kCorrupt || error.go_on_at <= positions.next[index]) return error;
  positions.next[index] = error.go_on_at;
  error.message += "; to skip the corrupt messages, continue with next=" + positions.text();
  return error;
}

void fetch(const std::shared_ptr<Caller>& caller, const Request& request, Respond respond) {
  Input query = Input::query(request);
  const std::string format = query.text("format").value_or("json");
  Wanted wanted{
      .topic = level_path(request),
      .lines = format == "lines",
      .count = query.number("count", 1, 1'000).value_or(100),
      .wait_ms = static_cast<std::uint32_t>(query.number("wait_ms", 0, kMostWaitMs).value_or(0)),
      .key = query.text("key"),
      .preview = query.number("preview", 1, kBytesAtOnce).value_or(~std::size_t{0}),
      .partial = query.flag("partial").value_or(false),
      .decode = query.flag("decode").value_or(false)};
  if (wanted.decode && wanted.wait_ms > 0)
    return respond(problem({ErrorCode::kBadArgument,
                            "the query parameters 'decode' and 'wait_ms' cannot be combined"}));
  if (wanted.key && wanted.wait_ms > 0)
    return respond(problem(
        {ErrorCode::kBadArgument, "the query parameters 'key' and 'wait_ms' cannot be combined"}));
  if (format != "json" && format != "lines")
    return respond(
        problem({ErrorCode::kBadArgument, "query parameter 'format' must be one of json|lines"}));
  auto positions = positions_of(caller->admin(), wanted.topic, query, wanted.partial);
  if (!positions) return respond(problem(positions.error()));
  client::Admin reader =
      wanted.key || query.has("preview") ? caller->admin().browsing() : caller->admin();
  Found found;
  for (std::size_t i = 0; i < positions->next.size(); ++i) {
    if (positions->offline.contains(i)) continue;
    Offset& next = positions->next[i];
    while (!found.is_enough(wanted)) {
      auto read = reader.read(wanted.topic, positions->first + i, next, kBytesAtOnce);
      if (!read && read.error().code == ErrorCode::kOffsetOutOfRange) {
        // Retention or a purge has removed what came next.
        const auto start = caller->admin().lookup_offset(wanted.topic, positions->first + i,
                                                         client::Start::earliest());
        if (start && start->offset > next) {
          next = start->offset;
          continue;
        }
      }
      if (!read && wanted.partial && read.error().code == ErrorCode::kTimedOut) {
        positions->offline.insert(i);  // it has gone offline during this request
        break;
      }
      if (!read && found.count > 0) break;  // first what is there
      if (!read) return respond(problem(with_way_on(read.error(), *positions, i)));
      if (read->messages.empty()) break;
      if (auto added = add_all(found, *read, wanted, next, caller->workers()); !added)
        return respond(problem(added.error()));
    }
  }
  if (found.count > 0 || wanted.wait_ms == 0)
    return respond(answer(wanted, *positions, std::move(found)));
  auto tail = caller->tail(wanted.topic, positions->next.size());
  if (!tail) return respond(problem(tail.error()));
  const auto awaited = std::make_shared<Awaited>(std::move(wanted), std::move(*positions),
                                                 std::move(*tail), std::move(respond));
  CoreLoop& loop = caller->workers().loop;
  loop.net_loop().post([awaited, &loop] { awaited->begin(loop); });
}

// A field of a response is one line of text.
void add_field(Fields& fields, std::string name, std::string_view value) {
  const bool plain = std::ranges::none_of(
      value, [](char c) { return static_cast<unsigned char>(c) < 0x20 || c == 0x7f; });
  if (plain && !value.starts_with(' ') && !value.ends_with(' '))
    fields.emplace_back(std::move(name), value);
  else
    fields.emplace_back(std::move(name) + "-Base64", to_base64(value));
}

Response fetch_one(Caller& caller, const Request& request) {
  const auto partition = parse_number<std::uint32_t>(request.place("index"));
  const auto wanted = parse_number<Offset>(request.place("offset"));
  if (!partition || !wanted)
    return problem(
        {ErrorCode::kBadArgument, "the partition and the offset in the path must be numbers"});
  const Offset offset = *wanted;
  auto read = caller.admin().browsing().read(level_path(request), *partition, offset, 1);
  if (!read) return problem(read.error());
  client::Message message;
  if (!read->messages.next(message) || message.offset != offset) {
    const std::string where = "offset " + std::to_string(offset);
    if (read->next_offset == offset)
      return problem({ErrorCode::kOffsetOutOfRange, "no message has been stored yet at " + where});
    return problem({.code = ErrorCode::kOffsetOutOfRange,
                    .message = where + " has no message: compaction has removed it, or it belongs "
                                       "to an aborted transaction or a transaction marker",
                    .specific_remedy = "List the messages from this offset to find the next one."});
  }
  const MemoryCharge decompressed = caller.workers().memory.charge(
      MemoryKind::kDecompressed, read->messages.decompressed_bytes());
  return raw_response(message);
}

void follow(const std::shared_ptr<Caller>& caller, const Request& request, Respond respond) {
  const std::string topic = level_path(request);
  Request asked = request;  // a browser that connects again says where it was
  if (const std::string_view last = request.field("last-event-id"); !last.empty())
    asked.query = "next=" + std::string(last);
  Input query = Input::query(asked);
  auto positions = positions_of(caller->admin(), topic, query);
  if (!positions) return respond(problem(positions.error()));
  auto live = follow_messages(caller, topic, std::move(*positions));
  if (!live) return respond(problem(live.error()));
  respond({.type = "text/event-stream", .body = {}, .live = std::move(*live)});
}

}  // namespace

Response raw_response(const client::Message& message) {
  Response response{.type = "application/octet-stream", .body = std::string(message.payload)};
  if (client::is_null(message.payload)) response.fields.emplace_back("Andyx-Payload", "null");
  if (message.key) add_field(response.fields, "Andyx-Key", *message.key);
  for (const client::Header& header : message.headers) {
    const bool is_name = !header.name.empty() && std::ranges::all_of(header.name, [](char c) {
      return std::isalnum(static_cast<unsigned char>(c)) != 0 || c == '-' || c == '_' || c == '.';
    });
    if (is_name)
      add_field(response.fields, "Andyx-Header-" + std::string(header.name), header.value);
  }
  return response;
}

Response key_history(Caller& caller, const Request& request) {
  Input query = Input::query(request);
  Offset next = query.number("history", 0, kUnreachableOffset).value_or(0);
  const std::string format = query.text("format").value_or("json");
  const Wanted wanted{.topic = level_path(request),
                      .lines = format == "lines",
                      .count = query.number("count", 1, 1'000).value_or(100),
                      .preview = query.number("preview", 1, kBytesAtOnce).value_or(~std::size_t{0}),
                      .decode = query.flag("decode").value_or(false)};
  if (const Status valid = query.finish(); !valid) return problem(valid.error());
  if (format != "json" && format != "lines")
    return problem({ErrorCode::kBadArgument, "query parameter 'format' must be one of json|lines"});
  TopicDecoder decoder(caller.workers().node, wanted.topic);
  Found found;
  const auto add_entry = [&](const client::KeyEntry& entry) {
    formats::DecodedMessage decoded;
    if (wanted.decode)
      decoded = {decoder.decode_payload(entry.message), decoder.decode_key(entry.message)};
    found.searched_bytes += searched_size(entry.message, decoded);
    add(found, message_line(entry.message, wanted.preview, decoded), wanted.lines);
    next = entry.offset() + 1;
    return !found.is_enough(wanted);
  };
  const Status read =
      caller.client().keys(wanted.topic).history(request.place("key_name"), add_entry, next);
  if (!read && found.count == 0) return problem(read.error());  // The next request reports it.
  return answer(wanted, {.next = {next}}, std::move(found));
}

std::string message_line(client::Message message, std::size_t preview,
                         formats::DecodedMessage decoded) {
  const std::size_t size_bytes = message.payload.size();
  message.payload = beginning(message.payload, preview);
  std::string line;
  cli::append_message(line, cli::Print::kJson, message);
  if (preview != ~std::size_t{0})
    line.insert(line.size() - 2, ",\"size_bytes\":" + std::to_string(size_bytes));
  const auto add_part = [&](const formats::Decoded* result, formats::Part part) {
    if (result == nullptr) return;
    result->add_to(line, part,
                   result->json.size() > preview ? beginning(result->json, preview) : "");
  };
  add_part(decoded.key, formats::Part::kKey);
  add_part(decoded.payload, formats::Part::kPayload);
  return line;
}

registry::TopicSchemas schemas_of_topic(const Node& node, const std::string& topic,
                                        formats::Part part) {
  return {node.controller->image(), TopicName::parse(topic).value_or(TopicName{}),
          node.schemas->cache(), part};
}

const formats::Decoded* TopicDecoder::decode_payload(const client::Message& message) {
  const auto framing = formats::find_framing(message.payload, message.headers);
  return framing ? &payloads_.decode(*framing) : nullptr;
}

const formats::Decoded* TopicDecoder::decode_key(const client::Message& message) {
  const auto framing = formats::find_key_framing(message.key, message.headers);
  // Many keys are big-endian numbers, whose first bytes resemble an id.
  if (!framing || keys_.is_plain_key(*framing)) return nullptr;
  if (!framing->is_in_header() && !keys_.select(*framing)) return nullptr;
  return &keys_.decode(*framing);
}

std::size_t searched_size(const client::Message& message, formats::DecodedMessage decoded) {
  constexpr std::size_t kFramingBytes = 8;
  std::size_t bytes = kFramingBytes + message.payload.size() + message.key.value_or("").size();
  for (const auto& [name, value] : message.headers)
    bytes += kFramingBytes + name.size() + value.size();
  for (const formats::Decoded* part : {decoded.payload, decoded.key})
    bytes += part == nullptr ? 0 : part->json.size();
  return bytes;
}

void add_messages(std::vector<Route>& routes) {
  add_publishing(routes);
  const std::string messages = below(kTopic, "/messages");
  routes.insert(
      routes.end(),
      {{"GET", messages, by_async_client<fetch, Gateway::Kind::kReading>,
        "Read stored messages without a subscription",
        "from next partition count wait_ms format key preview partial decode", "", "messages"},
       {"GET", messages + "/stream", by_async_client<follow>,
        "Stream messages as server-sent events", "from next partition", "", "events"},
       {"GET", messages + "/{index}/{offset}", by_client<fetch_one, Gateway::Kind::kReading>,
        "Get the raw payload of one message", "", "", "bytes"}});
}

}  // namespace andyx::server::http
