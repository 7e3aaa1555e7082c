// Reads a partition's log ahead of consumers, searches and replicas, so that the disk works while a
// response is sent. The kernel cannot do this, because all logs share the same files.
//
// Each sequential reader gets a window, which holds the batches of its last response and, up to a
// limit, half as many bytes beyond them as it has consumed. A partition has at most four windows.
// They are charged to the memory for responses, grow only while that is nearly unused and their
// tenant is within its share, and are dropped after five seconds without progress.
//
// Thread: the partition's loop. Owned by PartitionReader.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string_view>
#include <vector>

#include "protocol/base/error.h"
#include "protocol/base/limits.h"
#include "protocol/base/shared_bytes.h"
#include "protocol/batch/runs.h"
#include "server/base/memory_budget.h"
#include "server/broker/memory/read_ahead_shares.h"
#include "server/core/partition/aborted_transactions.h"

namespace andyx::server {

class CoreLoop;
class PartitionReader;

enum class LogView : std::uint8_t {
  kCommitted,   // batches as they are stored, below the committed offset
  kReplicated,  // the same for a replica, whose catch-up is not throttled like a replay
  kFetched,     // the same for Kafka's Fetch, so runs can be packed
  kStable,      // like kFetched, below the stable offset, with the aborted transactions
  kVisible,     // batches as they are stored, below the stable offset, with gaps for aborted ones
  kNative,      // version 1 batches and gaps, below the stable offset
};

inline bool includes_unstable(LogView view) {
  return view == LogView::kCommitted || view == LogView::kReplicated || view == LogView::kFetched;
}

// Consecutive batches of a log.
struct LogRun {
  batch::Runs batches;
  std::vector<AbortedTransaction> aborted{};  // with LogView::kStable: those that overlap them
};
using RunRead = std::move_only_function<void(Result<LogRun>)>;

inline constexpr std::size_t kMaxAheadBytes = 4 * limits::kMiB;

struct ReadAheadOptions {
  // No further read starts once the window is this far ahead, and has half of the next response.
  std::size_t ahead_bytes = kMaxAheadBytes;
  bool eager = false;       // reads ahead from the first request on, instead of the second
  bool may_repeat = false;  // even the first response is kept, because only a part may be used
  // The reader will not return soon. It uses an existing window, but nothing is kept or read for
  // it.
  bool once = false;
  // If the read does not have to wait for the disk, reading ahead starts only with resume(), so
  // that it does not compete with the response for the processor.
  bool defers = false;
};

class ReadAhead {
 public:
  ReadAhead(CoreLoop& loop, PartitionReader& reader) : loop_(loop), reader_(reader) {}

  // Works like PartitionReader::read_log().
  void read(Offset offset, std::size_t max_bytes, LogView view, const ReadAheadOptions& options,
            RunRead done);
  // Starts to read what the caller expects to request next, if there is memory for it.
  void prefetch(Offset offset, std::size_t max_bytes, LogView view);
  // Starts the reads that ReadAheadOptions::defers has held back.
  void resume();
  // Returns whether a window has the batch at `offset`, or is about to.
  bool holds(Offset offset, LogView view) const;
  // Drops all windows, because the log may be truncated.
  void clear();

 private:
  struct Wanted {
    Offset offset = 0;
    std::size_t max_bytes = 0;
    ReadAheadOptions options;
    RunRead done;
    bool is_shared = false;  // other readers are served from the same batches
  };
  struct Window {
    LogView view = LogView::kCommitted;
    Offset begin = 0, end = 0;
    batch::Runs batches{};
    std::vector<AbortedTransaction> aborted{};
    Offset next = 0;                               // the end of the last response
    std::size_t ahead_bytes = 0;                   // from `next` on
    std::size_t consumed_bytes = 0;                // below `begin`
    std::size_t target_bytes = 0, step_bytes = 0;  // how far to read ahead, and in which steps
    MemoryCharge memory{};
    ReadAheadShares::Charge share;  // the same bytes
    std::uint64_t used_ms = 0;
    bool loading = false;
    std::vector<Wanted> waiting{};  // for the read in progress
  };
  using WindowPtr = std::shared_ptr<Window>;

  bool make_slot();
  WindowPtr find(Offset offset, LogView view) const;
  WindowPtr open(Offset offset, std::size_t max_bytes, LogView view);
  std::string_view tenant() const;
  std::size_t tenant_room() const;
  bool has_room(std::size_t bytes) const;
  static void charge(Window& window, std::size_t bytes);
  static void drop_below(Window& window, Offset offset);
  void load(const WindowPtr& window, std::size_t max_bytes);
  void loaded(const WindowPtr& window, Result<LogRun> run);
  void load_ahead(const WindowPtr& window);
  static LogRun next_run(Window& window, const Wanted& wanted);
  void serve(const WindowPtr& window, Wanted wanted);
  void expire_later();

  CoreLoop& loop_;
  PartitionReader& reader_;
  std::vector<WindowPtr> windows_;
  std::shared_ptr<bool> timer_;  // set while a deadline is pending
};

}  // namespace andyx::server
