// The jobs of one partition of a queue that the application has received, and whose response the
// server has not yet confirmed or refused. The next stream claims them. docs/protocol.md has the
// rules under "Claims and workers". Pure; the consumer's mutex guards it.
#pragma once

#include <atomic>
#include <cstdint>
#include <map>
#include <memory>
#include <stop_token>
#include <vector>

#include "andyx/consumer.h"
#include "clients/cpp/src/held_ranges.h"

namespace andyx::client {

// One run of a worker's handler. The table and the handler's thread share it.
struct JobRun {
  std::uint32_t partition = 0;
  Offset offset = 0;
  std::uint64_t started_ms = 0;
  std::atomic<TimeUs> append_time_us{0};  // 0 until the message has been decoded
  std::stop_source cancellation;
};

struct JobClaim {
  Offset offset = 0;
  TimeUs append_time_us = 0;
  bool operator==(const JobClaim&) const = default;
};

class JobTable {
 public:
  enum class Stage : std::uint8_t {
    kRunning,
    kSettling,   // An acknowledgement, skip or dead letter is unconfirmed.
    kReturning,  // A request for redelivery is unconfirmed.
  };
  struct Entry {
    std::shared_ptr<JobRun> run{};  // null in a plain consumer
    Stage stage = Stage::kRunning;
    // These are set only in a worker, because a plain consumer forgets a job that it has lost.
    bool lost = false;         // The server has reported that the stream does not hold it.
    bool finished = false;     // Another consumer has finished it.
    bool overdue = false;      // It has exceeded its time limit.
    bool unconfirmed = false;  // Its extensions have had no response for too long.
    bool sent = false;         // The response of kSettling has been sent at least once.
  };

  // Replaces an earlier entry. Ignores the job of a plain consumer if no more can be claimed.
  void add(Offset offset, std::shared_ptr<JobRun> run);
  // Returns null if the run is void, which means that nothing may be sent for it.
  Entry* find(const JobRun& run);
  void responded(AnswerKind kind, OffsetRange range);
  void settlement_sent(OffsetRange range);
  // Removes the jobs whose response of this kind the server has confirmed or refused.
  void confirmed(AnswerKind kind, OffsetRange range);

  // Calls `visit(offset, entry)` for each job in `range`, and removes it if that returns true.
  void remove_if(OffsetRange range, auto visit) {
    for (auto at = jobs_.lower_bound(range.first); at != jobs_.end() && at->first <= range.last;)
      at = visit(at->first, at->second) ? jobs_.erase(at) : std::next(at);
  }
  void for_each(OffsetRange range, auto visit) {
    remove_if(range, [&](Offset offset, Entry& entry) {
      visit(offset, entry);
      return false;
    });
  }
  void remove(OffsetRange range) {
    remove_if(range, [](Offset, const Entry&) { return true; });
  }

  std::vector<JobClaim> claims() const;  // ascending
  std::vector<OffsetRange> to_extend() const;

  static constexpr OffsetRange kAll{0, kNoOffset - 1};

 private:
  // A plain consumer has at most limits::kMaxClaims entries. A worker has one for each running
  // handler and each unconfirmed response, which the server's window limits.
  std::map<Offset, Entry> jobs_;
};

}  // namespace andyx::client
