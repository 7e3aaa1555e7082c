// One pass of compaction over one replica of a log. See docs/internals/compaction.md.
//
// A pass consists of rounds. Each round surveys a range backwards into a KeyWindow, and then
// rewrites the log forwards from its start. The log is valid after every step, so a pass can be
// abandoned at any time.
//
// It reaches storage only through CompactedLog, and has no clock. One thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <vector>

#include "protocol/base/error.h"
#include "protocol/base/shared_bytes.h"
#include "server/core/batch/batch_editor.h"
#include "server/core/compaction/key_window.h"
#include "server/core/compaction/pass_plan.h"
#include "server/core/partition/aborted_transactions.h"

namespace andyx::server {

// The stored log, whose start may advance at any time. The calls fail like those of StorageShard.
class CompactedLog {
 public:
  struct Extent {
    Offset from = 0, to = 0;
    std::uint64_t bytes = 0;
  };

  virtual Offset start() = 0;
  // Returns ranges that cover the log up to `to`, in order. Those that end after `from` have at
  // most a few MiB.
  virtual Result<std::vector<Extent>> extents(Offset from, Offset to) = 0;
  virtual Result<std::vector<SharedBytes>> read(Offset from, std::size_t max_bytes) = 0;
  virtual Result<AbortedTransactions> aborted(Offset from, Offset to) = 0;
  // Replaces the batches with the same offsets, and removes the abort index rows of these markers.
  virtual Status replace(const std::vector<SharedBytes>& batches,
                         std::span<const Offset> abort_markers) = 0;

 protected:
  ~CompactedLog() = default;
};

struct PassOptions {
  std::size_t max_keys = 0;              // of one round
  Offset max_offsets = Offset{1} << 27;  // of one round; each takes one bit
  std::size_t step_bytes = 1 << 20;
  std::uint64_t seed = 0;  // for the hash function
};

struct PassCounters {
  std::uint64_t read_bytes = 0, written_bytes = 0, removed_records = 0;
  std::uint64_t total_bytes = 0;  // to read in the rounds that have begun
  std::uint32_t rounds = 0;
};

class CompactionPass {
 public:
  CompactionPass(CompactedLog& log, PassPlan plan, const PassOptions& options);

  // Reads or writes about step_bytes. After kOverloaded, it can be called again.
  Status step();
  bool done() const { return phase_ == Phase::kDone; }
  const PassOutcome& outcome() const { return outcome_; }  // once it is done
  const PassCounters& counters() const { return counters_; }

 private:
  enum class Phase : std::uint8_t { kBegin, kSurvey, kRewrite, kWrite, kDone };
  struct Range {
    Offset from = 0, to = 0;
    bool expires = false;  // its tombstones are removed
  };
  struct Chunk {
    std::vector<SharedBytes> batches{};
    Offset end = 0;
    std::uint64_t bytes = 0;
    bool transactional = false;
  };
  struct Gap {
    Offset from = 0, to = 0;
    MainEpoch epoch = 0;
    TimeUs append_time_us = 0;
    bool changed = false;
  };
  // The batches from the first changed one on, which have not been written yet.
  struct Output {
    std::vector<SharedBytes> batches{};
    std::size_t changed = 0;   // the number of batches up to the last changed one
    std::optional<Gap> gap{};  // follows them, and may still grow
    std::vector<Offset> abort_markers{};
    std::uint64_t bytes = 0, covered_bytes = 0, covered_batches = 0, removed_records = 0;
  };

  Status run_phase();
  Status begin_round();
  Status read(Offset from, Offset to, std::size_t max_bytes, Chunk& chunk);
  Result<AbortedTransactions> aborted_in(Offset from, const Chunk& chunk);
  Status survey();
  Result<bool> survey_batch(const SharedBytes& bytes, const CompactedLog::Extent& extent,
                            const AbortedTransactions& aborted);
  void begin_rewrite();
  Status rewrite();
  Status rewrite_batch(const SharedBytes& bytes, const AbortedTransactions& aborted);
  Status rewrite_records(const SharedBytes& bytes, const batch::Header& header);
  bool keeps(const SharedBytes& bytes, const batch::Header& header, const batch::RecordKey& record);
  void rewrite_marker(const SharedBytes& bytes, const batch::Header& header);
  void empty_batch(const SharedBytes& bytes, const batch::Header& header);
  bool is_remembered(const batch::Header& header) const;
  void note_tombstone(Offset offset);
  void add_gap(const batch::Header& header);
  void close_gap();
  void add_batch(SharedBytes bytes, bool changed);
  Status write();

  CompactedLog& log_;
  const PassPlan plan_;
  const PassOptions options_;
  Phase phase_ = Phase::kBegin;
  std::vector<Range> ranges_;                  // that are left to survey; the last one is next
  Range range_;                                // of this round
  Offset start_ = 0;                           // of the log, as last seen
  Offset next_ = 0;                            // to rewrite
  std::vector<CompactedLog::Extent> extents_;  // that are left to survey
  std::optional<KeyWindow> window_;
  batch::BatchEditor editor_;
  std::vector<KeyHash> hashes_;
  Output output_;
  PassOutcome outcome_;
  PassCounters counters_;
};

}  // namespace andyx::server
