#include "server/registry/submitted_schema.h"

#include <fmt/format.h>
#include <algorithm>
#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <utility>
#include "protocol/auth/crypto.h"
#include "protocol/base/try.h"
#include "protocol/text/numbers.h"
#include "server/registry/guid.h"

namespace andyx::server::registry {
namespace {

constexpr std::size_t kMaxMetadataBytes = 64 * limits::kKiB, kMaxReferences = 200,
                      kMaxReferenceNameBytes = 1'024;

std::unexpected<Rejection> invalid(std::string_view why) {
  return reject(Code::kInvalidSchema, fmt::format("Invalid schema: {}.", why));
}

// Returns 0 for an absent number, and for -1, which clients send instead.
Checked<std::int32_t> read_number(Json& object, const char* name) {
  const Json& value = object[name];
  if (value.is_null()) return 0;
  const auto number =
      parse_number<std::int32_t>(value.is_string() ? value.get<std::string>() : value.dump());
  if (!number || *number < -1)
    return invalid(fmt::format("the member {} must be a positive 32-bit number", name));
  return std::max(*number, 0);
}

Checked<SchemaReference> read_reference(const Context& context, Json& entry, std::uint8_t type,
                                        Purpose purpose) {
  if (!entry.is_object() || !entry["name"].is_string() || !entry["subject"].is_string())
    return invalid("each reference must have a name, a subject and a version");
  auto name = entry["name"].get<std::string>();
  if (name.size() > kMaxReferenceNameBytes) return invalid("the name of a reference is too long");
  const auto subject = parse_subject(entry["subject"].get<std::string>());
  ANDYX_TRY(subject);
  const auto version = read_number(entry, "version");
  ANDYX_TRY(version);
  const std::string& name_space = context.request.name_space;
  const auto latest = context.registry.versions_of(name_space, *subject, false, 1);
  const VersionRecord* const target =
      *version == 0 && !latest.empty()
          ? latest.front()
          : context.registry.find_version(name_space, *subject, *version);
  if (target == nullptr || (target->deleted && purpose == Purpose::kRegister)) {
    auto missing = invalid(
        fmt::format("the reference '{}' needs version {} of subject '{}', which does not exist",
                    name, entry["version"].dump(), *subject));
    missing.error().is_miss = true;
    return missing;
  }
  if (context.registry.find_schema(name_space, target->id)->type != type)
    return invalid(fmt::format("the reference '{}' is a schema of another type", name));
  return SchemaReference{std::move(name), *subject, target->version, target->id};
}

// Returns the value with sorted members and without blank ones, in which clients differ.
Json canonical_metadata(const Json& value) {
  if (!value.is_object()) return value;
  std::map<std::string, Json> members;
  for (const auto& [name, member] : value.get_ref<const Json::object_t&>()) {
    if (!is_blank(member)) members[name] = canonical_metadata(member);
  }
  return Json::object_t(members.begin(), members.end());
}

Checked<SchemaRecord> read_record(const Context& context, Json& content, Purpose purpose) {
  SchemaRecord record{context.request.name_space};
  if (!content["schema"].is_string())
    return invalid("the member schema must be a string that contains the schema");
  record.text = content["schema"].get<std::string>();
  if (const Json& type = content["schemaType"]; !is_unset(type)) {
    const auto* found = std::ranges::find(
        formats::kSchemaTypeNames, type.is_string() ? upper_case(type.get<std::string>()) : "");
    if (found == formats::kSchemaTypeNames.end())
      return invalid("schemaType must be AVRO, PROTOBUF or JSON");
    record.type = static_cast<std::uint8_t>(found - formats::kSchemaTypeNames.begin());
  }
  ANDYX_TRY(check_no_rules(content["ruleSet"]));
  if (const Json& metadata = content["metadata"]; !is_blank(metadata)) {
    record.metadata = canonical_metadata(metadata).dump();
    if (!metadata.is_object() || record.metadata.size() > kMaxMetadataBytes)
      return invalid(
          fmt::format("metadata must be an object of at most {} bytes", kMaxMetadataBytes));
  }
  if (content["references"].size() > kMaxReferences)
    return invalid(fmt::format("it has more than {} references", kMaxReferences));
  for (Json& entry : content["references"]) {
    auto reference = read_reference(context, entry, record.type, purpose);
    ANDYX_TRY(reference);
    record.references.push_back(std::move(*reference));
  }
  return record;
}

// Parses the text, and computes the fingerprint.
Checked<void> parse_text(const Context& context, SubmittedSchema& schema) {
  SchemaRecord& record = schema.record;
  auto parsed = parse_record(context.registry, record);
  if (!parsed) return reject(Code::kInvalidSchema, parsed.error());
  schema.parsed = std::move(*parsed);
  std::string bytes = std::to_string(record.type) + auth::sha256(schema.parsed->identity());
  for (const SchemaReference& one : record.references) {
    const Uuid& target = context.registry.find_schema(record.name_space, one.id)->fingerprint;
    bytes += Json{one.name, one.subject, one.version, target.text()}.dump();
  }
  record.fingerprint = guid_of_bytes(auth::sha256(bytes));
  return {};
}

Checked<void> assign_guid(const Context& context, const Json& requested, SchemaRecord& record) {
  const SchemaRecord* const known = context.registry.find_schema(record.name_space, record.id);
  record.guid = known != nullptr && known->fingerprint == record.fingerprint
                    ? known->guid
                    : guid_of_bytes(auth::sha256(record.fingerprint.text() + record.metadata));
  if (is_unset(requested)) return {};
  const auto guid = parse_guid(requested.is_string() ? requested.get<std::string>() : "");
  if (!guid) return invalid("guid must be a UUID");
  record.guid = *guid;
  return {};
}

}  // namespace

Checked<SubmittedSchema> read_submitted(const Context& context, Purpose purpose) {
  const Request& request = context.request;
  auto content = parse_content(request);
  ANDYX_TRY(content);
  auto record = read_record(context, *content, purpose);
  ANDYX_TRY(record);
  const auto id = read_number(*content, "id"), version = read_number(*content, "version");
  ANDYX_TRY(id);
  ANDYX_TRY(version);
  record->id = static_cast<SchemaId>(*id);
  SubmittedSchema schema{
      .record = std::move(*record), .version = *version, .deleted = (*content)["deleted"] == true};
  ANDYX_TRY(parse_text(context, schema));
  schema.unnormalized_fingerprint = schema.record.fingerprint;

  const bool normalizes =
      purpose != Purpose::kImport &&
      (request.flag("normalize") ||
       context.registry.effective_settings(request.name_space, request.subject).normalization ==
           Normalization::kOn);
  std::string stored = normalizes ? schema.parsed->normalized_text() : schema.parsed->text();
  if (normalizes) std::ranges::stable_sort(schema.record.references, {}, &SchemaReference::name);
  // Parsing the stored form proves that it is within the limits too.
  if (normalizes || stored != schema.record.text) {
    schema.record.text = std::move(stored);
    ANDYX_TRY(parse_text(context, schema));
  }
  ANDYX_TRY(assign_guid(context, purpose == Purpose::kImport ? (*content)["guid"] : Json(),
                        schema.record));
  return schema;
}

}  // namespace andyx::server::registry
