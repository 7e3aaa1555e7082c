// For tests that run a second process of their own program.
#pragma once

#include <spawn.h>
#include <unistd.h>

#include <cstdlib>
#include <filesystem>
#include <string>
#include <vector>

namespace andyx::test {

// Like posix_spawn() of /proc/self/exe. In a cross build, the kernel cannot run the program, so the
// child starts under the emulator that meson names in MESON_EXE_WRAPPER.
inline int spawn_self(pid_t* pid, const posix_spawn_file_actions_t* actions, char* const* argv) {
  char* const emulator = std::getenv("MESON_EXE_WRAPPER");
  if (emulator == nullptr)
    return ::posix_spawn(pid, "/proc/self/exe", actions, nullptr, argv, environ);
  std::string program = std::filesystem::read_symlink("/proc/self/exe");
  std::vector<char*> arguments{emulator, program.data()};
  for (char* const* argument = argv + 1; *argument != nullptr; ++argument)
    arguments.push_back(*argument);
  arguments.push_back(nullptr);
  return ::posix_spawnp(pid, emulator, actions, nullptr, arguments.data(), environ);
}

}  // namespace andyx::test
