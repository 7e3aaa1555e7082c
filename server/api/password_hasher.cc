#include "server/api/password_hasher.h"

#include <utility>

#include "protocol/auth/crypto.h"
#include "protocol/auth/scram_sha512.h"
#include "protocol/text/encodings.h"

namespace andyx::server {
namespace {

constexpr std::size_t kMaxQueuedPasswords = 1'024;
constexpr std::size_t kMaxCachedKeys = 10'000;
constexpr std::size_t kCacheSecretBytes = 32;

}  // namespace

PasswordHasher::PasswordHasher()
    : cache_secret_(auth::random_bytes(kCacheSecretBytes)),
      queue_(kMaxQueuedPasswords),
      worker_(1, kMaxQueuedPasswords + 1) {}

void PasswordHasher::derive(const std::string& host, const std::string& user, Job job) {
  if (auto key = find_cached(job.input)) return job.done(std::move(*key));
  enqueue(host, user, [this, job = std::move(job)](const Status& accepted) mutable {
    Result<std::string> key = accepted ? compute(job) : std::unexpected(accepted.error());
    job.loop->post(
        [done = std::move(job.done), key = std::move(key)]() mutable { done(std::move(key)); });
  });
}

void PasswordHasher::make_verifiers(const std::string& host, const std::string& user,
                                    std::string password, net::Loop& loop,
                                    Done<PasswordVerifiers> done) {
  enqueue(host, user,
          [password = std::move(password), &loop,
           done = std::move(done)](const Status& accepted) mutable {
            Result<PasswordVerifiers> verifiers;
            if (accepted)
              verifiers = PasswordVerifiers{auth::make_verifier(password),
                                            auth::make_verifier_sha512(password)};
            else
              verifiers = std::unexpected(accepted.error());
            loop.post([done = std::move(done), verifiers = std::move(verifiers)]() mutable {
              done(std::move(verifiers));
            });
          });
}

void PasswordHasher::enqueue(const std::string& host, const std::string& user, Task task) {
  std::unique_lock lock(mutex_);
  auto rejected = queue_.push(host, user, std::move(task));
  lock.unlock();
  if (rejected) {
    // It may be the task of another loop.
    return (*rejected)(
        fail(ErrorCode::kOverloaded, "too many passwords and tokens are waiting to be checked",
             "Try again. If this persists, check the server's log for failed authentications."));
  }
  // The worker has one task for each queued job, so its own queue is never full.
  worker_.submit([this] { run_next(); });
}

void PasswordHasher::remember(const SaltedPassword& input, const std::string& client_key) {
  std::string key = cache_key(input);
  const std::lock_guard lock(mutex_);
  if (cache_.size() >= kMaxCachedKeys) cache_.clear();
  cache_.try_emplace(std::move(key), client_key);
}

std::string PasswordHasher::cache_key(const SaltedPassword& input) const {
  return auth::hmac_sha256(cache_secret_, std::to_string(input.iterations) + ' ' +
                                              to_base64(input.salt) + ' ' + input.password);
}

std::optional<std::string> PasswordHasher::find_cached(const SaltedPassword& input) {
  const std::string key = cache_key(input);
  const std::lock_guard lock(mutex_);
  const auto found = cache_.find(key);
  if (found == cache_.end()) return std::nullopt;
  return found->second;
}

Result<std::string> PasswordHasher::compute(const Job& job) {
  if (job.connection.expired())
    return fail(ErrorCode::kConnectionLost, "the client has disconnected");
  // Another connection may have signed in with this password while the job was waiting.
  if (auto key = find_cached(job.input)) return std::move(*key);
  const auto& [password, salt, iterations] = job.input;
  return auth::hmac_sha256(auth::pbkdf2_sha256(password, salt, iterations), "Client Key");
}

void PasswordHasher::run_next() {
  std::unique_lock lock(mutex_);
  auto task = queue_.pop();
  lock.unlock();
  if (task) (*task)(Status{});
}

}  // namespace andyx::server
