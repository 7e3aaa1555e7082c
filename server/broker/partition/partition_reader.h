// What a partition gives to whoever reads it: committed batches from memory or from the log, never
// lost ones; and positions in it by time, age and bytes. Reads wait: for messages to come, and a
// moment for damaged ones that another copy may have. read(), cached_native() and fetch() serve
// native readers, and convert Kafka batches to version 1.
//
// Thread: the partition's loop. Owned by Partition.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <vector>

#include "protocol/base/error.h"
#include "server/base/memory_budget.h"
#include "server/broker/partition/commit_watches.h"
#include "server/broker/partition/native_views.h"
#include "server/broker/partition/read_request.h"
#include "server/core/partition/tail_cache.h"
#include "server/core/partition/traffic_meter.h"

namespace andyx::server {

class CoreLoop;
class Partition;
class PartitionCore;

class PartitionReader {
 public:
  PartitionReader(CoreLoop& loop, const Partition& partition, const PartitionCore& core,
                  TailCache& cache, TrafficMeter& traffic)
      : loop_(loop), partition_(partition), core_(core), cache_(cache), traffic_(traffic) {}

  struct Request {
    Offset offset = 0;
    std::size_t max_bytes = 0;
    std::uint64_t deadline_ms = 0;    // long poll until then; 0: answer at once
    MainEpoch epoch = 0;              // as the client knows it; 0: any
    std::uint64_t heal_until_ms = 0;  // of what is damaged; 0: not read yet
  };
  void read(Request request, Done<BatchesRead> done);
  void expire(std::uint64_t now_ms);
  // The committed offset has moved: some long polls have their answer.
  void committed_moved();
  // Answers every long poll.
  void fail_parked(const Error& reason);

  // The offset that a start position means now; `found` on this loop, perhaps at once.
  void resolve(protocol::StartKind kind, std::int64_t value,
               std::function<void(Result<Offset>)> found);

  // What a consumer may be given from memory: the batch that holds `offset`; null: read it from
  // storage with fetch. From the start of the log on where retention has passed `offset` meanwhile.
  const CachedBatch* cached(Offset offset) const;
  // Returns the same in the native format, or nothing if fetch() has to read or convert it.
  SharedBytes cached_native(Offset offset) {
    const CachedBatch* const found = cached(offset);
    if (found == nullptr) return {};
    return is_native_batch(found->bytes) ? found->bytes : view_of(*found, offset);
  }
  using Fetched = std::move_only_function<void(Result<std::vector<SharedBytes>>)>;
  void fetch(Offset offset, std::size_t max_bytes, Fetched fetched);
  // Deliveries wait for messages that are damaged here and may be on another node.
  bool waits_for_healing() const { return healing_waits_ > 0; }

  // Reads committed batches from the one that holds `offset`, at least one, for descriptions of
  // lag. Unlike fetch(), it neither waits for repairs nor converts batches. Calls `fetched` on this
  // loop, possibly immediately.
  void peek(Offset offset, std::size_t max_bytes, Fetched fetched);
  // Estimates the bytes that are stored from `offset` to the end, for descriptions of lag. Calls
  // `found` on this loop, perhaps immediately.
  void bytes_from(Offset offset, std::function<void(Result<std::uint64_t>)> found);

  // ---- Committed batches as they are stored, including lost ones, from the one that holds
  // `offset`. Returns at least one batch, or none if that batch is not in memory.
  std::vector<SharedBytes> cached_batches(Offset offset, std::size_t max_bytes) const;
  // Reads from storage, and waits a moment for a repair if the first batch is corrupt. Calls
  // `fetched` on this loop, but never immediately.
  void read_stored(Offset offset, std::size_t max_bytes, Fetched fetched);
  // Calls `watcher` once, when the committed offset advances or the partition stops serving.
  void watch(std::weak_ptr<CommitWatcher> watcher, std::uint32_t tag) {
    watches_.add(std::move(watcher), tag);
  }

 private:
  struct Parked {
    Request request;
    Done<BatchesRead> done;
  };

  struct LogRead {
    std::shared_ptr<const Partition> keep;
    Offset offset = 0;
    std::size_t max_bytes = 0;
    Fetched fetched;
    std::optional<MemoryCharge> room;  // set once the read has waited for its turn
    // Set if the batches are to be converted: how many times larger they are expected to become.
    std::optional<std::size_t> expansion{};
    SharedBytes cached{};  // if not empty, this batch is used and the log is not read
  };

  void read_stored_until(Offset offset, std::size_t max_bytes, std::uint64_t heal_until_ms,
                         Fetched fetched);
  std::vector<SharedBytes> cached_native_batches(Offset offset, std::size_t max_bytes);
  SharedBytes view_of(const CachedBatch& cached, Offset offset);
  void read_native(Offset offset, std::size_t max_bytes, Fetched fetched);
  void convert_cached(const CachedBatch& cached, Fetched fetched);
  void answer(Request request, Done<BatchesRead> done);
  void answer_from_log(const Request& request, Result<std::vector<SharedBytes>> read,
                       Done<BatchesRead> done);
  void give(std::vector<SharedBytes> batches, Done<BatchesRead> done);
  template <typename Over>
  std::vector<Parked> take_parked(Over over);
  void read_again(Offset offset, std::size_t max_bytes, Fetched fetched);
  void read_log(Offset offset, std::size_t max_bytes, Fetched fetched);
  void submit(LogRead read);
  void read_in_pool(LogRead read);
  void end_before_lost(Offset offset, Result<std::vector<SharedBytes>>& read) const;
  void drop_uncommitted(std::vector<SharedBytes>& batches) const;

  CoreLoop& loop_;
  const Partition& partition_;
  const PartitionCore& core_;
  TailCache& cache_;
  TrafficMeter& traffic_;
  std::vector<Parked> parked_;  // long polls
  CommitWatches watches_;
  std::uint32_t healing_waits_ = 0;
  NativeViews views_{cache_};
  std::size_t expansion_ = 1;  // of the last conversion; see NativeRun
  // The first offset of each cached batch that the read pool is converting, and the other readers
  // that wait for it.
  std::map<Offset, std::vector<std::move_only_function<void()>>> converting_;
};

}  // namespace andyx::server
