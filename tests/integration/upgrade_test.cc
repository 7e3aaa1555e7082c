// Clusters whose nodes run different versions.
#include <doctest/doctest.h>
#include <unistd.h>

#include <array>
#include <cstdint>
#include <cstdio>
#include <cstdlib>
#include <filesystem>
#include <memory>
#include <string>
#include <vector>

#include "tests/integration/support/cli.h"

namespace andyx::test::upgrade_test {
namespace {

constexpr int kSkipped = 77;  // the exit status that meson reports as a skip

// Returns the compressed server of 0.2.0. It is not in the repository; without it the suite is
// skipped.
std::string released_archive() {
  const char* const folder = secure_getenv("ANDYX_RELEASED_PROGRAMS");
  REQUIRE(folder != nullptr);
  std::string archive = std::string(folder) + "/9cef01d/andyx-server.xz";
  if (std::filesystem::exists(archive)) return archive;
  static_cast<void>(std::fprintf(stderr, "skipped: %s does not exist\n", archive.c_str()));
  _exit(kSkipped);
}

class MixedCluster {
 public:
  enum class Version : std::uint8_t { kReleased, kCurrent };

  MixedCluster() {
    REQUIRE(run_command({.argv = {"/usr/bin/xz", "-dc", archive_}, .stdout_path = released_})
                .exit_code == 0);
    std::filesystem::permissions(released_, std::filesystem::perms::owner_all);
    for (std::uint16_t& port : ports_) port = free_port();
  }

  // Replaces node `id`, on the same data directory and port, with one that is not started yet.
  ServerProcess& prepare(std::size_t id, Version version) {
    std::vector<std::string> flags{"--node-id", std::to_string(id)};
    if (id > 1) flags.insert(flags.end(), {"--join", "127.0.0.1:" + std::to_string(ports_[0])});
    auto& node = nodes_.at(id - 1);
    if (node && node->running()) REQUIRE(node->terminate() == 0);
    node = std::make_unique<ServerProcess>(
        ServerOptions{.flags = flags,
                      .environment = {},
                      .data_dir = directory_.file(std::to_string(id)),
                      .port = ports_.at(id - 1),
                      .program = version == Version::kReleased ? released_ : ""});
    return *node;
  }
  ServerProcess& node(std::size_t id) { return *nodes_.at(id - 1); }
  Cli cli() { return Cli(node(1)); }
  Json status() { return cli().json({"cluster", "status"}); }
  void wait_online() {
    REQUIRE(wait_until([&] {
      const Json now = status();
      return now.at("status") == "online" && now.at("voters").size() == 3;
    }));
  }

 private:
  std::string archive_ = released_archive();
  TempDir directory_;
  std::string released_ = directory_.file("andyx-server");
  std::array<std::uint16_t, 4> ports_{};
  std::array<std::unique_ptr<ServerProcess>, 4> nodes_;
};

TEST_CASE_FIXTURE(MixedCluster, "new features are used only after the last node is upgraded") {
  for (const std::size_t id : {1U, 2U, 3U}) prepare(id, Version::kReleased).start();
  wait_online();
  std::string written;
  const auto write = [&](const std::string& line) {
    cli().ok({"produce", "t"}, line + "\n");
    written += line + "\n";
  };
  const std::vector<std::string> new_setting{"topic", "settings", "t", "--set", "min-acks=quorum"};
  write("before");

  for (const std::size_t id : {1U, 2U}) {
    prepare(id, Version::kCurrent).start();
    wait_online();
    write("after node " + std::to_string(id));
    CHECK(cli().run(new_setting).exit_code == kRefused);
  }
  // The old node follows everything that was written so far: it would be quarantined otherwise.
  cli().ok({"topic", "settings", "t", "--set", "dedup-window-ms=1000"});
  wait_online();

  REQUIRE(node(3).terminate() == 0);
  REQUIRE(wait_until([&] { return status().at("status") == "partially-online"; }));
  write("while the old node is offline");
  cli().refused(ErrorCode::kUnsupportedVersion, new_setting);
  CHECK(status().at("feature_level") == 0);

  prepare(3, Version::kCurrent).start();
  REQUIRE(wait_until([&] { return status().at("feature_level") == 1; }));
  cli().ok(new_setting);
  wait_online();
  write("after");
  CHECK(cli().ok({"read", "t"}) == written);

  ServerProcess& too_old = prepare(4, Version::kReleased);
  too_old.launch();
  CHECK(too_old.process().wait().value_or(0) != 0);
  CHECK(too_old.log().contains("unsupported_version"));
  CHECK(status().at("nodes").size() == 3);
}

}  // namespace
}  // namespace andyx::test::upgrade_test
