#include "tools/cli/mistyped.h"

#include <algorithm>
#include <string_view>
#include <utility>
#include <vector>

#include "protocol/base/nearest_name.h"

namespace andyx::cli {
namespace {

// Verbs for the same action. The first one that exists in the group is suggested.
constexpr std::pair<const char*, const char*> kOtherVerbs[] = {
    {"rm", "delete"},         {"remove", "delete"},   {"revoke", "delete"},  {"delete", "remove"},
    {"delete", "discard"},    {"show", "describe"},   {"get", "describe"},   {"info", "describe"},
    {"status", "describe"},   {"show", "status"},     {"info", "status"},    {"describe", "status"},
    {"describe", "list"},     {"add", "create"},      {"new", "create"},     {"register", "create"},
    {"create", "add"},        {"create", "set"},      {"update", "alter"},   {"edit", "alter"},
    {"set", "alter"},         {"alter", "set"},       {"alter", "settings"}, {"config", "settings"},
    {"seek", "reset"},        {"publish", "produce"}, {"pub", "produce"},    {"send", "produce"},
    {"subscribe", "consume"}, {"receive", "consume"}, {"unpause", "resume"}, {"suspend", "pause"},
    {"set", "put"},           {"ls", "list"},
};

// What users of Kafka's tools, of rpk or of our other commands type after `command`.
struct OtherName {
  std::string_view command, word;
  const char* ours;
};
constexpr OtherName kOtherCommands[] = {
    {"", "registry", "andyx-cli schema"},
    {"", "subject", "andyx-cli schema"},
    {"", "subjects", "andyx-cli schema list"},
    {"", "security", "andyx-cli user"},
    {"", "debug", "andyx-cli support bundle"},
    {"", "version", "andyx-cli --version"},
    {"", "namespace", "andyx-cli component"},
    {"", "scope", "andyx-cli tenant"},
    {"", "consumer-groups", "andyx-cli group"},
    {"", "brokers", "andyx-cli cluster nodes"},
    {"", "dlq", "andyx-cli dead"},
    {"", "kv", "andyx-cli key"},
    {"topic", "produce", "andyx-cli produce"},
    {"topic", "consume", "andyx-cli read"},
    {"topic", "read", "andyx-cli read"},
    {"topic", "alter-config", "andyx-cli topic alter"},
    {"topic", "add-partitions", "andyx-cli topic alter"},
    {"topic", "trim-prefix", "andyx-cli topic purge"},
    {"topic", "retention", "andyx-cli retention"},
    {"schema", "check-compatibility", "andyx-cli schema check"},
    {"schema", "compatibility-level", "andyx-cli schema settings"},
    {"schema", "mode", "andyx-cli schema settings"},
    {"schema settings", "--level", "--set compatibility=LEVEL"},
    {"schema settings", "--compatibility", "--set compatibility=LEVEL"},
    {"schema settings", "--mode", "--set mode=MODE"},
    {"node", "list", "andyx-cli cluster nodes"},
    {"node", "add", "andyx-cli cluster add"},
    {"node", "drain", "andyx-cli cluster drain"},
    {"node", "remove", "andyx-cli cluster remove"},
    {"node", "delete", "andyx-cli cluster remove"},
    {"cluster", "health", "andyx-cli cluster status"},
    {"cluster", "brokers", "andyx-cli cluster nodes"},
    {"cluster", "list", "andyx-cli cluster nodes"},
    {"cluster", "decommission", "andyx-cli cluster drain"},
    {"cluster", "maintenance", "andyx-cli cluster safe-to-stop"},
    {"cluster", "txn", "andyx-cli transaction"},
    {"cluster", "logdirs", "andyx-cli node status"},
    {"cluster disk", "list", "andyx-cli node status"},
    {"cluster disk", "describe", "andyx-cli node status"},
    {"cluster disk", "status", "andyx-cli node status"},
    {"backup", "restore",
     "andyx-server backup restore' for a cluster, or 'andyx-cli backup restore-topic"},
    {"backup", "metadata", "andyx-cli metadata backup"},
    {"metadata", "copy", "andyx-server metadata copy"},
    {"metadata", "fork", "andyx-server metadata fork"},
    {"metadata", "rejoin", "andyx-server metadata rejoin"},
    {"read", "--group", "andyx-cli consume --subscription"},
    {"read", "-g", "andyx-cli consume --subscription"},
    {"read", "--subscription", "andyx-cli consume --subscription"},
    {"read", "-s", "andyx-cli consume --subscription"},
    {"consume", "--grep", "andyx-cli read --grep"},
    {"consume", "--last", "andyx-cli read --last"},
};

// Options with the same purpose. The first one that the command has is suggested.
constexpr std::pair<std::string_view, std::string_view> kOtherOptions[] = {
    {"--bootstrap-server", "--server HOST:6540"},
    {"--broker-list", "--server HOST:6540"},
    {"--brokers", "--server HOST:6540"},
    {"-b", "--server HOST:6540"},
    {"-X", "--server HOST:6540"},
    {"--command-config", "--profile"},
    {"--tls-enabled", "--tls"},
    {"--tls-truststore", "--tls-ca"},
    {"--component", "--namespace"},
    {"--scope", "--namespace"},
    {"--json", "--output json"},
    {"--format", "--output"},
    {"--from-beginning", "--to earliest"},
    {"--from-beginning", "--from earliest"},
    {"--to-earliest", "--to earliest"},
    {"--to-latest", "--to latest"},
    {"--to-offset", "--to offset:N"},
    {"--shift-by", "--to offset:N"},
    {"--to-datetime", "--to TIME"},
    {"--since", "--to TIME"},
    {"--since", "--from TIME"},
    {"--offset", "--if-offset"},
    {"--offset", "--to offset:N"},
    {"--offset", "--from offset:N"},
    {"--offset", "--before offset:N"},
    {"--from", "--to"},
    {"--to", "--until"},
    {"--to", "--before"},
    {"--to", "--from"},
    {"--until", "--before"},
    {"--max-messages", "--count"},
    {"--num", "--count"},
    {"--limit", "--count"},
    {"--tail", "--last"},
    {"--timeout-ms", "--idle-exit"},
    {"--group", "--subscription"},
    {"-g", "--subscription"},
    {"--filter", "--where"},
    {"--property", "--key-separator"},
    {"--property", "--format"},
    {"-H", "--header"},
    {"-z", "--compression"},
    {"--use-schema-registry", "--decode"},
    {"--schema-id", "--encode"},
    {"--schema", "--file"},
    {"--replicas", "--replication-factor"},
    {"-r", "--replication-factor"},
    {"--config", "--set"},
    {"--add-config", "--set"},
    {"--topic-config", "--set"},
    {"-c", "--set"},
    {"--hard", "--retention"},
    {"--soft", "--retention-soft"},
    {"--size", "--retention-size"},
    {"--retention-ms", "--retention"},
    {"--retention-bytes", "--retention-size"},
    {"--force", "--yes"},
    {"--no-confirm", "--yes"},
    {"--if-not-exists", "--if-absent"},
    {"--if-match", "--if-offset"},
};

// Of `known`, the one that `word` begins or is a slip of the fingers away from; else empty.
std::string nearest_word(std::string_view word, const std::vector<std::string>& known) {
  constexpr std::size_t kLongestWord = 64;  // what is longer is no slip, and costs time
  if (word.size() > kLongestWord) return {};
  std::string best;
  std::size_t least = std::max<std::size_t>(word.size() / 3, 1) + 1;
  for (const std::string& name : known) {
    const std::size_t away = name.starts_with(word) ? 0 : slips_between(word, name);
    if (away >= least) continue;
    least = away;
    best = name;
  }
  return best;
}

std::vector<std::string> command_names(const CLI::App& app) {
  std::vector<std::string> names;
  for (const CLI::App* command : commands_of(app)) names.push_back(command->get_name());
  return names;
}

std::string command_hint(const CLI::App& app, const std::string& word) {
  for (const auto& [other, ours] : kOtherVerbs)
    if (word == other && command_named(app, ours) != nullptr) return ours;
  if (std::string name = nearest_word(word, command_names(app)); !name.empty()) return name;
  for (const CLI::App* group : commands_of(app))  // `list`, where `topic list` is meant
    if (command_named(*group, word) != nullptr) return group->get_name() + ' ' + word;
  return {};
}

std::string option_hint(const CommandPlace& place, const std::string& word) {
  for (const auto& [other, ours] : kOtherOptions) {
    if (word == other &&
        find_option(place.path, std::string(ours.substr(0, ours.find(' ')))) != nullptr)
      return std::string(ours);
  }
  if (!word.starts_with("--")) return {};
  // Kafka's tools have options where we have commands, as in `topic --create`.
  if (command_named(place.app(), word.substr(2)) != nullptr) return word.substr(2);
  return nearest_word(word, long_options_at(place));
}

// Returns the name of the argument that an option such as --topic stands for, or an empty string.
std::string argument_for(const CLI::App& app, const std::string& word) {
  for (const CLI::Option* option : app.get_options()) {
    if (option->get_positional() && word == "--" + CLI::detail::to_lower(option->get_name(true)))
      return option->get_name(true);
  }
  return {};
}

}  // namespace

std::optional<std::string> find_mistyped(const CommandPlace& place) {
  const std::string& word = place.unknown;
  if (word.empty()) return std::nullopt;
  const bool option = word.starts_with('-');
  const std::string text = (option ? "unknown option '" : "unknown command '") + word + "'";
  if (const std::string argument = argument_for(place.app(), word); !argument.empty())
    return text + ": omit it, because " + argument + " is an argument of " + place.command();
  std::string hint = option ? option_hint(place, word) : command_hint(place.app(), word);
  for (const OtherName& other : kOtherCommands) {
    if (other.word == word && other.command == place.command()) hint = other.ours;
  }
  return hint.empty() ? text : text + ": did you mean '" + hint + "'?";
}

std::string start_option_for(const std::string& word) {
  if (word == "start" || word == "beginning" || word == "oldest" || word == "earliest")
    return "--from earliest";
  return word == "end" || word == "newest" || word == "latest" ? "--from latest" : "";
}

std::optional<std::string> find_missing_command(const CommandPlace& place) {
  std::string names;
  for (const std::string& name : command_names(place.app()))
    names += (names.empty() ? "" : ", ") + name;
  if (names.empty() || !place.unknown.empty()) return std::nullopt;
  return "a command is missing after '" + place.app().get_name() + "': " + names;
}

}  // namespace andyx::cli
