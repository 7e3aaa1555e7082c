// What has happened in a run: readable lines, counters, and a hash of all of it and of every byte
// on the network. Each line gets the time and the name of the calling process.
#pragma once

#include <fmt/core.h>

#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <string_view>

namespace andyx::simulation {

void add_line(std::string_view text, bool is_milestone);
[[noreturn]] void report_violation(std::string_view rule, std::string_view detail);

// Records a detail. A failure prints the most recent ones.
template <typename... Values>
void note(fmt::format_string<const Values&...> text, const Values&... values) {
  add_line(fmt::format(text, values...), false);
}
// Records a fault, its end, or a phase of the run. A failure prints all of these.
template <typename... Values>
void milestone(fmt::format_string<const Values&...> text, const Values&... values) {
  add_line(fmt::format(text, values...), true);
}
// Ends the run as failed. `rule` is a short name, such as "acknowledged-lost".
template <typename... Values>
[[noreturn]] void violation(std::string_view rule, fmt::format_string<const Values&...> text,
                            const Values&... values) {
  report_violation(rule, fmt::format(text, values...));
}

// Adds to a counter, which shows what the runs have covered. The name has no spaces.
void count(std::string_view name, std::uint64_t amount = 1);
// Calls `describe` if the run fails, and prints the result. It must not wait.
void on_violation(std::function<std::string()> describe);
// Calls `watch` with each line that a server logs at level info or above, in that server's process.
void on_server_log(std::function<void(std::string_view line)> watch);

void add_to_trace(std::string_view bytes);
std::uint64_t trace_hash();
using Counters = std::map<std::string, std::uint64_t, std::less<>>;
const Counters& counters();

// Captures the servers' log, and reports crashes as violations. If `verbose` is set, prints every
// line immediately, with the debug log. `failed` ends the process after a violation is printed.
void open_history(bool verbose, std::function<void(std::string_view rule)> failed);

}  // namespace andyx::simulation
