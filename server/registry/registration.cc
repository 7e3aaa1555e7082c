// The routes that register, look up and compare a schema.
#include <fmt/format.h>
#include <fmt/ranges.h>
#include <cstdint>
#include <string>
#include <utility>
#include <vector>
#include "protocol/base/try.h"
#include "protocol/net/environment.h"
#include "protocol/text/numbers.h"
#include "server/registry/submitted_schema.h"

namespace andyx::server::registry {
namespace {

// The tenant's other registry requests on the same event loop wait while one is evaluated.
constexpr std::uint64_t kMaxComparisonNs = 3'000'000'000;

// Generated Avro classes have all types inline, even if the schema was registered with references.
const VersionRecord* find_expanded(const Context& context, const SubmittedSchema& schema,
                                   bool with_deleted) {
  const SchemaRecord& record = schema.record;
  if (record.type != std::to_underlying(formats::SchemaType::kAvro) || !record.references.empty() ||
      !record.metadata.empty())
    return nullptr;
  constexpr std::size_t kMaxExpandedVersions = 20;
  for (const auto* version : context.registry.versions_of(
           record.name_space, context.request.subject, with_deleted, kMaxExpandedVersions)) {
    if (context.registry.find_schema(record.name_space, version->id)->references.empty()) continue;
    const auto known = context.cache.get(context.registry, *version);
    if (known && (*known)->expanded_text() == record.text) return version;
  }
  return nullptr;
}

// Returns the newest version of the subject that has the schema. A serializer knows no metadata, so
// a schema without metadata matches any.
const VersionRecord* find_registered(const Context& context, const SubmittedSchema& schema,
                                     bool with_deleted) {
  const Request& request = context.request;
  const VersionRecord* newest = nullptr;
  for (const Uuid& fingerprint : {schema.record.fingerprint, schema.unnormalized_fingerprint}) {
    for (const SchemaRecord* known :
         context.registry.with_fingerprint(request.name_space, fingerprint)) {
      if (!schema.record.metadata.empty() && schema.record.metadata != known->metadata) continue;
      for (const auto* use :
           context.registry.uses_of(request.name_space, known->id, with_deleted, request.subject)) {
        if (newest == nullptr || use->version > newest->version) newest = use;
      }
    }
  }
  return newest != nullptr ? newest : find_expanded(context, schema, with_deleted);
}

// Parses the schema only if that is needed. Every serializer submits its schema when it starts.
Checked<const VersionRecord*> identify(const Context& context, SubmittedSchema& schema,
                                       bool with_deleted) {
  if (recognize_submitted(context, schema)) {
    if (const auto* known = find_registered(context, schema, with_deleted)) return known;
  }
  ANDYX_TRY(parse_submitted(context, schema));
  return find_registered(context, schema, with_deleted);
}

Compatibility level_of(const Context& context) {
  return context.registry.effective_settings(context.request.name_space, context.request.subject)
      .compatibility;
}

std::vector<const VersionRecord*> versions_to_compare(const Context& context) {
  const bool is_transitive = level_of(context) >= Compatibility::kBackwardTransitive;
  return context.registry.versions_of(context.request.name_space, context.request.subject, false,
                                      is_transitive ? SIZE_MAX : 1);
}

// Returns the reasons for the first of the versions that is not compatible.
Checked<std::vector<std::string>> incompatibilities(
    const Context& context, const SubmittedSchema& schema,
    const std::vector<const VersionRecord*>& versions) {
  if (const std::string defect = schema.parsed->defect(); !defect.empty())
    return reject(Code::kInvalidSchema, fmt::format("Invalid schema: {}.", defect));
  using enum Compatibility;
  const Compatibility level = level_of(context);
  const std::uint64_t deadline_ns = net::monotonic_ns() + kMaxComparisonNs;
  std::vector<std::string> reasons;
  for (const VersionRecord* version : versions) {
    if (level == kNone || !reasons.empty()) break;
    if (net::monotonic_ns() > deadline_ns)
      return reject(
          Code::kNotPermitted,
          "Comparing the schema with all versions takes too long. Delete old versions, or use a level that is not transitive.");
    if (const auto type = context.registry.find_schema(version->name_space, version->id)->type;
        type != schema.record.type)
      return std::vector{fmt::format(
          "Version {} has the type {}. To change the type, set the compatibility to NONE.",
          version->version, formats::kSchemaTypeNames.at(type))};
    const auto old = context.cache.get(context.registry, *version);
    if (!old)
      return std::vector{fmt::format(
          "Version {} cannot be parsed, so it cannot be compared: {}. Check the change yourself, and set the compatibility to NONE.",
          version->version, old.error().message)};
    if (level != kForward && level != kForwardTransitive) {
      for (const std::string& reason : schema.parsed->reasons_not_to_read(**old, false))
        reasons.push_back(
            fmt::format("The new schema cannot read version {}: {}", version->version, reason));
    }
    if (level != kBackward && level != kBackwardTransitive) {
      for (const std::string& reason : (*old)->reasons_not_to_read(*schema.parsed, true))
        reasons.push_back(
            fmt::format("Version {} cannot read the new schema: {}", version->version, reason));
    }
  }
  for (std::string& reason : reasons) {
    if (!reason.ends_with('.')) reason += '.';
  }
  return reasons;
}

Checked<SchemaVersion> next_version(const Context& context) {
  const auto last =
      context.registry.versions_of(context.request.name_space, context.request.subject, true, 1);
  if (last.empty()) return 1;
  if (last.front()->version < kMaxSchemaVersion) return last.front()->version + 1;
  return reject(Code::kNotPermitted, "The subject has reached the highest version number.");
}

Checked<Evaluation> add_version(const Context& context, SchemaRecord record, SchemaVersion version,
                                bool deleted) {
  return Evaluation{
      .change = RegisterSchemaCommand{
          context.registry.revision_of(context.request.name_space, context.request.subject),
          version, deleted, std::move(record)}};
}

Checked<Evaluation> show_imported(const Context& context, const VersionRecord& version,
                                  const SubmittedSchema& schema) {
  auto shown = show_version(context, version);
  if (!shown || schema.parse_error.empty() || !context.request.flag("import")) return shown;
  shown->content.pop_back();
  shown->content += R"(,"parseError":)";
  formats::append_schema_string(shown->content, schema.parse_error);
  shown->content += '}';
  return shown;
}

Checked<Evaluation> import_schema(const Context& context, SubmittedSchema schema) {
  ANDYX_TRY(parse_submitted(context, schema));
  const Request& request = context.request;
  const auto uses =
      context.registry.uses_of(request.name_space, schema.record.id, false, request.subject);
  const Checked<SchemaVersion> version = schema.version != 0 ? schema.version
                                         : uses.empty()      ? next_version(context)
                                                             : uses.front()->version;
  ANDYX_TRY(version);
  // Deleting requires an administrator, as the parameter does.
  const bool deleted = schema.deleted && schema.version != 0 && request.flag("import");
  if (const auto* known =
          context.registry.find_version(request.name_space, request.subject, *version)) {
    const SchemaRecord& stored = *context.registry.find_schema(request.name_space, known->id);
    if (stored.id != schema.record.id || stored.fingerprint != schema.record.fingerprint ||
        stored.guid != schema.record.guid)
      return reject(
          Code::kNotPermitted,
          fmt::format("Version {} of subject '{}' already has another schema, id or GUID.",
                      *version, request.subject));
    if (known->deleted == deleted) return show_imported(context, *known, schema);
  }
  return add_version(context, std::move(schema.record), *version, deleted);
}

// Keeps the id of a version that an import could not copy from being given to a new schema.
Checked<Evaluation> reserve_id(const Context& context) {
  auto content = parse_content(context.request);
  ANDYX_TRY(content);
  const auto id = parse_number<std::int32_t>((*content)["id"].dump());
  if (!id || *id < 1)
    return reject(Code::kInvalidSchema, "The member id must be a positive 32-bit number.");
  SchemaRecord record{context.request.name_space, static_cast<SchemaId>(*id)};
  if (const SchemaRecord* known = context.registry.find_schema(record.name_space, record.id))
    return show(Json{{"id", *id}, {"reserved", known->is_retired()}});
  return add_version(context, std::move(record), 0, false);
}

}  // namespace

Checked<Evaluation> register_schema(const Context& context) {
  const Request& request = context.request;
  if (request.flag("import") && request.flag("reserve")) return reserve_id(context);
  const bool imports =
      request.flag("import") ||
      context.registry.effective_settings(request.name_space, request.subject).mode ==
          RegistryMode::kImport;
  auto schema = read_submitted(context, imports ? Purpose::kImport : Purpose::kRegister);
  ANDYX_TRY(schema);
  const SchemaId id = schema->record.id;
  if (imports && id != SchemaId::kNone) return import_schema(context, std::move(*schema));

  // Serializers register their schema at each start, so this succeeds in every mode.
  const auto known = identify(context, *schema, false);
  ANDYX_TRY(known);
  if (*known != nullptr && (id == SchemaId::kNone || id == (*known)->id))
    return show_version(context, **known);
  if (imports)
    return reject(Code::kNotPermitted,
                  fmt::format("Subject '{}' is in mode IMPORT, so a new schema must have an id.",
                              request.subject));
  ANDYX_TRY(check_writable(context));
  const auto version = next_version(context);
  ANDYX_TRY(version);
  if (id != SchemaId::kNone || (schema->version != 0 && schema->version != *version))
    return reject(
        Code::kNotPermitted,
        fmt::format("To choose the id or the version, set the mode of subject '{}' to IMPORT.",
                    request.subject));
  const auto reasons = incompatibilities(context, *schema, versions_to_compare(context));
  ANDYX_TRY(reasons);
  if (!reasons->empty())
    return reject(
        Code::kIncompatible,
        fmt::format("The schema is incompatible with subject '{}', whose compatibility is {}. {}",
                    request.subject, name_of(level_of(context)), fmt::join(*reasons, " ")));
  return add_version(context, std::move(schema->record), *version, false);
}

Checked<Evaluation> look_up_schema(const Context& context) {
  const Request& request = context.request;
  const bool with_deleted = request.flag("deleted");
  if (context.registry.versions_of(request.name_space, request.subject, with_deleted, 1).empty())
    return unknown_subject(request);
  auto schema = read_submitted(context, Purpose::kLookUp);
  ANDYX_TRY(schema);
  const auto known = identify(context, *schema, with_deleted);
  ANDYX_TRY(known);
  if (*known != nullptr) return show_version(context, **known);
  return reject(Code::kUnknownSchema, "Schema not found");
}

Checked<Evaluation> test_compatibility(const Context& context) {
  const Request& request = context.request;
  auto versions = versions_to_compare(context);
  // Any schema is compatible with the latest version of a new subject.
  if (!request.selector.empty() &&
      (!versions.empty() || (request.selector != "latest" && request.selector != "-1"))) {
    const auto version = selected_version(context, false);
    if (!version && version.error().is_miss)
      return reject(Code::kUnknownVersion, version.error().message);
    ANDYX_TRY(version);
    versions = {*version};
  }
  auto schema = read_submitted(context, Purpose::kRegister);
  ANDYX_TRY(schema);
  ANDYX_TRY(parse_submitted(context, *schema));
  const auto reasons = incompatibilities(context, *schema, versions);
  ANDYX_TRY(reasons);
  Json result{{"is_compatible", reasons->empty()}};
  if (request.flag("verbose")) result["messages"] = *reasons;
  return show(result);
}

}  // namespace andyx::server::registry
