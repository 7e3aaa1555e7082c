#include "protocol/tls/certificates.h"

#include <arpa/inet.h>
#include <openssl/bio.h>
#include <openssl/ec.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/rand.h>
#include <openssl/x509v3.h>

#include <algorithm>
#include <cctype>
#include <memory>

#include "protocol/tls/openssl_error.h"

namespace andyx::tls {
namespace {

template <auto free>
struct Free {
  void operator()(auto* thing) const { free(thing); }
};
using Key = std::unique_ptr<EVP_PKEY, Free<EVP_PKEY_free>>;
using X509Pointer = std::unique_ptr<X509, Free<X509_free>>;
using Bio = std::unique_ptr<BIO, Free<BIO_free_all>>;

std::unexpected<Error> failed(const char* what) {
  return fail(ErrorCode::kInternal, std::string(what) + ": " + take_openssl_error());
}

std::string text_of(BIO* bio) {
  char* data = nullptr;
  const long size = BIO_get_mem_data(bio, &data);
  return {data, static_cast<std::size_t>(size)};
}

bool add_extension(X509* certificate, X509* issuer, int kind, const std::string& value) {
  X509V3_CTX context;
  X509V3_set_ctx(&context, issuer, certificate, nullptr, nullptr, 0);
  X509_EXTENSION* extension = X509V3_EXT_conf_nid(nullptr, &context, kind, value.c_str());
  const bool added = extension != nullptr && X509_add_ext(certificate, extension, -1) == 1;
  X509_EXTENSION_free(extension);
  return added;
}

// As OpenSSL's configuration has them, where a comma begins the next one.
Result<std::string> names_of(std::span<const std::string> hosts) {
  std::string names;
  for (const std::string& host : hosts) {
    unsigned char number[sizeof(in6_addr)];
    const bool is_number = inet_pton(AF_INET, host.c_str(), number) == 1 ||
                           inet_pton(AF_INET6, host.c_str(), number) == 1;
    const bool is_name = std::ranges::all_of(host, [](unsigned char c) {
      return std::isalnum(c) != 0 || c == '-' || c == '.' || c == '*';
    });
    if (!is_number && (!is_name || host.empty()))
      return fail(ErrorCode::kBadArgument, "'" + host + "' is not a valid host name or IP address",
                  "Specify a name such as node1.example.com or an address such as "
                  "192.0.2.1, without a port.");
    names += (names.empty() ? "" : ",") + std::string(is_number ? "IP:" : "DNS:") + host;
  }
  return names;
}

X509Pointer unsigned_certificate(const std::string& name, EVP_PKEY* key, int begins_in_days,
                                 int days) {
  X509Pointer made(X509_new());
  std::uint64_t serial = 0;
  RAND_bytes(reinterpret_cast<unsigned char*>(&serial), sizeof serial);
  constexpr long kDay = 24L * 60 * 60;
  X509_set_version(made.get(), X509_VERSION_3);
  ASN1_INTEGER_set_uint64(X509_get_serialNumber(made.get()), serial >> 1);
  // An hour earlier, for clocks that are behind.
  X509_gmtime_adj(X509_getm_notBefore(made.get()),
                  static_cast<long>(begins_in_days) * kDay - 3'600);
  X509_gmtime_adj(X509_getm_notAfter(made.get()), static_cast<long>(begins_in_days + days) * kDay);
  X509_set_pubkey(made.get(), key);
  X509_NAME_add_entry_by_txt(X509_get_subject_name(made.get()), "CN", MBSTRING_UTF8,
                             reinterpret_cast<const unsigned char*>(name.c_str()), -1, -1, 0);
  return made;
}

Result<Certificate> signed_by(X509* certificate, EVP_PKEY* own, EVP_PKEY* signer) {
  if (X509_sign(certificate, signer, EVP_sha256()) == 0)
    return failed("cannot sign the certificate");
  const Bio certificate_text(BIO_new(BIO_s_mem())), key_text(BIO_new(BIO_s_mem()));
  if (PEM_write_bio_X509(certificate_text.get(), certificate) != 1 ||
      PEM_write_bio_PrivateKey(key_text.get(), own, nullptr, nullptr, 0, nullptr, nullptr) != 1)
    return failed("cannot encode the certificate");
  return Certificate{text_of(certificate_text.get()), text_of(key_text.get())};
}

}  // namespace

Result<Certificate> make_authority(const std::string& name, int days) {
  const Key key(EVP_EC_gen("P-256"));
  if (key == nullptr) return failed("cannot generate a key");
  const X509Pointer made = unsigned_certificate(name, key.get(), 0, days);
  X509_set_issuer_name(made.get(), X509_get_subject_name(made.get()));
  if (!add_extension(made.get(), made.get(), NID_basic_constraints, "critical,CA:TRUE") ||
      !add_extension(made.get(), made.get(), NID_key_usage, "critical,keyCertSign,cRLSign") ||
      !add_extension(made.get(), made.get(), NID_subject_key_identifier, "hash"))
    return failed("cannot add an extension to the certificate");
  return signed_by(made.get(), key.get(), key.get());
}

Result<Certificate> sign(const Certificate& authority, const std::string& name,
                         std::span<const std::string> hosts, int days, int begins_in_days) {
  const auto reader = [](const std::string& text) {
    return Bio(BIO_new_mem_buf(text.data(), static_cast<int>(text.size())));
  };
  const X509Pointer issuer(
      PEM_read_bio_X509(reader(authority.certificate).get(), nullptr, nullptr, nullptr));
  const Key signer(PEM_read_bio_PrivateKey(reader(authority.key).get(), nullptr, nullptr, nullptr));
  if (issuer == nullptr || signer == nullptr)
    return failed("cannot read the CA's certificate or key");
  const auto names = names_of(hosts);
  if (!names) return std::unexpected(names.error());
  const Key key(EVP_EC_gen("P-256"));
  if (key == nullptr) return failed("cannot generate a key");
  const X509Pointer made = unsigned_certificate(name, key.get(), begins_in_days, days);
  X509_set_issuer_name(made.get(), X509_get_subject_name(issuer.get()));
  if ((!hosts.empty() && !add_extension(made.get(), issuer.get(), NID_subject_alt_name, *names)) ||
      !add_extension(made.get(), issuer.get(), NID_basic_constraints, "critical,CA:FALSE") ||
      !add_extension(made.get(), issuer.get(), NID_key_usage, "critical,digitalSignature") ||
      !add_extension(made.get(), issuer.get(), NID_ext_key_usage, "serverAuth,clientAuth") ||
      !add_extension(made.get(), issuer.get(), NID_authority_key_identifier, "keyid"))
    return failed("cannot add an extension to the certificate");
  return signed_by(made.get(), key.get(), signer.get());
}

}  // namespace andyx::tls
