// Certificates as real CAs issue and renew them, and the password verifiers that clients compute.
#include <doctest/doctest.h>

#include <cmath>
#include <csignal>
#include <ctime>
#include <filesystem>
#include <string>
#include <vector>

#include "andyx/client.h"
#include "protocol/auth/crypto.h"
#include "protocol/batch/backup_file.h"
#include "protocol/text/encodings.h"
#include "server/metadata/snapshot.h"
#include "tests/integration/support/curl.h"
#include "tests/integration/support/node_group.h"
#include "tests/integration/support/wait_until.h"
#include "tests/tls/certificate_files.h"

namespace andyx::test::certificates_test {
namespace {

// A folder with NAME.pem and NAME.key for each certificate, created by the openssl program.
class Pki : public tls::CertificateFiles {
 public:
  Pki() {
    create_ca("root");
    write("secret", "0123456789abcdef0123456789abcdef\n");
  }

  void create_ca(const std::string& name, const std::string& issuer = {}, const Words& more = {}) {
    create(name, issuer, "ec",
           with({"basicConstraints=critical,CA:TRUE", "keyUsage=critical,keyCertSign"}, more));
  }
  void create_leaf(const std::string& name, const std::string& issuer,
                   const std::string& purposes = "serverAuth,clientAuth",
                   const std::string& key_type = "ec") {
    create(name, issuer, key_type, {"subjectAltName=IP:127.0.0.1", "extendedKeyUsage=" + purposes});
  }
  // Writes the concatenation of the files `from` to the file `to`.
  void copy(const Words& from, const std::string& to) const {
    std::string text;
    for (const std::string& file : from) text += read_file(path(file));
    write(to + ".new", text);
    std::filesystem::rename(path(to + ".new"), path(to));
  }

  Words present(const std::string& name) const {
    return {"--tls-cert", path(name + ".pem"), "--tls-key", path(name + ".key")};
  }
  Words trust(const std::string& name) const { return {"--tls-ca", path(name + ".pem")}; }
  Words trust_clients(const std::string& name) const {
    return {"--tls-client-ca", path(name + ".pem")};
  }
  Words secret() const { return {"--cluster-secret-file", path("secret")}; }

