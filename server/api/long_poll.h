// Reads many partitions by offset in one operation, and waits until they have enough bytes. The
// batches are returned as they are stored, whichever protocol wrote them.
//
// Each loop that owns some of the partitions gets one task, which reads them and watches those that
// are at their end. A download from the object store delays no other partition: it continues after
// the poll has finished, and the client's next poll finds its batches in the cache. The caller must
// keep the poll until it has finished or is cancelled.
//
// Thread: the session's loop.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <vector>

#include "protocol/base/shared_bytes.h"
#include "protocol/batch/runs.h"
#include "protocol/net/loop.h"
#include "server/api/admission.h"
#include "server/broker/log/commit_watches.h"
#include "server/broker/log/read_request.h"
#include "server/core/partition/aborted_transactions.h"

namespace andyx::server {

struct PolledPartition {
  // kUnknownTopic, kUnknownPartition, kTenantInactive, kNotMain, kOffsetOutOfRange, kOverloaded, or
  // an error of storage. An offset beyond the readable batches is not an error, up to the log end.
  Status status;
  Offset start_offset = 0, committed_offset = 0, stable_offset = 0;
  // Ascending, and within the limit of the isolation level. The first may begin below the offset.
  // Some may be markers, or have no records (batch::Header::is_filler()).
  batch::Runs batches;
  // With Isolation::kReadCommitted: those that overlap the batches, possibly more than once.
  std::vector<AbortedTransaction> aborted;
  NodeId redirect_to = 0;  // nothing was read, because the client should use this follower
};

struct PollResult {
  std::vector<PolledPartition> partitions;  // in the order of the calls to add()
  // What the response may hold. The caller applies this limit and those of the partitions, because
  // each loop returns at least one batch and the size of a batch depends on the caller's format.
  std::size_t max_bytes = 0;
  MemoryCharge memory;  // for the batches
};

class LongPoll : public std::enable_shared_from_this<LongPoll> {
 public:
  struct Wanted {
    std::uint32_t partition = 0;
    Offset offset = 0;
    std::size_t max_bytes = 0;
    MainEpoch epoch = 0;  // as the client knows it; 0: any
    // A follower that is closer to the client than the main. If that is this node, it serves the
    // read. The main redirects the client to it.
    NodeId follower = 0;
    // Is told about the next change of the partition, also after the poll has finished.
    std::weak_ptr<CommitWatcher> watcher{};
  };
  struct Limits {
    std::size_t min_bytes = 0;
    std::size_t max_bytes = 0;  // lowered to the node's limit, and further if memory is short
    std::uint32_t max_wait_ms = 0;
    // In the client's next poll, the partitions that return batches now will come last.
    bool rotates = false;
    // The client has further lagging partitions. The poll does not wait for more bytes.
    bool is_partial = false;
  };
  using Finished = std::move_only_function<void(PollResult)>;

  LongPoll(CoreLoop& home, Isolation isolation);

  void reserve(std::size_t partitions) { result_.partitions.reserve(partitions); }
  // Adds an existing partition of the token's topic, which must be from the loop's current image.
  void add(const Admitted<Action::kFetch>& admitted, const Topic& topic, const Wanted& wanted);
  // Calls `finished` on this loop, possibly immediately. The wait ends early if a partition fails
  // or has more than the limits allow.
  void start(const Limits& limits, Finished finished);
  // Returns whether the poll is waiting for more bytes. The caller can then add() further
  // partitions, and must call start_added() after them.
  bool is_waiting() const { return finished_ && !wait_over_ && bytes_ < min_bytes_; }
  void start_added();
  // Makes the next start() or start_added() finish the poll without waiting for more bytes.
  void end_wait() { wait_over_ = true; }
  // Ends the poll and destroys `finished` without calling it.
  void cancel();

 private:
  class LoopReader;
  struct Report;
  struct Update;

  void merge(Update update);
  void finish_if_ready();
  void set_timer(std::uint64_t after_ms, bool LongPoll::* flag);

  CoreLoop& home_;
  const Isolation isolation_;
  std::vector<std::shared_ptr<LoopReader>> readers_;  // by the index of the loop; null if unused
  std::vector<std::shared_ptr<LoopReader>> started_;
  std::vector<std::shared_ptr<LoopReader>> reading_ahead_;  // once the response has been sent
  std::size_t started_partitions_ = 0;
  PollResult result_;
  Finished finished_;
  std::unique_ptr<net::Loop::Timer> timer_;
  std::size_t min_bytes_ = 0, bytes_ = 0;
  std::size_t silent_readers_ = 0;  // have not sent their first report
  std::size_t storage_reads_ = 0;   // in progress
  std::size_t downloads_ = 0;       // the partitions that wait for the object store
  bool wait_over_ = false, may_wait_ = false, rotates_ = false, is_partial_ = false;
  bool awaits_storage_ = false, storage_overdue_ = false;
};

}  // namespace andyx::server
