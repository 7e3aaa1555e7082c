#include "storage/paced_table.h"

#include <algorithm>
#include <chrono>
#include <thread>
#include <utility>

namespace andyx::storage {
namespace {

constexpr std::size_t kTablePieceBytes = 256 << 10;
constexpr std::uint64_t kTableCopies = 2;  // it is mirrored
constexpr double kMinTableShare = 0.25;
// RocksDB's thread cannot be woken, and it also serves the other databases of the process.
constexpr std::chrono::microseconds kMaxTablePause{20'000};

}  // namespace

PacedTable::PacedTable(std::unique_ptr<rocksdb::FSWritableFile> file,
                       std::shared_ptr<const TablePace> pace)
    : FSWritableFileOwnerWrapper(std::move(file)), pace_(std::move(pace)), job_(*pace_->budget) {}

rocksdb::IOStatus PacedTable::Append(const rocksdb::Slice& data, const rocksdb::IOOptions& options,
                                     rocksdb::IODebugContext* debug) {
  if (pace_->unpaced_thread == std::this_thread::get_id())
    return target()->Append(data, options, debug);
  for (rocksdb::Slice rest = data; !rest.empty();) {
    const rocksdb::Slice piece(rest.data(), std::min(rest.size(), kTablePieceBytes));
    rest.remove_prefix(piece.size());
    if (auto appended = target()->Append(piece, options, debug); !appended.ok()) return appended;
    end_ += piece.size();
    if (end_ - begun_end_ < kTablePieceBytes) continue;
    const std::uint64_t from = std::exchange(begun_end_, end_);
    const auto pause =
        job_.end_step(pace_->is_urgent ? 1 : kMinTableShare, kTableCopies * (end_ - from));
    if (pause.count() == 0) continue;
    if (auto begun = target()->RangeSync(from, end_ - from, options, debug); !begun.ok())
      return begun;
    std::this_thread::sleep_for(std::min(pause, kMaxTablePause));
    job_.resume();
  }
  return {};
}

rocksdb::IOStatus PacedTable::Append(const rocksdb::Slice& data, const rocksdb::IOOptions& options,
                                     const rocksdb::DataVerificationInfo& /*verification*/,
                                     rocksdb::IODebugContext* debug) {
  return Append(data, options, debug);
}

}  // namespace andyx::storage
