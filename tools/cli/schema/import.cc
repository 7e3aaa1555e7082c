#include "tools/cli/schema/import.h"

#include <fmt/format.h>

#include <map>
#include <set>

#include "protocol/base/try.h"
#include "protocol/text/encodings.h"

namespace andyx::cli {
namespace {

class RegistryImport {
 public:
  RegistryImport(const Registry& source, const Registry& target, ImportReport& report)
      : source_(source), target_(target), report_(report) {}

  Status run() {
    ANDYX_TRY(list_subjects());
    ANDYX_TRY(report_contexts());
    if (subjects_.empty()) {
      report_.notes.emplace_back(
          "the source has no subjects, so nothing was copied; check --from and the user's permissions there");
      return {};
    }
    ANDYX_TRY(list_target());
    for (auto& [subject, versions] : subjects_)
      ANDYX_TRY(tolerate(list_versions(subject, versions), subject));
    for (auto& [subject, versions] : subjects_) {
      bool any = false;
      for (auto& [version, state] : versions) {
        ANDYX_TRY(visit(subject, version, state, 0));
        any |= state.copied;
      }
      if (!any) continue;
      ++report_.subjects;
      ANDYX_TRY(tolerate(copy_settings(subject), subject));
    }
    ANDYX_TRY(reserve_ids());
    return tolerate(copy_settings(""), "");
  }

 private:
  static constexpr std::size_t kMaxSubjects = 1'000'000;
  static constexpr std::size_t kMaxRequestBytes = 4 * formats::kMaxSchemaBytes;

  struct State {
    bool deleted = true, visited = false, copied = false;
    std::int64_t id = 0;  // 0 until the source has returned it
  };
  struct Existing {
    std::int64_t id = 0;
    bool deleted = false;
    Json references{};
  };
  using Versions = std::map<std::int64_t, State>;

  static std::unexpected<Error> skip(std::string reason) {
    return fail(ErrorCode::kBadArgument, std::move(reason));
  }

  static bool is_missing(const Result<Json>& found) {
    return !found && found.error().code == ErrorCode::kUnknownSchema;
  }

  // Registries write a property that is not set as null, as false, or with empty members.
  static bool is_set(const Json& value) {
    if (value.is_object()) return std::any_of(value.begin(), value.end(), is_set);
    if (value.is_string()) return !value.get_ref<const std::string&>().empty();
    return value.is_boolean() ? value.get<bool>() : !value.empty();
  }

  static bool concerns_one_item(const Error& error) {
    return is_registry_rejection(error) || error.code == ErrorCode::kLimitReached;
  }

  // Reports an error that concerns only one item, and returns any other.
  Status tolerate(const Status& status, const std::string& subject, std::int64_t version = 0) {
    if (status || !concerns_one_item(status.error())) return status;
    report_.not_copied.push_back({subject, version, status.error().message});
    return {};
  }

  // The source may grant its permissions by subject, so a refusal does not end the import.
  Result<Json> read(const std::string& target) const {
    auto found = source_.get(target);
    if (!found && found.error().code == ErrorCode::kUnauthorized)
      return skip(found.error().message);
    return found;
  }

  // Some registries limit the length of this list, and others ignore the offset.
  Status list_subjects() {
    while (subjects_.size() <= kMaxSubjects) {
      const std::size_t before = subjects_.size();
      const auto page =
          source_.get("/subjects?deleted=true" + (before == 0 ? "" : "&offset=" + number(before)));
      ANDYX_TRY(page);
      if (!page->is_array()) return skip("the source did not return a list of subjects");
      for (const Json& subject : *page) {
        if (!subject.is_string()) return skip("the source returned a subject that is not a string");
        subjects_.try_emplace(subject.get<std::string>());
      }
      if (subjects_.size() == before) return {};
    }
    return skip(fmt::format("the source has more than {} subjects", kMaxSubjects));
  }

  Status list_target() {
    return target_.list("/schemas?deleted=true", [this](const Json& entry) {
      existing_[{text_member(entry, "subject"), integer_member(entry, "version")}] = {
          integer_member(entry, "id"), is_set(member_of(entry, "deleted")),
          member_of(entry, "references")};
    });
  }

  // Returns null unless the target had this version, with the same id, before the import.
  const Existing* find_existing(const std::string& subject, std::int64_t version,
                                std::int64_t id) const {
    const auto found = existing_.find({subject, version});
    return found != existing_.end() && found->second.id == id ? &found->second : nullptr;
  }

