// Clusters whose nodes run different versions.
#include <doctest/doctest.h>
#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <chrono>
#include <cstdint>
#include <cstdio>
#include <filesystem>
#include <fstream>
#include <map>
#include <memory>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "andyx/client.h"
#include "tests/integration/support/cli.h"
#include "tests/integration/support/node_group.h"
#include "tests/integration/support/settle.h"

namespace andyx::test::upgrade_test {
namespace {

constexpr int kSkipped = 77;  // the exit status that meson reports as a skip
constexpr int kReleasedLevel = 5, kCurrentLevel = 6;

// Unpacks a program of the last release and returns its path. The programs are not in the
// repository; without them the suite is skipped.
std::string unpack_released(const std::string& name, const TempDir& directory) {
  const std::string archive =
      required_variable("ANDYX_RELEASED_PROGRAMS") + "/718cc256/" + name + ".xz";
  if (!std::filesystem::exists(archive)) {
    static_cast<void>(std::fputs(
        "skipped: the released programs are missing; run tools/support/released-programs\n",
        stderr));
    std::filesystem::remove_all(directory.path());
    _exit(kSkipped);
  }
  std::string program = directory.file(name);
  REQUIRE(
      run_command({.argv = {"/usr/bin/xz", "-dc", archive}, .stdout_path = program}).exit_code ==
      0);
  std::filesystem::permissions(program, std::filesystem::perms::owner_all);
  return program;
}

// Three nodes that can run the released server.
class Upgrade {
 public:
  enum class Version : std::uint8_t { kReleased, kCurrent };

  void start_released() {
    released_ = unpack_released("andyx-server", directory_);
    for (const int id : {1, 2, 3}) prepare(id, Version::kReleased).start();
    wait_online();
    REQUIRE(wait_until([&] { return status().at("feature_level") == kReleasedLevel; }));
  }

  // Replaces node `id`, on the same data directory and port, with one that is not started yet.
  ServerProcess& prepare(int id, Version version) {
    nodes_.stop(id);
    return nodes_.prepare(id, {}, {.program = version == Version::kReleased ? released_ : ""});
  }
  void check_released_node_cannot_join() {
    ServerProcess& too_old = nodes_.launch(4, {}, {.program = released_});
    CHECK(too_old.process().wait().value_or(0) != 0);
    CHECK(too_old.log().contains("unsupported_version"));
  }
  ServerProcess& node(int id) { return nodes_.node(id); }
  std::string addresses() { return nodes_.addresses(3); }
  Cli cli() { return Cli(node(1)); }
  Json status() { return cli().json({"cluster", "status"}); }
  void wait_online() { settle(cli()); }

