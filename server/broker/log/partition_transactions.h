// A partition as a participant of transactions: the shell around Participant on the main. It asks
// the coordinator before the first write of a transaction, writes markers, and ends transactions
// whose marker was lost. See docs/internals/transactional-logs.md.
//
// Thread: the partition's loop. Owned by PartitionLog.
#pragma once

#include <cstdint>
#include <deque>
#include <unordered_map>

#include "server/base/memory_budget.h"
#include "server/broker/log/append_request.h"
#include "server/core/partition/partition_core.h"

namespace andyx::server {

class PartitionLog;

class PartitionTransactions {
 public:
  PartitionTransactions(PartitionLog& partition, PartitionCore& core)
      : partition_(partition), core_(core) {}

  // Appends a transactional batch, with acks quorum whatever the request specifies. The batches of
  // one producer keep their order. The errors are those of ProduceQueue and join_transaction().
  void produce(AppendRequest request, AppendDone done, MemoryCharge memory);

  // Calls `done` on this loop when the end of the transaction is committed in this partition. A
  // repeated or late marker succeeds without a write. After any error, send the marker again.
  void write_marker(const TransactionMarker& marker, StatusDone done);

  // If this is true, the producer table may lack markers, because its replay skips corrupt ranges.
  bool log_has_corrupt_range() const;

  // ---- For Partition.
  void main_began();
  // Rejects the batches that wait for a coordinator. None of them has been stored.
  void fail_waiting(const Error& error);
  // Returns whether a transaction is open.
  bool every_second(TimeUs now_us);

 private:
  struct Write {
    AppendRequest request;
    AppendDone done;
    MemoryCharge memory;

    void fail(Error error) { done(std::unexpected(AppendRefusal{.error = std::move(error)})); }
  };

  void submit(Write write);
  void join(Write write);
  void joined(ProducerId producer_id, const Result<TransactionNumber>& number);
  Status make_way_for(const TransactionRef& transaction);
  void append(Write write, std::uint32_t number);
  Error error_of(WriteRejection rejection, ProducerId producer_id) const;

  void find_orphans(std::vector<OpenTransaction> suspects);
  void resolve_orphan(const OpenTransaction& suspect);

  PartitionLog& partition_;
  PartitionCore& core_;
  // The first batch of each producer waits for the coordinator, and the others wait behind it.
  // Their memory charges bound them.
  std::unordered_map<ProducerId, std::deque<Write>> waiting_;
  std::uint64_t term_ = 0;  // responses from an earlier term as the main are ignored
  std::uint64_t next_orphan_check_ms_ = 0, orphan_check_pause_ms_ = 0;
};

}  // namespace andyx::server
