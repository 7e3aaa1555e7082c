// A call of Client::work() whose handlers wait until the scenario chooses their outcome. The
// driver's thread calls it, and the client must outlive it.
#pragma once

#include <condition_variable>
#include <map>
#include <mutex>
#include <optional>
#include <stop_token>
#include <thread>
#include <utility>

#include "tests/clients/conformance/values.h"

namespace andyx::test::conformance {

class ScriptedWorker {
 public:
  ScriptedWorker(Client& client, const Json& options);
  ~ScriptedWorker();  // stops the worker, and makes its remaining handlers fail

  Json status();
  Status finish(const Json& request);
  void stop() { thread_.request_stop(); }
  Status wait();

 private:
  struct Call {
    Job& job;
    std::stop_token cancelled;
    std::optional<Outcome> outcome{};
    bool throws = false;
  };

  Outcome handle(Job& job, std::stop_token cancelled);

  std::mutex mutex_;
  std::condition_variable changed_;
  std::multimap<std::pair<std::uint32_t, Offset>, Call*> running_;
  std::uint64_t started_ = 0;
  bool abandoned_ = false;
  Status result_;
  std::jthread thread_;
};

}  // namespace andyx::test::conformance