 private:
  TempDir directory_;
  std::string released_;
  NodeGroup nodes_{{.failover = true}};
};

TEST_CASE_FIXTURE(Upgrade, "the feature level rises only after the last node is upgraded") {
  start_released();
  std::string written;
  const auto write = [&](const std::string& line) {
    cli().ok({"produce", "t"}, line + "\n");
    written += line + "\n";
  };
  write("before");

  for (const int id : {1, 2}) {
    prepare(id, Version::kCurrent).start();
    wait_online();
    write("after node " + std::to_string(id));
    CHECK(status().at("feature_level") == kReleasedLevel);
  }
  // The old node follows everything that was written so far: it would be quarantined otherwise.
  cli().ok({"topic", "settings", "t", "--set", "dedup-window-ms=1000"});
  wait_online();

  REQUIRE(node(3).terminate() == 0);
  REQUIRE(wait_until([&] { return status().at("status") == "partially-online"; }));
  write("while the old node is offline");
  CHECK(status().at("feature_level") == kReleasedLevel);

  prepare(3, Version::kCurrent).start();
  REQUIRE(wait_until([&] { return status().at("feature_level") == kCurrentLevel; }));
  wait_online();
  write("after");
  CHECK(cli().ok({"read", "t"}) == written);

  check_released_node_cannot_join();
  CHECK(status().at("nodes").size() == 3);
}

TEST_CASE_FIXTURE(Upgrade, "a node can be downgraded until the feature level rises") {
  start_released();
  cli().ok({"produce", "t"}, "before\n");
  for (const int id : {1, 2}) {
    prepare(id, Version::kCurrent).start();
    wait_online();
  }
  cli().ok({"topic", "create", "mixed"});
  cli().ok({"produce", "t"}, "mixed\n");
  CHECK(status().at("feature_level") == kReleasedLevel);

  prepare(1, Version::kReleased).start();
  wait_online();
  CHECK(cli().ok({"read", "t"}) == "before\nmixed\n");

  for (const int id : {1, 3}) {
    prepare(id, Version::kCurrent).start();
    wait_online();
  }
  REQUIRE(wait_until([&] { return status().at("feature_level") == kCurrentLevel; }));
  check_released_node_cannot_join();
}

TEST_CASE("the last release rejects an upgraded data directory, and leaves it intact") {
  const TempDir directory;
  const std::string data = directory.file("data");
  ServerProcess current({.flags = {}, .environment = {}, .data_dir = data});
  current.start();
  Cli(current).ok({"produce", "t"}, "kept\n");
  REQUIRE(wait_until([&] {
    return Cli(current).json({"cluster", "status"}).at("feature_level") == kCurrentLevel;
  }));
  REQUIRE(current.terminate() == 0);

  ServerProcess released({.flags = {},
                          .environment = {},
                          .data_dir = data,
                          .program = unpack_released("andyx-server", directory)});
  released.launch();
  CHECK(released.process().wait().value_or(0) != 0);
  CHECK(released.log().contains("data_dir_version"));

  current.start();
  CHECK(Cli(current).ok({"read", "t"}) == "kept\n");
}

// The longest wait since it was last taken. Any thread.
class LongestWait {
 public:
  void ended(Clock::time_point started) {
    const auto ms = std::chrono::duration_cast<Millis>(Clock::now() - started).count();
    for (auto known = ms_.load(); ms > known && !ms_.compare_exchange_weak(known, ms);) {
    }
  }
  long long take_ms() { return ms_.exchange(0); }

 private:
  std::atomic<Millis::rep> ms_ = 0;
};

// Sends numbered messages at quorum, about 200 per second to each of two topics. The released CLI
// produces to "orders" and consumes it through a subscription. It does not report how long a write
// takes, so this build's library produces to "timed" and measures that.
class UpgradeLoad {
 public:
  static constexpr std::uint32_t kPartitions = 6;

  explicit UpgradeLoad(const std::string& servers)
      : client_(client::Client::connect({.servers = {servers}}).value()),
        timed_(client_.producer({.topic = "timed", .acks = client::Acks::kQuorum}).value()) {
    const std::string cli = unpack_released("andyx-cli", directory_);
    const std::string pipe = directory_.file("input");
    REQUIRE(mkfifo(pipe.c_str(), S_IRUSR | S_IWUSR) == 0);
    input_ = open(pipe.c_str(), O_RDWR | O_NONBLOCK | O_CLOEXEC);
    REQUIRE(input_ >= 0);
    write_file(delivered_path_, "");
    producer_ = std::make_unique<Process>(
        Launch{.argv = {cli, "--server", servers, "--output", "json", "produce", "orders", "--acks",
                        "quorum", "--key-separator", "|", "--file", pipe}});
    consumer_ = std::make_unique<Process>(
        Launch{.argv = {cli, "--server", servers, "consume", "orders", "--subscription", "billing",
                        "--mode", "nonresilient", "--from", "earliest"},
               .stdout_path = delivered_path_});
    thread_ = std::jthread([this](const std::stop_token& stop) { run(stop); });
  }

  // Waits until messages that are sent from now on have arrived, and prints the longest waits.
  void report(const std::string& step) {
    const std::size_t goal = sent_ + 100;
    REQUIRE_MESSAGE(wait_until([&] { return delivered_ >= goal && acknowledged_ >= goal; }),
                    producer_->err(), consumer_->err());
    const long long write_ms = write_wait_.take_ms();
    longest_write_ms_ = std::max(longest_write_ms_, write_ms);
    std::printf("%s: longest write %lld ms; from released producer to released consumer %lld ms\n",
                step.c_str(), write_ms, delivery_wait_.take_ms());
  }