  Status report_contexts() {
    const auto contexts = read("/contexts");
    if (!contexts && is_registry_rejection(contexts.error())) return {};
    ANDYX_TRY(contexts);
    for (const Json& context : *contexts) {
      const std::string name = context.is_string() ? context.get<std::string>() : ".";
      if (name != ".")
        report_.not_copied.push_back({':' + name + ':', 0, "contexts are not supported"});
    }
    return {};
  }

  Status list_versions(const std::string& subject, Versions& versions) const {
    if (subject.starts_with(":.")) return skip("contexts are not supported");
    Versions found;
    // In this order, a version that is registered meanwhile does not count as deleted.
    for (const bool deleted : {true, false}) {
      const auto list =
          read(subject_path(subject) + (deleted ? "/versions?deleted=true" : "/versions"));
      if (!deleted && is_missing(list)) break;
      ANDYX_TRY(list);
      if (!list->is_array()) return skip("the source did not return a list of versions");
      for (const Json& version : *list) {
        if (!version.is_number_integer() || version.get<std::int64_t>() < 1)
          return skip("the source returned an invalid version");
        found[version.get<std::int64_t>()].deleted = deleted;
      }
    }
    versions = std::move(found);
    return {};
  }

  Status visit(const std::string& subject, std::int64_t version, State& state, std::size_t depth) {
    if (depth > kMaxSchemaDependencies || std::exchange(state.visited, true)) return {};
    const Status copied = copy_version(subject, version, state, depth);
    state.copied = copied.has_value();
    if (copied) ++report_.versions;
    return tolerate(copied, subject, version);
  }

  // Returns false if the source no longer has the version. Any other obstacle is an error, because
  // a later import may overcome it, and a stored schema cannot be corrected.
  Result<bool> copy_reference(Json& reference, std::size_t depth) {
    const std::string subject = text_member(reference, "subject");
    std::int64_t version = integer_member(reference, "version");
    const auto found = subjects_.find(subject);
    if (version == -1 && found != subjects_.end()) {  // It means the latest version.
      for (const auto& [each, state] : found->second) {
        if (!state.deleted) reference["version"] = version = each;
      }
    }
    if (found != subjects_.end() && found->second.contains(version)) {
      State& state = found->second[version];
      ANDYX_TRY(visit(subject, version, state, depth + 1));
      if (state.copied) return true;
    } else if (const auto unlisted = read(version_path(subject, version) + "?deleted=true");
               !unlisted) {
      if (is_missing(unlisted)) return false;
      if (!is_registry_rejection(unlisted.error())) ANDYX_TRY(unlisted);
    }
    return skip(
        fmt::format("it refers to version {} of {}, which was not copied", version, subject));
  }

  // Removes all references if one has vanished, because another one could supply a different type
  // of the same name. Returns the reason for the removal, or an empty string.
  Result<std::string> copy_references(Json& body, const Existing* existing, std::size_t depth) {
    if (!body.contains("references")) return "";
    std::string vanished;
    bool pins_latest = false;
    for (Json& reference : body["references"]) {
      pins_latest |= integer_member(reference, "version") == -1;
      const auto exists = copy_reference(reference, depth);
      ANDYX_TRY(exists);
      if (!*exists)
        vanished =
            fmt::format("version {} of {} no longer exists in the source",
                        integer_member(reference, "version"), text_member(reference, "subject"));
    }
    // An earlier import may have resolved the references differently, which is not a collision.
    if (existing != nullptr && (pins_latest || !vanished.empty() || existing->references.empty()))
      body["references"] = existing->references;
    else if (!vanished.empty())
      body["references"] = nullptr;
    return body["references"].empty() ? vanished : "";
  }

  Status copy_version(const std::string& subject, std::int64_t version, State& state,
                      std::size_t depth) {
    auto body = read_version(subject, version, state);
    ANDYX_TRY(body);
    const Existing* const existing = find_existing(subject, version, state.id);
    const auto vanished = copy_references(*body, existing, depth);
    ANDYX_TRY(vanished);
    const auto stored =
        target_.call("POST", subject_path(subject) + "/versions?import=true", *body);
    // The API has one error code for a collision and for a locked registry.
    if (!stored && stored.error().code == ErrorCode::kSchemaConflict && !report_.collided) {
      const auto mode = target_.get("/mode/" + uri_encode(subject) + "?defaultToGlobal=true");
      report_.collided = !mode || text_member(*mode, "mode") != "READONLY";
    }
    ANDYX_TRY(stored);
    copied_ids_.insert(state.id);
    if (existing != nullptr && existing->deleted && !state.deleted)
      report_.notes.push_back(fmt::format(
          "version {} of {} was soft-deleted here, and has been restored because the source still has it",
          version, subject));
    if (!vanished->empty())
      report_.notes.push_back(
          fmt::format("version {} of {} was copied without its references, because {}", version,
                      subject, *vanished));
    if (const std::string error = text_member(*stored, "parseError"); !error.empty())
      report_.notes.push_back(fmt::format(
          "version {} of {} was copied, but its messages cannot be validated or decoded: {}",
          version, subject, error));
    return {};
  }

