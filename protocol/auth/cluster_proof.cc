#include "protocol/auth/cluster_proof.h"

#include <algorithm>
#include <utility>

#include "protocol/auth/crypto.h"

namespace andyx::auth {
namespace {

constexpr std::size_t kNodeNonceLetters = 24;
// Version 0.7.0 sends all of its proofs only if the nonce ends with this.
constexpr std::string_view kAnyMark = "+any";
constexpr std::string_view kProofField = ",p=";

std::unexpected<Error> no_shared_secret() {
  return fail(ErrorCode::kUnauthorized,
              "authentication failed: the nodes have different cluster secrets",
              "Give all nodes the same --cluster-secret-file.");
}

}  // namespace

ClusterProver::ClusterProver(std::shared_ptr<ClusterSecrets> secrets, std::string name,
                             std::string acting_for)
    : secrets_(std::move(secrets)),
      name_(std::move(name)),
      acting_for_(std::move(acting_for)),
      nonce_(random_text(kNodeNonceLetters)) {}

std::string ClusterProver::first() const {
  return ScramClient(name_, "", acting_for_, nonce_).first();
}

Result<std::string> ClusterProver::answer(std::string_view challenge) {
  std::string all;
  for (const auto& secret : secrets_->accepted()) {
    attempts_.push_back({secret, ScramClient(name_, secret->text, acting_for_, nonce_)});
    auto one = attempts_.back().scram.answer(challenge);
    if (!one) return one;
    all += all.empty() ? *one : '\n' + one->substr(one->rfind(kProofField) + kProofField.size());
  }
  return all;
}

Status ClusterProver::check(std::string_view last) {
  for (const Attempt& attempt : attempts_) {
    if (!attempt.scram.check(last)) continue;
    shared_ = attempt.secret;
    return {};
  }
  return no_shared_secret();
}

void ClusterProver::rejected() {
  if (!attempts_.empty()) was_rejected_ = true;
}

std::string challenge_node(ScramServer& scram, const ClusterSecrets& secrets) {
  return scram.challenge(secrets.current()->verifier,
                         random_text(kNodeNonceLetters) + std::string(kAnyMark));
}

Result<ProvedSecret> check_node_answer(const ScramServer& scram, const ClusterSecrets& secrets,
                                       std::string_view answer) {
  const std::size_t field = answer.rfind(kProofField);
  if (field == std::string_view::npos) return no_shared_secret();
  const std::string start(answer.substr(0, field + kProofField.size()));
  std::vector<std::string> answers;
  for (std::string_view rest = answer.substr(start.size());
       !rest.empty() && answers.size() < ClusterSecrets::kMaxAccepted;) {
    const std::string_view proof = rest.substr(0, rest.find('\n'));
    answers.push_back(start + std::string(proof));
    rest.remove_prefix(std::min(proof.size() + 1, rest.size()));
  }
  for (const auto& secret : secrets.accepted()) {
    for (const std::string& one : answers) {
      if (auto last = scram.finish(one, secret->verifier))
        return ProvedSecret{.secret = secret, .last = std::move(*last)};
    }
  }
  return no_shared_secret();
}

}  // namespace andyx::auth
