// A loop on a thread of its own, and what another thread waits for.
#pragma once

#include <doctest/doctest.h>

#include <condition_variable>
#include <cstring>
#include <functional>
#include <future>
#include <memory>
#include <mutex>
#include <optional>
#include <random>
#include <string>
#include <thread>
#include <vector>

#include "protocol/net/loop.h"
#include "protocol/net/tcp.h"

namespace andyx::net {

// Far more than any test needs; only a hang reaches it.
inline constexpr auto kPatience = std::chrono::seconds(60);

class LoopThread {
 public:
  LoopThread() : loop_(Loop::create().value()), thread_([this] { loop_->run(); }) {}
  ~LoopThread() { stop(); }

  Loop& loop() { return *loop_; }
  void stop() {
    loop_->stop();
    if (thread_.joinable()) thread_.join();
  }
  // Runs `work` on the loop and waits for its result.
  template <typename Work>
  auto on(Work work) {
    std::packaged_task<decltype(work())()> task(std::move(work));
    auto result = task.get_future();
    REQUIRE(loop_->post([&task] { task(); }));
    REQUIRE(result.wait_for(kPatience) == std::future_status::ready);
    return result.get();
  }

 private:
  std::unique_ptr<Loop> loop_;
  std::thread thread_;
};

// Something that another thread waits for.
template <typename Value>
class Slot {
 public:
  void put(Value value) {
    std::lock_guard lock(mutex_);
    value_ = std::move(value);
    changed_.notify_all();
  }
  Value take() {
    std::unique_lock lock(mutex_);
    REQUIRE(changed_.wait_for(lock, kPatience, [this] { return value_.has_value(); }));
    Value value = std::move(*value_);
    value_.reset();
    return value;
  }
  bool empty() {
    std::lock_guard lock(mutex_);
    return !value_.has_value();
  }

 private:
  std::mutex mutex_;
  std::condition_variable changed_;
  std::optional<Value> value_;
};

// A server end and a client end on two loops.
template <typename End>
struct ConnectedEnds {
  LoopThread server_loop, client_loop;
  End server, client;
  std::unique_ptr<Listener> listener;
  std::unique_ptr<Connecting> connecting;

  // The ends' functions must be set before.
  void open() {
    Slot<bool> accepted;
    const auto port = server_loop.on([&] {
      auto made = listen(server_loop.loop(), {"127.0.0.1", 0}, [&](std::unique_ptr<Connection> c) {
        server.own(std::move(c));
        accepted.put(true);
      });
      REQUIRE(made.has_value());
      listener = std::move(*made);
      return listener->port();
    });
    Slot<bool> connected;
    client_loop.on([&] {
      connecting = connect(client_loop.loop(), {"127.0.0.1", port}, 10'000, [&](auto made) {
        REQUIRE(made.has_value());
        client.own(std::move(*made));
        connected.put(true);
      });
    });
    connected.take();
    accepted.take();
  }
  ~ConnectedEnds() {
    client_loop.stop();
    server_loop.stop();
  }
};

}  // namespace andyx::net
