// What the consumer of a queue has to report about its jobs: handlers to cancel, and warnings. They
// are collected here because callbacks must not run under the consumer's mutex, which guards this.
// Pure.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "andyx/client.h"
#include "clients/cpp/src/job_table.h"

namespace andyx::client {

// Returns "partition P, offset N".
std::string job_position(std::uint32_t partition, Offset offset);

class JobReports {
 public:
  struct Due {
    std::vector<std::shared_ptr<JobRun>> cancelled;
    std::vector<Warning> warnings;  // without their topic
  };

  void cancel(std::shared_ptr<JobRun> run) { due_.cancelled.push_back(std::move(run)); }
  // Reports one lock of a worker. `cause` completes "because".
  void lock_lost(const JobRun& run, std::string_view cause);
  void time_limit_exceeded(const JobRun& run);
  void job_interrupted(const JobRun& run);
  // A plain consumer can hold any number of jobs, so these two are summarized.
  void plain_lock_lost(std::uint32_t partition, Offset offset) { lost_.add(partition, offset, 1); }
  void ack_refused(std::uint32_t partition, Offset offset, std::uint64_t count) {
    late_.add(partition, offset, count);
  }

  Due take(std::uint64_t now_ms);

 private:
  // Counts the events since the last warning, and remembers the first of them.
  struct Summary {
    std::uint64_t count = 0;
    std::uint32_t first_partition = 0;
    Offset first_offset = 0;
    std::uint64_t next_warning_ms = 0;

    void add(std::uint32_t partition, Offset offset, std::uint64_t events);
    // Returns the jobs as text if a warning is due.
    std::optional<std::string> take(std::uint64_t now_ms);
  };

  Due due_;  // The client's thread takes it in its next turn.
  Summary lost_, late_;
};

}  // namespace andyx::client
