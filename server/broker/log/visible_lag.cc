#include "server/broker/log/visible_lag.h"

#include <algorithm>
#include <utility>

#include "protocol/batch/batch_reader.h"
#include "server/broker/log/partition_log.h"

namespace andyx::server {
namespace {

// Shorter transactions are not reported, because a busy partition always has one open.
constexpr TimeUs kLongTransactionUs = 3'000'000;

constexpr int kMaxHiddenScanReads = 8;
constexpr std::size_t kHiddenScanBytes = limits::kMiB;
// A request for metrics visits all partitions of a loop in one turn. This limit keeps it from
// waiting for a scan of each one. Later requests scan the remaining partitions, once the first ones
// have been scanned completely.
constexpr int kMaxHiddenScansPerLoop = 16;

// Counts the markers of other producers that follow an open transaction, as far as they are cached.
std::uint64_t unstable_markers(PartitionLog& partition, Offset from) {
  from = std::max(from, partition.reader().stable_offset());
  if (from >= partition.core().committed_offset()) return 0;
  const LogRun run =
      partition.reader().cached_stored(from, kHiddenScanBytes, Isolation::kReadUncommitted);
  return static_cast<std::uint64_t>(std::ranges::count_if(
      run.batches,
      [](const SharedBytes& bytes) { return batch::read_header(bytes.span())->is_marker(); }));
}

void scan_hidden(PartitionLog& partition, Offset from, int reads_left,
                 std::move_only_function<void()> done) {
  PartitionReader& reader = partition.reader();
  const Offset start = partition.core().start_offset();
  reader.hidden().drop_below(start);
  const Offset next =
      reader.hidden().next_unscanned(std::max(from, partition.location().local_start()));
  if (reads_left == 0 || next >= reader.stable_offset() || !partition.serving()) return done();
  int& scans = partition.loop_logs().hidden_scans;
  if (scans >= kMaxHiddenScansPerLoop && reader.cached(next) == nullptr) return done();
  ++scans;
  reader.peek(next, kHiddenScanBytes,
              [&partition, &scans, from, reads_left,
               done = std::move(done)](Result<batch::Runs> batches) mutable {
                --scans;
                if (!batches || batches->empty() || !partition.serving()) return done();
                for (const SharedBytes& bytes : *batches) {
                  const batch::Header header = *batch::read_header(bytes.span());
                  partition.reader().hidden().scanned(header.base_offset, header.end_offset(),
                                                      header.records() == 0 && !header.lost());
                }
                scan_hidden(partition, from, reads_left - 1, std::move(done));
              });
}

}  // namespace

void scan_hidden(PartitionLog& partition, Offset from, std::move_only_function<void()> done) {
  scan_hidden(partition, from, kMaxHiddenScanReads, std::move(done));
}

bool may_hide_offsets(PartitionLog& partition, Offset next) {
  return partition.reader().has_transactions() || next + 1 == partition.core().committed_offset();
}

void measure_lag_from(PartitionLog& partition, Offset next, LagFound found) {
  auto report = [&partition, next, found = std::move(found)]() mutable {
    const Offset end = std::max(next, partition.core().committed_offset());
    const std::uint64_t hidden = partition.reader().hidden().count([next](Offset offset) {
      return std::max(offset, next);
    }) + unstable_markers(partition, next);
    found(end - next - std::min(end - next, hidden));
  };
  if (!may_hide_offsets(partition, next) || next >= partition.reader().stable_offset())
    return report();
  scan_hidden(partition, next, kMaxHiddenScanReads, std::move(report));
}

bool is_held_by_transaction(PartitionLog& partition) {
  const auto open = partition.core().producers().transactions().open_transactions();
  return !open.empty() && net::wall_time_us() - open.front().began_us > kLongTransactionUs;
}

}  // namespace andyx::server
