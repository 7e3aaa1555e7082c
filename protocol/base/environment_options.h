// The environment variables of command-line options, for the server and the tools. An argument
// takes precedence over a variable, and only the variables of the chosen command apply.
#pragma once

#include <CLI/CLI.hpp>
#include <algorithm>
#include <cstdlib>
#include <string>
#include <utility>
#include <vector>

namespace andyx {

// Hides the variables of all other commands from CLI11 while this object exists. CLI11 would apply
// them too, and so overwrite the arguments that the chosen command stores in the same fields.
class OnlyVariablesOf {
 public:
  OnlyVariablesOf(CLI::App& app, const std::vector<const CLI::App*>& chosen) {
    hide(app, chosen, false);
  }
  ~OnlyVariablesOf() {
    for (auto& [option, name] : hidden_) option->envname(std::move(name));
  }
  OnlyVariablesOf(const OnlyVariablesOf&) = delete;
  OnlyVariablesOf& operator=(const OnlyVariablesOf&) = delete;

 private:
  void hide(CLI::App& app, const std::vector<const CLI::App*>& chosen, bool is_in_other) {
    // A command without a name is a group of its parent's options.
    const bool is_other =
        std::ranges::count(chosen, &app) == 0 && (is_in_other || !app.get_name().empty());
    for (CLI::Option* option : app.get_options()) {
      if (!is_other || option->get_envname().empty()) continue;
      hidden_.emplace_back(option, option->get_envname());
      option->envname("");
    }
    for (CLI::App* command : app.get_subcommands({})) hide(*command, chosen, is_other);
  }

  std::vector<std::pair<CLI::Option*, std::string>> hidden_;
};

// Gives the option the value of a variable, unless it has a value or the variable is empty. Throws
// CLI::ParseError if the value is invalid.
inline void apply_variable(CLI::Option& option, const std::string& name) {
  const char* value = name.empty() || !option.empty() ? nullptr : std::getenv(name.c_str());
  if (value != nullptr && *value != '\0') option.add_result(value)->run_callback();
}

// Does that for all options of the parsed commands. Newer versions of CLI11 silently ignore an
// invalid variable, so a typing error could otherwise turn off a security setting.
inline void apply_variables(CLI::App& app) {
  for (CLI::Option* option : app.get_options()) apply_variable(*option, option->get_envname());
  for (CLI::App* command : app.get_subcommands()) apply_variables(*command);
}

}  // namespace andyx
