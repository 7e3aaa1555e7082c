// The secrets with which the nodes of a cluster authenticate each other: the current one, and those
// that are still accepted during a rotation.
//
// Thread: any. Shared by everything that connects a node to others.
#pragma once

#include <atomic>
#include <cstdint>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

#include "protocol/auth/scram.h"
#include "protocol/base/error.h"

namespace andyx::auth {

// Returns the secret in a file, or kBadArgument if it is unreadable or too short.
Result<std::string> read_cluster_secret(const std::string& path);
// Does the same, but returns an empty string if the file is missing or blank.
Result<std::string> read_optional_cluster_secret(const std::string& path);

// A connection keeps the secret that it has proved, and ends when that is revoked.
struct ClusterSecret {
  std::string text;
  Verifier verifier;  // All secrets of a process have one salt, so one challenge fits them all.
  std::string salt_of_nobody;  // for verifier_of_nobody()
  mutable std::atomic<bool> is_revoked{false};
};

class ClusterSecrets {
 public:
  using Secret = std::shared_ptr<const ClusterSecret>;
  static constexpr std::size_t kMaxAccepted = 5;

  struct Files {
    std::string current{};   // empty: the secret never changes
    std::string previous{};  // empty: none
  };
  // `secret` is what `files.current` contained at startup. It reads no file.
  ClusterSecrets(const std::string& secret, Files files);

  Secret current() const;
  // Returns the current secret, followed by the others from the newest to the oldest.
  std::vector<Secret> accepted() const;

  // Reads the files, and returns whether the current secret has changed. The replaced one stays
  // accepted until expire() revokes it. A secret that leaves the previous file is revoked at once.
  // An unusable file changes nothing, and is described by file_error().
  bool read_again(std::uint64_t now_ms);
  // Describes an unusable file, without its content. It is empty if there is none.
  std::string file_error() const;
  // Revokes the secrets that were replaced at least `grace_ms` ago, unless the current one may be
  // incomplete.
  void expire(std::uint64_t now_ms, std::uint64_t grace_ms);
  // Returns since when the oldest of the other accepted secrets has not been the current one.
  std::optional<std::uint64_t> rotating_since_ms() const;

  // Records which secret another node has proved. Null means that it shares none with this node.
  void note_node(std::uint32_t node, const Secret& shared, std::uint64_t now_ms);
  struct Mismatch {
    std::uint64_t since_ms = 0, noted_ms = 0;
    bool shares_secret = false;
  };
  using Mismatches = std::map<std::uint32_t, Mismatch>;
  // Returns the nodes that lack the current secret. Links repeat their notes, so a node without one
  // in the last `memory_ms` has stopped, and is forgotten.
  Mismatches mismatches(std::uint64_t now_ms, std::uint64_t memory_ms);

 private:
  struct Former {
    Secret secret{};
    std::uint64_t since_ms = 0;
  };

  // These need the mutex.
  std::vector<Secret> list() const;
  Secret find_or_make(const std::string& text) const;
  void replace_current(const std::string& text, bool has_line_end, std::uint64_t now_ms);
  void replace_previous(const std::string& text, std::uint64_t now_ms);
  void revoke_dropped(const std::vector<Secret>& before) const;

  const Files files_;
  const std::string salt_;
  mutable std::mutex mutex_;
  Secret current_;
  // The current secret is shorter than the one before and has no line end, so its file may be half
  // written. The doubt ends when another node proves the same secret.
  bool may_be_incomplete_ = false;
  Former previous_;               // from its file; null: none
  std::vector<Former> replaced_;  // newest first; bounded by kMaxAccepted
  std::string file_error_;
  Mismatches mismatches_;  // at most kMaxPeers
};

}  // namespace andyx::auth