  // Stops the load, and checks that each message is stored once and in order, and was delivered.
  void finish(const Cli& cli) {
    sending_ = false;
    REQUIRE(wait_until([&] { return drained_.load(); }));
    thread_ = {};
    close(input_);
    REQUIRE_MESSAGE(producer_->wait() == kDone, producer_->err());
    CHECK(Json::parse(producer_->out()).at("messages_acked") == sent_.load());
    CHECK(timed_.close().has_value());
    CHECK(acknowledged_ == sent_);
    CHECK_MESSAGE(consumer_->running(), consumer_->err());
    for (const char* topic : {"orders", "timed"}) check_stored(cli, topic);
    // Delivery is at least once: a failover may repeat messages whose acknowledgements were in
    // flight.
    std::printf("%zu messages per topic, %zu redelivered; longest wait of a write: %lld ms\n",
                sent_.load(), split_lines(read_file(delivered_path_)).size() - sent_,
                longest_write_ms_);
  }

 private:
  void run(const std::stop_token& stop) {
    std::ifstream deliveries(delivered_path_);
    std::map<std::size_t, Clock::time_point> undelivered;
    std::string line;
    for (; !stop.stop_requested(); std::this_thread::sleep_for(Millis(5))) {
      if (!sending_) {
        drained_ = undelivered.empty();
      } else if (const auto now = Clock::now(); send(std::to_string(sent_), now)) {
        undelivered.emplace(sent_++, now);
      }
      deliveries.clear();
      for (char c = 0; deliveries.get(c);) {
        line += c;
        if (c != '\n') continue;
        if (const auto first = undelivered.extract(std::stoul(std::exchange(line, {})))) {
          delivery_wait_.ended(first.mapped());
          ++delivered_;
        }
      }
    }
  }

  // Returns false if the released producer's input is full.
  bool send(const std::string& number, Clock::time_point now) {
    const std::string line = number + '|' + number + '\n';
    if (write(input_, line.data(), line.size()) < 0) return false;
    // A message that fails is missing from acknowledged_.
    static_cast<void>(timed_.send({.key = number, .payload = number},
                                  [this, now](const client::SendOutcome& outcome) {
                                    write_wait_.ended(now);
                                    if (outcome) ++acknowledged_;
                                  }));
    return true;
  }

  void check_stored(const Cli& cli, const std::string& topic) const {
    INFO("topic ", topic);
    std::vector<std::size_t> copies(sent_);
    for (std::uint32_t partition = 0; partition < kPartitions; ++partition) {
      std::vector<std::size_t> numbers;
      for (const std::string& line :
           split_lines(cli.ok({"read", topic, "--partition", std::to_string(partition)})))
        ++copies.at(numbers.emplace_back(std::stoul(line)));
      CHECK(std::ranges::is_sorted(numbers));
    }
    CHECK(static_cast<std::size_t>(std::ranges::count(copies, 1)) == sent_);
  }

  TempDir directory_;
  std::string delivered_path_ = directory_.file("delivered");
  std::atomic<std::size_t> sent_ = 0, acknowledged_ = 0, delivered_ = 0;
  std::atomic<bool> sending_ = true, drained_ = false;
  LongestWait write_wait_, delivery_wait_;
  long long longest_write_ms_ = 0;
  client::Client client_;
  client::Producer timed_;
  int input_ = -1;
  std::unique_ptr<Process> producer_, consumer_;
  std::jthread thread_;
};

// Follows docs/operate/upgrade.md.
TEST_CASE_FIXTURE(Upgrade, "a rolling upgrade under load loses and duplicates nothing") {
  start_released();
  const Cli admin(addresses());
  for (const char* topic : {"orders", "timed"}) {
    admin.ok({"topic", "create", topic, "--partitions", std::to_string(UpgradeLoad::kPartitions),
              "--replication-factor", "3"});
  }
  UpgradeLoad load(addresses());
  load.report("before the upgrade");

  for (const int id : {1, 2, 3}) {
    const std::string name = "node " + std::to_string(id);
    admin.ok({"cluster", "safe-to-stop", std::to_string(id), "--wait"});
    ServerProcess& upgraded = prepare(id, Version::kCurrent);
    load.report(name + " stops");
    upgraded.start();
    REQUIRE(
        wait_until([&] { return admin.run({"cluster", "status", "--check"}).exit_code == kDone; }));
    load.report(name + " starts");
  }
  REQUIRE(wait_until([&] {
    const Json now = status();
    return now.at("feature_level") == kCurrentLevel &&
           std::ranges::all_of(now.at("nodes"), [](const Json& one) {
             return one.at("server_version") == ANDYX_VERSION;
           });
  }));
  load.report("after the upgrade");
  load.finish(admin);
}

}  // namespace
}  // namespace andyx::test::upgrade_test
