// What a user was acknowledged during one drill, in topics that only this drill uses. Both classes
// belong to the fiber that creates them. Their functions block.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "protocol/net/threads.h"
#include "tests/sim/cluster/nodes/user.h"
#include "tests/sim/cluster/runtime/scheduler.h"

namespace andyx::simulation {

// The versions of one key, which must rise whatever happens to its topic.
class FencingTokens {
 public:
  explicit FencingTokens(std::string topic) : topic_(std::move(topic)) {}

  const std::string& topic() const { return topic_; }
  // Creates the topic and its index, unless they exist.
  Status create_topic(client::Client& client, std::uint32_t replication_factor = 0) const;
  Status take(client::Client& client);

 private:
  const std::string topic_;
  std::optional<Offset> highest_;
};

// Topics, tokens, and jobs that expire or are due in an hour.
class Receipts {
 public:
  // Creates the topics. The cluster must be healthy, and the caller's clock right.
  explicit Receipts(User user);

  // Writes to every partition, and takes a token. It can be called in any process.
  Status write(client::Client& client);
  // Returns whether one attempt at write() succeeds.
  bool can_write();
  // Fails the run under `rule` unless write() succeeds soon.
  void await_writes(std::string_view rule);
  // Attempts write() in another thread, until finish(). It can be called again.
  void keep_writing();
  // Attempts to create a topic and to write to it.
  void add_topic();
  // Checks everything that was acknowledged, and deletes the topics.
  void finish();

 private:
  struct Job {
    bool is_delayed = false;
    Time sent = 0, acknowledged = 0;
  };
  struct Topic {
    bool is_confirmed = false;        // its creation was acknowledged
    std::map<std::string, Job> jobs;  // by payload
  };

  Status send_jobs(client::Client& client, const std::string& topic);
  Status check_log(client::Client& client, const std::string& topic) const;
  void check_times(const Job& job, const client::Message& message) const;
  Status check_deliveries(client::Client& client);  // forgets the jobs that it has received

  const User user_;
  const std::string name_;
  const TimeUs start_of_run_us_;
  FencingTokens tokens_;
  std::map<std::string, Topic> topics_;
  std::uint64_t jobs_sent_ = 0;
  bool is_finished_ = false;
  net::Thread writer_;
};

}  // namespace andyx::simulation
