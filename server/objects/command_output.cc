#include "server/objects/command_output.h"

#include <fcntl.h>
#include <fmt/core.h>
#include <spawn.h>
#include <sys/wait.h>
#include <unistd.h>

#include <csignal>
#include <system_error>
#include <vector>

#include "protocol/base/try.h"
#include "protocol/net/threads.h"
#include "server/objects/store_support.h"

namespace andyx::server::objects {
namespace {

constexpr std::size_t kMaxOutputBytes = 64 << 10;
constexpr std::chrono::milliseconds kOutputCheckInterval{10};

Result<std::vector<std::string>> split_command(const std::string& command) {
  std::vector<std::string> words;
  bool in_word = false;
  char quote = 0;
  for (std::size_t at = 0; at < command.size(); ++at) {
    const char c = command[at];
    if (quote == 0 && (c == ' ' || c == '\t')) {
      in_word = false;
      continue;
    }
    if (!std::exchange(in_word, true)) words.emplace_back();
    const char next = command[at + 1];  // At the end, this is the terminating null.
    if (c == '\\' && next != 0 && (quote == 0 || (quote == '"' && (next == '"' || next == '\\'))))
      words.back() += command[++at];
    else if (c == quote)
      quote = 0;
    else if (quote == 0 && (c == '"' || c == '\''))
      quote = c;
    else
      words.back() += c;
  }
  if (words.empty() || quote != 0) return refusal("the command is empty or has an unclosed quote");
  return words;
}

// The program gets a process group, default signal handling, and none of the server's descriptors.
Result<pid_t> spawn_program(std::vector<std::string> words, int output) {
  std::vector<char*> arguments(words.size() + 1, nullptr);
  for (std::size_t i = 0; i < words.size(); ++i) arguments[i] = words[i].data();
  posix_spawn_file_actions_t actions;
  ::posix_spawn_file_actions_init(&actions);
  ::posix_spawn_file_actions_adddup2(&actions, output, STDOUT_FILENO);
  ::posix_spawn_file_actions_addopen(&actions, STDIN_FILENO, "/dev/null", O_RDONLY, 0);
  ::posix_spawn_file_actions_addopen(&actions, STDERR_FILENO, "/dev/null", O_WRONLY, 0);
  ::posix_spawn_file_actions_addclosefrom_np(&actions, STDERR_FILENO + 1);
  sigset_t none, all;
  ::sigemptyset(&none);
  ::sigfillset(&all);
  posix_spawnattr_t attributes;
  ::posix_spawnattr_init(&attributes);
  ::posix_spawnattr_setsigmask(&attributes, &none);
  ::posix_spawnattr_setsigdefault(&attributes, &all);
  ::posix_spawnattr_setflags(
      &attributes, POSIX_SPAWN_SETPGROUP | POSIX_SPAWN_SETSIGMASK | POSIX_SPAWN_SETSIGDEF);
  pid_t child = 0;
  const int error =
      ::posix_spawnp(&child, arguments[0], &actions, &attributes, arguments.data(), environ);
  ::posix_spawnattr_destroy(&attributes);
  ::posix_spawn_file_actions_destroy(&actions);
  if (error == 0) return child;
  return refusal(
      fmt::format("cannot run {}: {}", words[0], std::generic_category().message(error)));
}

// Always reaps the child. `input` does not block.
Result<std::string> collect_output(pid_t child, int input, net::Instant deadline,
                                   const std::function<bool()>& gives_up) {
  std::string output;
  for (;; net::sleep_for(kOutputCheckInterval)) {
    int status = 0;
    const bool has_ended = ::waitpid(child, &status, WNOHANG) != 0;
    char buffer[4096];
    for (ssize_t count = 0;
         output.size() <= kMaxOutputBytes && (count = ::read(input, buffer, sizeof buffer)) > 0;)
      output.append(buffer, count);
    const bool is_too_long = output.size() > kMaxOutputBytes;
    if (!has_ended && !is_too_long && !gives_up() && net::steady_now() < deadline) continue;
    if (!has_ended) {
      ::kill(-child, SIGKILL);
      ::waitpid(child, nullptr, 0);
    }
    if (is_too_long) return refusal("the command prints too much");
    if (!has_ended) return gives_up() ? canceled() : unavailable("the command timed out");
    if (status == 0) return output;
    // The command probably depends on a service, which can recover.
    return unavailable(WIFEXITED(status)
                           ? fmt::format("the command exited with status {}", WEXITSTATUS(status))
                           : fmt::format("the command was ended by signal {}", WTERMSIG(status)));
  }
}

}  // namespace

Result<std::string> command_output(const std::string& command, std::chrono::milliseconds timeout,
                                   const std::function<bool()>& gives_up) {
  const auto words = split_command(command);
  ANDYX_TRY(words);
  int ends[2];
  if (::pipe2(ends, O_CLOEXEC) != 0)
    return unavailable("cannot create a pipe: " + std::generic_category().message(errno));
  ::fcntl(ends[0], F_SETFL, O_NONBLOCK);
  const auto child = spawn_program(*words, ends[1]);
  ::close(ends[1]);
  auto output = child ? collect_output(*child, ends[0], net::steady_now() + timeout, gives_up)
                      : std::unexpected(child.error());
  ::close(ends[0]);
  return output;
}

}  // namespace andyx::server::objects
