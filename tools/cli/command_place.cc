#include "tools/cli/command_place.h"

#include <cctype>

namespace andyx::cli {
namespace {

// Options of groups within the command are the command's own.
void add_long_options(const CLI::App& app, std::vector<std::string>& names) {
  for (const CLI::Option* option : app.get_options())
    for (const std::string& name : option->get_lnames()) names.push_back("--" + name);
  for (const CLI::App* group : app.get_subcommands({}))
    if (group->get_name().empty()) add_long_options(*group, names);
}

// -1h is a time, not an option.
bool is_option(const std::string& word) {
  return word.size() > 1 && word[0] == '-' &&
         std::isdigit(static_cast<unsigned char>(word[1])) == 0;
}

void take_option(CommandPlace& place, const std::string& word) {
  const std::string name = option_name_in(word);
  const CLI::Option* option = find_option(place.path, word);
  if (option == nullptr)
    place.unknown = name;
  else if (option->get_items_expected_max() > 0 && name == word)
    place.open = option;
}

}  // namespace

std::string CommandPlace::command() const {
  std::string names;
  for (const CLI::App* each : std::span(path).subspan(1))
    names += (names.empty() ? "" : " ") + each->get_name();
  return names;
}

CommandPlace follow(const CLI::App& app, std::span<const char* const> words) {
  CommandPlace place{.path = {&app}, .arguments = {}, .unknown = {}};
  bool only_arguments = false;
  for (const std::string word : words) {
    if (place.open != nullptr) {
      place.open = nullptr;
    } else if (!only_arguments && word == "--") {
      only_arguments = true;
    } else if (!only_arguments && is_option(word)) {
      take_option(place, word);
    } else if (commands_of(place.app()).empty()) {
      place.arguments.push_back(word);
    } else if (const CLI::App* command = command_named(place.app(), word)) {
      place.path.push_back(command);
    } else {
      place.unknown = word;
    }
    if (!place.unknown.empty()) break;
  }
  return place;
}

std::vector<const CLI::App*> commands_of(const CLI::App& app) {
  return app.get_subcommands([](const CLI::App* command) { return !command->get_name().empty(); });
}

std::vector<std::string> long_options_at(const CommandPlace& place) {
  std::vector<std::string> names;
  for (const CLI::App* app : place.path) add_long_options(*app, names);
  return names;
}

std::vector<std::string> option_letters_at(const CommandPlace& place) {
  std::vector<std::string> names;
  for (const CLI::Option* option : place.app().get_options())
    for (const std::string& letter : option->get_snames()) names.push_back("-" + letter);
  return names;
}

}  // namespace andyx::cli
