// What a shell may put in when Tab is pressed: from the commands and options that the parser knows,
// so that it is never older than they are. For the argument parser only: CLI11 is a heavy header.
#pragma once

#include <span>
#include <string>
#include <vector>

#include "clients/text/choices.h"
#include "tools/cli/command_place.h"

namespace andyx::cli {

// The scripts ask for the words by `andyx-cli __complete WORD...`; the last WORD is the one that is
// being typed, and may be empty.
inline constexpr const char* kCompleteWord = "__complete";

enum class Shell : std::uint8_t { kBash, kZsh, kFish };
const tools::Choices<Shell>& shell_choices();

std::string completion_script(Shell shell);

struct Completion {
  std::vector<std::string> words;
  // Else the command line of andyx-cli that prints them: what only a server knows.
  std::vector<std::string> ask;
};
Completion complete(const CLI::App& app, std::span<const char* const> words);

}  // namespace andyx::cli
