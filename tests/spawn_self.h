// For tests that run a second process of their own program.
#pragma once

#include <doctest/doctest.h>
#include <fcntl.h>
#include <spawn.h>
#include <sys/wait.h>

#include <array>
#include <csignal>
#include <cstdlib>
#include <filesystem>
#include <string>
#include <vector>

#include "protocol/base/file_descriptor.h"

namespace andyx::test {

// Has pipes to the child's standard input and output. It kills the child when it is destroyed.
class SecondProcess {
 public:
  explicit SecondProcess(std::vector<std::string> words) {
    words.insert(words.begin(), std::filesystem::read_symlink("/proc/self/exe"));
    // In a cross build, the kernel cannot run the program, so the child starts under the emulator.
    if (const char* emulator = secure_getenv("MESON_EXE_WRAPPER"))
      words.insert(words.begin(), emulator);
    std::vector<char*> argv(words.size() + 1);
    for (std::size_t i = 0; i < words.size(); ++i) argv[i] = words[i].data();
    std::array<int, 2> in{}, out{};
    REQUIRE((::pipe2(in.data(), O_CLOEXEC) == 0 && ::pipe2(out.data(), O_CLOEXEC) == 0));
    const FileDescriptor childs_input(in[0]), childs_output(out[1]);
    input_ = FileDescriptor(in[1]);
    output_ = FileDescriptor(out[0]);
    posix_spawn_file_actions_t actions;
    posix_spawn_file_actions_init(&actions);
    posix_spawn_file_actions_adddup2(&actions, childs_input.get(), STDIN_FILENO);
    posix_spawn_file_actions_adddup2(&actions, childs_output.get(), STDOUT_FILENO);
    const int spawned = ::posix_spawnp(&pid_, argv[0], &actions, nullptr, argv.data(), environ);
    posix_spawn_file_actions_destroy(&actions);
    REQUIRE(spawned == 0);
  }
  ~SecondProcess() { kill(); }
  SecondProcess(const SecondProcess&) = delete;
  SecondProcess& operator=(const SecondProcess&) = delete;

  [[nodiscard]] pid_t pid() const { return pid_; }
  [[nodiscard]] int input() const { return input_.get(); }
  [[nodiscard]] int output() const { return output_.get(); }

  // Waits until the child has ended, and returns its wait status.
  int wait() {
    int status = -1;
    ::waitpid(std::exchange(pid_, 0), &status, 0);
    return status;
  }
  void kill() {
    if (pid_ != 0 && ::kill(pid_, SIGKILL) == 0) wait();
  }
  // Reads `count` values that the child writes, kills it, and returns them with the remaining ones.
  template <typename Value>
  std::vector<Value> kill_after(std::size_t count) {
    std::vector<Value> values;
    for (Value value{}; ::read(output(), &value, sizeof value) == sizeof value;) {
      values.push_back(value);
      if (values.size() == count) kill();
    }
    return values;
  }

 private:
  pid_t pid_ = 0;
  FileDescriptor input_, output_;
};

}  // namespace andyx::test
