// What andyx-server needs in a container: CPU limits, units in options, and no secrets in output.
#include <doctest/doctest.h>
#include <sched.h>

#include <csignal>
#include <cstdlib>
#include <filesystem>
#include <string>
#include <vector>

#include "andyx/client.h"
#include "server/base/process_info.h"
#include "tests/integration/support/cli.h"

namespace andyx::test::containers_test {
namespace {

using Strings = std::vector<std::string>;

CommandResult print_config(Strings arguments, const Strings& environment = {}) {
  arguments.insert(arguments.begin(), {server_binary(), "--print-config"});
  return run_command({.argv = arguments, .environment = environment});
}

CommandResult print_config_of_file(const std::string& text) {
  const TempDir directory;
  write_file(directory.file("andyx.toml"), text);
  return print_config({"--config", directory.file("andyx.toml")});
}

// The files in which the kernel describes a process's cgroups.
class CgroupTree {
 public:
  void put(const std::string& path, const std::string& text) const {
    const std::filesystem::path file = root_.path() + path;
    std::filesystem::create_directories(file.parent_path());
    write_file(file, text + "\n");
  }
  std::uint32_t limit() const { return server::cgroup_cpu_limit(root_.path()).value_or(0); }
  std::uint64_t memory() const { return server::cgroup_memory_limit(root_.path()).value_or(0); }

