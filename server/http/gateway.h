// HTTP requests for messages go through an embedded client, which finds the nodes that have the
// partitions and follows them after a failover. There is one client for each identity, with the
// permissions and quotas of that identity. A quota throttles a client as a whole, so an identity
// has another client for each tenant that has quotas.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <type_traits>
#include <vector>

#include "andyx/client.h"
#include "server/broker/session/session.h"
#include "server/http/http_memory.h"
#include "server/http/message.h"
#include "server/http/messages/search_governor.h"
#include "server/runtime/read_pool.h"

namespace andyx::server {
struct Node;
}

namespace andyx::server::http {

inline constexpr std::uint32_t kAnswerMs = 15'000;  // less than clients by HTTP wait as a rule

inline std::uint64_t now_ms() { return net::boottime_ns() / 1'000'000; }

// A response takes no more messages once its text has this size.
inline constexpr std::size_t kMaxResponseBytes = 1'048'576;

bool tenant_has_quotas(const Image& image, std::string_view tenant);

// This thread: those who speak the native protocol come first.
void come_later();

class TakenMessages;
class TopicTail;

// What the callers of a node share.
struct Workers {
  Node& node;
  CoreLoop& loop;  // which answers by HTTP
  HttpMemory memory;
  ReadPool waiting;  // for what waits for the cluster
  ReadPool reading;  // for reads of stored messages
  ReadPool quick;    // for what waits for nothing
};

// Who asks, with what is open for him. Any thread but the loop's.
class Caller {
 public:
  // `of_tenant`: it serves only one tenant, which has quotas.
  Caller(Workers& workers, bool of_tenant) : workers_(workers), of_tenant_(of_tenant) {}
  ~Caller() { close(); }
  Caller(const Caller&) = delete;
  Caller& operator=(const Caller&) = delete;

  void speaks_as(const Speaker& speaker);  // as it is known now; the loop's thread, too
  Status connect();                        // where it is not yet
  void close();                            // for good; what is under way ends

  bool of_tenant() const { return of_tenant_; }
  bool has_quotas() const { return of_tenant_ || user_has_quotas_; }
  bool has_consumers();  // the loop's thread, too
  // Runs a job that waits for this client. If a quota can throttle the client, the job gets threads
  // that no other client needs. Returns false if there are too many jobs. The loop's thread, too.
  bool submit(ReadPool::Job job);
  // Runs a short job on the client's own thread. Returns false if the client is not connected or
  // has too many jobs. The loop's thread, too.
  bool post_to_client(net::Task job);

  // Counts the requests that wait for a key to change. The loop's thread, too.
  std::atomic<std::size_t>& key_waits() { return key_waits_; }

  Workers& workers() const { return workers_; }
  client::Client& client() { return *client_; }
  client::Admin admin() { return client_->admin(); }

  // Opened where it is not yet; `use` once, on the client's thread as a rule, where it must not
  // wait.
  using UseProducer = std::function<void(Result<std::shared_ptr<client::Producer>>)>;
  void with_producer(const std::string& topic, client::Acks acks, const UseProducer& use);
  // It has ended, with its topic or its rights: the next one is opened anew.
  void drop_producer(const std::string& topic, client::Acks acks,
                     const std::shared_ptr<client::Producer>& producer);
  // One for each subscription; made where there is none.
  std::shared_ptr<TakenMessages> taken(const std::string& topic, const std::string& subscription);
  // For all who follow the topic. kLimitReached.
  Result<std::shared_ptr<TopicTail>> tail(const std::string& topic, std::size_t partitions);
  void close_unused(std::uint64_t now_ms);

 private:
  struct Followed {
    std::weak_ptr<TopicTail> tail;
    std::size_t partitions = 0;
  };
  struct Producing {
    std::shared_ptr<client::Producer> producer;  // null: it is being opened
    std::vector<UseProducer> waiting;
    std::uint64_t used_ms = 0;
  };
  void opened(const std::string& key, const Result<std::shared_ptr<client::Producer>>& producer);
  std::shared_ptr<client::Producer> release_unused_producer();  // `mutex_` is held

  Workers& workers_;
  const bool of_tenant_;
  std::atomic<bool> user_has_quotas_{false};
  std::atomic<std::size_t> key_waits_{0};
  std::mutex speaking_;
  Speaker speaker_;
  std::mutex connecting_;
  std::unique_ptr<client::Client> client_;
  std::atomic<bool> is_connected_{false};  // `client_` is set, and does not change again
  std::mutex mutex_;                       // never held while waiting
  bool closed_ = false;
  std::unique_ptr<ReadPool> own_threads_;
  std::map<std::string, Producing> producers_;                   // by acks and topic
  std::map<std::string, std::shared_ptr<TakenMessages>> taken_;  // by topic and subscription
  std::map<std::string, Followed> followed_;                     // by topic
};

class Gateway {
 public:
  Gateway(Node& node, CoreLoop& loop);
  void close();  // what is under way ends; any thread but the loop's

  // On a thread of one of the pools.
  using Work = void (*)(const std::shared_ptr<Caller>& caller, const Request& request,
                        Respond respond);
  using Task = std::function<std::remove_pointer_t<Work>>;  // the same, with state
  enum class Kind : std::uint8_t {
    kQuick,    // never waits
    kWaiting,  // waits for the cluster
    kReading,  // also needs memory for messages
  };
  HttpMemory& memory() { return workers_->memory; }
  SearchGovernor& searches() { return searches_; }  // on the loop
  // All three on the loop.
  void ask(const Session& session, Request request, Respond respond, Kind kind, Task work);
  void every_second();
  // Starts the reads for which there is memory now. Call it periodically.
  void start_reads();

 private:
  struct Known {
    std::shared_ptr<Caller> caller;
    std::uint64_t used_ms = 0;
  };
  struct Job;
  void submit(const std::shared_ptr<Job>& job);
  // Returns null if there are too many.
  std::shared_ptr<Caller> caller_of(const Session& session, std::string_view tenant);
  bool make_room();  // with the mutex

  // Ends after the callers, and those who still hold one: connections of the loop do.
  const std::unique_ptr<Workers> workers_;
  std::mutex mutex_;
  bool closed_ = false;
  std::map<std::string, Known> callers_;
  std::vector<std::shared_ptr<Job>> waiting_reads_;  // for memory; used only on the loop
  SearchGovernor searches_;
};

}  // namespace andyx::server::http
