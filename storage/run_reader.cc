// The part of Database that reads the batches of a run, and finds out which offsets corruption has
// cost.
#include <algorithm>
#include <utility>

#include "protocol/base/try.h"
#include "storage/batch_cursor.h"
#include "storage/batch_loader.h"
#include "storage/database.h"
#include "storage/files/twin_rows.h"
#include "storage/rocksdb_error.h"

namespace andyx::storage {

class Database::RunReader {
 public:
  // Returns whether to continue. It is called whenever batches were added.
  using AfterStep = std::function<bool()>;

  // With `after_step`, it continues beyond `max_bytes`, one batch at a time.
  RunReader(Database& database, LogId log, const Run& run, Offset& next, std::size_t max_bytes,
            batch::RunWriter& out, Damage& damage, ReadPace::Duration* throttled,
            AfterStep after_step = nullptr)
      : database_(database),
        log_(log),
        run_(run),
        from_(next),
        next_(next),
        room_(max_bytes - std::min(max_bytes, out.stored_bytes())),
        continues_earlier_(out.stored_bytes() > 0),
        out_(out),
        damage_(damage),
        throttled_(throttled),
        after_step_(std::move(after_step)) {}

  Status read() {
    for (;;) {
      const auto rows = seek(next_);
      ANDYX_TRY(read_rows(*rows));
      if (is_stopped_) return {};
      const rocksdb::Status status = rows->status();
      if (files::mended(*database_.files_, status)) continue;
      if (status.ok()) return next_ >= run_.end ? Status() : missing(run_.end);
      if (!status.IsCorruption()) return rocksdb_error(status, "read log " + std::to_string(log_));
      // It may have been memory; and the second copy may have been damaged for a moment only.
      if (database_.files_->mend(true, status.ToString()).empty() &&
          !database_.reads(log_, run_, next_))
        return damaged(next_, database_.readable_from(log_, run_, next_), status.ToString());
    }
  }

 private:
  bool is_first() const { return next_ == from_; }
  bool may_begin_below() const { return is_first() && !continues_earlier_; }

  // The key of an extent can be past the end of a run that was shortened.
  IteratorPool::Lease seek(Offset offset) const {
    const std::string first = encode_key({run_.generation, log_, offset});
    auto rows =
        database_.iterator(Family::kLog, first, encode_key({run_.generation, log_, kNoOffset}));
    rows->Seek(first);
    return rows;
  }

  Status read_rows(rocksdb::Iterator& rows) {
    BatchCursor cursor(rows, next_, run_.end);
    while (!is_stopped_ && cursor.next(room_)) {
      std::span<const PlacedBatch> batches = cursor.batches();
      is_stopped_ = !after_step_ && !may_begin_below() && batches.front().place.size > room_;
      if (is_stopped_) break;
      BatchLoader loader(*database_.segments_, log_, cursor.pieces(), out_, throttled_);
      while (!is_stopped_ && !batches.empty()) {
        const std::size_t before = out_.stored_bytes();
        std::size_t added = loader.load(batches, next_, may_begin_below());
        if (added == 0) {
          ANDYX_TRY(read_alone(rows, cursor, batches.front()));
          if (is_stopped_) break;
          added = 1;
        }
        next_ = batches[added - 1].last + 1;
        batches = batches.subspan(added);
        room_ -= std::min(room_, out_.stored_bytes() - before);
        is_stopped_ = after_step_ ? !after_step_() : room_ == 0 || loader.should_yield();
      }
    }
    return {};
  }

  // Adds a batch that the loader has not accepted, or explains what is wrong with it.
  Status read_alone(const rocksdb::Iterator& rows, const BatchCursor& cursor,
                    const PlacedBatch& placed) {
    Segments& segments = *database_.segments_;
    const BatchKey key{run_.generation, log_, placed.last};
    const auto place = placed.place.file == 0 ? std::nullopt : std::optional(placed.place);
    Result<SharedBytes> bytes =
        place ? segments.read(*place) : batch_in_row(rows.value().ToStringView());
    auto header = check_batch(key, place, bytes);
    if (bytes && !header && place) {  // the cache may have missed a direct write
      segments.forget_cached(place->file);
      bytes = segments.read(*place);
      header = check_batch(key, place, bytes);
    }
    if (!bytes && bytes.error().code != ErrorCode::kCorrupt) return std::unexpected(bytes.error());
    if (!header) return damaged(begin_of(cursor, key), placed.last + 1, header.error().message);
    if (header->base_offset > next_ || (header->base_offset < next_ && !is_first()))
      return missing(header->base_offset);
    // A replacement that is being written has merged it with batches that were already read.
    is_stopped_ = header->base_offset < next_ && continues_earlier_;
    if (!is_stopped_) out_.share(*bytes);
    return {};
  }

  // Returns where the batch of a row begins, if its own header cannot tell.
  Offset begin_of(const BatchCursor& cursor, const BatchKey& key) const {
    if (!is_first()) return next_;
    if (const auto base = cursor.first_base_offset()) return std::max(run_.first, *base);
    // The cursor's iterator may have failed in a later block, after which it can miss this row.
    const auto rows = seek(key.last_offset);
    if (rows->Valid()) rows->Prev();
    const auto before = rows->Valid() ? decode_batch_key(rows->key().ToStringView()) : std::nullopt;
    const bool same = before && before->generation == run_.generation && before->log == log_;
    return same ? std::max(run_.first, before->last_offset + 1) : run_.first;
  }

  Status missing(Offset end) { return damaged(next_, end, "their index entries are missing"); }

  Status damaged(Offset first, Offset end, const std::string& what) {
    damage_ = {first, end};
    return fail(ErrorCode::kCorrupt, "log " + std::to_string(log_) + ", offsets " +
                                         std::to_string(first) + " to " + std::to_string(end - 1) +
                                         ", generation " + std::to_string(run_.generation) + ": " +
                                         what);
  }

  Database& database_;
  const LogId log_;
  const Run& run_;
  const Offset from_;
  Offset& next_;
  std::size_t room_;
  const bool continues_earlier_;  // `out_` had batches of another run
  batch::RunWriter& out_;
  Damage& damage_;
  ReadPace::Duration* const throttled_;
  const AfterStep after_step_;
  bool is_stopped_ = false;
};

Status Database::read_run(LogId log, const Run& run, Offset& next, std::size_t max_bytes,
                          batch::RunWriter& out, Damage& damage, ReadPace::Duration* throttled) {
  return RunReader(*this, log, run, next, max_bytes, out, damage, throttled).read();
}

Status Database::visit_run(LogId log, const Run& run, Offset from, std::size_t read_ahead_bytes,
                           const BatchVisit& visit, Damage& damage) {
  batch::RunWriter out(batch::Form::kStored);
  const auto visit_step = [&] {
    const batch::Runs step = out.take();
    return std::ranges::all_of(step, [&](const SharedBytes& stored) {
      return visit({run.generation, log, batch::end_offset_of(stored) - 1}, stored);
    });
  };
  return RunReader(*this, log, run, from, read_ahead_bytes, out, damage, nullptr, visit_step)
      .read();
}

}  // namespace andyx::storage
