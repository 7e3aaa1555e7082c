#include "server/broker/disks/disk_threads.h"

#include <fmt/format.h>

#include <algorithm>
#include <cassert>
#include <utility>

namespace andyx::server {
namespace {

constexpr unsigned kMaxDiskThreads = 128;

bool is_disk_read(const DiskThreads::Call& call) {
  return call.terms.kind == DiskThreads::Kind::kLogRead ||
         call.terms.kind == DiskThreads::Kind::kRowRead;
}

std::string_view disk_call_name(const DiskThreads::Call& call) {
  if (is_disk_read(call)) return "a disk read";
  if (call.terms.kind == DiskThreads::Kind::kOpen) return "opening it";
  return call.terms.kind == DiskThreads::Kind::kCheck ? "a check of the disk" : "a change of a log";
}

}  // namespace

std::shared_ptr<DiskThreads> DiskThreads::start() {
  auto threads = std::make_shared<DiskThreads>();
  threads->start_thread();
  return threads;
}

void DiskThreads::start_thread() {
  net::Thread("andyx-disk-io", [self = shared_from_this()] { self->work(); }).detach();
}

// The last idle thread starts the next one. A caller would pass its own priority on to it.
void DiskThreads::work() {
  Lock lock(mutex_);
  while (true) {
    has_work_.wait(lock, [this] { return !health_ || !queued_.empty(); });
    if (!health_) return;
    const std::shared_ptr<Call> call = std::move(queued_.front());
    queued_.pop_front();
    assert(idle_threads_ > 0);
    const bool needs_thread = --idle_threads_ == 0 && threads_ < kMaxDiskThreads;
    if (needs_thread) {
      ++threads_;
      ++idle_threads_;
    }
    lock.unlock();
    if (needs_thread) start_thread();
    call->work(call.get());
    call->work = nullptr;
    lock.lock();
    ++idle_threads_;
    call->is_done = true;
    if (is_disk_read(*call)) quiet_ms_ = 0;
    std::erase(calls_, call);
    call->changed.notify_one();
  }
}

void DiskThreads::enqueue(const std::shared_ptr<Call>& call) {
  calls_.push_back(call);
  queued_.push_back(call);
  has_work_.notify_one();
}

Status DiskThreads::check_wait(const Call& call) {
  ANDYX_TRY(health_);
  if (call.terms.kind == Kind::kOpen && call.is_cancelled)
    return fail(ErrorCode::kShuttingDown, "the node is shutting down");
  if (quiet_ms_ < kStalledMs || !is_disk_read(call)) return {};
  if (loops_.contains(net::current_thread())) {
    ++rejected_loop_reads_;
  } else {
    // One read stays, so that a disk that is only slow still makes progress.
    if (call.terms.kind == Kind::kLogRead && staying_read_ == nullptr) staying_read_ = &call;
    if (call.terms.kind == Kind::kRowRead || staying_read_ == &call) return {};
    // A loop opens its replicas during the start, before it has called never_stall().
    if (loops_.empty()) ++rejected_loop_reads_;
  }
  return fail(ErrorCode::kOverloaded, "the disk of this replica is not responding");
}

Status DiskThreads::run_call(const std::shared_ptr<Call>& call) {
  Lock lock(mutex_);
  Status waits = check_wait(*call);
  ANDYX_TRY(waits);
  // The shard makes one change at a time, so this one also gets the time of the earlier ones.
  for (const auto& earlier : calls_) {
    if (call->terms.kind == Kind::kChange && earlier->terms.kind == Kind::kChange)
      call->terms.limit_ms = std::max(call->terms.limit_ms, earlier->terms.limit_ms);
  }
  call->has_caller = true;
  enqueue(call);
  if (call->terms.kind == Kind::kChange) pass_on_cancellations();
  call->changed.wait(lock, [&] {
    if (!call->is_done && !call->is_visiting) waits = check_wait(*call);
    return call->is_done || !waits;
  });
  assert(!call->is_visiting);
  call->has_caller = false;
  call->is_cancelled = true;
  if (staying_read_ == call.get()) staying_read_ = nullptr;
  return waits;
}

void DiskThreads::pass_on_cancellations() {
  for (const auto& call : calls_) {
    if (call->has_caller && call->terms.cancelled != nullptr && *call->terms.cancelled)
      call->is_cancelled = true;
  }
}

bool DiskThreads::visit(Call& call, const std::function<bool()>& visitor) {
  Lock lock(mutex_);
  if (!call.has_caller) return false;
  call.is_visiting = true;
  lock.unlock();
  const bool continues = visitor();
  lock.lock();
  call.is_visiting = false;
  call.idle_ms = quiet_ms_ = 0;
  if (!health_) call.changed.notify_one();
  return continues;
}

std::weak_ptr<void> DiskThreads::check(std::uint64_t limit_ms, std::function<void()> work) {
  const auto call = std::make_shared<Call>();
  call->terms = {.kind = Kind::kCheck, .limit_ms = limit_ms};
  call->work = [owned = std::move(work)](Call*) { owned(); };
  const Lock lock(mutex_);
  if (health_) enqueue(call);
  return call;
}

void DiskThreads::tick(std::uint64_t elapsed_ms) {
  Lock lock(mutex_);
  pass_on_cancellations();
  const bool is_reading = std::ranges::any_of(
      calls_, [](const auto& call) { return is_disk_read(*call) && !call->is_visiting; });
  quiet_ms_ = is_reading ? quiet_ms_ + elapsed_ms : 0;
  std::string hung;
  for (const auto& call : calls_) {
    if (call->is_visiting) continue;
    call->idle_ms += elapsed_ms;
    if (quiet_ms_ >= kStalledMs || call->is_cancelled) call->changed.notify_one();
    if (const std::uint64_t limit_ms = std::min(call->terms.limit_ms, max_limit_ms_);
        call->idle_ms > limit_ms)
      hung =
          fmt::format("{} has been stalled for more than {} ms", disk_call_name(*call), limit_ms);
  }
  lock.unlock();
  if (!hung.empty()) fail_all({ErrorCode::kStorageFailed, std::move(hung)});
}

void DiskThreads::fail_all(Error error) {
  std::deque<std::shared_ptr<Call>> unstarted;
  {
    const Lock lock(mutex_);
    if (!health_) return;
    health_ = std::unexpected(std::move(error));
    has_work_.notify_all();
    for (const auto& call : std::exchange(calls_, {})) call->changed.notify_one();
    unstarted.swap(queued_);
  }
  for (const auto& call : unstarted) call->work = nullptr;
}

void DiskThreads::hurry(std::uint64_t limit_ms) {
  const Lock lock(mutex_);
  max_limit_ms_ = limit_ms;
}

void DiskThreads::never_stall(net::ThreadId thread) {
  const Lock lock(mutex_);
  loops_.insert(thread);
}

Status DiskThreads::health() const {
  const Lock lock(mutex_);
  return health_;
}

std::uint64_t DiskThreads::stalled_ms() const {
  const Lock lock(mutex_);
  std::uint64_t longest_ms = 0;
  for (const auto& call : calls_) {
    if (call->terms.kind != Kind::kChange) longest_ms = std::max(longest_ms, call->idle_ms);
  }
  return longest_ms;
}

std::uint64_t DiskThreads::rejected_loop_reads() const {
  const Lock lock(mutex_);
  return rejected_loop_reads_;
}

}  // namespace andyx::server
