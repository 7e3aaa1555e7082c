#include "clients/cpp/src/job_table.h"

#include <utility>

#include "clients/cpp/src/answer_queue.h"
#include "protocol/base/job_limits.h"

namespace andyx::client {
namespace {

JobTable::Stage stage_after(AnswerKind kind) {
  return settles(kind) ? JobTable::Stage::kSettling : JobTable::Stage::kReturning;
}

}  // namespace

void JobTable::add(Offset offset, std::shared_ptr<JobRun> run) {
  if (run == nullptr && jobs_.size() >= limits::kMaxClaims && !jobs_.contains(offset)) return;
  jobs_.insert_or_assign(jobs_.end(), offset, Entry{.run = std::move(run)});
}

JobTable::Entry* JobTable::find(const JobRun& run) {
  const auto found = jobs_.find(run.offset);
  return found != jobs_.end() && found->second.run.get() == &run ? &found->second : nullptr;
}

void JobTable::responded(AnswerKind kind, OffsetRange range) {
  for_each(range, [kind](Offset, Entry& entry) {
    if (entry.stage != Stage::kSettling) entry.stage = stage_after(kind);
  });
}

void JobTable::settlement_sent(OffsetRange range) {
  for_each(range, [](Offset, Entry& entry) { entry.sent = entry.stage == Stage::kSettling; });
}

// A nack is confirmed when it is durable, so the job can be running again by then.
void JobTable::confirmed(AnswerKind kind, OffsetRange range) {
  if (!settles(kind) && !redelivers(kind)) return;
  remove_if(range, [kind](Offset, const Entry& entry) { return entry.stage == stage_after(kind); });
}

std::vector<JobClaim> JobTable::claims() const {
  std::vector<JobClaim> claims;
  for (const auto& [offset, entry] : jobs_) {
    if (claims.size() == limits::kMaxClaims) break;
    if (!entry.lost) claims.push_back({offset, entry.run ? entry.run->append_time_us.load() : 0});
  }
  return claims;
}

// An acknowledgement can wait in the client, so its job is extended until it is confirmed.
std::vector<OffsetRange> JobTable::to_extend() const {
  std::vector<OffsetRange> ranges;
  for (const auto& [offset, entry] : jobs_) {
    if (!entry.lost && !entry.overdue && entry.stage != Stage::kReturning)
      ranges.push_back({offset, offset});
  }
  return ranges;
}

}  // namespace andyx::client
