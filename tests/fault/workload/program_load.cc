#include "tests/fault/workload/program_load.h"

#include <doctest/doctest.h>

#include <algorithm>
#include <csignal>
#include <iostream>
#include <iterator>
#include <utility>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "tests/fault/cluster/test_topic.h"

namespace andyx::test::fault {
namespace {

constexpr const char* kRoundLine = "committed";
constexpr Millis kReportWithin{240'000}, kKeyTopicWithin{60'000};

std::vector<std::string> command_of(const LoadProgram& program, const Cluster& cluster,
                                    std::uint64_t seed) {
  std::vector<std::string> argv = program.argv;
  argv.push_back(fmt::format("-servers={}", fmt::join(cluster.servers(), ",")));
  argv.push_back(fmt::format("-seed={}", seed));
  // The programs have the same options for TLS and credentials as the command line.
  std::ranges::copy(cluster.cli_options(), std::back_inserter(argv));
  return argv;
}

// Returns the path.
std::string create_key_topic(const Cluster& cluster, const TestTopic& topic, bool is_compacted) {
  std::vector<std::string> arguments = {"topic",
                                        "create",
                                        topic.name,
                                        "--if-not-exists",
                                        "--set=key-index=true",
                                        fmt::format("--partitions={}", topic.partitions),
                                        fmt::format("--replication-factor={}", topic.factor)};
  if (is_compacted) arguments.emplace_back("--compacted");
  std::string error;
  const auto create = [&] {
    const auto result = cluster.run_cli(arguments);
    error = result.err;
    return result.exit_code == 0;
  };
  REQUIRE_MESSAGE(wait_until(create, kKeyTopicWithin), "creating ", topic.name, ": ", error);
  return topic.path();
}

}  // namespace

LoadProgram transactions_program(const std::string& path, const Cluster& cluster,
                                 std::uint32_t replicas) {
  const std::string prefix = "default/default/default/transactions";
  return {.name = "transactions",
          .argv = {path, "-brokers=" + cluster.kafka_properties().at("bootstrap.servers"),
                   fmt::format("-replicas={}", replicas)},
          .topics = {prefix, prefix + "-compacted", prefix + "-copies"},
          .replicas = replicas};
}

LoadProgram keys_program(const std::string& path, const Cluster& cluster, std::uint32_t replicas) {
  const std::string plain = create_key_topic(cluster, {.name = "keys", .factor = replicas}, false);
  const std::string compacted =
      create_key_topic(cluster, {.name = "keys-compacted", .factor = replicas}, true);
  return {.name = "keys", .argv = {path}, .topics = {plain, compacted}, .replicas = replicas};
}

ProgramLoad::ProgramLoad(LoadProgram program, const Cluster& cluster, const std::string& directory,
                         std::uint64_t seed)
    : program_(std::move(program)),
      cluster_(cluster),
      process_({.argv = command_of(program_, cluster, seed),
                .stderr_path = directory + "/" + program_.name + ".log"}) {}

std::size_t ProgramLoad::rounds() const {
  return static_cast<std::size_t>(std::ranges::count(split_lines(process_.out()), kRoundLine));
}

std::string ProgramLoad::lacking() {
  const std::string& name = program_.name;
  if (!process_.running()) return "the " + name + " workload has ended; see " + name + ".log";
  // The first round may include commits from before the healing.
  if (rounds() < rounds_before_ + 2) return "not every writer of " + name + " has committed";
  const ClusterView view = cluster_.view(program_.topics);
  return view.complete(program_.replicas) ? std::string()
                                          : "the topics of " + name + ": " + view.text();
}

void ProgramLoad::judge() {
  process_.send_signal(SIGTERM);
  const int status = process_.wait(kReportWithin).value_or(-1);
  for (const std::string& line : split_lines(process_.out())) {
    if (line != kRoundLine) std::cout << line << '\n';
  }
  CHECK_MESSAGE(status == 0, "see the report above, and ", program_.name, ".log");
}

}  // namespace andyx::test::fault
