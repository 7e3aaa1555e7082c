#include "tests/sim/cluster/runtime/history.h"

#include <execinfo.h>
#include <spdlog/details/null_mutex.h>
#include <spdlog/sinks/base_sink.h>
#include <spdlog/spdlog.h>
#include <unistd.h>
#include <xxhash.h>

#include <array>
#include <csignal>
#include <cstring>
#include <deque>
#include <vector>

#include "tests/sim/cluster/runtime/process.h"

namespace andyx::simulation {
namespace {

constexpr std::size_t kRecentLines = 40;

struct RunHistory {
  bool verbose = false;
  std::function<void(std::string_view)> failed;
  std::uint64_t hash = 0;
  std::string milestones;
  std::deque<std::string> recent;
  Counters counters;
  std::vector<std::function<std::string()>> descriptions;
  std::vector<std::function<void(std::string_view)>> log_watchers;
};
RunHistory history;

std::string history_line(std::string_view text) {
  const Process* const process = current_process();
  return fmt::format("{:4}.{:06} {:<14} {}\n", now() / kSecond, now() % kSecond,
                     process == nullptr ? "" : process->host(), text);
}

class HistorySink final : public spdlog::sinks::base_sink<spdlog::details::null_mutex> {
  void sink_it_(const spdlog::details::log_msg& message) override {
    const std::string line = fmt::format("{} {}", to_string_view(message.level), message.payload);
    if (message.level < spdlog::level::info) return fmt::print("{}", history_line(line));
    add_line(line, false);
    for (const auto& watch : history.log_watchers) watch(line);
  }
  void flush_() override {}
};

// These calls are not safe in a signal handler, but the process ends in any case.
void report_crash(int signal) {
  history.descriptions.clear();  // they could need a lock that the interrupted code holds
  std::fflush(stdout);
  std::array<void*, 40> frames{};
  backtrace_symbols_fd(frames.data(), backtrace(frames.data(), frames.size()), STDOUT_FILENO);
  report_violation(signal == SIGALRM ? "time-stands-still" : "crash", strsignal(signal));
}

}  // namespace

void add_line(std::string_view text, bool is_milestone) {
  add_to_trace(text);
  std::string line = history_line(text);
  if (history.verbose) fmt::print("{}", line);
  if (is_milestone) history.milestones += line;
  history.recent.push_back(std::move(line));
  if (history.recent.size() > kRecentLines) history.recent.pop_front();
}

void report_violation(std::string_view rule, std::string_view detail) {
  fmt::print("Faults and phases:\n{}", history.milestones);
  if (!history.verbose) fmt::print("The last events:\n{}", fmt::join(history.recent, ""));
  for (const auto& describe : std::exchange(history.descriptions, {}))
    fmt::print("{}\n", describe());
  fmt::print("{}", history_line(fmt::format("VIOLATION {}: {}", rule, detail)));
  history.failed(rule);
  std::abort();
}

void count(std::string_view name, std::uint64_t amount) {
  auto found = history.counters.find(name);
  if (found == history.counters.end()) found = history.counters.emplace(name, 0).first;
  found->second += amount;
}

void on_violation(std::function<std::string()> describe) {
  history.descriptions.push_back(std::move(describe));
}

void on_server_log(std::function<void(std::string_view)> watch) {
  history.log_watchers.push_back(std::move(watch));
}

void add_to_trace(std::string_view bytes) {
  history.hash = XXH64(bytes.data(), bytes.size(), history.hash + now());
}

std::uint64_t trace_hash() { return history.hash; }

const Counters& counters() { return history.counters; }

void open_history(bool verbose, std::function<void(std::string_view)> failed) {
  history.verbose = verbose;
  history.failed = std::move(failed);
  spdlog::set_default_logger(
      std::make_shared<spdlog::logger>("andyx", std::make_shared<HistorySink>()));
  spdlog::set_level(verbose ? spdlog::level::debug : spdlog::level::info);
  static std::array<char, 256 << 10> handler_stack;  // a fiber's own stack may have overflowed
  const stack_t stack{.ss_sp = handler_stack.data(), .ss_size = handler_stack.size()};
  sigaltstack(&stack, nullptr);
  struct sigaction action{};
  action.sa_handler = report_crash;
  action.sa_flags = SA_RESETHAND | SA_ONSTACK;
  for (const int signal : {SIGABRT, SIGSEGV, SIGFPE, SIGALRM}) sigaction(signal, &action, nullptr);
}

}  // namespace andyx::simulation
