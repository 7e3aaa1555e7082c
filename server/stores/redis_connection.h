// One connection to a server that speaks the protocol of Redis (RESP 2): Redis, Valkey, Garnet.
// Blocks; one thread.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "protocol/base/error.h"

struct redisReply;
struct redisReader;

namespace andyx::server {

// redis://[USER:PASSWORD@]HOST[:PORT][/DATABASE]; rediss:// with TLS.
struct RedisTarget {
  std::string host;
  std::uint16_t port = 6379;
  std::string user, password;
  std::string database;  // a number; empty: 0
  bool tls = false;
  std::string authorities;  // PEM file; empty: the system's
  // PEM files, which are read for each connection. If empty, there is no client certificate.
  std::string certificate, key;

  static Result<RedisTarget> parse(const std::string& url);
  std::string text() const;  // without the password
};

struct RedisReplyFree {
  void operator()(redisReply* reply) const;
};
using RedisReply = std::unique_ptr<redisReply, RedisReplyFree>;

// Returns the text of a string, status or error reply, and an empty text for other replies.
std::string_view text_of(const redisReply& reply);

std::unexpected<Error> redis_cluster_error(const std::string& where);

class RedisConnection {
 public:
  // Also signs in, but does not select the database. kUnreachable, kUnauthorized, kBadArgument.
  static Result<std::unique_ptr<RedisConnection>> open(const RedisTarget& target);
  ~RedisConnection();

  // Never an error reply: those are errors, as is a server that is a replica (kUnreachable), is out
  // of memory or disk (kDiskFull), or does not let the user do that (kUnauthorized). After
  // kTimedOut, kConnectionLost and kCorrupt the connection is of no use.
  using Words = std::vector<std::string_view>;
  Result<RedisReply> call(const Words& words);
  // Does the same for a command that can take a minute.
  Result<RedisReply> call_slow(const Words& words);
  // Sent together, which costs one way there and back. All are done, or tried: the error is the
  // first one's.
  Result<std::vector<RedisReply>> call_all(const std::vector<Words>& requests);
  // The same; error replies are among the replies.
  Result<std::vector<RedisReply>> exchange(const std::vector<Words>& requests);
  // The first error among `count` of them.
  Status refusal(const std::vector<RedisReply>& replies, std::size_t count) const;

 private:
  RedisConnection(const RedisTarget& target, void* curl);
  Status send(std::string_view bytes);
  Result<RedisReply> receive();
  Status wait(short events) const;
  std::unexpected<Error> closed() const;

  const std::string where_;
  void* curl_;
  std::array<char, 256> curl_error_{};
  bool may_need_certificate_;  // TLS without a client certificate, and no response yet
  redisReader* reader_;
  bool is_slow_call_ = false;
};

}  // namespace andyx::server
