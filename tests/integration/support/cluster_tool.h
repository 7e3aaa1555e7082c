// tools/cluster on a directory of its own: real nodes on loopback, as a user starts them; nothing
// of it is left behind. One thread.
#pragma once

#include <doctest/doctest.h>
#include <signal.h>
#include <sys/prctl.h>
#include <sys/wait.h>

#include <filesystem>
#include <map>
#include <string>
#include <vector>

#include "tests/integration/support/cli.h"
#include "tests/integration/support/temp_dir.h"

namespace andyx::test {

class ClusterTool {
 public:
  explicit ClusterTool(int nodes = 1)
      : nodes_(nodes), port_(free_server_ports(static_cast<std::uint32_t>(nodes))) {
    // tools/cluster takes both programs from one build directory.
    for (const char* folder : {"server", "tools"})
      std::filesystem::create_directory(build_.file(folder));
    std::filesystem::create_symlink(server_binary(), build_.file("server/andyx-server"));
    std::filesystem::create_symlink(cli_binary(), build_.file("tools/andyx-cli"));
  }
  ~ClusterTool() { stop(); }
  ClusterTool(const ClusterTool&) = delete;
  ClusterTool& operator=(const ClusterTool&) = delete;

  CommandResult start() {
    // This process adopts the detached nodes, which lets it read their exit status.
    REQUIRE(prctl(PR_SET_CHILD_SUBREAPER, 1) == 0);
    CommandResult result = run({std::to_string(nodes_), "--dir", directory_.path(), "--port",
                                std::to_string(port_), "--detach"});
    REQUIRE(prctl(PR_SET_CHILD_SUBREAPER, 0) == 0);
    if (result.exit_code != 0) return result;
    for (int node = 1; node <= nodes_; ++node) running_[pid_of(node)] = node;
    return result;
  }
  void must_start() {
    const CommandResult result = start();
    REQUIRE_MESSAGE(result.exit_code == 0, result.out, result.err);
  }
  // Fails the test if a node has already ended, or does not stop cleanly.
  CommandResult stop() {
    std::erase_if(running_, [this](const auto& entry) {
      const bool ended = waitpid(entry.first, nullptr, WNOHANG) != 0;
      if (ended) FAIL_CHECK("a node ended unexpectedly: ", log(entry.second));
      return ended;
    });
    CommandResult result = run({"--stop", directory_.path()});
    for (const auto& entry : running_) {
      const int status = kill_and_reap(entry.first);
      CHECK_MESSAGE(status == 0, "a node did not stop cleanly: ", log(entry.second));
    }
    running_.clear();
    return result;
  }
  std::string address(int node = 1) const {
    return "127.0.0.1:" + std::to_string(port_ + node - 1);
  }
  std::string log(int node) const {
    return read_file(directory_.file("node-" + std::to_string(node) + ".log"));
  }
  // kill -9 of a node.
  void kill(int node) {
    const pid_t pid = pid_of(node);
    REQUIRE(running_.erase(pid) == 1);
    const int status = kill_and_reap(pid);
    CHECK_MESSAGE(WTERMSIG(status) == SIGKILL, "a node ended unexpectedly: ", log(node));
  }

 private:
  // Returns the wait status, which the signal does not change if the process has already exited.
  static int kill_and_reap(pid_t pid) {
    int status = -1;
    ::kill(pid, SIGKILL);
    waitpid(pid, &status, 0);
    return status;
  }
  pid_t pid_of(int node) const {
    const pid_t pid =
        std::stoi(read_file(directory_.file("node-" + std::to_string(node) + ".pid")));
    REQUIRE(pid > 1);
    return pid;
  }
  CommandResult run(std::vector<std::string> words) const {
    words.insert(words.begin(), required_variable("ANDYX_TOOL_CLUSTER"));
    return run_command({.argv = words, .environment = {"ANDYX_BUILD_DIR=" + build_.path()}});
  }

  TempDir directory_;
  TempDir build_{TempDir::AfterFailure::kRemove};
  int nodes_;
  std::uint16_t port_;
  std::map<pid_t, int> running_;  // the node of each process that has not been reaped
};

}  // namespace andyx::test
