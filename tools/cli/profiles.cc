#include "tools/cli/profiles.h"

#include <cstdio>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <nlohmann/json.hpp>
#include <sstream>
#include <string_view>

#include "clients/text/show_text.h"
#include "protocol/base/durable_file.h"
#include "protocol/base/environment_options.h"
#include "protocol/base/secret_text.h"
#include "protocol/formats/json.h"
#include "protocol/formats/schema.h"
#include "tools/cli/command_options.h"

namespace andyx::cli {
namespace {

// What a profile may have; of files the whole path is kept.
struct Kept {
  const char* option;
  bool is_file;
};
constexpr Kept kKept[] = {
    {"--server", false},    {"--front-door", false},   {"--tls", false},
    {"--tls-ca", true},     {"--tls-cert", true},      {"--tls-key", true},
    {"--user", false},      {"--password-file", true}, {"--token", false},
    {"--token-file", true}, {"--namespace", false},
};

std::filesystem::path file_of_profiles() {
  if (const char* set = std::getenv("XDG_CONFIG_HOME"); set != nullptr && *set != '\0')
    return std::filesystem::path(set) / "andyx" / "profiles.json";
  const char* home = std::getenv("HOME");
  return std::filesystem::path(home == nullptr ? "." : home) / ".config" / "andyx" /
         "profiles.json";
}

// No file: no profiles.
Result<Json> read_profiles() {
  const std::filesystem::path path = file_of_profiles();
  std::ifstream file(path);
  if (!file.is_open()) return Json::object();
  std::ostringstream text;
  text << file.rdbuf();
  std::string_view json = text.view();
  if (json.starts_with("\xEF\xBB\xBF")) json.remove_prefix(3);  // a byte order mark
  Json profiles = formats::parse_json(json, formats::kMaxNesting).value_or(Json());
  if (profiles.is_object()) return profiles;
  return fail(ErrorCode::kBadArgument, path.string() + " is not a valid profiles file",
              "Correct or delete the file.");
}

Status write_profiles(const Json& profiles) {
  const std::filesystem::path path = file_of_profiles();
  std::error_code error;
  std::filesystem::create_directories(path.parent_path(), error);
  if (error) return fail(ErrorCode::kIo, path.parent_path().string() + ": " + error.message());
  return replace_file(path.string(), profiles.dump(2) + '\n', 0600);
}

// The name has its own file, because released versions read every entry of profiles.json as a
// profile.
std::filesystem::path file_of_current() {
  return file_of_profiles().replace_filename("current-profile");
}

// Returns the name of the current profile, or an empty string if there is none.
std::string read_current() {
  std::ifstream file(file_of_current());
  std::string name;
  std::getline(file, name);
  return name;
}

Status write_current(const std::string& name) {
  if (name == read_current()) return {};
  return replace_file(file_of_current().string(), name + '\n', 0600);
}

// The options that are given, as text.
Json options_in_force(const CLI::App& app) {
  Json profile = Json::object();
  for (const Kept& kept : kKept) {
    const CLI::Option* option = app.get_option_no_throw(kept.option);
    if (option == nullptr || option->empty()) continue;
    const std::string value = option->results().back();
    profile[kept.option + 2] = kept.is_file ? std::filesystem::absolute(value).string() : value;
  }
  return profile;
}

std::string variable(const char* name) {
  const char* value = std::getenv(name);
  return value == nullptr ? "" : value;
}

std::unexpected<Error> unknown_profile(const std::string& name) {
  return fail(
      ErrorCode::kBadArgument, "profile '" + name + "' does not exist",
      "List the profiles with andyx-cli profile list, or create one with andyx-cli profile create.");
}

Status make_current(const std::string& name) {
  if (Status written = write_current(name); !written) return written;
  std::fprintf(stderr,
               "andyx-cli: commands and scripts that specify no server now use the profile %s\n",
               name.c_str());
  for (const char* stronger : {"ANDYX_SERVER", "ANDYX_PROFILE"}) {
    if (variable(stronger).empty()) continue;
    std::fprintf(stderr, "andyx-cli: warning: the current profile is ignored while %s is set\n",
                 stronger);
  }
  return {};
}

// Credentials and TLS options that were exported without a server were meant for the default
// server, or for the profile that was current at the time. `profile use` must not apply them to
// another cluster.
Status check_current(const std::string& name, const Json& profiles) {
  if (!profiles.contains(name)) {
    return fail(
        ErrorCode::kBadArgument, "the current profile '" + name + "' does not exist",
        "Select another one with andyx-cli profile use, or run andyx-cli profile use --none.");
  }
  for (const char* exported :
       {"ANDYX_USER", "ANDYX_PASSWORD", "ANDYX_PASSWORD_FILE", "ANDYX_TOKEN", "ANDYX_TOKEN_FILE",
        "ANDYX_TLS", "ANDYX_TLS_CA", "ANDYX_TLS_CERT", "ANDYX_TLS_KEY"}) {
    if (variable(exported).empty()) continue;
    return fail(
        ErrorCode::kBadArgument,
        std::string(exported) +
            " is set, but may belong to another cluster than that of the current profile '" + name +
            "'",
        "Unset the variable, or specify its cluster with ANDYX_PROFILE, ANDYX_SERVER, --profile or --server.");
  }
  return {};
}

// Sets the options that have no value yet. Credentials on the command line replace those of the
// profile as a whole, so that a user is never combined with a token or with another's password.
void take_profile(CLI::App& app, Json profile, const client::Credentials& given) {
  if (!profile.is_object()) return;
  const bool token = !given.token.empty() || !given.token_file.empty();
  if (token || !given.user.empty()) {
    const bool other_user = profile.contains("user") && profile["user"] != given.user;
    if (token || other_user) profile.erase("password-file");
    for (const char* name : {"user", "token", "token-file"}) profile.erase(name);
  }
  for (const auto& [name, value] : profile.items()) {
    CLI::Option* option = app.get_option_no_throw("--" + name);
    if (option == nullptr || !option->empty() || !value.is_string()) continue;
    option->add_result(value.get<std::string>())->run_callback();
  }
}

// `profile create` replaces a profile as a whole, although users may expect it to add options.
void warn_of_dropped_options(const std::string& name, const Json& before, const Json& after) {
  std::string dropped;
  for (const auto& option : before.items()) {
    if (!after.contains(option.key())) dropped += " --" + option.key();
  }
  if (dropped.empty()) return;
  std::fprintf(
      stderr,
      "andyx-cli: warning: the profile %s was replaced, and no longer has these options:%s\n",
      name.c_str(), dropped.c_str());
}

void print_profiles_json(const Json& profiles) {
  const std::string current = read_current();
  Json list = Json::array();
  for (const auto& [name, profile] : profiles.items()) {
    Json options = profile;
    if (options.contains("token")) options["token"] = "***";
    list.push_back({{"profile", name}, {"current", name == current}, {"options", options}});
  }
  std::puts(mask_tokens(Json{{"profiles", list}}.dump()).c_str());
}

void print_profiles(const Json& profiles) {
  const std::string current = read_current();
  for (const auto& [name, profile] : profiles.items()) {
    std::string line = name + ':';
    for (const auto& [option, value] : profile.items()) {
      const bool secret = option == "token";
      line += " --" + option + ' ' + (secret ? "***" : value.get<std::string>());
    }
    if (name == current) line += " (current)";
    std::puts(mask_tokens(line).c_str());
  }
}

}  // namespace

void Profiles::add_to(CLI::App& app) {
  // CLI11 would apply the variables while it parses, and they would override the profile.
  for (CLI::Option* option : app.get_options()) {
    const std::string name = option->get_envname();
    if (name.empty()) continue;
    variables_.emplace_back(option, name);
    option->envname("")->description(option->get_description() + " (Env:" + name + ')');
  }
  app.add_option("--profile", chosen_,
                 "Connect with this saved profile, which overrides the ANDYX_* variables "
                 "(Env:ANDYX_PROFILE)")
      ->type_name("NAME");
  CLI::App& group = add_group(app, "profile", "Save connection options under a name");
  const auto add_name = [this](CLI::App* command, const char* label) {
    return command->add_option(label, name_, "Name of the profile")->type_name("");
  };
  add_ = group.add_subcommand(
      "create", "Save the given server, TLS, credential and namespace options as a profile");
  add_name(add_, "NAME")->required();
  add_->footer(
      "A profile of the same name is replaced. andyx-cli --help lists the connection options.\n"
      "Example: andyx-cli profile create prod --server a:6540 --tls-ca ca.pem --token-file t");
  use_ = group.add_subcommand("use", "Make a profile the current one");
  CLI::Option* used = add_name(use_, "PROFILE");
  use_->add_flag("--none", none_, "Stop using a current profile")->excludes(used);
  use_->callback([this, used] {
    if (used->empty() && !none_) throw CLI::RequiredError("PROFILE or --none");
  });
  use_->footer(
      "The current profile applies unless --server, --profile, ANDYX_SERVER or ANDYX_PROFILE is set.");
  list_ = group.add_subcommand("list", "List profiles and mark the current one");
  list_->add_flag("--names", only_names_, "Print only the names, one per line");
  remove_ = group.add_subcommand("delete", "Delete a profile");
  add_name(remove_, "PROFILE")->required();
}

bool Profiles::is_profile_command() const {
  return add_->parsed() || use_->parsed() || list_->parsed() || remove_->parsed();
}

void Profiles::take_environment() const {
  for (const auto& [option, name] : variables_) apply_variable(*option, name);
}

Status Profiles::take(CLI::App& app, GlobalOptions& global) const {
  const bool named = !chosen_.empty();
  std::string name = named ? chosen_ : variable("ANDYX_PROFILE");
  // A command that specifies a server gets neither the credentials nor the namespace of the current
  // profile.
  const bool use_current = name.empty() && app.count("--profile") == 0 &&
                           app.count("--server") == 0 && variable("ANDYX_SERVER").empty();
  if (use_current) name = read_current();
  Json profile = Json::object();
  if (!name.empty() && !is_profile_command()) {
    const auto profiles = read_profiles();
    if (!profiles) return std::unexpected(profiles.error());
    if (Status usable = use_current ? check_current(name, *profiles) : Status(); !usable)
      return usable;
    if (!profiles->contains(name)) return unknown_profile(name);
    profile = profiles->at(name);
  }
  try {
    if (!named) take_environment();
    const CLI::Option* server = app.get_option("--server");
    if (use_current || (server->empty() && profile.contains("server"))) global.profile = name;
    take_profile(app, profile, global.credentials);
    if (named) {
      // Credentials and TLS settings that were exported for one cluster must not reach another.
      const std::string exported = variable("ANDYX_SERVER");
      global.use_environment = exported.empty() || server->empty() || exported == global.server;
      if (global.use_environment) take_environment();
    }
  } catch (const CLI::ParseError& error) {
    return fail(ErrorCode::kBadArgument, error.what(),
                "Correct the value in the profile or in the ANDYX_* environment variable.");
  }
  if (!global.tls.ca_file.empty()) global.tls.enabled = true;  // even with ANDYX_TLS=0
  return {};
}

Status Profiles::run_command(const CLI::App& app, OutputFormat output) const {
  if (none_) return write_current("");
  auto profiles = read_profiles();
  if (!profiles) return std::unexpected(profiles.error());
  if (list_->parsed()) {
    if (output == OutputFormat::kJson) {
      print_profiles_json(*profiles);
    } else if (only_names_) {
      for (const auto& profile : profiles->items()) std::puts(profile.key().c_str());
    } else {
      print_profiles(*profiles);
    }
    return {};
  }
  if (add_->parsed()) {
    Json profile = options_in_force(app);
    if (profile.empty())
      return fail(ErrorCode::kBadArgument, "there are no options to save",
                  "Pass at least one connection option, such as --server.");
    warn_of_dropped_options(name_, profiles->value(name_, Json::object()), profile);
    (*profiles)[name_] = std::move(profile);
    return write_profiles(*profiles);
  }
  if (!profiles->contains(name_)) return unknown_profile(name_);
  if (use_->parsed()) return make_current(name_);
  if (read_current() == name_) {
    if (Status cleared = write_current(""); !cleared) return cleared;
    std::fputs("andyx-cli: note: there is no current profile any more\n", stderr);
  }
  profiles->erase(name_);
  return write_profiles(*profiles);
}

std::optional<tools::ExitStatus> Profiles::run(const CLI::App& app, OutputFormat output) const {
  if (!is_profile_command()) return std::nullopt;
  const Status done = run_command(app, output);
  if (done) return tools::kDone;
  tools::print_error("andyx-cli", done.error());
  return tools::kWrongUsage;
}

}  // namespace andyx::cli