 private:
  void create(const std::string& name, const std::string& issuer, const std::string& key_type,
              const Words& extensions) const {
    Words argv{"openssl",   "req",
               "-x509",     "-config",
               "/dev/null", "-nodes",
               "-days",     "90",
               "-newkey",   key_type,
               "-subj",     "/CN=" + name,
               "-out",      path(name + ".pem"),
               "-keyout",   path(name + ".key")};
    if (key_type == "ec") argv = with(argv, {"-pkeyopt", "ec_paramgen_curve:P-256"});
    if (!issuer.empty())
      argv = with(argv, {"-CA", path(issuer + ".pem"), "-CAkey", path(issuer + ".key")});
    for (const std::string& extension : extensions) argv = with(argv, {"-addext", extension});
    const CommandResult result = run_command({.argv = argv});
    REQUIRE_MESSAGE(result.exit_code == 0, result.err);
  }
};

ServerOptions with_flags(const Words& flags) {
  return {.flags = flags, .environment = {}, .data_dir = {}};
}

Cli admin_of(const ServerProcess& server) { return Cli(server.data_dir() + "/admin.sock"); }

void reload_until_logged(ServerProcess& server, const std::string& text) {
  server.process().send_signal(SIGHUP);
  REQUIRE(wait_until([&] { return server.log().contains(text); }));
}

// Starts three nodes and checks that they replicate messages (the client port) and that the
// metadata can change without the first node (the Raft port).
void check_cluster_works(const Words& flags) {
  NodeGroup nodes({.size = 3, .flags = flags, .failover = true});
  const Cli cli = admin_of(nodes.node(2));
  cli.ok({"topic", "create", "orders", "--replication-factor", "3"});
  cli.ok({"produce", "orders", "--acks", "quorum"}, "one\n");
  CHECK(admin_of(nodes.node(3)).ok({"read", "orders"}) == "one\n");
  REQUIRE(wait_until([&] { return cli.run({"cluster", "safe-to-stop", "1"}).exit_code == kDone; }));
  REQUIRE(nodes.node(1).terminate() == 0);
  cli.ok({"tenant", "create", "shop"});
  CHECK_FALSE(nodes.node(2).log().contains("clientAuth"));
}

TEST_CASE("a key that does not match its certificate is rejected at start") {
  Pki pki;
  pki.create_leaf("node", "root");
  for (const std::string key_type : {"ec", "rsa", "ed25519"}) {
    CAPTURE(key_type);
    pki.create_leaf("other", "root", "serverAuth", key_type);
    pki.copy({"other.key"}, "node.key");
    ServerProcess server(with_flags(pki.present("node")));
    server.launch();
    REQUIRE(wait_until([&] { return !server.running() || server.ready(); }));
    CHECK_FALSE(server.running());
    CHECK(server.log().contains("bad_argument"));
    CHECK(server.log().contains(pki.path("node.key")));

    const auto client = client::Client::connect({.servers = {server.address()},
                                                 .tls = {.enabled = true,
                                                         .certificate_file = pki.path("node.pem"),
                                                         .key_file = pki.path("node.key")}});
    REQUIRE_FALSE(client.has_value());
    CHECK(client.error().code == ErrorCode::kBadArgument);
  }
}

TEST_CASE("a renewal to another key type takes effect only when both files have been replaced") {
  Pki pki;
  pki.create_ca("next-root");
  pki.create_leaf("node", "root", "serverAuth", "rsa");
  pki.create_leaf("renewed", "next-root");
  ServerProcess server(with_flags(pki.present("node")));
  server.start();
  const Cli cli(server);

  pki.copy({"renewed.key"}, "node.key");
  server.process().send_signal(SIGHUP);
  REQUIRE(wait_until([&] {
    return server.log().contains("could not load") || server.log().contains("reloaded");
  }));
  cli.ok(with(pki.trust("root"), {"topic", "list"}));

  pki.copy({"renewed.pem"}, "node.pem");
  reload_until_logged(server, "reloaded the certificate");
  cli.ok(with(pki.trust("next-root"), {"topic", "list"}));
}

TEST_CASE("an intermediate CA is a trust anchor for its own certificates only") {
  Pki pki;
  pki.create_ca("issuing", "root");
  pki.create_ca("sibling", "root");
  pki.create_leaf("node", "issuing");
  pki.create_leaf("outsider", "sibling");
  pki.copy({"outsider.pem", "sibling.pem", "root.pem"}, "outsider.pem");
  const Words client = with(pki.present("node"), pki.trust("issuing"));
  const Words flags = with(with(client, pki.trust_clients("issuing")), {"--require-tls"});
  ServerProcess server(with_flags(flags));
  server.start();
  const Cli cli(server);
  const Words list{"topic", "list"};
  cli.ok(with(client, list));
  cli.refused(ErrorCode::kNotEncrypted,
              with(with(pki.present("node"), pki.trust("sibling")), list));
  cli.refused(ErrorCode::kNotEncrypted,
              with(with(pki.present("outsider"), pki.trust("issuing")), list));
  check_cluster_works(flags);
}

TEST_CASE("the cluster secret replaces a node certificate that other nodes would reject") {
  Pki pki;
  std::string client_ca = "root";
  SUBCASE("it lacks clientAuth") { pki.create_leaf("node", "root", "serverAuth"); }
  SUBCASE("its intermediate CA lacks clientAuth") {
    pki.create_ca("issuing", "root", {"extendedKeyUsage=serverAuth"});
    pki.create_leaf("node", "issuing");
    pki.copy({"node.pem", "issuing.pem"}, "node.pem");
  }
  SUBCASE("another CA issues the client certificates") {
    client_ca = "users";
    pki.create_ca(client_ca);
    pki.create_leaf("node", "root");
  }
  const Words tls =
      with(with(pki.present("node"), pki.trust("root")), pki.trust_clients(client_ca));
  check_cluster_works(with(with(tls, pki.secret()), {"--require-tls", "--require-auth"}));
}

TEST_CASE("a node with a cluster secret still presents a certificate that other nodes accept") {
  Pki pki;
  pki.create_ca("issuing", "root");
  pki.create_leaf("node", "issuing");
  // OpenSSL completes the node's chain from its own CA file.
  pki.copy({"issuing.pem", "root.pem"}, "bundle.pem");
  const Words tls = with(with(pki.present("node"), pki.trust("bundle")), pki.trust_clients("root"));
  NodeGroup nodes({.size = 2, .flags = with(with(tls, pki.secret()), {"--require-tls"})});
  admin_of(nodes.node(2)).ok({"topic", "create", "orders", "--replication-factor", "2"});
}

TEST_CASE("a node warns if it needs the clientAuth purpose and its certificate lacks it") {
  Pki pki;
  Words flags = with(with(pki.present("node"), pki.trust_clients("root")), {"--require-tls"});
  SUBCASE("without a cluster secret") { flags = with(flags, {"--require-auth"}); }
  SUBCASE("if every connection needs a certificate") { flags = with(flags, pki.secret()); }

  pki.create_leaf("node", "root");
  ServerProcess renewed(with_flags(flags));
  renewed.start();
  CHECK_FALSE(renewed.log().contains("clientAuth"));
  pki.create_leaf("node", "root", "serverAuth");
  reload_until_logged(renewed, "clientAuth");

  ServerProcess started(with_flags(flags));
  started.start();
  CHECK(started.log().contains("clientAuth"));
}

TEST_CASE("a certificate that expires soon is a problem") {
  const tls::CertificateFiles files;
  const tls::Files own = files.issue("node", {"127.0.0.1"}, 92, -90);
  Served served({"--tls-cert", own.certificate, "--tls-key", own.key});
  CHECK(served.ask("/api/v3/activities/problems").body.contains("certificate_expiring"));
}

TEST_CASE("the expiry metric includes the CA in tls-ca") {
  const tls::CertificateFiles files;  // its CA expires in 10 days
  const tls::Files own = files.issue("node", {"127.0.0.1"}, 100);
  Served served(
      {"--tls-cert", own.certificate, "--tls-key", own.key, "--tls-ca", files.authority()});
  CHECK_FALSE(served.ask("/api/v3/activities/problems").body.contains("certificate_expiring"));
  const std::string metrics = served.ask("/metrics").body;
  const std::string series = "\nandyx_tls_certificate_expiry_timestamp_seconds ";
  REQUIRE(metrics.contains(series));
  const double expiry_s = std::stod(metrics.substr(metrics.find(series) + series.size()));
  CHECK(std::round((expiry_s - static_cast<double>(std::time(nullptr))) / 86'400) == 10);
}

// ---- Password verifiers ----

server::IdentitySpec stored_identity(const ServerProcess& server, const std::string& name) {
  const TempDir directory;
  admin_of(server).ok({"metadata", "backup", directory.file("backup")});
  const std::string text = read_file(directory.file("backup"));
  const std::vector<std::uint8_t> file(text.begin(), text.end());
  const ByteSpan snapshot = decode_backup(file).value().image;
  const std::vector<std::uint8_t> aligned(snapshot.begin(), snapshot.end());
  const auto image = server::decode_snapshot(aligned).value();
  const auto identity = image->identities.find(std::string_view(name));
  REQUIRE(identity != nullptr);
  return identity->spec;
}

// Compares a verifier with the keys that Python's hashlib computes for the secret.
void check_verifier(const auth::Verifier& verifier, const std::string& digest,
                    const std::string& secret) {
  constexpr const char* kProgram = R"(
import base64, hashlib, hmac, sys
digest, salt = sys.argv[1], base64.b64decode(sys.argv[2])
salted = hashlib.pbkdf2_hmac(digest, sys.stdin.buffer.read(), salt, int(sys.argv[3]))
stored = hashlib.new(digest, hmac.digest(salted, b"Client Key", digest)).digest()
print(base64.b64encode(stored + hmac.digest(salted, b"Server Key", digest)).decode(), end="")
)";
  REQUIRE(verifier.iterations >= auth::kIterations);
  const CommandResult expected =
      run_command({.argv = {"python3", "-c", kProgram, digest, to_base64(verifier.salt),
                            std::to_string(verifier.iterations)},
                   .input = secret});
  REQUIRE_MESSAGE(expected.exit_code == 0, expected.err);
  CHECK(to_base64(verifier.stored_key + verifier.server_key) == expected.out);
}

TEST_CASE("passwords and tokens get both verifiers, which appear in no log") {
  const TempDir directory;
  Served served({"--audit-log", directory.file("audit.log"), "--log-level", "debug"});
  const Cli cli = admin_of(served.server());
  Words confidential;
  const auto check_stored = [&](const std::string& name, const std::string& secret) {
    const server::IdentitySpec spec = stored_identity(served.server(), name);
    check_verifier(spec.verifier, "sha256", secret);
    check_verifier(spec.verifier_sha512, "sha512", secret);
    CHECK(spec.verifier.salt != spec.verifier_sha512.salt);
    confidential.push_back(secret);
    for (const auth::Verifier& verifier : {spec.verifier, spec.verifier_sha512}) {
      for (const std::string& key : {verifier.stored_key, verifier.server_key})
        confidential = with(confidential, {key, to_base64(key)});
    }
  };
  const auto check_token = [&](const Json& created) {
    const auto token = created.at("secret").get<std::string>();
    check_stored(token.substr(0, token.find(':')), token.substr(token.find(':') + 1));
  };

  cli.ok({"tenant", "create", "shop"});
  cli.ok({"user", "create", "alice"}, "pässword, the=first\n");
  check_stored("alice", "pässword, the=first");
  cli.ok({"user", "alter", "alice", "--new-password"}, "the second password\n");
  cli.ok({"user", "alter", "alice", "--consume", "shop"});
  check_stored("alice", "the second password");
  check_token(cli.json({"token", "create", "shop", "--produce"}));
  const Answer created = served.ask(
      "/api/v3/tenants/shop/tokens",
      {"--header", "Content-Type: application/json", "--data", R"({"roles":["produce"]})"});
  REQUIRE_MESSAGE(created.status == 201, created.body);
  check_token(created.json());

  REQUIRE(served.server().terminate() == 0);
  const std::string audit = read_file(directory.file("audit.log"));
  REQUIRE(audit.contains("alice"));
  const std::string logs = audit + served.server().log();
  for (const std::string& text : confidential) CHECK_FALSE(logs.contains(text));
}

TEST_CASE("a short password is accepted with a warning") {
  ServerProcess server;
  server.start();
  const auto warns = [&](const Words& command, const std::string& password) {
    const CommandResult result = admin_of(server).run(command, password + "\n");
    CHECK(result.exit_code == kDone);
    CHECK_FALSE(result.err.contains(password));
    return result.err.contains("warning");
  };
  const Words alter{"user", "alter", "alice", "--new-password"};
  CHECK(warns({"user", "create", "alice"}, "12345678901"));
  CHECK_FALSE(warns(alter, "123456789012"));
  CHECK(warns(alter, "äöüäöüäöü"));
}

}  // namespace
}  // namespace andyx::test::certificates_test
