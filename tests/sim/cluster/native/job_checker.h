// What the handlers of a queue have done, compared with the rules of docs/concepts/queues.md.
#pragma once

#include <map>
#include <string>
#include <utility>
#include <vector>

#include "tests/sim/cluster/native/topic.h"

namespace andyx::simulation::native {

class JobChecker {
 public:
  static constexpr Time kTimeLimit = 3 * kSecond, kAckTimeout = 2 * kSecond;
  using Id = std::pair<std::uint32_t, Offset>;  // a partition and an offset
  struct Terms {
    bool is_ordered = false;
    bool keeps_locks = false;   // No fault can keep a worker from its main for five seconds.
    bool checks_order = false;  // A plain consumer can break the order after it has lost a lock.
  };
  struct Record {
    std::string key;
    bool is_delayed = false, is_rejected = false;
    bool had_plain_run =
        false;  // Such a consumer does not extend, and loses its locks with its connection.
    std::uint32_t runs = 0;
    std::map<std::uint32_t, Time> running{};  // the start of each run that has not ended
    Time succeeded_at = 0;                    // for the first time
    Time overdue_at = 0;                      // when a run first exceeded the time limit
    Time runnable_since = 0;
  };

  JobChecker(Topic& topic, Terms terms) : topic_(topic), terms_(terms) {}

  // Returns the number of the run, starting at 1.
  std::uint32_t started(Id id, const std::string& key, bool is_delayed, bool is_plain = false);
  void ended(Id id, std::uint32_t run, client::Outcome::Kind outcome);
  const Record& record(Id id) { return records_[id]; }
  // Call it several times per second, and only if nothing but its key can delay a job.
  void check_waiting(bool has_free_slot);
  // Checks that each message has succeeded or was rejected.
  void finish();

 private:
  void check_key(Id id, const Record& job);

  Topic& topic_;
  const Terms terms_;
  std::map<Id, Record> records_;
  std::map<std::string, std::vector<Id>> by_key_;  // A key belongs to one partition.
  std::map<std::string, Offset> last_success_;     // among the jobs without a delay
};

}  // namespace andyx::simulation::native
