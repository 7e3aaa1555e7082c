// Appends a mirror's batches to a partition at the offsets that they already have. Requests are
// verified on the read pool, take effect in the order of their arrival, and get their response when
// everything before the end of their batches is committed.
//
// Thread: the partition's loop. Partition creates it for the first request, and owns it.
#pragma once

#include <cstdint>
#include <list>
#include <optional>
#include <string>
#include <vector>

#include "server/base/memory_budget.h"
#include "server/core/batch/kafka_batch.h"
#include "server/core/cluster/mirror_watch.h"
#include "server/core/subscription/cursor_record.h"
#include "server/runtime/done.h"

namespace andyx::server {

class Partition;
class PartitionCore;

// See MirrorAppend in protocol/schema/data.fbs.
struct MirrorRequest {
  bool inspect = false;
  Offset expected_end = 0, new_end = 0;
  std::uint64_t expected_note_version = 0;
  std::optional<std::string> note{};
  SharedBytes batches{};
  std::optional<MirrorReport> report{};
  bool note_only = false;  // the offsets are 0, and there are no batches
};

// Everything in it is committed.
struct MirrorState {
  bool accepted = false;
  Offset start = 0, end = 0;
  MirrorNote note{};
  std::uint64_t undelayed_records = 0;  // of this request
  // Only an inspection sets these.
  std::optional<MirrorHealth> health{};
  std::uint64_t accepted_gaps = 0;
};

// Records where the copy ends if the topic is writable although mirror promote has not ended it.
// Otherwise, new messages would hide the records that only the source has. The partition must be
// serving.
void note_end_of_copy(Partition& partition);

class MirrorQueue {
 public:
  // Identifies this queue's requests in the replicated log. Producers count their tokens from 1.
  static constexpr std::uint64_t kToken = UINT64_MAX;

  MirrorQueue(Partition& partition, PartitionCore& core) : partition_(partition), core_(core) {}

  // Fails with the errors of wrap_mirrored_batches() before it stores anything, and with
  // kProducerFenced unless the topic is read-only. After other errors, the note and any prefix of
  // the offsets may have been stored.
  void add(MirrorRequest request, MemoryCharge memory, Done<MirrorState> done);

  // Responds to the requests whose end is committed.
  void committed();
  // Fails the requests that wait for a commit.
  void fail_appended(ErrorCode code);
  void fail_all(const Error& error);

  MirrorWatch& watch() { return watch_; }

 private:
  struct Entry {
    std::uint64_t id = 0;
    MirrorRequest request;
    MemoryCharge memory;
    Done<MirrorState> done;
    std::optional<Result<std::vector<batch::WrappedBatch>>> verified{};
    bool accepted = false;
    bool has_appended = false;  // the commit of its batches proves that this node is the main
    Offset awaited_end = 0;
    std::uint64_t undelayed_records = 0;
  };

  static Entry take_first(std::list<Entry>& entries);
  batch::DelayRules delay_rules() const;
  void inspect(std::optional<MirrorReport> report, Done<MirrorState> done);
  void verify(Entry& entry);
  void advance();
  void advance_first();
  Status check_writable(bool note_only) const;
  void commit_note();
  Status append_all(Entry& entry);
  Status append_gaps(Offset to, TimeUs time_us, MemoryCharge& memory);
  Status append_one(const batch::Header& header, SharedBytes bytes, TimeUs time_us);
  Error not_stored(ErrorCode code) const;
  void respond(bool accepted, bool needs_proof, std::uint64_t undelayed_records,
               Done<MirrorState> done);

  Partition& partition_;
  PartitionCore& core_;
  MirrorWatch watch_;
  // Each entry is an admitted request, and holds its charge of the node's memory.
  std::list<Entry> queued_, appended_;
  std::uint64_t next_id_ = 0;
  bool is_advancing_ = false, awaits_note_ = false;
};

}  // namespace andyx::server
