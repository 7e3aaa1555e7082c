#include "protocol/auth/cluster_secrets.h"

#include <algorithm>
#include <filesystem>
#include <fstream>
#include <utility>

#include "protocol/auth/crypto.h"
#include "protocol/auth/secret_file.h"

namespace andyx::auth {
namespace {

constexpr std::size_t kLeastSecretBytes = 16;
constexpr std::size_t kClusterSaltBytes = 16;
constexpr std::size_t kMaxPeers = 1'024;

bool has_more_than(const std::string& path, std::size_t bytes) {
  std::error_code unknown;
  return std::filesystem::file_size(path, unknown) > bytes;
}

}  // namespace

Result<std::string> read_cluster_secret(const std::string& path) {
  auto secret = read_secret_file(path);
  if (!secret || secret->size() >= kLeastSecretBytes) return secret;
  return fail(ErrorCode::kBadArgument, "the secret in " + path + " is shorter than " +
                                           std::to_string(kLeastSecretBytes) +
                                           " characters; generate one with: openssl rand -hex 32");
}

Result<std::string> read_optional_cluster_secret(const std::string& path) {
  std::error_code error;
  if (path.empty() || (!std::filesystem::exists(path, error) && !error)) return "";
  if (!error && !std::filesystem::is_regular_file(path, error))
    return fail(ErrorCode::kBadArgument, path + " is not a regular file");
  if (std::ifstream file(path); file && (file >> std::ws).eof()) return "";
  return read_cluster_secret(path);
}

ClusterSecrets::ClusterSecrets(const std::string& secret, Files files)
    : files_(std::move(files)), salt_(random_bytes(kClusterSaltBytes)) {
  current_ = find_or_make(secret);
}

ClusterSecrets::Secret ClusterSecrets::current() const {
  const std::lock_guard lock(mutex_);
  return current_;
}

std::vector<ClusterSecrets::Secret> ClusterSecrets::accepted() const {
  const std::lock_guard lock(mutex_);
  return list();
}

std::vector<ClusterSecrets::Secret> ClusterSecrets::list() const {
  std::vector<Secret> all;
  if (current_) all.push_back(current_);
  if (previous_.secret && previous_.secret != current_) all.push_back(previous_.secret);
  for (const Former& former : replaced_) all.push_back(former.secret);
  return all;
}

ClusterSecrets::Secret ClusterSecrets::find_or_make(const std::string& text) const {
  for (const Secret& secret : list()) {
    if (secret->text == text) return secret;
  }
  auto made = std::make_shared<ClusterSecret>();
  made->text = text;
  made->verifier = make_salted_verifier(text, salt_);
  made->salt_of_nobody = hmac_sha256(text, "nobody");
  return made;
}

// ---- Rotation ----

bool ClusterSecrets::read_again(std::uint64_t now_ms) {
  const auto current =
      files_.current.empty() ? Result<std::string>("") : read_cluster_secret(files_.current);
  const bool has_line_end = current && has_more_than(files_.current, current->size());
  const auto previous = read_optional_cluster_secret(files_.previous);

  const std::lock_guard lock(mutex_);
  const std::vector<Secret> before = list();
  if (current && !current->empty()) replace_current(*current, has_line_end, now_ms);
  if (previous) replace_previous(*previous, now_ms);
  std::erase_if(replaced_, [this](const Former& former) {
    return former.secret == current_ || former.secret == previous_.secret;
  });
  if (replaced_.size() > kMaxAccepted - 2) replaced_.pop_back();
  revoke_dropped(before);
  file_error_ = current ? "" : current.error().message;
  if (current && !previous) file_error_ = previous.error().message;
  return current_ != before.front();
}

void ClusterSecrets::replace_current(const std::string& text, bool has_line_end,
                                     std::uint64_t now_ms) {
  if (text == current_->text) {
    may_be_incomplete_ = may_be_incomplete_ && !has_line_end;
    return;
  }
  const Secret old = std::exchange(current_, find_or_make(text));
  mismatches_.clear();
  // What was read from a half-written file has never been the secret of the cluster.
  if (!may_be_incomplete_) replaced_.insert(replaced_.begin(), {old, now_ms});
  if (old == previous_.secret) previous_.since_ms = now_ms;
  const std::size_t usual_bytes =
      replaced_.empty() ? old->text.size() : replaced_.front().secret->text.size();
  may_be_incomplete_ = !has_line_end && text.size() < usual_bytes;
}

void ClusterSecrets::replace_previous(const std::string& text, std::uint64_t now_ms) {
  if (previous_.secret && previous_.secret->text == text) return;
  previous_ = text.empty() ? Former{} : Former{find_or_make(text), now_ms};
}

void ClusterSecrets::revoke_dropped(const std::vector<Secret>& before) const {
  const std::vector<Secret> now = list();
  for (const Secret& secret : before) {
    if (std::ranges::find(now, secret) == now.end()) secret->is_revoked = true;
  }
}

std::string ClusterSecrets::file_error() const {
  const std::lock_guard lock(mutex_);
  if (!file_error_.empty() || !may_be_incomplete_) return file_error_;
  return files_.current +
         " may be half written: its secret is shorter than the one before, has no line break, and "
         "is unknown to the other nodes";
}

void ClusterSecrets::expire(std::uint64_t now_ms, std::uint64_t grace_ms) {
  const std::lock_guard lock(mutex_);
  if (may_be_incomplete_) return;
  const std::vector<Secret> before = list();
  std::erase_if(replaced_,
                [&](const Former& former) { return now_ms >= former.since_ms + grace_ms; });
  revoke_dropped(before);
}

std::optional<std::uint64_t> ClusterSecrets::rotating_since_ms() const {
  const std::lock_guard lock(mutex_);
  std::optional<std::uint64_t> since_ms;
  if (!replaced_.empty()) since_ms = replaced_.back().since_ms;
  if (previous_.secret && previous_.secret != current_)
    since_ms = std::min(previous_.since_ms, since_ms.value_or(previous_.since_ms));
  return since_ms;
}

// ---- Other nodes ----

void ClusterSecrets::note_node(std::uint32_t node, const Secret& shared, std::uint64_t now_ms) {
  const std::lock_guard lock(mutex_);
  if (shared == current_) {
    may_be_incomplete_ = false;
    mismatches_.erase(node);
    return;
  }
  if (mismatches_.size() >= kMaxPeers && !mismatches_.contains(node)) return;
  Mismatch& mismatch = mismatches_.try_emplace(node, Mismatch{.since_ms = now_ms}).first->second;
  mismatch.noted_ms = now_ms;
  mismatch.shares_secret = shared != nullptr;
}

ClusterSecrets::Mismatches ClusterSecrets::mismatches(std::uint64_t now_ms,
                                                      std::uint64_t memory_ms) {
  const std::lock_guard lock(mutex_);
  std::erase_if(mismatches_,
                [&](const auto& entry) { return now_ms > entry.second.noted_ms + memory_ms; });
  return mismatches_;
}

}  // namespace andyx::auth
