// Ends `consume` if no message arrives for --idle-exit, or for --timeout while --count is not
// reached. One thread.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>

#include "tools/cli/consume_arguments.h"
#include "tools/cli/session.h"

namespace andyx::cli {

class IdleLimit {
 public:
  // `reconnects` returns ConsumerStats::reconnects. The references must outlive this.
  IdleLimit(Session& session, const Consume& command, std::function<std::uint64_t()> reconnects);

  void restart();
  void exclude(std::uint64_t ms) { since_ms_ += ms; }  // That time was not the server's silence.
  std::uint64_t left_ms() const;
  // Returns how the command ends, or nothing if it continues.
  std::optional<Outcome> check(std::uint64_t consumed);

 private:
  std::uint64_t limit_ms() const;
  Status check_server();
  void note_if_paused() const;

  Session& session_;
  const Consume& command_;
  const std::function<std::uint64_t()> count_reconnects_;
  std::uint64_t since_ms_ = 0;
  std::uint64_t reconnects_ = 0;
};

}  // namespace andyx::cli
