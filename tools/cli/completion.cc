#include "tools/cli/completion.h"

#include <algorithm>
#include <iterator>
#include <string_view>

namespace andyx::cli {
namespace {

// Bash cuts words at ':' and '=', so the line is cut again. Whoever asks is not told of errors.
constexpr const char* kBashScript = R"(# andyx-cli: source <(andyx-cli completion bash)
_andyx_cli() {
  local line="${COMP_LINE:0:COMP_POINT}" current="" word
  local -a words
  read -ra words <<< "$line"
  if [[ $line == *[[:space:]] ]]; then words+=(""); else current="${words[-1]}"; fi
  COMPREPLY=()
  while IFS= read -r word; do
    [[ $word == "$current"* ]] && COMPREPLY+=("$word")
  done < <("${words[0]}" __complete "${words[@]:1}" 2> /dev/null)
}
complete -o default -F _andyx_cli andyx-cli
)";

// Where zsh finds the script in its folder of functions, the first Tab runs all of it, and wants an
// answer.
constexpr const char* kZshScript = R"(#compdef andyx-cli
# andyx-cli: source <(andyx-cli completion zsh), after compinit
_andyx_cli() {
  local -a found
  found=("${(@f)$("${words[1]}" __complete "${(@)words[2,CURRENT]}" 2> /dev/null)}")
  if [[ -n "${found[1]}" ]]; then compadd -a found; else _files; fi
}
compdef _andyx_cli andyx-cli
if [[ "${funcstack[1]}" == _andyx-cli ]]; then _andyx_cli; fi
)";

constexpr const char* kFishScript = R"(# andyx-cli: andyx-cli completion fish | source
function __andyx_cli
  set -l words (commandline -opc)
  set -l current (commandline -ct)
  set -l found ($words[1] __complete $words[2..] "$current" 2> /dev/null)
  if test (count $found) -gt 0
    printf '%s\n' $found
  else
    __fish_complete_path "$current"
  end
end
complete -c andyx-cli -f -a '(__andyx_cli)'
)";

// "table|json" as its words; of "earliest|latest|offset:N|TIME" those that can be typed as they
// are.
std::vector<std::string> words_of_type(std::string_view type) {
  std::vector<std::string> words;
  if (!type.contains('|')) return words;
  while (!type.empty()) {
    const std::string_view word = type.substr(0, type.find('|'));
    type.remove_prefix(std::min(type.size(), word.size() + 1));
    if (std::ranges::all_of(word, [](char c) { return (c >= 'a' && c <= 'z') || c == '-'; }))
      words.emplace_back(word);
  }
  return words;
}

// Nobody waits long for a Tab: a server that does not answer at once has no names.
std::vector<std::string> names_from(std::span<const char* const> typed,
                                    std::initializer_list<std::string> command) {
  std::vector<std::string> ask{"--timeout", "500"};
  for (std::size_t i = 0; i < typed.size(); ++i) {
    const std::string_view word = typed[i];
    if (word == "--front-door" || word.starts_with("--server=") || word.starts_with("--profile=") ||
        word.starts_with("--namespace="))
      ask.emplace_back(word);
    if ((word == "--server" || word == "--profile" || word == "--namespace" || word == "-N") &&
        i + 1 < typed.size())
      ask.insert(ask.end(), {typed[i], typed[i + 1]});
  }
  ask.insert(ask.end(), command);
  ask.emplace_back("--names");
  return ask;
}

const CLI::Option* next_argument(const CommandPlace& place) {
  std::size_t at = place.arguments.size();
  for (const CLI::Option* option : place.app().get_options()) {
    if (!option->get_positional()) continue;
    if (at == 0 || option->get_items_expected_max() > 1) return option;
    --at;
  }
  return nullptr;
}

}  // namespace

const tools::Choices<Shell>& shell_choices() {
  static const tools::Choices<Shell> kChoices{
      {{"bash", Shell::kBash}, {"zsh", Shell::kZsh}, {"fish", Shell::kFish}}};
  return kChoices;
}

std::string completion_script(Shell shell) {
  switch (shell) {
    case Shell::kBash:
      return kBashScript;
    case Shell::kZsh:
      return kZshScript;
    case Shell::kFish:
      break;
  }
  return kFishScript;
}

Completion complete(const CLI::App& app, std::span<const char* const> words) {
  const std::string_view current = words.empty() ? "" : words.back();
  const auto typed = words.first(words.empty() ? 0 : words.size() - 1);
  const CommandPlace place = follow(app, typed);
  if (!place.unknown.empty()) return {};
  if (place.open == nullptr && current.starts_with('-')) {
    Completion found{long_options_at(place), {}};
    if (current == "-")
      std::ranges::move(option_letters_at(place), std::back_inserter(found.words));
    return found;
  }
  if (const auto commands = commands_of(place.app()); place.open == nullptr && !commands.empty()) {
    Completion found;
    for (const CLI::App* command : commands) found.words.push_back(command->get_name());
    return found;
  }
  const CLI::Option* wanted = place.open != nullptr ? place.open : next_argument(place);
  if (wanted == nullptr) return {};
  const std::string name = wanted->get_name(wanted->get_positional());
  if (name == "TOPIC" || name == "PATTERN" || name == "--produce-to")
    return {{}, names_from(typed, {"topic", "list"})};
  if ((name == "SUBSCRIPTION" || name == "--subscription") && !place.arguments.empty())
    return {{}, names_from(typed, {"subscription", "list", place.arguments.front()})};
  if (name == "SUBJECT") return {{}, names_from(typed, {"schema", "list"})};
  if (name == "PROFILE" || name == "--profile") return {{}, {"profile", "list", "--names"}};
  if (name == "COMMAND") {  // `help topic cr`
    std::vector<const char*> command;
    for (const std::string& word : place.arguments) command.push_back(word.c_str());
    command.push_back(words.back());
    return complete(app, command);
  }
  return {words_of_type(wanted->get_type_name()), {}};
}

}  // namespace andyx::cli
