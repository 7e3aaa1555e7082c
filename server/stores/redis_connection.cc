#include "server/stores/redis_connection.h"

#include <curl/curl.h>
#include <hiredis/hiredis.h>
#include <poll.h>

#include <algorithm>
#include <array>
#include <charconv>
#include <utility>

#include "protocol/base/system_ca.h"

namespace andyx::server {
namespace {

constexpr long kConnectMs = 1'000;
constexpr int kSilenceMs = 1'500, kSlowSilenceMs = 60'000;
constexpr std::size_t kReceiveBytes = 65'536;

std::string part_of(CURLU* url, CURLUPart part) {
  char* found = nullptr;
  if (curl_url_get(url, part, &found, CURLU_URLDECODE) != CURLUE_OK) return {};
  std::string text = found;
  curl_free(found);
  return text;
}

Error error_of(const std::string& where, std::string_view said) {
  const std::string_view kind = said.substr(0, said.find(' '));
  ErrorCode code = ErrorCode::kOverloaded;
  const char* remedy = "";
  if (kind == "NOAUTH" || kind == "WRONGPASS" || said.starts_with("ERR AUTH")) {
    code = ErrorCode::kUnauthorized;
    remedy =
        "Check the user name in the URL, and the password in the URL or in "
        "--metadata-store-password-file. If the server has no password, specify none.";
  }
  if (kind == "NOPERM") {
    code = ErrorCode::kUnauthorized;
    remedy = "Allow the Redis user to run this command, and to use the keys andyx:*.";
  }
  if (kind == "MOVED" || kind == "CLUSTERDOWN") return redis_cluster_error(where).error();
  if (kind == "READONLY" || kind == "LOADING" || kind == "MASTERDOWN" || kind == "NOREPLICAS")
    code = ErrorCode::kUnreachable;
  if (kind == "OOM" || kind == "MISCONF") code = ErrorCode::kDiskFull;
  return fail(code, where + " returned an error: " + std::string(said), remedy).error();
}

// OpenSSL describes the server's alert, as in "tlsv13 alert certificate required".
bool is_certificate_alert(std::string_view reason) {
  return reason.contains(" alert ") &&
         (reason.contains("certificate") || reason.contains("unknown ca"));
}

std::unexpected<Error> certificate_error(const std::string& where, const std::string& reason) {
  return fail(ErrorCode::kBadArgument, where + ": a TLS certificate cannot be used: " + reason,
              "Specify the CA of the server's certificate with --metadata-store-ca. If the server "
              "requires a client certificate (tls-auth-clients), specify one that it trusts with "
              "--metadata-store-cert and --metadata-store-key.");
}

void add_request(std::string& bytes, const RedisConnection::Words& words) {
  const auto add = [&bytes](char kind, std::size_t number) {
    bytes += kind + std::to_string(number) + "\r\n";
  };
  add('*', words.size());
  for (const std::string_view word : words) {
    add('$', word.size());
    bytes.append(word).append("\r\n");
  }
}

}  // namespace

std::unexpected<Error> redis_cluster_error(const std::string& where) {
  return fail(ErrorCode::kBadArgument,
              where + " is a node of a Redis Cluster, which cannot store the metadata",
              "Use a server without cluster mode. For failover, use Redis Sentinel.");
}

std::string_view text_of(const redisReply& reply) {
  return reply.str == nullptr ? std::string_view{} : std::string_view{reply.str, reply.len};
}

void RedisReplyFree::operator()(redisReply* reply) const { freeReplyObject(reply); }

Result<RedisTarget> RedisTarget::parse(const std::string& url) {
  const std::unique_ptr<CURLU, decltype(&curl_url_cleanup)> parsed(curl_url(), &curl_url_cleanup);
  const bool whole =
      curl_url_set(parsed.get(), CURLUPART_URL, url.c_str(), CURLU_NON_SUPPORT_SCHEME) == CURLUE_OK;
  RedisTarget target;
  target.host = whole ? part_of(parsed.get(), CURLUPART_HOST) : "";
  const std::string scheme = whole ? part_of(parsed.get(), CURLUPART_SCHEME) : "";
  std::string path = whole ? part_of(parsed.get(), CURLUPART_PATH) : "";
  if (path.starts_with('/')) path.erase(0, 1);
  const bool number = std::ranges::all_of(path, [](char c) { return c >= '0' && c <= '9'; });
  if (target.host.empty() || !number || (scheme != "redis" && scheme != "rediss") ||
      !part_of(parsed.get(), CURLUPART_QUERY).empty()) {
    return fail(
        ErrorCode::kBadArgument, "the metadata store is not a valid Redis URL",
        "Specify redis://[USER:PASSWORD@]HOST[:PORT][/DATABASE]. In a password, "
        "write @ as %40 and / as %2F. For an SQL database, specify odbc: and a connection "
        "string, such as odbc:Driver=PostgreSQL Unicode;Servername=HOST;Database=DB;UID=USER.");
  }
  target.tls = scheme == "rediss";
  target.user = part_of(parsed.get(), CURLUPART_USER);
  target.password = part_of(parsed.get(), CURLUPART_PASSWORD);
  target.database = path;
  if (const std::string port = part_of(parsed.get(), CURLUPART_PORT); !port.empty())
    std::from_chars(port.data(), port.data() + port.size(), target.port);
  return target;
}

std::string RedisTarget::text() const {
  return (tls ? "rediss://" : "redis://") + host + ":" + std::to_string(port) +
         (database.empty() ? "" : "/" + database);
}

// libcurl makes the connection and speaks TLS, and leaves the rest to us.
Result<std::unique_ptr<RedisConnection>> RedisConnection::open(const RedisTarget& target) {
  static const CURLcode started = curl_global_init(CURL_GLOBAL_DEFAULT);
  CURL* curl = started == CURLE_OK ? curl_easy_init() : nullptr;
  if (curl == nullptr) return fail(ErrorCode::kUnreachable, "cannot initialize libcurl");
  std::unique_ptr<RedisConnection> connection(new RedisConnection(target, curl));
  const std::string url =
      (target.tls ? "https://" : "http://") + target.host + ":" + std::to_string(target.port);
  auto& why = connection->curl_error_;
  static_assert(sizeof(why) >= CURL_ERROR_SIZE);
  curl_easy_setopt(curl, CURLOPT_URL, url.c_str());
  curl_easy_setopt(curl, CURLOPT_CONNECT_ONLY, 1L);
  curl_easy_setopt(curl, CURLOPT_NOPROXY, "*");
  curl_easy_setopt(curl, CURLOPT_NOSIGNAL, 1L);
  curl_easy_setopt(curl, CURLOPT_SSL_ENABLE_ALPN, 0L);
  curl_easy_setopt(curl, CURLOPT_CONNECTTIMEOUT_MS, kConnectMs);
  curl_easy_setopt(curl, CURLOPT_ERRORBUFFER, why.data());
  if (!target.authorities.empty()) {
    curl_easy_setopt(curl, CURLOPT_CAINFO, target.authorities.c_str());
    curl_easy_setopt(curl, CURLOPT_CAPATH, static_cast<const char*>(nullptr));
  } else if (const std::string file = system_ca_file(); !file.empty()) {
    curl_easy_setopt(curl, CURLOPT_CAINFO, file.c_str());
  }
  if (!target.certificate.empty()) {
    curl_easy_setopt(curl, CURLOPT_SSLCERT, target.certificate.c_str());
    curl_easy_setopt(curl, CURLOPT_SSLKEY, target.key.c_str());
  }
  if (const CURLcode connected = curl_easy_perform(curl); connected != CURLE_OK) {
    const std::string reason = why.front() != '\0' ? why.data() : curl_easy_strerror(connected);
    const bool rejected = connected == CURLE_PEER_FAILED_VERIFICATION ||
                          connected == CURLE_SSL_CERTPROBLEM ||
                          connected == CURLE_SSL_CACERT_BADFILE || is_certificate_alert(reason);
    if (rejected) return certificate_error(target.text(), reason);
    return fail(ErrorCode::kUnreachable, target.text() + ": " + reason);
  }
  std::vector<std::string_view> sign_in{"AUTH"};
  if (!target.user.empty()) sign_in.push_back(target.user);
  sign_in.push_back(target.password);
  if (!target.password.empty()) {
    if (auto in = connection->call(sign_in); !in) return std::unexpected(in.error());
  }
  return connection;
}

RedisConnection::RedisConnection(const RedisTarget& target, void* curl)
    : where_(target.text()),
      curl_(curl),
      may_need_certificate_(target.tls && target.certificate.empty()),
      reader_(redisReaderCreate()) {}

RedisConnection::~RedisConnection() {
  redisReaderFree(reader_);
  curl_easy_cleanup(curl_);
}

Result<RedisReply> RedisConnection::call(const Words& words) {
  auto replies = call_all({words});
  if (!replies) return std::unexpected(replies.error());
  return std::move(replies->front());
}

Result<std::vector<RedisReply>> RedisConnection::call_all(const std::vector<Words>& requests) {
  auto replies = exchange(requests);
  if (!replies) return replies;
  if (auto well = refusal(*replies, replies->size()); !well) return std::unexpected(well.error());
  return replies;
}

Result<RedisReply> RedisConnection::call_slow(const Words& words) {
  is_slow_call_ = true;
  auto reply = call(words);
  is_slow_call_ = false;
  return reply;
}

Status RedisConnection::refusal(const std::vector<RedisReply>& replies, std::size_t count) const {
  for (std::size_t i = 0; i < count; ++i) {
    const redisReply& reply = *replies[i];
    if (reply.type == REDIS_REPLY_ERROR)
      return std::unexpected(error_of(where_, {reply.str, reply.len}));
  }
  return {};
}

Result<std::vector<RedisReply>> RedisConnection::exchange(const std::vector<Words>& requests) {
  std::string bytes;
  for (const Words& words : requests) add_request(bytes, words);
  if (auto sent = send(bytes); !sent) return std::unexpected(sent.error());
  std::vector<RedisReply> replies;
  while (replies.size() < requests.size()) {
    auto reply = receive();
    if (!reply) return std::unexpected(reply.error());
    replies.push_back(std::move(*reply));
  }
  return replies;
}

Status RedisConnection::wait(short events) const {
  curl_socket_t socket = CURL_SOCKET_BAD;
  curl_easy_getinfo(curl_, CURLINFO_ACTIVESOCKET, &socket);
  pollfd ready{.fd = socket, .events = events, .revents = 0};
  if (poll(&ready, 1, is_slow_call_ ? kSlowSilenceMs : kSilenceMs) > 0) return {};
  return fail(ErrorCode::kTimedOut, where_ + " did not respond in time");
}

// With TLS 1.3, the server rejects a client certificate after the handshake has completed here. Its
// alert can be lost if the connection is reset.
std::unexpected<Error> RedisConnection::closed() const {
  if (is_certificate_alert(curl_error_.data()))
    return certificate_error(where_, curl_error_.data());
  return fail(ErrorCode::kConnectionLost,
              where_ + " closed the connection" +
                  (may_need_certificate_ ? "; it may require a client certificate "
                                           "(--metadata-store-cert)"
                                         : ""));
}

Status RedisConnection::send(std::string_view bytes) {
  while (!bytes.empty()) {
    std::size_t sent = 0;
    const CURLcode result = curl_easy_send(curl_, bytes.data(), bytes.size(), &sent);
    if (result != CURLE_OK && result != CURLE_AGAIN) return closed();
    bytes.remove_prefix(sent);
    if (result == CURLE_AGAIN) {
      if (auto ready = wait(POLLOUT); !ready) return ready;
    }
  }
  return {};
}

Result<RedisReply> RedisConnection::receive() {
  std::array<char, kReceiveBytes> buffer;  // NOLINT: what is used of it is written before
  for (;;) {
    void* reply = nullptr;
    if (redisReaderGetReply(reader_, &reply) != REDIS_OK)
      return fail(ErrorCode::kConnectionLost, where_ + " does not use the Redis protocol");
    if (reply != nullptr) return RedisReply(static_cast<redisReply*>(reply));
    std::size_t received = 0;
    const CURLcode result = curl_easy_recv(curl_, buffer.data(), buffer.size(), &received);
    if (result == CURLE_AGAIN) {
      if (auto ready = wait(POLLIN); !ready) return std::unexpected(ready.error());
    } else if (result != CURLE_OK || received == 0) {
      return closed();
    } else {
      may_need_certificate_ = false;
      redisReaderFeed(reader_, buffer.data(), received);
    }
  }
}

}  // namespace andyx::server