  // Returns the body of the request that imports a version.
  Result<Json> read_version(const std::string& subject, std::int64_t version, State& state) const {
    const auto found = read(version_path(subject, version) + "?deleted=true");
    ANDYX_TRY(found);
    state.id = std::max<std::int64_t>(integer_member(*found, "id"), 0);
    if (is_set(member_of(*found, "ruleSet"))) return skip("rule sets are not supported");
    if (state.id == 0) return skip("the source did not return a valid id");
    Json body = {{"version", version}};
    for (const char* name : {"id", "guid", "schemaType", "schema", "references", "metadata"}) {
      if (const Json& value = member_of(*found, name); !value.empty()) body[name] = value;
    }
    if (state.deleted) body["deleted"] = true;
    if (json_line(body).size() > kMaxRequestBytes) return skip("the schema is too large");
    return body;
  }

  // If a new schema got the id of a version that was not copied, old messages would be misread.
  Status reserve_ids() {
    for (ImportReport::Problem& problem : report_.not_copied) {
      if (problem.version == 0) continue;
      const std::int64_t id = subjects_.at(problem.subject).at(problem.version).id;
      if (id == 0) problem.reason += "; its id is unknown, so a new schema could receive it";
      if (id == 0 || copied_ids_.contains(id)) continue;
      // A reservation belongs to no subject, so the name in the path has no effect.
      const auto result =
          target_.call("POST", "/subjects/-/versions?import=true&reserve=true", {{"id", id}});
      if (!result) {
        problem.reason +=
            fmt::format("; its id {} could not be reserved: {}", id, result.error().message);
        if (!concerns_one_item(result.error())) ANDYX_TRY(result);
      } else if (is_set(member_of(*result, "reserved"))) {
        problem.reason += fmt::format("; its id {} is reserved", id);
      } else if (find_existing(problem.subject, problem.version, id) == nullptr) {
        problem.reason += fmt::format("; its id {} is already in use here", id);
        report_.collided = true;
      }
    }
    return {};
  }

  Status copy_settings(const std::string& subject) {
    const std::string path = subject.empty() ? "/config" : "/config/" + uri_encode(subject);
    const auto config = read(path);
    if (is_missing(config)) return {};
    ANDYX_TRY(config);
    for (const char* name : {"alias", "compatibilityGroup", "defaultMetadata", "overrideMetadata",
                             "defaultRuleSet", "overrideRuleSet"}) {
      if (is_set(member_of(*config, name)))
        report_.not_copied.push_back(
            {subject, 0, fmt::format("the setting {} cannot be imported", name)});
    }
    std::string level = text_member(*config, "compatibilityLevel");
    if (level.empty()) level = text_member(*config, "compatibility");
    const auto found = target_.get(path);
    if (!is_missing(found)) ANDYX_TRY(found);
    const Json here = found.value_or(Json());
    Json own_level = member_of(here, "compatibilityLevel");
    if (subject.empty() && own_level == Json("BACKWARD")) own_level = nullptr;
    Json change;
    if (!level.empty() && may_set(subject, "compatibility", own_level, level))
      change["compatibility"] = level;
    if (const Json& normalize = member_of(*config, "normalize");
        normalize.is_boolean() &&
        may_set(subject, "normalize", member_of(here, "normalize"), normalize))
      change["normalize"] = normalize;
    if (change.empty()) return {};
    ANDYX_TRY(target_.call("PUT", path, change));
    report_.settings += change.count("compatibility");
    return {};
  }

  // Returns false, with a note, if the target has a different value of its own.
  bool may_set(const std::string& subject, const char* name, const Json& here, const Json& there) {
    if (here.is_null() || here == there) return true;
    report_.notes.push_back(
        fmt::format("{} keeps its setting {}={}, although the source has {}",
                    subject.empty() ? "the namespace" : "the subject " + subject, name, here.dump(),
                    there.dump()));
    return false;
  }

  const Registry& source_;
  const Registry& target_;
  ImportReport& report_;
  std::map<std::string, Versions> subjects_;
  std::map<std::pair<std::string, std::int64_t>, Existing> existing_;  // in the target
  std::set<std::int64_t> copied_ids_;
};

}  // namespace

ImportReport import_registry(const Registry& source, const Registry& target) {
  ImportReport report;
  report.status = RegistryImport(source, target, report).run();
  return report;
}

}  // namespace andyx::cli
