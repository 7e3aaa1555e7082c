// Runs the blocking calls of one disk on dedicated threads, so that a caller can stop waiting if
// the disk hangs. A thread that hangs is left behind, and keeps this object and its work alive.
//
// Threads: any. Time passes only in tick(), so a process that was suspended does not blame its
// disk.
#pragma once

#include <atomic>
#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <set>
#include <string>
#include <type_traits>
#include <vector>

#include "protocol/base/error.h"
#include "protocol/base/try.h"
#include "protocol/net/threads.h"

namespace andyx::server {

class DiskThreads : public std::enable_shared_from_this<DiskThreads> {
 public:
  // A disk is stalled if it has reads to do, and has completed none for this long.
  static constexpr std::uint64_t kStalledMs = 1'000;

  enum class Kind : std::uint8_t {
    kOpen,     // fails with kShuttingDown if it is cancelled
    kLogRead,  // only one waits for a stalled disk, and the others fail with kOverloaded
    kRowRead,
    kChange,
    kCheck,  // has no caller
  };
  struct Terms {
    Kind kind = Kind::kChange;
    std::uint64_t limit_ms = 0;  // the disk fails if the call makes no progress for this long
    const std::atomic<bool>* cancelled = nullptr;  // read only while the caller waits
  };
  struct Call {
    Terms terms{};
    std::move_only_function<void(Call*)> work{};
    std::atomic<bool> is_cancelled{false};  // also after the caller has left
    std::uint64_t idle_ms = 0;
    bool has_caller = false, is_visiting = false, is_done = false;
    net::Condition changed{};
  };

  static std::shared_ptr<DiskThreads> start();

  // Returns the result of `work(Call&)`, or the disk's failure. `work` can outlive this call, so it
  // must own everything that it uses, except inside visit().
  template <typename Work>
  std::invoke_result_t<Work&, Call&> run(Terms terms, Work work) {
    const auto result = std::make_shared<std::optional<std::invoke_result_t<Work&, Call&>>>();
    const auto call = std::make_shared<Call>();
    call->terms = terms;
    call->work = [result, owned = std::move(work)](Call* self) mutable {
      result->emplace(owned(*self));
    };
    ANDYX_TRY(run_call(call));
    return std::move(**result);
  }
  // Returns `visitor()`, during which the caller of run() stays. Returns false if it has left.
  bool visit(Call& call, const std::function<bool()>& visitor);
  // Runs `work` without waiting for it. The result expires when it has ended.
  std::weak_ptr<void> check(std::uint64_t limit_ms, std::function<void()> work);

  void tick(std::uint64_t elapsed_ms);
  // Ends all waits and the idle threads. The first error stays.
  void fail_all(Error error);
  // Limits the time of all calls, for a shutdown.
  void hurry(std::uint64_t limit_ms);
  // Makes all reads of that thread fail with kOverloaded while the disk is stalled.
  void never_stall(net::ThreadId thread);

  Status health() const;
  std::uint64_t stalled_ms() const;           // the longest time that a read or a check has waited
  std::uint64_t rejected_loop_reads() const;  // of the threads in never_stall()

 private:
  using Lock = std::unique_lock<std::mutex>;

  Status run_call(const std::shared_ptr<Call>& call);
  Status check_wait(const Call& call);
  void enqueue(const std::shared_ptr<Call>& call);
  void pass_on_cancellations();
  void start_thread();
  void work();

  mutable std::mutex mutex_;
  net::Condition has_work_;
  // There is one call for each waiting thread, besides the checks and the reads that were left when
  // the disk stalled.
  std::vector<std::shared_ptr<Call>> calls_;
  std::deque<std::shared_ptr<Call>> queued_;  // those of `calls_` that have no thread yet
  const Call* staying_read_ = nullptr;
  std::set<net::ThreadId> loops_;
  unsigned threads_ = 1, idle_threads_ = 1;
  std::uint64_t quiet_ms_ = 0, max_limit_ms_ = UINT64_MAX, rejected_loop_reads_ = 0;
  Status health_;
};

}  // namespace andyx::server
