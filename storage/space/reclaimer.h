// The thread that maintains the log index, frees space and erases deleted data. It sleeps until
// something has changed, and has a low priority. See "Space" in docs/internals/storage.md.
#pragma once

#include <chrono>
#include <condition_variable>
#include <cstdint>
#include <mutex>
#include <optional>
#include <set>
#include <vector>

#include "storage/background_budget.h"
#include "storage/index/index_builder.h"
#include "storage/index/index_upkeep.h"
#include "storage/shard_parts.h"
#include "storage/space/eraser.h"
#include "storage/space/generation_keeper.h"
#include "storage/space/table_keeper.h"

namespace andyx::storage {

class Reclaimer {
 public:
  Reclaimer(const ShardParts& parts, const ShardOptions& options);

  Status save_schedule() { return eraser_.save_schedule(); }  // before run()
  void run();                                                 // until stop()
  void stop();                                                // any thread
  void wake();                                                // any thread: there may be work
  void wake_without_pause();
  void something_died();  // any thread: batches were deleted
  void log_dropped();     // any thread
  void flush_ended();     // any thread

  // Reports replaced batches. Their space is freed even if little else is dead. Any thread.
  struct Replaced {
    std::vector<Generation> generations{};  // that held the old batches
    std::uint64_t open_bytes = 0;           // of the old batches in the open generation
    std::uint64_t written_bytes = 0;        // of the new batches
  };
  void replaced(const Replaced& replaced);
  // Reports a new start, which has deleted `open_bytes` of the open generation. Any thread.
  void expired(std::uint64_t open_bytes) { replaced({.open_bytes = open_bytes}); }
  // Returns true if replacements have written more than half a generation since the start of the
  // last complete pass. Any thread.
  bool is_behind();

  SortedSources& sorted_sources() { return generations_.sorted_sources(); }  // any thread

  // See StorageShard::start_erasure(). Any thread.
  std::uint64_t start_erasure();
  void erase_keys_with(Eraser::EraseKeys erase) { eraser_.include_keys(std::move(erase)); }
  ErasureStatus erasure_status() const { return eraser_.status(); }
  ReclaimStatus status();  // any thread

 private:
  bool wait();  // false: stop
  void run_again_in(std::chrono::milliseconds pause);
  Eraser::Reclaimed pass();
  Status note(const Result<bool>& more);
  bool open_generation_is_due();
  Status cut_open_generation();
  Status release_sorted_sources();
  Status rest(double min_share);
  Status forget_dropped_logs();

  const ShardParts parts_;
  const std::size_t generation_bytes_;
  BackgroundJob job_;
  std::uint64_t charged_bytes_ = 0;  // of the copies
  // Freeing space and the index must keep up with the producers, so they never wait for the budget.
  const Rest rest_ = [this] { return rest(1); };
  IndexBuilder builder_;
  IndexUpkeep upkeep_;
  TableKeeper tables_;
  GenerationKeeper generations_;
  Eraser eraser_;
  // When the open generation is rolled over to release sorted sources, unless it has changed.
  std::optional<std::pair<Generation, std::chrono::steady_clock::time_point>> release_at_;
  Generation oldest_ = 0;  // when the notes of dropped logs were last checked
  Status pass_outcome_;    // the first error of the current pass

  std::mutex mutex_;
  std::condition_variable wake_;
  WorkProgress progress_;
  bool stopping_ = false;
  bool dirty_ = true;  // the first pass drops what the last process left
  bool is_urgent_ = false;
  bool flushed_ = false;
  bool dropped_ = false;  // since the open generation was last cut for that
  std::chrono::steady_clock::time_point next_cut_;
  std::optional<std::chrono::steady_clock::time_point> next_pass_;  // even if nothing changes
  std::set<Generation> replaced_in_;
  std::uint64_t replacement_bytes_ = 0;  // written since the start of the last complete pass
  Generation dead_open_generation_ = 0;
  std::uint64_t dead_open_bytes_ = 0;  // deleted in that generation while it was open
};

}  // namespace andyx::storage
