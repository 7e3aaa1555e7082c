// Signs tokens as an identity provider does, with a key that is made when the test runs. It signs
// with OpenSSL directly, so that the server's JOSE library is not checked against itself.
#pragma once

#include <doctest/doctest.h>
#include <openssl/core_names.h>
#include <openssl/ec.h>
#include <openssl/evp.h>
#include <openssl/rsa.h>

#include <algorithm>
#include <memory>
#include <nlohmann/json.hpp>
#include <string>
#include <utility>

#include "protocol/text/encodings.h"

namespace andyx::server::test {

class IdentityProvider {
 public:
  enum class Kind { kRsa, kShortRsa, kEc, kEc384, kEc521, kEd25519 };
  explicit IdentityProvider(Kind kind = Kind::kEc, std::string id = "one") : id_(std::move(id)) {
    if (kind == Kind::kRsa || kind == Kind::kShortRsa) {
      algorithm_ = "RS256";
      const std::size_t bits = kind == Kind::kRsa ? 2'048 : 1'024;
      key_.reset(EVP_PKEY_Q_keygen(nullptr, nullptr, "RSA", bits));
    } else if (kind == Kind::kEd25519) {
      algorithm_ = "EdDSA";
      key_.reset(EVP_PKEY_Q_keygen(nullptr, nullptr, "ED25519"));
    } else {
      algorithm_ = kind == Kind::kEc ? "ES256" : kind == Kind::kEc384 ? "ES384" : "ES512";
      curve_ = kind == Kind::kEc ? "P-256" : kind == Kind::kEc384 ? "P-384" : "P-521";
      key_.reset(EVP_PKEY_Q_keygen(nullptr, nullptr, "EC", curve_.c_str()));
    }
    REQUIRE(key_ != nullptr);
  }

  // One entry of a JWKS file.
  nlohmann::json public_key() const {
    if (algorithm_ == "RS256")
      return {{"kty", "RSA"}, {"kid", id_}, {"n", parameter(OSSL_PKEY_PARAM_RSA_N)}, {"e", "AQAB"}};
    if (!curve_.empty()) {
      return {{"kty", "EC"},
              {"kid", id_},
              {"crv", curve_},
              {"x", parameter(OSSL_PKEY_PARAM_EC_PUB_X)},
              {"y", parameter(OSSL_PKEY_PARAM_EC_PUB_Y)}};
    }
    std::string point(key_bytes(), '\0');
    std::size_t size = point.size();
    REQUIRE(EVP_PKEY_get_raw_public_key(key_.get(), bytes_of(point), &size) == 1);
    return {{"kty", "OKP"}, {"kid", id_}, {"crv", "Ed25519"}, {"x", to_base64url(point)}};
  }
  std::string keys() const { return nlohmann::json{{"keys", {public_key()}}}.dump(); }

  // The members of `header` override the defaults, and its `alg` selects the digest and padding.
  std::string sign(const nlohmann::json& claims,
                   const nlohmann::json& header = nlohmann::json::object()) const {
    nlohmann::json full{{"alg", algorithm_}, {"kid", id_}};
    full.merge_patch(header);
    const std::string text = to_base64url(full.dump()) + '.' + to_base64url(claims.dump());
    return text + '.' + to_base64url(signature_of(text, full.at("alg").get<std::string>()));
  }

 private:
  static unsigned char* bytes_of(std::string& text) {
    return reinterpret_cast<unsigned char*>(text.data());
  }
  std::size_t key_bytes() const {
    return static_cast<std::size_t>(EVP_PKEY_get_bits(key_.get()) + 7) / 8;
  }
  std::string padded(const BIGNUM* number) const {
    std::string bytes(key_bytes(), '\0');
    REQUIRE(BN_bn2binpad(number, bytes_of(bytes), static_cast<int>(bytes.size())) > 0);
    return bytes;
  }
  std::string parameter(const char* name) const {
    BIGNUM* number = nullptr;
    REQUIRE(EVP_PKEY_get_bn_param(key_.get(), name, &number) == 1);
    const std::unique_ptr<BIGNUM, decltype(&BN_free)> owned(number, &BN_free);
    return to_base64url(padded(number));
  }

  std::string signature_of(std::string text, const std::string& algorithm) const {
    const std::unique_ptr<EVP_MD_CTX, decltype(&EVP_MD_CTX_free)> context(EVP_MD_CTX_new(),
                                                                          &EVP_MD_CTX_free);
    const EVP_MD* const digest = algorithm_ == "EdDSA"
                                     ? nullptr
                                     : EVP_get_digestbyname(("SHA" + algorithm.substr(2)).c_str());
    EVP_PKEY_CTX* options = nullptr;
    REQUIRE(EVP_DigestSignInit(context.get(), &options, digest, nullptr, key_.get()) == 1);
    if (algorithm.starts_with("PS")) {
      REQUIRE(EVP_PKEY_CTX_set_rsa_padding(options, RSA_PKCS1_PSS_PADDING) == 1);
      REQUIRE(EVP_PKEY_CTX_set_rsa_pss_saltlen(options, RSA_PSS_SALTLEN_DIGEST) == 1);
    }
    auto size = static_cast<std::size_t>(EVP_PKEY_get_size(key_.get()));
    std::string signature(size, '\0');
    REQUIRE(EVP_DigestSign(context.get(), bytes_of(signature), &size, bytes_of(text),
                           text.size()) == 1);
    signature.resize(size);
    if (curve_.empty()) return signature;
    // OpenSSL returns DER, and a token has the two numbers one after the other.
    const unsigned char* der = bytes_of(signature);
    const std::unique_ptr<ECDSA_SIG, decltype(&ECDSA_SIG_free)> pair(
        d2i_ECDSA_SIG(nullptr, &der, static_cast<long>(size)), &ECDSA_SIG_free);
    return padded(ECDSA_SIG_get0_r(pair.get())) + padded(ECDSA_SIG_get0_s(pair.get()));
  }

  std::string id_, algorithm_, curve_;
  std::unique_ptr<EVP_PKEY, decltype(&EVP_PKEY_free)> key_{nullptr, &EVP_PKEY_free};
};

}  // namespace andyx::server::test
