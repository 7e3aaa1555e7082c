// An HTTP server on loopback that sends scripted responses.
#pragma once

#include <doctest/doctest.h>
#include <netinet/in.h>
#include <poll.h>
#include <unistd.h>

#include <atomic>
#include <deque>
#include <mutex>
#include <string>
#include <thread>
#include <vector>

namespace andyx::test {

inline std::string reply(int status, const std::string& body = "",
                         const std::string& headers = "") {
  return "HTTP/1.1 " + std::to_string(status) + " X\r\n" + headers +
         "Content-Length: " + std::to_string(body.size()) + "\r\n\r\n" + body;
}

inline std::string error_reply(int status, const std::string& code,
                               const std::string& headers = "") {
  return reply(status, "<Error><Code>" + code + "</Code></Error>", headers);
}

class MockServer {
 public:
  static constexpr const char *kHang = "", *kDisconnect = "disconnect";

  MockServer() {
    sockaddr_in address{.sin_family = AF_INET, .sin_addr = {htonl(INADDR_LOOPBACK)}};
    socklen_t size = sizeof address;
    REQUIRE(::bind(listener_, reinterpret_cast<sockaddr*>(&address), size) == 0);
    ::getsockname(listener_, reinterpret_cast<sockaddr*>(&address), &size);
    url = "http://127.0.0.1:" + std::to_string(ntohs(address.sin_port));
  }
  ~MockServer() {
    stopping_ = true;
    if (thread_.joinable()) thread_.join();
    ::close(listener_);
  }

  // Replaces the responses, of which the last repeats. Until then, connections are refused.
  void script(std::initializer_list<std::string> responses) {
    const std::lock_guard lock(mutex_);
    responses_ = responses;
    requests_.clear();
    hanging_.clear();
    if (thread_.joinable()) return;
    REQUIRE(::listen(listener_, 16) == 0);
    thread_ = std::thread([this] {
      std::vector<std::jthread> servers;
      while (wait_for_input(listener_)) {
        ++connections;
        servers.emplace_back([this, connection = ::accept(listener_, nullptr, nullptr)] {
          while (serve_request(connection)) {
          }
          ::close(connection);
        });
      }
    });
  }
  std::vector<std::string> requests() {
    const std::lock_guard lock(mutex_);
    return requests_;
  }

  // Responds to the oldest request that got kHang.
  void release(const std::string& response) {
    const std::lock_guard lock(mutex_);
    ::send(hanging_.at(0), response.data(), response.size(), MSG_NOSIGNAL);
    hanging_.pop_front();
  }

  std::string url;
  std::atomic<int> connections = 0;

 private:
  bool wait_for_input(int fd) const {
    for (pollfd input{fd, POLLIN, 0}; !stopping_;)
      if (::poll(&input, 1, 10) > 0) return true;
    return false;
  }

  bool serve_request(int fd) {
    std::string request;
    const auto read_byte = [&] {
      request += '\0';
      return wait_for_input(fd) && ::read(fd, &request.back(), 1) == 1;
    };
    while (!request.ends_with("\r\n\r\n"))
      if (!read_byte()) return false;
    if (const auto header = request.find("Content-Length:"); header != std::string::npos)
      for (int left = std::stoi(request.substr(request.find(' ', header))); left > 0; --left)
        if (!read_byte()) return false;
    const std::lock_guard lock(mutex_);
    requests_.push_back(request);
    const std::string response = responses_.front();
    if (responses_.size() > 1) responses_.pop_front();
    if (response == kHang) hanging_.push_back(fd);
    return response != kDisconnect &&
           ::send(fd, response.data(), response.size(), MSG_NOSIGNAL) >= 0;
  }

  const int listener_ = ::socket(AF_INET, SOCK_STREAM, 0);
  std::atomic<bool> stopping_ = false;
  std::mutex mutex_;
  std::deque<std::string> responses_;
  std::vector<std::string> requests_;
  std::deque<int> hanging_;
  std::thread thread_;
};

}  // namespace andyx::test
