// Parses a command line with CLI11 so that no argument is silently ignored, for the server and the
// tools. Only argument parsers include this header.
#pragma once

#include <CLI/CLI.hpp>
#include <algorithm>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "protocol/base/environment_options.h"

namespace andyx {

// The program, followed by the commands that lead to an argument.
using CommandPath = std::vector<const CLI::App*>;

// Returns the option's name in a word such as --count=5 or -n5.
inline std::string option_name_in(const std::string& word) {
  return word.substr(0, word.starts_with("--") ? word.find('=') : 2);
}

// Returns the option that `word` specifies, or null. A command's option hides that of the program.
inline const CLI::Option* find_option(const CommandPath& path, const std::string& word) {
  if (!word.starts_with('-')) return nullptr;
  for (auto app = path.rbegin(); app != path.rend(); ++app) {
    if (const CLI::Option* found = (*app)->get_option_no_throw(option_name_in(word))) return found;
  }
  return nullptr;
}

// Returns the command with this name, or null.
inline const CLI::App* command_named(const CLI::App& app, const std::string& name) {
  for (const CLI::App* command : app.get_subcommands({})) {
    if (!command->get_name().empty() && command->check_name(name)) return command;
  }
  return nullptr;
}

// Returns true if the help shows that the option's value is a list with commas.
inline bool is_comma_list(const CLI::Option& option) {
  return option.get_option_text().contains(",...") || option.get_type_name().ends_with(",…");
}

// The warning has no values, because they can be secrets.
inline std::string last_value_warning(const std::string& name) {
  return name + " was specified more than once with different values; only the last one applies";
}

// Adds a warning for each value of a parsed option that a later value has replaced.
inline void warn_of_replaced_values(const CLI::Option& option, std::vector<std::string>& warnings) {
  const CLI::results_t& values = option.results();
  if (option.get_type_name() == "KEY=VALUE") {
    std::map<std::string, std::string> earlier;
    for (const std::string& value : values) {
      const std::string key = value.substr(0, value.find('='));
      if (earlier.emplace(key, value).first->second != value)
        warnings.push_back(last_value_warning(option.get_name() + ' ' + key));
    }
  } else if (option.get_multi_option_policy() != CLI::MultiOptionPolicy::TakeAll &&
             option.get_items_expected_max() <= 1 && !is_comma_list(option) &&
             std::ranges::adjacent_find(values, std::ranges::not_equal_to{}) != values.end()) {
    warnings.push_back(last_value_warning(option.get_name()));
  }
}

// Throws CLI::ParseError if an option that is being repeated accepts only one value.
inline void check_repeatable(const CLI::Option& option) {
  if (option.get_multi_option_policy() != CLI::MultiOptionPolicy::Throw ||
      option.get_items_expected_max() != 1)
    return;
  throw CLI::ValidationError("--" + option.get_single_name() + " can be specified only once" +
                             (is_comma_list(option) ? "; separate its values with commas" : ""));
}

// Parses the arguments and the variables, and returns warnings about arguments that may not do what
// the user expects.
// Throws CLI::ParseError as CLI::App::parse() does.
inline std::vector<std::string> parse_command_line(CLI::App& app, int argc,
                                                   const char* const* argv) {
  std::vector<std::string> words(argv + 1, argv + argc), warnings;
  std::vector<const CLI::Option*> given;
  CommandPath path{&app};
  for (std::size_t at = 0; at < words.size() && words[at] != "--"; ++at) {
    const std::string word = words[at], name = option_name_in(word);
    const CLI::Option* option = find_option(path, word);
    if (option == nullptr) {
      if (const CLI::App* command = command_named(*path.back(), word)) path.push_back(command);
      continue;
    }
    if (std::ranges::count(given, option) > 0)
      check_repeatable(*option);
    else
      given.push_back(option);
    const bool is_empty = word.starts_with("--") && word == name + '=';
    if (option->get_items_expected_max() == 0 || (word != name && !is_empty)) continue;
    ++at;  // The value is the next word.
    const bool is_last = at == words.size();
    const bool option_follows = !is_last && find_option(path, words[at]) != nullptr;
    if (is_empty && (is_last || option_follows)) {
      // After `--zone=$UNSET`, CLI11 would take the next option as the value.
      words[at - 1] = name;
      words.emplace(words.begin() + static_cast<std::ptrdiff_t>(at));
    } else if (is_empty || (option_follows && words[at].starts_with("--"))) {
      warnings.push_back(word + " has taken " +
                         (is_empty ? "the next argument" : option_name_in(words[at])) +
                         " as its value");
    }
  }
  if (path.size() > 1 && std::ranges::count(given, app.get_version_ptr()) > 0) {
    throw CLI::ValidationError(
        "--version prints the version of the program, and cannot be combined with a command");
  }
  std::ranges::reverse(words);
  const OnlyVariablesOf variables(app, path);
  app.parse(std::move(words));
  apply_variables(app);
  for (const CLI::Option* option : given) warn_of_replaced_values(*option, warnings);
  return warnings;
}

}  // namespace andyx
