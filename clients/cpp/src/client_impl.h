// What stands behind a Client: its thread, its cluster, and what was made from it. start() and
// close() from the outside; everything else of the cluster on the thread.
#pragma once

#include <atomic>
#include <functional>
#include <map>
#include <memory>

#include "andyx/client.h"
#include "clients/cpp/src/client_errors.h"
#include "clients/cpp/src/cluster.h"
#include "clients/cpp/src/fork_guard.h"
#include "clients/cpp/src/recent_topic.h"
#include "protocol/net/loop.h"
#include "protocol/net/threads.h"

namespace andyx::client {

class KeyRouter;

// A producer or consumer: ended when the client is.
class Part {
 public:
  virtual void end(const Error& reason) = 0;  // the client's thread

 protected:
  ~Part() = default;
};

// Files that they name are read, and checked.
Result<ClusterOptions> cluster_options(const ClientOptions& options);

class ClientImpl {
 public:
  // `open`: to a server within this process, which is the only one that is connected to.
  static Result<std::shared_ptr<ClientImpl>> start(const ClientOptions& options,
                                                   net::OpenEnd open = {});
  ~ClientImpl();
  void close();

  const ClientOptions& options() const { return options_; }
  net::Loop& loop() { return *loop_; }
  Cluster& cluster() { return *cluster_; }
  RecentTopic& recent_topic() { return recent_topic_; }
  const std::shared_ptr<ClusterClock>& cluster_clock() const { return clock_; }  // any thread
  KeyRouter& key_router() { return *key_router_; }
  bool is_closing() const { return closing_; }
  bool on_thread() const { return thread_id_ == net::current_thread(); }
  // In a child of fork(), nothing else may be used: even a mutex may be locked forever.
  bool inherited() const { return fork_guard_.inherited(); }
  void warn(const Warning& warning) const;  // on the client's thread
  // The consumers of a client inside a server end with that node, so they could not claim a job.
  bool claims_jobs() const { return claims_jobs_; }
  std::uint32_t next_stream() { return next_stream_++; }

  // False when the client is closed.
  bool post(net::Task task) { return loop_->post(std::move(task)); }

  // Fails if the client's thread could not serve a caller that blocks.
  Status check_may_wait() const {
    if (inherited()) return ForkGuard::error();
    if (on_thread()) return blocking_call_in_callback();
    return {};
  }

  // Runs `begin(done)` on the thread and waits until `done` was called with a Result<T>, which it
  // has to be in every case.
  template <typename T, typename Begin>
  Result<T> wait(Begin begin) {
    if (auto allowed = check_may_wait(); !allowed) return std::unexpected(allowed.error());
    const net::Promise<Result<T>> promise;
    const bool posted = post([this, begin = std::move(begin), promise]() mutable {
      // Nobody would end what begins now.
      if (closed_) return promise.set(std::unexpected(closed_error("client")));
      begin([promise](Result<T> value) { promise.set(std::move(value)); });
    });
    if (!posted) return std::unexpected(closed_error("client"));
    return promise.get();
  }
  // The same without waiting: `done` is called once, on the thread as a rule.
  template <typename T, typename Begin>
  void begin(Begin work, std::function<void(Result<T>)> done) {
    if (inherited()) return done(ForkGuard::error());
    const bool posted = post([this, work = std::move(work), done]() mutable {
      if (closed_) return done(std::unexpected(closed_error("client")));
      work(done);
    });
    if (!posted) done(std::unexpected(closed_error("client")));
  }
  // The same for something that only has to be done; on the thread itself at once.
  template <typename Work>
  void run_and_wait(Work work) {
    if (on_thread()) return work();
    static_cast<void>(wait<bool>([work = std::move(work)](auto done) mutable {
      work();
      done(true);
    }));
  }

  // The thread. A part is kept until it is forgotten or has been ended.
  void remember(std::shared_ptr<Part> part) { parts_.try_emplace(std::move(part), next_part_++); }
  void forget(const std::shared_ptr<Part>& part) { parts_.erase(part); }

 private:
  ClientImpl(const ClientOptions& options, std::unique_ptr<net::Loop> loop);

  const ClientOptions options_;
  const ForkGuard fork_guard_;
  std::unique_ptr<net::Loop> loop_;
  const std::shared_ptr<ClusterClock> clock_ = std::make_shared<ClusterClock>();
  std::unique_ptr<Cluster> cluster_;
  RecentTopic recent_topic_;
  std::unique_ptr<KeyRouter> key_router_;
  std::map<std::shared_ptr<Part>, std::uint64_t> parts_;  // they are ended in order of this number
  std::uint64_t next_part_ = 0;
  bool closed_ = false;  // its thread's
  std::uint32_t next_stream_ = 1;
  bool claims_jobs_ = true;
  net::Thread thread_;
  net::ThreadId thread_id_{};  // written before the first task is posted
  std::atomic<bool> closing_{false};
  net::Promise<> joined_;  // later callers of close() wait for the first one
};

}  // namespace andyx::client
