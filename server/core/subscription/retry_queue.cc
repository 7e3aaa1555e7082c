#include "server/core/subscription/retry_queue.h"

#include <cassert>

namespace andyx::server {

RetryQueue::Rare& RetryQueue::make_rare() {
  if (!rare_) rare_ = std::make_unique<Rare>();
  return *rare_;
}

std::uint64_t RetryQueue::offsets() const {
  if (!rare_) return waiting_.offsets();
  return waiting_.offsets() + rare_->later.offsets() + rare_->suspects.waiting().offsets() +
         rare_->dead.offsets();
}

void RetryQueue::add(OffsetRange range, const Retry& retry) {
  assert(!later().contains(range.first) && !waiting_.contains(range.first));
  if (retry.due_us == 0) return waiting_.insert(range.first, range.last, retry);
  make_rare().later.insert(range.first, range.last, retry);
  note_deadline(retry.due_us);
}

bool RetryQueue::add_unless_suspect(OffsetRange range, StreamId avoid) {
  if (rare_ && rare_->suspects.wait(range)) return false;
  add(range, {.avoid = avoid});
  return true;
}

void RetryQueue::clear() {
  waiting_.clear();
  if (!rare_) return;
  rare_->suspects.acquit();
  rare_->later.clear();
  rare_->deadline_us = 0;
  rare_->dead.drop(0, kNoOffset);
}

void RetryQueue::note_deadline(TimeUs due_us) {
  if (rare_->deadline_us == 0 || due_us < rare_->deadline_us) rare_->deadline_us = due_us;
}

std::optional<TimeUs> RetryQueue::next_deadline_us() const {
  if (later().empty()) return std::nullopt;
  return rare_->deadline_us;
}

std::vector<RetryQueue::Entry> RetryQueue::take_due(TimeUs now_us) {
  std::vector<Entry> due;
  if (!rare_ || now_us < rare_->deadline_us) return due;
  rare_->deadline_us = 0;
  rare_->later.for_each([&](const Entry& entry) {
    if (entry.value.due_us <= now_us)
      due.push_back(entry);
    else
      note_deadline(entry.value.due_us);
  });
  for (const Entry& entry : due) rare_->later.cut(entry.first, entry.last);
  return due;
}

}  // namespace andyx::server
