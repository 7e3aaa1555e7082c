// A user who connects again for each attempt, as a command-line tool does, and knows only what the
// servers respond. Its functions block, and can be called in any process.
#pragma once

#include <functional>
#include <string_view>
#include <vector>

#include "andyx/client.h"
#include "protocol/net/tcp.h"

namespace andyx::simulation {

class User {
 public:
  using Task = std::function<Status(client::Client&)>;

  explicit User(const std::vector<net::Address>& servers);

  Status attempt(const Task& task) const;
  // Repeats the task, and fails the run under `rule` unless it succeeds within 30 seconds.
  void insist(std::string_view rule, const Task& task) const;

 private:
  client::ClientOptions options_;
};

// Returns what `cluster replace NODE --accept-data-loss` does.
User::Task giving_up(NodeId node);

}  // namespace andyx::simulation
