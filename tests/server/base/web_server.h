// Serves texts over HTTP on this machine, as long as it lives.
#pragma once

#include <doctest/doctest.h>
#include <sys/socket.h>
#include <unistd.h>

#include <map>
#include <mutex>
#include <string>
#include <thread>

#include "tests/plain_socket.h"

namespace andyx::server::test {

class WebServer {
 public:
  explicit WebServer(std::string text) : texts_{{"/keys", std::move(text)}} {
    REQUIRE((socket_.bind(0) && socket_.listen(8)));
    origin = "http://127.0.0.1:" + std::to_string(socket_.port());
    url = origin + "/keys";
    thread_ = std::thread([this] { serve(); });
  }
  ~WebServer() {
    ::shutdown(socket_.fd(), SHUT_RDWR);  // ends accept()
    thread_.join();
  }
  void serve_now(std::string text, const std::string& path = "/keys") {
    const std::lock_guard lock(mutex_);
    texts_[path] = std::move(text);
  }
  // Serves an OpenID Connect discovery document below `path`.
  void serve_discovery(const std::string& path, const std::string& issuer,
                       const std::string& jwks_uri) {
    serve_now(R"({"issuer":")" + issuer + R"(","jwks_uri":")" + jwks_uri + R"("})",
              path + "/.well-known/openid-configuration");
  }
  // Responds with status 401 to requests without this bearer token.
  void require_token(const std::string& token) {
    const std::lock_guard lock(mutex_);
    required_ = "\r\nAuthorization: Bearer " + token + "\r\n";
  }

  std::string origin, url;  // `url` is that of /keys

 private:
  void serve() {
    for (int client = 0; (client = ::accept(socket_.fd(), nullptr, nullptr)) >= 0;
         ::close(client)) {
      std::string request(4'096, '\0');
      if (::recv(client, request.data(), request.size(), 0) <= 0) continue;
      const std::string answer = response_to(request);
      ::send(client, answer.data(), answer.size(), MSG_NOSIGNAL);
    }
  }

  std::string response_to(const std::string& request) {
    const auto response = [](const std::string& status, const std::string& body) {
      return "HTTP/1.1 " + status +
             "\r\nConnection: close\r\nContent-Length: " + std::to_string(body.size()) +
             "\r\n\r\n" + body;
    };
    const std::lock_guard lock(mutex_);
    if (!request.contains(required_)) return response("401 Unauthorized", "");
    for (const auto& [path, text] : texts_)
      if (request.starts_with("GET " + path + ' ')) return response("200 OK", text);
    return response("404 Not Found", "");
  }

  const andyx::test::PlainSocket socket_;
  std::mutex mutex_;
  std::map<std::string, std::string> texts_;  // by path
  std::string required_;
  std::thread thread_;
};

}  // namespace andyx::server::test
