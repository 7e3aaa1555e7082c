// The warnings about expiry follow the node's chain up to a CA in tls-ca, or else in the system's
// CAs, and ignore certificates that the chain does not need.
#include "protocol/tls/chain.h"

#include <openssl/err.h>

#include <algorithm>
#include <array>
#include <ctime>
#include <memory>
#include <utility>

#include "protocol/base/count_text.h"

namespace andyx::tls {
namespace {

constexpr std::int64_t kDaySeconds = std::int64_t{24} * 60 * 60;
constexpr int kWarnDays = 30;

struct FreeCertificates {
  void operator()(STACK_OF(X509) * certificates) const {
    sk_X509_pop_free(certificates, X509_free);
  }
};
using Certificates = std::unique_ptr<STACK_OF(X509), FreeCertificates>;

// Returns the certificates that the context can send after its own.
Certificates intermediates_of(SSL_CTX* context) {
  STACK_OF(X509)* listed = nullptr;
  SSL_CTX_get0_chain_certs(context, &listed);
  // If the file has none, OpenSSL takes them from the CAs that verify the other side.
  return Certificates(sk_X509_num(listed) > 0
                          ? X509_chain_up_ref(listed)
                          : X509_STORE_get1_all_certs(SSL_CTX_get_cert_store(context)));
}

std::int64_t seconds_of(const ASN1_TIME* time) {
  std::tm parts{};
  return ASN1_TIME_to_tm(time, &parts) == 1 ? timegm(&parts) : 0;
}

Chain::Link link_of(const X509* certificate) {
  std::array<char, 256> subject{};
  X509_NAME_oneline(X509_get_subject_name(certificate), subject.data(), subject.size());
  return {.subject = subject.data(),
          .start_s = seconds_of(X509_get0_notBefore(certificate)),
          .expiry_s = seconds_of(X509_get0_notAfter(certificate))};
}

int ignore_dates(int verified, X509_STORE_CTX* verification) {
  const int error = X509_STORE_CTX_get_error(verification);
  const bool about_dates =
      error == X509_V_ERR_CERT_HAS_EXPIRED || error == X509_V_ERR_CERT_NOT_YET_VALID;
  return about_dates ? 1 : verified;
}

// Among CAs with the same name, OpenSSL prefers one that is valid at `time_s`.
Chain chain_at(std::int64_t time_s, X509* own, const Certificates& intermediates,
               X509_STORE* authorities) {
  const std::unique_ptr<X509_STORE_CTX, decltype(&X509_STORE_CTX_free)> verification(
      X509_STORE_CTX_new(), &X509_STORE_CTX_free);
  Chain chain;
  chain.links.push_back(link_of(own));
  if (verification == nullptr ||
      X509_STORE_CTX_init(verification.get(), authorities, own, intermediates.get()) != 1)
    return chain;
  X509_STORE_CTX_set_flags(verification.get(), X509_V_FLAG_PARTIAL_CHAIN);
  X509_STORE_CTX_set_time(verification.get(), 0, time_s);
  X509_STORE_CTX_set_verify_cb(verification.get(), ignore_dates);
  if (X509_verify_cert(verification.get()) != 1)
    chain.failure = X509_verify_cert_error_string(X509_STORE_CTX_get_error(verification.get()));
  const STACK_OF(X509)* const built = X509_STORE_CTX_get0_chain(verification.get());
  for (int i = 1; i < sk_X509_num(built); ++i)
    chain.links.push_back(link_of(sk_X509_value(built, i)));
  return chain;
}

}  // namespace

Chain Chain::of(SSL_CTX* context, X509_STORE* authorities, std::int64_t now_s) {
  X509* const own = SSL_CTX_get0_certificate(context);
  if (own == nullptr) return {};
  const Certificates intermediates = intermediates_of(context);
  Chain chain = chain_at(now_s, own, intermediates, authorities);
  // A CA file can hold both an expiring CA certificate and its renewal.
  while (chain.valid_at(now_s)) {
    const std::int64_t after_s = chain.expiry_s() + 1;
    Chain next = chain_at(after_s, own, intermediates, authorities);
    if (!next.valid_at(after_s) || next.failure != chain.failure) break;
    for (Link& link : next.links) link.start_s = std::min(link.start_s, now_s);
    chain = std::move(next);
  }
  ERR_clear_error();
  return chain;
}

std::int64_t Chain::expiry_s() const {
  return links.empty() ? 0 : std::ranges::min_element(links, {}, &Link::expiry_s)->expiry_s;
}

bool Chain::valid_at(std::int64_t now_s) const {
  return std::ranges::all_of(links, [now_s](const Link& link) { return link.valid_at(now_s); });
}

std::vector<std::string> Chain::warnings(const std::string& file, std::int64_t now_s) const {
  std::vector<std::string> warnings;
  for (const Link& link : links) {
    const std::string name =
        &link == &links.front() ? file
                                : "the CA certificate " + link.subject + " in the chain of " + file;
    const std::int64_t days = (link.expiry_s - now_s) / kDaySeconds;
    // Short-lived certificates are usually renewed when a third of their lifetime is left.
    const bool is_overdue = 4 * (link.expiry_s - now_s) < link.expiry_s - link.start_s;
    if (now_s < link.start_s)
      warnings.push_back(name + " is not valid yet; check this machine's clock");
    if (now_s >= link.expiry_s)
      warnings.push_back(name + " has expired, so clients will reject it");
    else if (days < kWarnDays && is_overdue)
      warnings.push_back(name + " expires in " +
                         count_text(static_cast<std::uint64_t>(days), "day"));
  }
  return warnings;
}

}  // namespace andyx::tls
