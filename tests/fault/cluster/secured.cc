#include "tests/fault/cluster/secured.h"

#include <doctest/doctest.h>

#include <filesystem>
#include <utility>

#include "tests/integration/support/process.h"
#include "tests/integration/support/server_process.h"
#include "tests/integration/support/temp_dir.h"

namespace andyx::test::fault {
namespace {

constexpr const char* kPassword = "known to its clients";

void require_done(const std::vector<std::string>& command) {
  const CommandResult result = run_command({.argv = command});
  REQUIRE_MESSAGE(result.exit_code == 0, result.err);
}

}  // namespace

Secured::Secured(std::string directory, const std::vector<std::string>& hosts)
    : directory_(std::move(directory)) {
  std::vector<std::string> command{server_binary(), "certs", directory_};
  command.insert(command.end(), hosts.begin(), hosts.end());
  if (!std::filesystem::exists(file("ca.pem"))) require_done(command);
  write_file(file("cluster.secret"), "known to the nodes of this test\n");
  write_file(file("password"), std::string(kPassword) + '\n');
}

std::vector<std::string> Secured::server_flags() const {
  return {"--require-tls",
          "--require-auth",
          "--tls-cert",
          file("node.pem"),
          "--tls-key",
          file("node.key"),
          "--tls-ca",
          file("ca.pem"),
          "--tls-nodes",
          "--cluster-secret-file",
          file("cluster.secret")};
}

void Secured::make_users(const std::string& server) const {
  const auto create = [&](std::vector<std::string> rights) {
    rights.insert(rights.begin(), {cli_binary(), "--server", server, "user", "create"});
    rights.insert(rights.end(), {"--new-password-file", file("password")});
    require_done(rights);
  };
  create({"worker", "--produce", "default", "--consume", "default"});
  create({"operator", "--admin", "*"});
}

client::ClientOptions Secured::client_options() const {
  client::ClientOptions options;
  options.tls = {.enabled = true, .ca_file = file("ca.pem")};
  options.credentials = {.user = "worker", .password_file = file("password")};
  return options;
}

KafkaProperties Secured::kafka_properties() const {
  return {{"security.protocol", "SASL_SSL"},
          {"ssl.ca.location", file("ca.pem")},
          {"sasl.mechanism", "SCRAM-SHA-256"},
          {"sasl.username", "worker"},
          {"sasl.password", kPassword}};
}

std::vector<std::string> Secured::cli_options() const {
  return {"--tls-ca", file("ca.pem"), "--user", "operator", "--password-file", file("password")};
}

}  // namespace andyx::test::fault
