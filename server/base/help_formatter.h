// The layout of andyx-server's --help: each option on one line, and its description wrapped below.
// A value that a CLI::App owns; usable from any thread.
#pragma once

#include <cstddef>
#include <sstream>
#include <string>

#include <CLI/CLI.hpp>

namespace andyx::server {

class HelpFormatter final : public CLI::Formatter {
 public:
  std::string make_description(const CLI::App* app) const override {
    return wrapped(app->get_description(), "") + '\n';
  }

  std::string make_option(const CLI::Option* option, bool positional) const override {
    std::string name = make_option_name(option, positional);
    if (!option->get_option_text().empty()) name += ' ' + option->get_option_text();
    std::string text = option->get_description();
    if (option->get_required() && !positional) text += " Required.";
    if (!option->get_default_str().empty()) text += " Default: " + option->get_default_str();
    return entry(name, text);
  }

  std::string make_subcommand(const CLI::App* command) const override {
    return entry(command->get_name(), command->get_description());
  }

 private:
  static std::string entry(const std::string& name, const std::string& text) {
    return "  " + name + '\n' + wrapped(text, "      ");
  }

  static std::string wrapped(const std::string& text, const std::string& indent) {
    constexpr std::size_t kColumns = 100;
    std::string lines;
    std::string line;
    std::istringstream words(text);
    for (std::string word; words >> word;) {
      if (!line.empty() && line.size() + 1 + word.size() > kColumns) {
        lines.append(line).append("\n");
        line.clear();
      }
      line.append(line.empty() ? indent : " ").append(word);
    }
    return lines + line + '\n';
  }
};

}  // namespace andyx::server
