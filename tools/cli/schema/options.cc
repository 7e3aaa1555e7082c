#include "tools/cli/schema/options.h"

#include <cctype>
#include <charconv>

#include "tools/cli/schema/commands.h"
#include "tools/common/options.h"

namespace andyx::cli {
namespace {

constexpr std::uint32_t kMaxSchemaNumber = std::numeric_limits<std::int32_t>::max();

// An unset shell variable must not select the whole registry.
CLI::Option* add_subject(CLI::App& app, SchemaOptions& options,
                         const char* what = "Name of the subject, such as orders-value") {
  return app.add_option("SUBJECT", options.subject, what)
      ->type_name("")
      ->check([](const std::string& text) { return text.empty() ? "must not be empty" : ""; });
}

void add_repeated_schema_option(CLI::App& app, const char* name, const char* type, const char* what,
                                const std::function<void(const std::string&)>& take) {
  const auto take_all = [take](const CLI::results_t& words) {
    for (const std::string& word : words) take(word);
    return true;
  };
  app.add_option(name, take_all, what)
      ->type_name(type)
      ->expected(1)
      ->multi_option_policy(CLI::MultiOptionPolicy::TakeAll);
}

Json parse_schema_reference(const std::string& text) {
  const std::size_t equals = text.find('='), colon = text.rfind(':');
  const char* const end = text.data() + text.size();
  const bool latest = text.ends_with(":latest");
  std::int32_t version = latest ? -1 : 0;
  if (equals == 0 || equals == std::string::npos || colon == std::string::npos ||
      colon <= equals + 1 ||
      (!latest &&
       (std::from_chars(text.data() + colon + 1, end, version).ptr != end || version < 1)))
    throw CLI::ValidationError(
        "--reference",
        "expected NAME=SUBJECT:VERSION, where VERSION is a positive number or latest");
  return {{"name", text.substr(0, equals)},
          {"subject", text.substr(equals + 1, colon - equals - 1)},
          {"version", version}};
}

formats::SchemaType schema_type_of_file(const std::string& path) {
  const std::string name = CLI::detail::to_lower(path);
  if (name.ends_with(".avsc")) return formats::SchemaType::kAvro;
  if (name.ends_with(".proto")) return formats::SchemaType::kProtobuf;
  if (name.ends_with(".json")) return formats::SchemaType::kJson;
  throw CLI::ValidationError("--type",
                             "is required unless the file name ends in .avsc, .proto or .json");
}

void add_schema_file(CLI::App& app, SchemaOptions& options) {
  using enum formats::SchemaType;
  static const tools::Choices<formats::SchemaType> types{
      {{"avro", kAvro}, {"protobuf", kProtobuf}, {"json", kJson}}};
  add_subject(app, options)->required();
  app.add_option("-f,--file", options.file, "File with the schema; - means standard input")
      ->required()
      ->type_name("FILE");
  tools::add_choice(app, "--type", options.type, types,
                    "Format of the schema (default: by the extension .avsc, .proto or .json)");
  add_repeated_schema_option(
      app, "--reference", "NAME=SUBJECT:VERSION",
      "Resolve an Avro type, a Protobuf import or a $ref with a registered schema; can be repeated. VERSION can be latest",
      [&options](const std::string& text) {
        options.references.push_back(parse_schema_reference(text));
      });
}

// Checks the value here, so that an invalid one does not leave the other setting changed.
void set_schema_setting(SchemaOptions& options, const std::string& text) {
  const std::size_t equals = text.find('=');
  const std::string key = text.substr(0, equals);
  if (equals == std::string::npos || (key != "compatibility" && key != "mode"))
    throw CLI::ValidationError("--set", "expected compatibility=LEVEL or mode=MODE");
  std::string value = text.substr(equals + 1);
  for (char& c : value) c = static_cast<char>(std::toupper(static_cast<unsigned char>(c)));
  const std::string allowed =
      key == "mode"
          ? "READWRITE|READONLY|IMPORT"
          : "NONE|BACKWARD|BACKWARD_TRANSITIVE|FORWARD|FORWARD_TRANSITIVE|FULL|FULL_TRANSITIVE";
  if (!value.empty() && std::ranges::count(CLI::detail::split(allowed, '|'), value) == 0)
    throw CLI::ValidationError("--set", key + " must be one of " + allowed);
  options.settings[key] = value;
}

void add_schema_settings(CLI::App& app, SchemaOptions& options) {
  add_subject(app, options, "Name of the subject (default: the settings of the whole namespace)");
  add_repeated_schema_option(
      app, "--set", "KEY=VALUE",
      "Set compatibility or mode; can be repeated. KEY= removes the value",
      [&options](const std::string& text) { set_schema_setting(options, text); });
  app.add_flag("--force", options.force, "Set the mode IMPORT even if schemas exist");
  app.footer(
      "compatibility: NONE, BACKWARD (the default), FORWARD, FULL, BACKWARD_TRANSITIVE,\n"
      "FORWARD_TRANSITIVE or FULL_TRANSITIVE. mode: READWRITE (the default), READONLY or IMPORT.");
}

void add_schema_source(CLI::App& app, RemoteOptions& source) {
  app.add_option("--from", source.url, "URL of the source registry, with http:// or https://")
      ->required()
      ->type_name("URL");
  app.add_option("--from-user", source.user,
                 "User or API key for the source (default: from the URL, or SCHEMA_REGISTRY_USER)")
      ->type_name("NAME");
  app.add_option(
         "--from-password-file", source.password_file,
         "File with that user's password (default: from the URL, SCHEMA_REGISTRY_PASSWORD or a prompt)")
      ->type_name("FILE");
  app.add_option("--from-ca", source.ca_file,
                 "Trust the CAs in this PEM file for the source (default: the system's CAs)")
      ->type_name("FILE");
  app.footer(
      "You can repeat an import to copy what has been added. If something cannot be copied, the\n"
      "command reports it, copies the rest, and exits with status 3.\n"
      "It keeps the compatibility and normalize settings that were made here, except for the\n"
      "namespace's default level BACKWARD. Change a level with andyx-cli schema settings.");
}

}  // namespace

void add_schema_commands(CLI::App& app, Chosen& chosen) {
  CLI::App& parent = add_group(app, "schema", "Manage Avro, Protobuf and JSON schemas");
  const auto options = std::make_shared<SchemaOptions>();
  const auto add = [&](const char* name, const char* what,
                       Outcome (*run)(Session&, const SchemaOptions&)) -> CLI::App& {
    return *parent.add_subcommand(name, what)->callback([&chosen, options, run] {
      if ((run == create_schema || run == check_schema) && !options->type)
        options->type = schema_type_of_file(options->file);
      if (run == describe_schema && options->subject.empty() && !options->id)
        throw CLI::RequiredError("SUBJECT or --id");
      chosen = Call([options, run](Session& session) { return run(session, *options); });
    });
  };
  const auto add_version = [&](CLI::App& command, const char* what, const char* instead_of_latest) {
    return tools::add_number<std::uint32_t>(command, "--schema-version", options->version, "N",
                                            what, 1, kMaxSchemaNumber)
        ->check([instead_of_latest](const std::string& text) {
          return text == "latest" ? instead_of_latest : "";
        });
  };
  add_schema_file(
      add("create", "Register a schema as the next version of a subject", create_schema), *options);
  add_schema_file(
      add("check", "Exit with status 3 if a schema is not compatible with a subject", check_schema),
      *options);

  CLI::App& list = add("list", "List subjects with their latest versions", list_schemas);
  list.add_option("PREFIX", options->subject, "List only subjects that start with this text")
      ->type_name("");
  list.add_flag("--deleted", options->deleted, "Include soft-deleted versions");
  list.add_flag("--names", options->names, "Print only the names, one per line");

  CLI::App& versions = add("versions", "List the versions of a subject", list_schema_versions);
  add_subject(versions, *options)->required();
  versions.add_flag("--deleted", options->deleted, "Include soft-deleted versions");

  CLI::App& describe = add("describe", "Show a schema", describe_schema);
  CLI::Option* subject = add_subject(describe, *options);
  CLI::Option* version = add_version(describe, "Show this version (default: the latest)",
                                     "omit this option to show the latest version");
  tools::add_number<std::uint32_t>(describe, "--id", options->id, "ID",
                                   "Show the schema with this id", 1, kMaxSchemaNumber)
      ->excludes(subject)
      ->excludes(version);
  describe.add_flag("--deleted", options->deleted, "Include soft-deleted versions");

  CLI::App& remove = add("delete", "Soft-delete a subject or one of its versions", delete_schema);
  add_subject(remove, *options)->required();
  add_version(
      remove, "Delete only this version (default: all)",
      "specify a number instead of 'latest', so that a repeated command cannot delete another version; 'andyx-cli schema versions SUBJECT' lists the numbers");
  remove.add_flag(
      "--permanent", options->permanent,
      "Erase what you have deleted before. Stored messages with this schema can no longer be decoded, and then pass every subscription filter on their content");

  add_schema_settings(
      add("settings", "Show or change the compatibility level and the mode", schema_settings),
      *options);
  add_schema_source(
      add("import", "Copy another registry with its ids and versions", import_schemas),
      options->source);
  parent.footer(
      "Select the registry's namespace with --namespace.\nExample: andyx-cli schema create orders-value --file order.avsc");
}

}  // namespace andyx::cli
