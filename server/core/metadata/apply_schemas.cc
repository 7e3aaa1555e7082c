// Changes to the schema registry. The proposing node has parsed the schema and checked the
// subject, so these check only what the subject's revision does not cover.
#include <fmt/format.h>
#include <algorithm>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include "protocol/base/try.h"
#include "server/core/base/tenant_ledger.h"
#include "server/core/metadata/apply_commands.h"
#include "server/core/metadata/protection.h"
#include "server/core/metadata/schema_registry.h"

namespace andyx::server {
namespace {

// New ids continue after an imported id below this one. They merely skip a higher one, or one
// tenant could exhaust them. A recovery jumps further than this.
constexpr std::uint64_t kMaxContinuedSchemaId = 1U << 19U;

std::unexpected<Error> subject_has_changed() {
  return fail(ErrorCode::kSchemaConflict,
              "the subject or its references have changed concurrently");
}

// Returns a copy of the registry to change.
Result<SchemaRegistry> begin_schema_change(const Image& image, const SubjectRevision& checked) {
  SchemaRegistry registry = schemas_of(image);
  if (registry.revision_of(checked.name_space, checked.subject) != checked)
    return subject_has_changed();
  // The history that a recovery has lost may have had schemas. Partition ids have jumped past it.
  if (!image.schemas && image.group != 0) registry.next_id = image.next_partition_id;
  return registry;
}

Status finish_schema_change(Image& image, SchemaRegistry registry, const SubjectRevision& of,
                            std::optional<SubjectSettings> settings = {}) {
  SubjectRecord subject = registry.subject_record(of.name_space, of.subject);
  if (subject.revision != 0) registry.remove(subject);
  subject.revision = image.position;
  subject.settings = settings.value_or(subject.settings);
  const bool has_versions =
      !of.subject.empty() && !registry.versions_of(of.name_space, of.subject, true, 1).empty();
  if (has_versions || subject.settings != SubjectSettings{}) registry.add(std::move(subject));
  if (registry.bytes > schemas_of(image).bytes) {
    const auto tenant =
        image.scopes.find(LevelPath{Level::kTenant, std::string(tenant_in(of.name_space))});
    if (tenant && !tenant->active)
      return fail(ErrorCode::kTenantInactive,
                  fmt::format("tenant {} is deactivated", tenant->where.path));
    if (registry.usage_of(of.name_space).bytes > kMaxNamespaceSchemaBytes)
      return fail(ErrorCode::kLimitReached,
                  fmt::format("the schemas of {} would exceed {} bytes", of.name_space,
                              kMaxNamespaceSchemaBytes),
                  "Delete unused versions permanently.");
  }
  image.schemas = std::make_shared<const SchemaRegistry>(std::move(registry));
  return {};
}

// A reservation is a retired record without a fingerprint. Only an import can give it a schema.
bool is_reservation(const SchemaRecord& schema) {
  return schema.is_retired() && schema.fingerprint == Uuid{};
}

Status check_imported_ids(const SchemaRegistry& registry, const SchemaRecord& schema) {
  const auto collision = [&](std::string_view why) {
    return fail(
        ErrorCode::kBadArgument,
        fmt::format("schema {} cannot be imported, because {}", std::to_underlying(schema.id), why),
        "Import into a namespace that has never had schemas.");
  };
  const SchemaRecord* const known = registry.find_schema(schema.name_space, schema.id);
  if (known == nullptr && schema.id <= registry.usage_of(schema.name_space).forgotten)
    return collision("a deleted schema may have had that id");
  if (known != nullptr && !is_reservation(*known) &&
      (known->fingerprint != schema.fingerprint || known->guid != schema.guid))
    return collision("that id belongs, or has belonged, to another schema");
  const auto same_guid = registry.with_guid(schema.name_space, schema.guid);
  if (!same_guid.empty() && same_guid.front()->fingerprint != schema.fingerprint)
    return collision("its GUID belongs, or has belonged, to another schema");
  return {};
}

Status assign_schema_id(SchemaRegistry& registry, SchemaRecord& schema) {
  if (const std::uint64_t id = std::to_underlying(schema.id); id != 0) {
    if (id < kMaxContinuedSchemaId) registry.next_id = std::max(registry.next_id, id + 1);
    return check_imported_ids(registry, schema);
  }
  for (const SchemaRecord* known :
       registry.with_fingerprint(schema.name_space, schema.fingerprint)) {
    if (known->is_retired() ? known->guid != schema.guid : known->metadata != schema.metadata)
      continue;
    schema.id = known->id;
    schema.guid = known->guid;
    return {};
  }
  for (auto it = registry.schemas.lower_bound(SchemaRegistry::Key{.number = {0, registry.next_id}});
       it != registry.schemas.end() && std::to_underlying(it->id) <= registry.next_id; ++it)
    registry.next_id = std::to_underlying(it->id) + std::uint64_t{1};
  if (registry.next_id > std::to_underlying(SchemaId::kMax))
    return fail(ErrorCode::kLimitReached, "the cluster has used all schema ids");
  schema.id = static_cast<SchemaId>(registry.next_id++);
  return check_imported_ids(registry, schema);
}

void retire_schema(SchemaRegistry& registry, const std::string& name_space, SchemaId id) {
  const SchemaRecord& schema = *registry.find_schema(name_space, id);
  SchemaRecord retired{name_space, id, schema.guid, schema.fingerprint};
  registry.remove(schema);
  registry.add(std::move(retired));
  RegistryNamespace usage = registry.usage_of(name_space);
  const auto oldest = registry.retired.lower_bound(SchemaRegistry::Key{name_space}).item();
  if (usage.retired <= kMaxRetiredSchemas || std::to_underlying(oldest->id) >= registry.next_id)
    return;
  usage.forgotten = std::max(usage.forgotten, oldest->id);
  registry.namespaces.put(std::make_shared<const RegistryNamespace>(std::move(usage)));
  registry.remove(*oldest);
}

Status reserve_schema_id(Image& image, const RegisterSchemaCommand& command) {
  auto registry = begin_schema_change(image, command.checked);
  ANDYX_TRY(registry);
  SchemaRecord schema = command.schema;
  if (registry->find_schema(schema.name_space, schema.id) != nullptr) return subject_has_changed();
  ANDYX_TRY(assign_schema_id(*registry, schema));
  registry->add(std::move(schema));
  return finish_schema_change(image, std::move(*registry), command.checked);
}

Status register_version(Image& image, const RegisterSchemaCommand& command) {
  const SubjectRevision& of = command.checked;
  auto registry = begin_schema_change(image, of);
  ANDYX_TRY(registry);
  SchemaRecord schema = command.schema;
  for (const SchemaReference& reference : schema.references) {
    const auto* target =
        registry->find_version(of.name_space, reference.subject, reference.version);
    if (target == nullptr || target->id != reference.id ||
        (target->deleted && schema.id == SchemaId::kNone))
      return subject_has_changed();
  }
  ANDYX_TRY(assign_schema_id(*registry, schema));
  if (const auto* replaced = registry->find_version(of.name_space, of.subject, command.version)) {
    if (replaced->id != schema.id) return subject_has_changed();
    registry->remove(*replaced);
  }
  registry->add(
      VersionRecord{of.name_space, of.subject, command.version, schema.id, command.deleted});
  if (const auto* known = registry->find_schema(of.name_space, schema.id);
      known == nullptr || known->is_retired()) {
    if (known != nullptr) registry->remove(*known);
    registry->add(std::move(schema));
  }
  return finish_schema_change(image, std::move(*registry), of);
}

Status delete_versions(Image& image, const DeleteVersionsCommand& command) {
  const SubjectRevision& of = command.checked;
  auto registry = begin_schema_change(image, of);
  ANDYX_TRY(registry);
  if (command.permanently) ANDYX_TRY(check_unprotected_subject(image, of.name_space, of.subject));
  if (registry->find_dependent(of, command.versions, command.permanently) != nullptr)
    return subject_has_changed();
  for (const SchemaVersion number : command.versions) {
    const VersionRecord* const found = registry->find_version(of.name_space, of.subject, number);
    if (found == nullptr) return subject_has_changed();
    const SchemaId id = found->id;
    registry->remove(*found);
    if (!command.permanently)
      registry->add(VersionRecord{of.name_space, of.subject, number, id, true});
    else if (registry->find_use(of.name_space, id, {}) == nullptr)
      retire_schema(*registry, of.name_space, id);
  }
  std::optional<SubjectSettings> settings;
  if (registry->versions_of(of.name_space, of.subject, true, 1).empty()) settings.emplace();
  return finish_schema_change(image, std::move(*registry), of, settings);
}

}  // namespace

Outcome RegisterSchemaCommand::apply(Image& image, TimeUs) const {
  return {.status = is_reservation(schema) ? reserve_schema_id(image, *this)
                                           : register_version(image, *this)};
}

Outcome DeleteVersionsCommand::apply(Image& image, TimeUs) const {
  return {.status = delete_versions(image, *this)};
}

Outcome ConfigureSubjectCommand::apply(Image& image, TimeUs) const {
  auto registry = begin_schema_change(image, checked);
  if (!registry) return {.status = std::unexpected(registry.error())};
  return {.status = finish_schema_change(image, std::move(*registry), checked, settings)};
}

Status forget_schemas(Image& image, const LevelPath& gone) {
  if (!image.schemas) return {};
  const SchemaRegistry& before = *image.schemas;
  SchemaRegistry registry = before;
  for (auto usage = before.namespaces.lower_bound(SchemaRegistry::Key{gone.path});
       usage != before.namespaces.end() && usage->name_space.starts_with(gone.path); ++usage) {
    const std::string& name_space = usage->name_space;
    if (name_space != gone.path && name_space[gone.path.size()] != '/') continue;
    if (!before.versions_of(name_space, {}, false, 1).empty())
      return fail(ErrorCode::kNotEmpty,
                  fmt::format("{} is not empty: {} has schemas", gone.describe(), name_space),
                  "Delete its subjects first, with andyx-cli schema delete.");
    const auto remove_from = [&](const auto& index) {
      for (auto it = index.lower_bound(SchemaRegistry::Key{name_space});
           it != index.end() && it->name_space == name_space; ++it)
        registry.remove(*it);
    };
    remove_from(before.versions);
    remove_from(before.subjects);
    remove_from(before.by_guid);
  }
  image.schemas = std::make_shared<const SchemaRegistry>(std::move(registry));
  return {};
}

}  // namespace andyx::server
