// What a server reports about the chain of its certificate, and which renewals it accepts.
#include <doctest/doctest.h>
#include <openssl/pem.h>

#include <cmath>
#include <ctime>
#include <filesystem>
#include <memory>
#include <string>
#include <vector>

#include "protocol/tls/tls.h"
#include "tests/tls/certificate_files.h"

namespace andyx::tls::chain_test {
namespace {

constexpr long kDaySeconds = 86'400;
using Bio = std::unique_ptr<BIO, decltype(&BIO_free)>;
using Parsed = std::unique_ptr<X509, decltype(&X509_free)>;

Bio reader(const std::string& text) {
  return {BIO_new_mem_buf(text.data(), static_cast<int>(text.size())), &BIO_free};
}

Parsed parse(const Certificate& pem) {
  return {PEM_read_bio_X509(reader(pem.certificate).get(), nullptr, nullptr, nullptr), &X509_free};
}

// Returns the certificate of `subject` as `issuer` would issue it for the given days from now.
std::string reissue(const Certificate& subject, const Certificate& issuer, int last_day,
                    int first_day = -100) {
  const Parsed certificate = parse(subject);
  const std::unique_ptr<EVP_PKEY, decltype(&EVP_PKEY_free)> key(
      PEM_read_bio_PrivateKey(reader(issuer.key).get(), nullptr, nullptr, nullptr), &EVP_PKEY_free);
  X509_set_issuer_name(certificate.get(), X509_get_subject_name(parse(issuer).get()));
  X509_gmtime_adj(X509_getm_notBefore(certificate.get()), first_day * kDaySeconds);
  X509_gmtime_adj(X509_getm_notAfter(certificate.get()), last_day * kDaySeconds);
  REQUIRE(X509_sign(certificate.get(), key.get(), EVP_sha256()) > 0);
  const Bio text(BIO_new(BIO_s_mem()), &BIO_free);
  REQUIRE(PEM_write_bio_X509(text.get(), certificate.get()) == 1);
  char* data = nullptr;
  const long size = BIO_get_mem_data(text.get(), &data);
  return {data, static_cast<std::size_t>(size)};
}

// A server whose certificate is issued by `middle`, which is issued by `root`.
class Node {
 public:
  std::string leaf(int last_day, int first_day = -100) const {
    return reissue(leaf_, middle_, last_day, first_day);
  }
  std::string middle(int last_day) const { return reissue(middle_, root_, last_day); }
  std::string root(int last_day) const { return reissue(root_, root_, last_day); }
  std::string other_root(int last_day) const { return reissue(other_, other_, last_day); }
  std::string cross_signed_root(int last_day) const { return reissue(root_, other_, last_day); }

  // An empty `authorities` means that no CA file is configured.
  void start(const std::string& chain, const std::string& authorities) {
    replace("node.pem", chain);
    replace("node.key", leaf_.key);
    replace("ca.pem", authorities);
    Files files = own_files();
    if (!authorities.empty()) files.own_authorities = files_.authority();
    server_ = Server::create(files).value();
  }
  Files own_files() const {
    return {.certificate = files_.path("node.pem"), .key = files_.path("node.key")};
  }
  Result<bool> renew(const std::string& name, const std::string& text) {
    replace(name, text);
    return reload();
  }
  Result<bool> reload() { return server_->read_again(); }

  long days_left() const {
    return std::lround(static_cast<double>(server_->expiry_s() - std::time(nullptr)) / kDaySeconds);
  }
  bool quiet() const { return server_->warnings().empty() && server_->validity().warnings.empty(); }
  bool warns_only_about(const std::string& text) const {
    std::vector<std::string> warnings = server_->warnings();
    for (const std::string& warning : server_->validity().warnings) warnings.push_back(warning);
    return warnings.size() == 1 && warnings.front().contains(text);
  }

 private:
  // The padding changes the file's size, so that each version is recognized as new.
  void replace(const std::string& name, const std::string& text) {
    files_.write(name + ".new", text + std::string(++versions_, '\n'));
    std::filesystem::rename(files_.path(name + ".new"), files_.path(name));
  }

