#include "tools/cli/consume_process.h"

#include <fcntl.h>
#include <spawn.h>
#include <sys/wait.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <chrono>
#include <csignal>
#include <cstring>
#include <future>

#include "protocol/base/try.h"
#include "tools/cli/line_reader.h"
#include "tools/cli/memory_file.h"

namespace andyx::cli {
namespace {

std::vector<char*> null_terminated(std::vector<std::string>& strings) {
  std::vector<char*> pointers;
  pointers.reserve(strings.size() + 1);
  for (std::string& string : strings) pointers.push_back(string.data());
  pointers.push_back(nullptr);
  return pointers;
}

// The shell stays in this process group, so it can use the terminal and receives its Ctrl-C.
Result<pid_t> spawn_shell(std::vector<std::string>& arguments,
                          std::vector<std::string>& environment, int input_fd, int output_fd) {
  posix_spawn_file_actions_t files;
  ::posix_spawn_file_actions_init(&files);
  ::posix_spawn_file_actions_adddup2(&files, input_fd, STDIN_FILENO);
  if (output_fd >= 0) ::posix_spawn_file_actions_adddup2(&files, output_fd, STDOUT_FILENO);
  // This program ignores SIGPIPE, but pipelines in the command depend on it.
  sigset_t restored;
  ::sigemptyset(&restored);
  ::sigaddset(&restored, SIGPIPE);
  posix_spawnattr_t attributes;
  ::posix_spawnattr_init(&attributes);
  ::posix_spawnattr_setsigdefault(&attributes, &restored);
  ::posix_spawnattr_setflags(&attributes, POSIX_SPAWN_SETSIGDEF);
  arguments.insert(arguments.begin(), "sh");
  pid_t pid = 0;
  const int error =
      ::posix_spawn(&pid, "/bin/sh", &files, &attributes, null_terminated(arguments).data(),
                    null_terminated(environment).data());
  ::posix_spawnattr_destroy(&attributes);
  ::posix_spawn_file_actions_destroy(&files);
  if (error == 0) return pid;
  return fail(ErrorCode::kIo, std::string("cannot start /bin/sh: ") + std::strerror(error),
              "Check that the shell exists and that the system allows another process.");
}

// Reads and closes `output_fd`, unless it is negative. The caller has to reap the process, so that
// its id stays valid for a signal.
Result<ShellExit> wait_for_shell(pid_t pid, int output_fd, std::size_t max_output_bytes) {
  Result<std::string> output;
  if (output_fd >= 0) {
    output = read_to_end(output_fd, max_output_bytes);
    ::close(output_fd);
  }
  siginfo_t ended{};
  while (::waitid(P_PID, static_cast<id_t>(pid), &ended, WEXITED | WNOWAIT) < 0) {
    if (errno != EINTR)
      return fail(ErrorCode::kIo,
                  std::string("cannot wait for the command: ") + std::strerror(errno));
  }
  ANDYX_TRY(output);
  if (ended.si_code != CLD_EXITED)
    return ShellExit{.signal = ended.si_status, .output = std::move(*output)};
  return ShellExit{.status = ended.si_status, .output = std::move(*output)};
}

}  // namespace

Result<ShellExit> run_shell(std::vector<std::string> arguments,
                            std::vector<std::string> environment, std::string_view input,
                            const std::function<void()>& while_running,
                            std::size_t max_output_bytes, const std::stop_token& cancelled) {
  std::signal(SIGCHLD, SIG_DFL);  // If our parent ignored it, the exit status would be discarded.
  const Result<int> input_fd = open_memory_file(input);
  if (!input_fd) return std::unexpected(input_fd.error());
  std::array<int, 2> output{-1, -1};
  const Result<pid_t> pid =
      max_output_bytes > 0 && ::pipe2(output.data(), O_CLOEXEC) != 0
          ? fail(ErrorCode::kIo, std::string("cannot create a pipe: ") + std::strerror(errno))
          : spawn_shell(arguments, environment, *input_fd, output[1]);
  for (const int fd : {*input_fd, output[1], pid ? -1 : output[0]}) {
    if (fd >= 0) ::close(fd);
  }
  if (!pid) return std::unexpected(pid.error());
  auto ended = std::async(std::launch::async, wait_for_shell, *pid, output[0], max_output_bytes);
  {
    const std::stop_callback terminate(cancelled, [&pid] { ::kill(*pid, SIGTERM); });
    while (ended.wait_for(std::chrono::milliseconds(20)) != std::future_status::ready)
      while_running();
  }
  ::waitpid(*pid, nullptr, WNOHANG);
  return ended.get();
}

}  // namespace andyx::cli
