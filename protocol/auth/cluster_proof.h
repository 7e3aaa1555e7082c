// The SCRAM exchange between two nodes, each of which may have several secrets.
//
// A node accepts further proofs after the first, each on its own line, and signs with the newest of
// its secrets that one of them matches. A rotation therefore causes no failed attempt.
//
// Thread: that of the connection.
#pragma once

#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "protocol/auth/cluster_secrets.h"
#include "protocol/auth/scram.h"

namespace andyx::auth {

// The side that connects. Its calls correspond to those of ScramClient.
class ClusterProver {
 public:
  ClusterProver(std::shared_ptr<ClusterSecrets> secrets, std::string name, std::string acting_for);

  std::string first() const;
  Result<std::string> answer(std::string_view challenge);
  Status check(std::string_view last);
  // Records that the other node has rejected the answer.
  void rejected();

  bool was_rejected() const { return was_rejected_; }
  // Returns the secret that both nodes have proved, or null.
  const ClusterSecrets::Secret& shared() const { return shared_; }

 private:
  struct Attempt {
    ClusterSecrets::Secret secret;
    ScramClient scram;
  };

  const std::shared_ptr<ClusterSecrets> secrets_;
  const std::string name_, acting_for_, nonce_;
  std::vector<Attempt> attempts_;  // one for each secret
  ClusterSecrets::Secret shared_;
  bool was_rejected_ = false;
};

// Returns the challenge of the side that accepts.
std::string challenge_node(ScramServer& scram, const ClusterSecrets& secrets);

struct ProvedSecret {
  ClusterSecrets::Secret secret;
  std::string last;  // the final message to the other node
};
// Checks the answer to challenge_node(). kUnauthorized: it proves none of the accepted secrets.
Result<ProvedSecret> check_node_answer(const ScramServer& scram, const ClusterSecrets& secrets,
                                       std::string_view answer);

}  // namespace andyx::auth