 private:
  TempDir root_;
};

TEST_CASE_FIXTURE(CgroupTree, "cgroup v2: the lowest quota of the nested groups counts") {
  CHECK(limit() == 0);
  put("/proc/self/mountinfo",
      "24 1 8:1 / / rw - ext4 /dev/sda1 rw\n"
      "30 24 0:26 / /sys/fs/cgroup rw shared:4 - cgroup2 cgroup2 rw,nsdelegate");
  put("/proc/self/cgroup", "0::/pods/pod:1/server");
  put("/sys/fs/cgroup/pods/pod:1/server/cpu.max", "max 100000");
  put("/sys/fs/cgroup/pods/neighbor/cpu.max", "100000 100000");
  CHECK(limit() == 0);
  put("/sys/fs/cgroup/pods/pod:1/server/cpu.max", "800000 100000");
  CHECK(limit() == 8);
  put("/sys/fs/cgroup/pods/cpu.max", "125000 50000");
  CHECK(limit() == 3);
  put("/sys/fs/cgroup/pods/cpu.max", "1 0");
  CHECK(limit() == 8);

  // In a cgroup namespace, the container's own group is the root.
  put("/proc/self/cgroup", "0::/");
  put("/sys/fs/cgroup/cpu.max", "10000 100000");
  CHECK(limit() == 1);
  put("/proc/self/cgroup", "0::/../outside");
  CHECK(limit() == 0);
}

TEST_CASE_FIXTURE(CgroupTree, "the lowest memory limit of the nested cgroups counts") {
  put("/proc/self/mountinfo", "30 24 0:26 / /cg rw - cgroup2 cgroup2 rw");
  put("/proc/self/cgroup", "0::/pod/server");
  put("/cg/pod/server/memory.max", "max");
  CHECK(memory() == 0);
  put("/cg/pod/memory.max", "8589934592");
  CHECK(memory() == 8'589'934'592);
  put("/cg/pod/server/memory.high", "536870912");
  CHECK(memory() == 536'870'912);

  put("/proc/self/mountinfo", "32 30 0:28 / /v1 ro - cgroup cgroup rw,memory");
  put("/proc/self/cgroup", "4:memory:/server");
  put("/v1/memory.limit_in_bytes", "9223372036854771712");
  CHECK(memory() == 0);
  put("/v1/server/memory.limit_in_bytes", "268435456");
  CHECK(memory() == 268'435'456);
}

TEST_CASE("a small memory-limit lowers the defaults of the cache and of generations") {
  const std::string small = print_config({"--memory-limit", "256MB"}).out;
  CHECK(small.contains("tail-cache-bytes=32000000\n"));
  CHECK(small.contains("generation-bytes=32000000\n"));
  CHECK(print_config({"--memory-limit", "4GB"}).out.contains("tail-cache-bytes=67108864\n"));
  CHECK(print_config({"--memory-limit", "256MB", "--tail-cache-bytes", "100MB"})
            .out.contains("tail-cache-bytes=100000000\n"));
  CHECK(print_config({"--memory-limit", "256MB", "--tail-cache-bytes", "200MB"}).exit_code == 1);
  CHECK(print_config({"--memory-limit", "512"}).exit_code == 1);
}

TEST_CASE_FIXTURE(CgroupTree, "cgroup v1: the quota is found below a mounted subtree") {
  put("/proc/self/mountinfo",
      "31 30 0:27 /docker/a /cg/cpuset ro - cgroup cgroup rw,cpuset\n"
      "32 30 0:28 /docker/a /cg/cpu\\040time ro master:9 - cgroup cgroup rw,cpu,cpuacct\n"
      "33 30 0:29 / /cg/unified rw - cgroup2 cgroup2 rw");
  put("/proc/self/cgroup", "5:cpuset:/elsewhere\n4:cpu,cpuacct:/docker/a/server\n0::/");
  for (const std::string group : {"/cg/cpu time", "/cg/cpu time/server"}) {
    put(group + "/cpu.cfs_quota_us", "-1");
    put(group + "/cpu.cfs_period_us", "100000");
  }
  CHECK(limit() == 0);
  put("/cg/cpu time/cpu.cfs_quota_us", "400000");
  CHECK(limit() == 4);
  put("/cg/cpu time/server/cpu.cfs_quota_us", "150000");
  CHECK(limit() == 2);
}

TEST_CASE("a server that is bound to one CPU starts one event loop, unless --cores is set") {
  for (const std::string cores : {"0", "3"}) {
    const TempDir directory;
    Process server({.argv = {"taskset", "-c", std::to_string(sched_getcpu()), server_binary(),
                             "--data-dir", directory.file("data"), "--listen", "127.0.0.1:0",
                             "--http-listen", "off", "--cores", cores}});
    REQUIRE(wait_until([&] { return server.out().contains("ready on"); }));
    CHECK_MESSAGE(server.err().contains(cores == "0" ? " cores=1 " : " cores=3 "), server.err());
  }
}

TEST_CASE("sizes and durations accept units in flags, in the environment and in the file") {
  struct Sample {
    std::string name, variable, value, number;
  };
  for (const Sample& one :
       std::vector<Sample>{{"tail-cache-bytes", "TAIL_CACHE_BYTES", "128MiB", "134217728"},
                           {"generation-bytes", "GENERATION_BYTES", "16MB", "16000000"},
                           {"min-free-bytes", "MIN_FREE_BYTES", "5GiB", "5368709120"},
                           {"max-message-bytes", "MAX_MESSAGE_BYTES", "64KiB", "65536"},
                           {"max-message-bytes", "MAX_MESSAGE_BYTES", "1000", "1000"},
                           {"idle-timeout-ms", "IDLE_TIMEOUT_MS", "30s", "30000"},
                           {"auth-grace-ms", "AUTH_GRACE_MS", "2h", "7200000"},
                           {"auth-grace-ms", "AUTH_GRACE_MS", "20000", "20000"},
                           {"busy-poll-us", "BUSY_POLL_US", "1ms", "1000"},
                           {"busy-poll-us", "BUSY_POLL_US", "50us", "50"},
                           {"busy-poll-us", "BUSY_POLL_US", "50", "50"}}) {
    INFO(one.name, " = ", one.value);
    const std::string line = '\n' + one.name + '=' + one.number + '\n';
    CHECK(print_config({"--" + one.name, one.value}).out.contains(line));
    CHECK(print_config({}, {"ANDYX_" + one.variable + '=' + one.value}).out.contains(line));
    CHECK(print_config_of_file(one.name + " = \"" + one.value + '"').out.contains(line));
    CHECK(print_config_of_file(one.name + " = " + one.value).out.contains(line));
  }
}

TEST_CASE("a wrong unit, or an amount outside the option's range, is rejected") {
  for (const Strings& wrong : std::vector<Strings>{{"tail-cache-bytes", "30s"},
                                                   {"tail-cache-bytes", "64M"},
                                                   {"tail-cache-bytes", "1.5GiB"},
                                                   {"tail-cache-bytes", "1KiB"},
                                                   {"min-free-bytes", "-1"},
                                                   {"min-free-bytes", "99999999999TiB"},
                                                   {"idle-timeout-ms", "64MiB"},
                                                   {"auth-grace-ms", "8w"},
                                                   {"busy-poll-us", "1s"},
                                                   {"max-connections", "1kB"}}) {
    INFO(wrong[0], " = ", wrong[1]);
    for (const CommandResult& result : {print_config({"--" + wrong[0] + '=' + wrong[1]}),
                                        print_config_of_file(wrong[0] + " = " + wrong[1])}) {
      CHECK(result.exit_code == 1);
      CHECK(result.err.contains(wrong[0]));
    }
  }
}

TEST_CASE("--print-config masks passwords and keeps the rest") {
  const TempDir directory;
  write_file(directory.file("secret"), "hunter2-hunter2-hunter2\n");
  const CommandResult redis =
      print_config({"--metadata-store", "redis://me:hunter2@127.0.0.1:1/2", "--cluster-secret-file",
                    directory.file("secret"), "--jwt-issuer", "i", "--jwt-keys",
                    "https://127.0.0.1:1/?token=hunter2"});
  CHECK(redis.out.contains("redis://me:***@127.0.0.1:1/2"));
  CHECK_FALSE(redis.out.contains("hunter2"));
  const CommandResult odbc = print_config({}, {"ANDYX_METADATA_STORE=odbc:PWD={a;hunter2};UID=me"});
  CHECK(odbc.out.contains("odbc:PWD=***;UID=me"));
}

TEST_CASE("errors and warnings about the options do not repeat a password") {
  for (const CommandResult& result :
       {print_config({"--metadata-stor", "redis://:hunter2@127.0.0.1:1"}),
        print_config({"--metadata-store-password", "hunter2"}),
        print_config({"--cluster-secret=hunter2"}),
        print_config({"--join", "redis://:hunter2@127.0.0.1:1"}),
        print_config_of_file("metadata-store = redis://:hunter2@127.0.0.1:1"),
        print_config_of_file("metadata-store = \"odbc:DSN=x;PWD=hunter2"),
        print_config_of_file("cluster-secret = \"hunter2\"")}) {
    INFO(result.err);
    CHECK(result.err.contains("***"));
    CHECK_FALSE((result.out + result.err).contains("hunter2"));
  }
}

TEST_CASE("a token that is given as a user name reaches neither the logs nor an error message") {
  const TempDir directory;
  const std::string audit = directory.file("audit.log");
  ServerProcess server({.flags = {"--audit-log", audit, "--log-level", "debug"}});
  server.start();
  auto admin = client::Client::connect({.servers = {server.address()}}).value();
  const std::string token = admin.admin()
                                .users()
                                .create_token({.grant = {.place = "*", .administer = true}})
                                .value()
                                .token;
  const std::string secret = token.substr(token.find(':') + 1);

  // The libraries and older tools send it to the server.
  const auto rejected = client::Client::connect(
      {.servers = {server.address()}, .credentials = {.user = token, .password = "x"}});
  REQUIRE_FALSE(rejected.has_value());
  CHECK(rejected.error().code == ErrorCode::kUnauthorized);
  CHECK_FALSE(rejected.error().message.contains(secret));

  for (const Strings& arguments :
       {Strings{"--user", token, "topic", "list"}, Strings{"token", "delete", token, "--yes"}}) {
    const CommandResult result = Cli(server).run(arguments);
    CHECK(result.exit_code != kDone);
    CHECK_FALSE_MESSAGE((result.out + result.err).contains(secret), result.err);
  }

  REQUIRE(server.terminate() == 0);
  for (const std::string& log : {server.log(), read_file(audit)}) {
    CHECK(log.contains(token.substr(0, token.find(':')) + ":***"));
    CHECK_FALSE(log.contains(secret));
  }
}

bool has_pid_namespaces() {
  // NOLINTNEXTLINE(concurrency-mt-unsafe, cert-env33-c): doctest has not started any test yet
  return std::system("unshare --pid --fork true 2>/dev/null") == 0;
}

TEST_CASE("a container's first process stops on SIGTERM while it waits for its cluster" *
          doctest::skip(!has_pid_namespaces())) {
  const TempDir directory;
  const auto address = [] { return "127.0.0.1:" + std::to_string(free_port()); };
  // The shell's first child becomes process 1 of the new namespace.
  const std::string script = R"(setpriv --pdeathsig KILL "$@" & echo $!; wait $!)";
  Process container({.argv = {"/usr/bin/unshare", "--pid", "sh", "-c", script, "-", server_binary(),
                              "--data-dir", directory.file("data"), "--listen", address(),
                              "--http-listen", "off", "--join", address()}});
  REQUIRE(wait_until([&] { return container.err().contains("joining a cluster"); }));
  REQUIRE(::kill(std::stoi(container.out()), SIGTERM) == 0);
  CHECK(container.wait() == 128 + SIGTERM);
}

}  // namespace
}  // namespace andyx::test::containers_test
