#include "tools/cli/schema/decoder.h"

#include <fmt/format.h>

#include "clients/text/dead_letters.h"
#include "protocol/auth/dead_letter_topic.h"
#include "protocol/base/try.h"
#include "protocol/net/loop.h"
#include "protocol/text/encodings.h"
#include "tools/cli/print_result.h"

namespace andyx::cli {
namespace {

constexpr std::size_t kSchemaCacheBytes = std::size_t{64} << 20U;
constexpr std::size_t kSchemaEntryBytes = 4'096;  // for the names, or the error
constexpr std::uint64_t kSchemaMissLifetimeNs = 1'000'000'000;
constexpr std::size_t kMissesBeforeListing = 100;
constexpr int kMaxDecodeWarnings = 10;

std::string preferred_subject(std::string topic, const client::Message& message,
                              formats::Part part) {
  if (is_dead_letter_topic(topic)) {
    topic.resize(topic.size() - kDeadLetterSuffix.size());
    const auto source = TopicName::parse(origin_header(message, "andyx-dead-topic").value_or(""));
    if (source && shortened_name_prefix(topic)) topic = source->topic;
  }
  return topic.append(formats::subject_suffix(part));
}

Result<bool> has_subject(const Registry& registry, const std::string& subject) {
  bool exists = false;
  ANDYX_TRY(registry.list("/subjects?deleted=true&subjectPrefix=" + uri_encode(subject),
                          [&](const Json& name) { exists = exists || name == subject; }));
  return exists;
}

// Applies the rule of the server's TopicSchemas::is_plain_key() to the response for a key's id.
Result<bool> is_plain_key(const Registry& registry, const Result<Json>& version,
                          const std::string& key_subject) {
  const auto is_for_payloads = [](const Json& subject) {
    return subject.is_string() &&
           subject.get<std::string>().ends_with(formats::subject_suffix(formats::Part::kPayload));
  };
  if (!version && is_registry_rejection(version.error())) return true;
  if (version && !is_for_payloads(member_of(*version, "subject"))) return false;
  const auto has_key_subject = has_subject(registry, key_subject);
  ANDYX_TRY(has_key_subject);
  if (*has_key_subject) return false;
  // Without a controller, the lookup of an id fails if the node does not know it.
  if (!version) return true;
  bool is_plain = true;
  ANDYX_TRY(registry.list(
      fmt::format("/schemas/ids/{}/subjects?deleted=true", integer_member(*version, "id")),
      [&](const Json& subject) { is_plain = is_plain && is_for_payloads(subject); }));
  return is_plain;
}

}  // namespace

MessageDecoder::MessageDecoder(client::Admin admin, Purpose purpose)
    : open_([admin = std::move(admin)](const std::string& name_space) {
        return Registry(admin, name_space);
      }),
      purpose_(purpose) {}

Status MessageDecoder::decode_parts(const std::string& topic, const client::Message& message) {
  ANDYX_TRY(decode_part(topic, message, formats::Part::kPayload));
  return decode_part(topic, message, formats::Part::kKey);
}

Status MessageDecoder::decode_part(const std::string& topic, const client::Message& message,
                                   formats::Part part) {
  const bool is_key = part == formats::Part::kKey;
  PartResult& result = is_key ? key_ : payload_;
  result.has_result = result.names_schema = false;
  if (purpose_ != Purpose::kShow && (purpose_ == Purpose::kNone || !result.is_searched)) return {};
  const auto framing = is_key ? formats::find_key_framing(message.key, message.headers)
                              : formats::find_framing(message.payload, message.headers);
  if (!framing) {
    result.has_result = purpose_ == Purpose::kShow && !is_key && !client::is_null(message.payload);
    if (result.has_result) result.decoded.error = "the message has no schema id";
    return {};
  }
  const auto entry = find(topic, message, part, *framing);
  if (!entry) {
    Error error = entry.error();
    error.message = fmt::format("cannot fetch the schema of message {}:{}: {}", message.partition,
                                message.offset, error.message);
    return std::unexpected(std::move(error));
  }
  // Many keys are big-endian numbers, whose first bytes resemble an id.
  if (is_key && !framing->is_in_header() && (*entry == nullptr || (*entry)->is_plain_key))
    return {};
  result.names_schema = true;
  if (*entry == nullptr) return {};
  result.has_result = true;
  result.decoded = (*entry)->about;
  if (!(*entry)->schema) return {};
  if (const Status status = (*entry)->schema->decode(framing->body, result.decoded.json); !status)
    result.decoded.error = status.error().message;
  return {};
}

Result<const MessageDecoder::Entry*> MessageDecoder::find(const std::string& topic,
                                                          const client::Message& message,
                                                          formats::Part part,
                                                          const formats::Framing& framing) {
  const std::tuple key(std::string_view(topic), part, framing.id, framing.guid);
  if (const auto cached = cache_.find(key); cached != cache_.end()) {
    const Entry& entry = cached->second;
    if ((entry.schema && !entry.is_plain_key) ||
        net::monotonic_ns() - entry.fetched_ns < kSchemaMissLifetimeNs)
      return &entry;
    cached_bytes_ -= entry.bytes;
    cache_.erase(cached);
  }
  const auto name = TopicName::parse(topic);
  ANDYX_TRY(name);
  const std::string name_space = namespace_of(*name);
  KnownIds& known = known_[name_space];
  const bool explains_miss =
      purpose_ == Purpose::kShow && (part == formats::Part::kPayload || framing.is_in_header());
  if (!explains_miss && framing.guid.empty() && message.append_time_us < known.listed_us &&
      !known.ids.contains(framing.id))
    return nullptr;

  const Registry registry = open_(name_space);
  const std::string subject = preferred_subject(name->topic, message, part);
  const auto version =
      registry.get(fmt::format("/schemas/{}?subject={}",
                               framing.guid.empty() ? "ids/" + number(framing.id)
                                                    : "guids/" + formats::guid_text(framing.guid),
                               uri_encode(subject)));
  const auto schema = version ? registry.parse(*version) : std::unexpected(version.error());
  Entry entry{.fetched_ns = net::monotonic_ns(), .bytes = kSchemaEntryBytes};
  if (part == formats::Part::kKey && framing.guid.empty()) {
    const auto is_plain = is_plain_key(registry, version, subject);
    ANDYX_TRY(is_plain);
    entry.is_plain_key = *is_plain;
  }
  if (schema) {
    entry.schema = *schema;
    entry.bytes += entry.schema->memory_bytes();
    entry.about = {.id = static_cast<std::uint32_t>(integer_member(*version, "id")),
                   .subject = text_member(*version, "subject"),
                   .version = static_cast<std::int32_t>(integer_member(*version, "version"))};
  } else {
    const bool needs_schema = !entry.is_plain_key || framing.is_in_header();
    if (needs_schema && !is_registry_rejection(schema.error()))
      return std::unexpected(schema.error());
    entry.about.error = schema.error().message;
    if (!explains_miss) ANDYX_TRY(count_miss(registry, known));
  }
  if (cached_bytes_ + entry.bytes > kSchemaCacheBytes) {
    cache_.clear();
    cached_bytes_ = 0;
  }
  cached_bytes_ += entry.bytes;
  return &cache_.emplace(key, std::move(entry)).first->second;
}

Status MessageDecoder::count_miss(const Registry& registry, KnownIds& known) {
  if (++known.misses != kMissesBeforeListing) return {};
  known.listed_us = net::wall_time_us();
  return registry.list("/schemas?deleted=true", [&known](const Json& version) {
    known.ids.insert(integer_member(version, "id"));
  });
}

client::Message MessageDecoder::printable(const client::Message& message) {
  if (shown().empty()) return message;
  for (const PartResult* part : {&key_, &payload_}) {
    if (!part->has_result || part->decoded.error.empty() || warnings_ > kMaxDecodeWarnings)
      continue;
    print_note(warnings_++ == kMaxDecodeWarnings
                   ? "further decoding errors are not shown"
                   : fmt::format("{}message {}:{} is not decoded: {}",
                                 part == &key_ ? "the key of " : "", message.partition,
                                 message.offset, part->decoded.error));
  }
  return readable(message);
}

}  // namespace andyx::cli
