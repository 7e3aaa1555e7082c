#include "tools/cli/schema/commands.h"

#include <fmt/format.h>

#include <cctype>
#include <map>

#include "clients/text/table.h"
#include "protocol/base/try.h"
#include "protocol/formats/json.h"
#include "protocol/text/encodings.h"
#include "protocol/text/utf8.h"
#include "tools/cli/confirmation.h"
#include "tools/cli/print_result.h"
#include "tools/cli/produce_text.h"
#include "tools/cli/schema/import.h"
#include "tools/cli/schema/remedy.h"

namespace andyx::cli {
namespace {

Registry registry_of(Session& session) {
  return {session.client.admin(), session.kafka_namespace()};
}

// Returns UTF-8 with LF, so that a file has the same id whichever editor has saved it.
Result<std::string> read_schema_file(const std::string& path) {
  auto text = read_text_file(path, formats::kMaxSchemaBytes);
  ANDYX_TRY(text);
  if (text->size() > formats::kMaxSchemaBytes)
    return fail(ErrorCode::kBadArgument,
                fmt::format("'{}' exceeds the limit of {} bytes for a schema", path,
                            formats::kMaxSchemaBytes),
                "Divide it, and connect the parts with --reference.");
  if (is_utf8(*text)) return text;
  return fail(ErrorCode::kIo, "cannot read '" + path + "': it is not valid UTF-8",
              "Pass a text file in UTF-8 or UTF-16.");
}

// JSON Schema ignores unknown keywords, so such a file would accept every message.
bool is_registry_response(const Json& file) {
  return member_of(file, "schema").is_string() && !file.contains("$schema") &&
         !file.contains("properties") &&
         (file.contains("subject") || file.contains("schemaType") || file.contains("guid") ||
          member_of(file, "id").is_number() || file.size() == 1) &&
         !file.contains("fields");
}

// The registry accepts a repeated name, as Confluent's does, and uses the first reference.
void warn_of_repeated_references(const Json& references) {
  std::map<std::string, const Json*> by_name;
  for (const Json& reference : references) {
    const std::string name = text_member(reference, "name");
    const Json& first = *by_name.try_emplace(name, &reference).first->second;
    if (first == reference) continue;
    std::fprintf(
        stderr,
        "andyx-cli: warning: --reference gives the name %s different targets. Only the first one, in the subject %s, is used\n",
        escape_field(name).c_str(), escape_field(text_member(first, "subject")).c_str());
  }
}

Result<Json> post_schema(Session& session, const SchemaOptions& options,
                         const std::string& target) {
  const auto text = read_schema_file(options.file);
  ANDYX_TRY(text);
  warn_of_repeated_references(options.references);
  const Json file = formats::parse_json(*text, formats::kMaxNesting).value_or(Json());
  if (is_registry_response(file))
    return fail(ErrorCode::kBadArgument,
                "'" + options.file + "' is a registry's response or request, not a schema",
                "Extract the schema with jq -r .schema, and pass its format with --type.");
  const Registry registry = registry_of(session);
  const Json request{
      {"schemaType", formats::kSchemaTypeNames.at(static_cast<std::size_t>(*options.type))},
      {"schema", *text},
      {"references", options.references}};
  auto result = registry.call("POST", target, request);
  if (!result && result.error().code == ErrorCode::kBadArgument) {
    // The API has one error code for all invalid schemas, but the parser knows the cause.
    if (const auto parsed = registry.parse(request); !parsed)
      result.error().cause = parsed.error().cause;
    result.error().specific_remedy =
        invalid_schema_remedy(*options.type, *text, file, result.error());
  }
  return result;
}

Json schema_summary(const Json& version) {
  Json summary;
  for (const char* name : {"subject", "version", "id", "guid"})
    summary[name] = member_of(version, name);
  std::string type = text_member(version, "schemaType");
  for (char& c : type) c = static_cast<char>(std::tolower(static_cast<unsigned char>(c)));
  summary["type"] = type.empty() ? "avro" : type;
  if (version.contains("deleted")) summary["deleted"] = version["deleted"];
  return summary;
}

std::string schema_cell(const Json& value) {
  if (value.is_null()) return "-";
  if (value.is_boolean()) return value.get<bool>() ? "yes" : "no";
  return escape_field(value.is_string() ? value.get<std::string>() : value.dump());
}

std::string schema_fields(const Json& object) {
  std::string text;
  for (const auto& field : object.items())
    text += fmt::format("{:<15}{}\n", field.key(), schema_cell(field.value()));
  return text;
}

std::string schemas_table(const Json& summaries, bool wide) {
  tools::Table table({"SUBJECT", ">VERSION", ">ID", "TYPE", "?DELETED", "+GUID"}, wide);
  for (const Json& summary : summaries) {
    const auto cell = [&summary](const char* name) {
      return schema_cell(member_of(summary, name));
    };
    table.add({cell("subject"), cell("version"), cell("id"), cell("type"), cell("deleted"),
               cell("guid")});
  }
  return table.text();
}

// Precedes each deleted version with the latest one that its subject still has, because the
// subject would otherwise seem to be deleted.
Result<Json> with_remaining_versions(const Registry& registry, const std::string& prefix,
                                     const Json& summaries) {
  std::map<std::string, Json> remaining;
  ANDYX_TRY(registry.list("/schemas?latestOnly=true&subjectPrefix=" + uri_encode(prefix),
                          [&remaining](const Json& version) {
                            remaining[text_member(version, "subject")] = schema_summary(version);
                          }));
  Json rows = Json::array();
  for (const Json& summary : summaries) {
    const auto found = remaining.find(text_member(summary, "subject"));
    if (found != remaining.end() && member_of(summary, "deleted") == Json(true)) {
      found->second["deleted"] = false;
      rows.push_back(found->second);
    }
    rows.push_back(summary);
  }
  return rows;
}

Outcome print_schema(const Session& session, const Result<Json>& version) {
  ANDYX_TRY(version);
  Json shown = schema_summary(*version);
  for (const char* name : {"references", "metadata"}) {
    if (const Json& value = member_of(*version, name); !value.empty()) shown[name] = value;
  }
  const std::string text = text_member(*version, "schema");
  if (!session.json())
    return print(schema_fields(shown) + "schema\n" + text + (text.ends_with('\n') ? "" : "\n"));
  shown["schema"] = text;
  return print(json_line(shown));
}

}  // namespace

Outcome create_schema(Session& session, const SchemaOptions& options) {
  return print_schema(session,
                      post_schema(session, options, subject_path(options.subject) + "/versions"));
}

Outcome check_schema(Session& session, const SchemaOptions& options) {
  const auto result =
      post_schema(session, options,
                  "/compatibility" + subject_path(options.subject) + "/versions?verbose=true");
  ANDYX_TRY(result);
  const bool compatible = member_of(*result, "is_compatible") == Json(true);
  if (compatible) {
    const auto versions = registry_of(session).get(subject_path(options.subject) + "/versions");
    if (!versions && versions.error().code == ErrorCode::kUnknownSchema)
      print_note("the subject does not exist yet, so it accepts any valid schema");
  }
  std::string text = fmt::format("the schema is {}compatible with {}\n", compatible ? "" : "not ",
                                 escape_field(options.subject));
  Json reasons = Json::array();
  for (const Json& reason : member_of(*result, "messages")) {
    text += "  " + schema_cell(reason) + '\n';
    reasons.push_back(reason);
  }
  if (session.json())
    text =
        json_line({{"subject", options.subject}, {"compatible", compatible}, {"reasons", reasons}});
  ANDYX_TRY(print(text));
  return compatible ? tools::kDone : tools::kRefused;
}

Outcome list_schemas(Session& session, const SchemaOptions& options) {
  const Registry registry = registry_of(session);
  const std::string query =
      fmt::format("?deleted={}&subjectPrefix={}", options.deleted, uri_encode(options.subject));
  if (options.names) {
    std::string names;
    ANDYX_TRY(registry.list("/subjects" + query,
                            [&names](const Json& name) { names += schema_cell(name) + '\n'; }));
    return print(names);
  }
  Json subjects = Json::array();
  ANDYX_TRY(registry.list(
      "/schemas" + query + "&latestOnly=true",
      [&subjects](const Json& version) { subjects.push_back(schema_summary(version)); }));
  if (session.json()) return print(json_line({{"subjects", subjects}}));
  if (!options.deleted) return print(schemas_table(subjects, session.options.wide));
  const auto rows = with_remaining_versions(registry, options.subject, subjects);
  ANDYX_TRY(rows);
  print_note("to see the earlier versions too, run andyx-cli schema versions SUBJECT --deleted");
  return print(schemas_table(*rows, session.options.wide));
}

Outcome list_schema_versions(Session& session, const SchemaOptions& options) {
  const Registry registry = registry_of(session);
  const std::string query = options.deleted ? "?deleted=true" : "";
  const std::string path = subject_path(options.subject) + "/versions";
  const auto numbers = registry.get(path + query);
  ANDYX_TRY(numbers);
  Json versions = Json::array();
  for (const Json& each : *numbers) {
    const auto version = registry.get(fmt::format("{}/{}{}", path, each.dump(), query));
    ANDYX_TRY(version);
    versions.push_back(schema_summary(*version));
  }
  return print(session.json() ? json_line({{"versions", versions}})
                              : schemas_table(versions, session.options.wide));
}

Outcome describe_schema(Session& session, const SchemaOptions& options) {
  const std::string path = options.id ? "/schemas/ids/" + number(*options.id)
                                      : subject_path(options.subject) + "/versions/" +
                                            (options.version ? number(*options.version) : "latest");
  return print_schema(session,
                      registry_of(session).get(path + (options.deleted ? "?deleted=true" : "")));
}

Outcome delete_schema(Session& session, const SchemaOptions& options) {
  const Registry registry = registry_of(session);
  const std::string path = options.version ? version_path(options.subject, *options.version)
                                           : subject_path(options.subject);
  const std::string what =
      (options.version ? "version " + number(*options.version) : "all versions") +
      " of the subject " + escape_field(options.subject);
  const char* const how = options.permanent ? "permanently " : "soft-";
  const char* const effect =
      "messages with a permanently deleted schema can no longer be decoded, and then pass every subscription filter on their content";
  const auto consequences = [&]() -> Result<std::string> {
    ANDYX_TRY(registry.get(path + (options.version ? "" : "/versions") + "?deleted=true"));
    return fmt::format("This {}deletes {} in {}.\n{}\n", how, what, session.kafka_namespace(),
                       options.permanent ? fmt::format("Stored {}.", effect)
                                         : "Stored messages can still be decoded.");
  };
  return run_confirmed(session, consequences, [&]() -> Outcome {
    const auto deleted =
        registry.call("DELETE", path + (options.permanent ? "?permanent=true" : ""));
    ANDYX_TRY(deleted);
    if (options.permanent) print_note(fmt::format("stored {}", effect));
    if (!session.json())
      return print(fmt::format(
          "{}deleted {}{}\n", how, what,
          options.permanent ? "" : "; an id stays valid until you repeat this with --permanent"));
    return print(json_line({{"deleted", options.subject},
                            {"namespace", session.kafka_namespace()},
                            {"versions", deleted->is_array() ? *deleted : Json::array({*deleted})},
                            {"permanent", options.permanent}}));
  });
}

Outcome schema_settings(Session& session, const SchemaOptions& options) {
  const Registry registry = registry_of(session);
  const std::string subject = options.subject.empty() ? "" : '/' + uri_encode(options.subject);
  // A read-only registry rejects other changes, so it is unlocked first and locked last.
  SettingList changes(options.settings.begin(), options.settings.end());
  if (!changes.empty() && changes.back().second != "READONLY") std::ranges::reverse(changes);
  for (auto& [key, value] : changes) {
    const std::string path = (key == "mode" ? "/mode" : "/config") + subject;
    if (path == "/mode" && value.empty()) value = "READWRITE";
    const auto changed =
        value.empty()
            ? registry.call("DELETE", path)
            : registry.call("PUT", path + (options.force ? "?force=true" : ""), {{key, value}});
    if (!changed && (!value.empty() || changed.error().code != ErrorCode::kUnknownSchema))
      return std::unexpected(changed.error());
  }
  const auto config = registry.get("/config" + subject + "?defaultToGlobal=true");
  ANDYX_TRY(config);
  const auto mode = registry.get("/mode" + subject + "?defaultToGlobal=true");
  ANDYX_TRY(mode);
  Json shown = {{"namespace", session.kafka_namespace()}};
  if (!subject.empty()) shown["subject"] = options.subject;
  shown["compatibility"] = member_of(*config, "compatibilityLevel");
  shown["mode"] = member_of(*mode, "mode");
  return print(session.json() ? json_line(shown) : schema_fields(shown));
}

Outcome import_schemas(Session& session, const SchemaOptions& options) {
  const auto source = open_remote_registry(options.source, session.options.timeout_ms);
  ANDYX_TRY(source);
  const Registry target = registry_of(session);
  ANDYX_TRY(target.get("/config"));
  const ImportReport report = import_registry(*source, target);
  if (report.versions == 0 && report.not_copied.empty()) ANDYX_TRY(report.status);
  Json problems = Json::array();
  for (const auto& [subject, version, reason] : report.not_copied) {
    problems.push_back({{"subject", subject.empty() ? Json() : Json(subject)},
                        {"version", version == 0 ? Json() : Json(version)},
                        {"reason", reason}});
    const std::string line =
        fmt::format("{}{}: {}", version == 0 ? "" : fmt::format("version {} of ", version),
                    subject.empty() ? "global settings" : subject, reason);
    std::fprintf(stderr, "andyx-cli: not copied: %s\n", escape_field(line).c_str());
  }
  for (const std::string& note : report.notes) print_note(note);
  if (report.collided)
    print_note(
        "ids or versions of the source are already in use here, so its messages could be misread; import into a fresh namespace with --namespace");
  const bool complete = report.status && problems.empty();
  ANDYX_TRY(print(session.json() ? json_line({{"namespace", session.kafka_namespace()},
                                              {"subjects", report.subjects},
                                              {"versions", report.versions},
                                              {"settings", report.settings},
                                              {"complete", complete},
                                              {"not_copied", problems}})
                                 : fmt::format("imported {} of {} and {} into {}{}\n",
                                               counted(report.versions, "version"),
                                               counted(report.subjects, "subject"),
                                               counted(report.settings, "compatibility setting"),
                                               session.kafka_namespace(),
                                               complete ? "" : ", but the import is incomplete")));
  ANDYX_TRY(report.status);
  return complete ? tools::kDone : tools::kRefused;
}

}  // namespace andyx::cli
