// Derives SCRAM keys from passwords and tokens that clients send. PBKDF2 is slow by
// design, so it runs on one dedicated thread, behind a bounded queue. The keys of correct passwords
// are cached and bypass the queue, so wrong passwords cannot delay clients that have already signed
// in, even if a proxy opens a new connection for each of their requests.
//
// Thread-safe. Owned by a listener.
#pragma once

#include <cstdint>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <unordered_map>

#include "protocol/auth/scram.h"
#include "protocol/net/loop.h"
#include "server/api/fair_queue.h"
#include "server/runtime/done.h"
#include "server/runtime/read_pool.h"

namespace andyx::server {

struct SaltedPassword {
  std::string password;
  std::string salt;
  std::uint32_t iterations = 0;
};

// What is stored of a new password.
struct PasswordVerifiers {
  auth::Verifier sha256, sha512;
};

class PasswordHasher {
 public:
  struct Job {
    SaltedPassword input;
    net::Loop* loop = nullptr;
    std::weak_ptr<void> connection;  // if it has expired, the password is not hashed
    // Called on `loop` with the client key, or with kOverloaded or kConnectionLost.
    Done<std::string> done;
  };

  PasswordHasher();

  // Completes the job immediately if its key is cached. Otherwise, queues it behind the other jobs
  // of this host and user.
  void derive(const std::string& host, const std::string& user, Job job);
  // Computes the verifiers of a new password, in the same queue as derive(). Calls `done` on `loop`
  // with them, or with kOverloaded.
  void make_verifiers(const std::string& host, const std::string& user, std::string password,
                      net::Loop& loop, Done<PasswordVerifiers> done);
  // Caches the key of a password that has turned out to be correct.
  void remember(const SaltedPassword& input, const std::string& client_key);
  // Ends the thread. Call it before the loop of any job is destroyed.
  void stop() { worker_.stop(); }

 private:
  // Called once: on the hasher's thread with success, or on any thread with kOverloaded.
  using Task = StatusDone;

  void enqueue(const std::string& host, const std::string& user, Task task);
  std::string cache_key(const SaltedPassword& input) const;
  std::optional<std::string> find_cached(const SaltedPassword& input);
  Result<std::string> compute(const Job& job);
  void run_next();

  const std::string cache_secret_;  // keeps passwords out of the cache
  std::mutex mutex_;                // guards cache_ and queue_
  std::unordered_map<std::string, std::string> cache_;
  FairQueue<Task> queue_;
  ReadPool worker_;  // last, because its thread uses the other members
};

}  // namespace andyx::server
