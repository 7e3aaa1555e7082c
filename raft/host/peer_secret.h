// How two peers prove to each other that they know the secret of the cluster, without telling it:
// each answers the other's random number with a code that only the secret gives. Any thread.
#pragma once

#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "protocol/auth/crypto.h"
#include "raft/core/types.h"

namespace andyx::auth {
class ClusterSecrets;
struct ClusterSecret;
}  // namespace andyx::auth

namespace andyx::raft {

struct PeerSecret {
  std::shared_ptr<auth::ClusterSecrets> secrets{};  // null: none
  // Or what the certificates of peers are issued to (protocol/net/certified.h).
  std::vector<std::string> names{};
  bool required = false;  // peers that prove neither are refused
};

// Version 0.7.0 replies to a shorter nonce with only one of its proofs.
inline constexpr std::size_t kPeerNonceBytes = 24;
inline std::string new_peer_nonce() { return auth::random_bytes(kPeerNonceBytes); }

// Of the one who has dialled, or of the one who was.
enum class ProofOf : char { kDialler = 'd', kAnswerer = 'a' };
inline std::string peer_proof(std::string_view secret, ProofOf side, std::string_view cluster_id,
                              PeerId dialler, PeerId answerer, std::string_view dialler_nonce,
                              std::string_view answerer_nonce) {
  std::string text = "andyx-peer";
  for (const std::string& part :
       {std::string(1, static_cast<char>(side)), std::string(cluster_id), std::to_string(dialler),
        std::to_string(answerer), std::string(dialler_nonce), std::string(answerer_nonce)})
    text += '\n' + std::to_string(part.size()) + ' ' + part;
  return auth::hmac_sha256(secret, text);
}

}  // namespace andyx::raft
