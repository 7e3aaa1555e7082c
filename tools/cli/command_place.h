// Where the words of a command line lead in the tree of commands. For the argument parser only:
// CLI11 is a heavy header.
#pragma once

#include <CLI/CLI.hpp>
#include <span>
#include <string>
#include <vector>

#include "protocol/base/command_line.h"

namespace andyx::cli {

struct CommandPlace {
  CommandPath path;
  std::vector<std::string> arguments;  // of the last command, without options
  const CLI::Option* open = nullptr;   // the last word is an option that waits for its value
  std::string unknown;  // the first word that is neither command nor option; the way ends there

  const CLI::App& app() const { return *path.back(); }
  // Returns the names of the commands, such as "topic create".
  std::string command() const;
};

// Goes as the parser does. `words` are those after the program's name.
CommandPlace follow(const CLI::App& app, std::span<const char* const> words);

std::vector<const CLI::App*> commands_of(const CLI::App& app);
// With their dashes: those of the command and of all before it.
std::vector<std::string> long_options_at(const CommandPlace& place);
// -n and the like: those of the command.
std::vector<std::string> option_letters_at(const CommandPlace& place);

}  // namespace andyx::cli