  const CertificateFiles files_;
  const Certificate root_ = make_authority("root", 1).value();
  const Certificate other_ = make_authority("other", 1).value();
  const Certificate middle_ = make_authority("middle", 1).value();
  const Certificate leaf_ = sign(middle_, "node", {}, 1).value();
  std::shared_ptr<Server> server_;
  std::size_t versions_ = 0;
};

TEST_CASE("an intermediate CA that expires is reported, with or without a CA file") {
  Node node;
  for (const std::string& authorities : {node.root(999), std::string()}) {
    for (const int days : {2, -1}) {
      CAPTURE(days);
      node.start(node.leaf(365) + node.middle(days), authorities);
      CHECK(node.days_left() == days);
      CHECK(node.warns_only_about("CN=middle"));
    }
  }
}

TEST_CASE("a short-lived certificate is reported only in the last quarter of its lifetime") {
  Node node;
  node.start(node.leaf(2, -4) + node.middle(300), node.root(999));
  CHECK(node.quiet());
  node.start(node.leaf(2, -8) + node.middle(300), node.root(999));
  CHECK(node.warns_only_about("expires in"));
}

TEST_CASE("the CA that anchors the chain is reported until its file has a renewal") {
  Node node;
  node.start(node.leaf(365) + node.middle(300), node.root(2));
  CHECK(node.days_left() == 2);
  CHECK(node.warns_only_about("CN=root"));
  CHECK(node.renew("ca.pem", node.root(2) + node.root(999)) == true);
  CHECK(node.days_left() == 300);
  CHECK(node.quiet());
}

TEST_CASE("certificates that the chain does not need are ignored") {
  Node node;
  const std::string chain = node.leaf(365) + node.middle(300);
  SUBCASE("in the CA file") {
    node.start(chain, node.root(-1) + node.root(999) + node.other_root(-5));
  }
  SUBCASE("beyond the root") { node.start(chain + node.cross_signed_root(-5), node.root(999)); }
  SUBCASE("beyond an intermediate CA that is trusted") {
    node.start(chain + node.root(-5), node.middle(300));
  }
  SUBCASE("without a CA file") { node.start(chain + node.other_root(-5), ""); }
  CHECK(node.days_left() == 300);
  CHECK(node.quiet());
}

TEST_CASE("a chain that does not reach the CA file causes a warning") {
  Node node;
  node.start(node.leaf(365) + node.middle(300), node.root(999));
  CHECK(node.renew("node.pem", node.leaf(400)) == true);
  CHECK(node.warns_only_about("--tls-ca"));
  CHECK(node.days_left() == 400);
}

TEST_CASE("a renewal that is not valid now does not replace a valid certificate") {
  Node node;
  node.start(node.leaf(100) + node.middle(300), node.root(999));
  const auto client = Client::create({.files = node.own_files()}).value();
  for (const std::string& chain :
       {node.leaf(-1) + node.middle(300), node.leaf(200, 1) + node.middle(300),
        node.leaf(200) + node.middle(-1)}) {
    CHECK_FALSE(node.renew("node.pem", chain).has_value());
    CHECK_FALSE(node.reload().has_value());  // it is tried again, although nothing has changed
    CHECK_FALSE(client->read_again().has_value());
    CHECK(node.days_left() == 100);
  }
  CHECK(node.renew("node.pem", node.leaf(200) + node.middle(300)) == true);
  CHECK(client->read_again() == true);
  CHECK(node.days_left() == 200);
}

TEST_CASE("an expired CA does not block renewals, except by an expired certificate") {
  Node node;
  node.start(node.leaf(100) + node.middle(300), node.root(999));
  CHECK(node.renew("ca.pem", node.root(-1)) == true);
  CHECK(node.days_left() == -1);
  CHECK(node.renew("node.pem", node.leaf(200) + node.middle(300)) == true);
  CHECK_FALSE(node.renew("node.pem", node.leaf(-5) + node.middle(300)).has_value());
}

}  // namespace
}  // namespace andyx::tls::chain_test
