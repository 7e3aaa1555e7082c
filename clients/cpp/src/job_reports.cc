#include "clients/cpp/src/job_reports.h"

#include <utility>

#include "clients/cpp/src/client_errors.h"

namespace andyx::client {
namespace {

constexpr std::uint64_t kSummaryIntervalMs = 10'000;

Warning lock_lost_warning(const std::string& jobs, std::string_view cause) {
  return {.code = "lock_lost",
          .topic = {},
          .message = jobs + ": the lock was lost, because " + std::string(cause) +
                     "; another worker may run the same job"};
}

}  // namespace

std::string job_position(std::uint32_t partition, Offset offset) {
  return "partition " + std::to_string(partition) + ", offset " + std::to_string(offset);
}

void JobReports::lock_lost(const JobRun& run, std::string_view cause) {
  due_.warnings.push_back(lock_lost_warning(job_position(run.partition, run.offset), cause));
}

void JobReports::time_limit_exceeded(const JobRun& run) {
  due_.warnings.push_back(
      {.code = "time_limit_exceeded",
       .topic = {},
       .message = job_position(run.partition, run.offset) +
                  ": the job has exceeded its time limit, so its handler was cancelled"});
}

void JobReports::job_interrupted(const JobRun& run) {
  due_.warnings.push_back(
      {.code = "job_interrupted",
       .topic = {},
       .message = job_position(run.partition, run.offset) +
                  ": the shutdown cancelled the handler, so the job was given back"});
}

JobReports::Due JobReports::take(std::uint64_t now_ms) {
  if (const auto jobs = lost_.take(now_ms))
    due_.warnings.push_back(
        lock_lost_warning(*jobs, "the ack timeout passed or the connection was interrupted"));
  if (const auto jobs = late_.take(now_ms))
    due_.warnings.push_back(
        {.code = "ack_too_late",
         .topic = {},
         .message = *jobs + ": the acknowledgement came too late to count; the job may run again"});
  return std::exchange(due_, {});
}

void JobReports::Summary::add(std::uint32_t partition, Offset offset, std::uint64_t events) {
  if (count == 0) {
    first_partition = partition;
    first_offset = offset;
  }
  count += events;
}

std::optional<std::string> JobReports::Summary::take(std::uint64_t now_ms) {
  if (count == 0 || now_ms < next_warning_ms) return std::nullopt;
  next_warning_ms = now_ms + kSummaryIntervalMs;
  const std::uint64_t others = std::exchange(count, 0) - 1;
  return job_position(first_partition, first_offset) +
         (others > 0 ? " and " + count_of(others, "other job") : "");
}

}  // namespace andyx::client
