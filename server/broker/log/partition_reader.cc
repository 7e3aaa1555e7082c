#include "server/broker/log/partition_reader.h"

#include <algorithm>
#include <limits>
#include <utility>

#include "frame_generated.h"
#include "protocol/base/try.h"
#include "protocol/batch/batch_reader.h"
#include "server/broker/log/partition_log.h"
#include "server/broker/loop/log_ids.h"
#include "server/broker/memory/memory_governor.h"
#include "server/broker/source/log_source.h"
#include "server/core/batch/gaps_and_markers.h"
#include "server/core/batch/views.h"

namespace andyx::server {
namespace {

constexpr std::uint64_t kReadAgainMs = 1'000;
constexpr std::size_t kShortOfMemoryReadBytes = 128 * limits::kKiB;

batch::Header stored_header(const SharedBytes& stored) {
  return *batch::read_header(stored.span());
}

bool is_transactional_batch(const SharedBytes& stored) {
  return (stored.data()[batch::at::kFlags] & batch::kFlagTransactional) != 0;
}

void hide_aborted(batch::Runs& batches, const AbortedTransactions& aborted) {
  if (aborted.list().empty()) return;
  for (const SharedBytes& stored : std::exchange(batches, {})) {
    if (is_transactional_batch(stored) && aborted.contains(stored_header(stored)))
      batches.push_back(batch::make_gap(stored_header(stored)));
    else
      batches.push_back(stored);
  }
}

Result<batch::Runs> batches_in(Result<LogRun> run) {
  if (!run) return std::unexpected(std::move(run.error()));
  return std::move(run->batches);
}

}  // namespace

Offset PartitionReader::stable_offset() const { return core_.stable_offset(); }

bool PartitionReader::has_transactions() const {
  return met_transaction_ || !core_.producers().transactions().empty() || partition_.is_mirrored();
}

HiddenOffsets& PartitionReader::hidden() {
  const Offset start = core_.start_offset();
  for (const OffsetRange& range : skipped_.below(core_.committed_offset())) {
    if (range.last >= start) hidden_.scanned(std::max(range.first, start), range.last + 1, true);
  }
  return hidden_;
}

std::uint64_t PartitionReader::stored_messages() const {
  return skipped_.others_in(core_.start_offset(), core_.committed_offset());
}

void PartitionReader::committed_moved() {
  watches_.notify();
  client_reads_.stable_offset_moved();
}

void PartitionReader::fail_parked(const Error& reason) {
  watches_.notify();
  read_ahead_.clear();
  hidden_ = {};
  large_batch_ = {};
  client_reads_.close(reason);
}

// ---- Memory ----

LogRun PartitionReader::cached_stored(Offset offset, std::size_t max_bytes, Isolation isolation,
                                      batch::Form form) const {
  if (isolation == Isolation::kReadUncommitted)
    return {.batches = cache_.run(offset, core_.committed_offset(), max_bytes, form)};
  LogRun run{.batches = cache_.run(offset, core_.stable_offset(), max_bytes, form)};
  if (!run.batches.has(batch::Trait::kTransactional)) return run;
  const auto aborted = partition_.aborts().cached(offset, run.batches.end_offset());
  if (!aborted) return {};
  run.aborted = aborted->list();
  return run;
}

std::optional<bool> PartitionReader::is_aborted(const SharedBytes& stored) {
  if (!is_transactional_batch(stored)) return false;
  met_transaction_ = true;
  const batch::Header header = stored_header(stored);
  if (header.end_offset() > core_.stable_offset()) return std::nullopt;
  if (header.is_marker()) return false;
  const auto aborted = partition_.aborts().cached(header.base_offset, header.end_offset());
  return aborted ? std::optional(aborted->contains(header)) : std::nullopt;
}

SharedBytes PartitionReader::cached_visible(Offset offset) {
  const CachedBatch* const found = cached(offset);
  const std::optional<bool> aborted = found == nullptr ? std::nullopt : is_aborted(found->bytes);
  if (!aborted) return {};
  return *aborted ? batch::make_gap(stored_header(found->bytes)) : found->bytes;
}

// Leading gaps do not end the run, so a caller that skips them does not need a second call.
batch::Runs PartitionReader::cached_native_run(Offset offset, std::size_t max_bytes) {
  batch::Runs pieces;
  std::size_t bytes = 0;
  for (const Offset stable = core_.stable_offset(); offset < stable;) {
    SharedBytes piece = cached_native(offset);
    if (piece.empty()) break;
    const bool is_gap = !is_native_batch(piece);
    if (!is_gap && bytes > 0 && bytes + piece.size() > max_bytes) break;
    if (!is_gap) bytes += piece.size();
    offset = stored_header(piece).end_offset();
    pieces.push_back(piece);
  }
  return pieces;
}

bool PartitionReader::is_only_on_disk(Offset offset, LogView view) const {
  const Offset end = includes_unstable(view) ? core_.committed_offset() : core_.stable_offset();
  return offset >= core_.start_offset() && offset < end && cached(offset) == nullptr &&
         (partition_.serving() || partition_.serves_as_follower());
}

// ---- For subscriptions ----

const CachedBatch* PartitionReader::cached(Offset offset) const {
  const CachedBatch* found = cache_.find(offset);
  return found != nullptr && found->end_offset <= core_.committed_offset() ? found : nullptr;
}

void PartitionReader::fetch(Offset offset, std::size_t max_bytes, Fetched fetched, LogView view) {
  RunRead go_on = [this, offset, max_bytes, view,
                   fetched = std::move(fetched)](Result<LogRun> read) mutable {
    const Offset start = core_.start_offset();
    if (!read && read.error().code == ErrorCode::kOffsetOutOfRange && offset < start) {
      return fetch(start, max_bytes, std::move(fetched), view);
    }
    if (!read && read.error().go_on_at > offset && partition_.serving())
      return read_again(offset, max_bytes, std::move(fetched), view);
    fetched(batches_in(std::move(read)));
  };
  if (is_only_on_disk(offset, view))
    return read_ahead_.read(offset, max_bytes, view, {}, std::move(go_on));
  if (view == LogView::kNative) return read_native(offset, max_bytes, std::move(go_on));
  read_log(offset, max_bytes, view, std::move(go_on));
}

// They pass nothing that another copy may have.
void PartitionReader::read_again(Offset offset, std::size_t max_bytes, Fetched fetched,
                                 LogView view) {
  ++healing_waits_;
  partition_.repairs().wait(data_log(partition_.id()), offset,
                            loop_.net_loop().now_ms() + kReadAgainMs,
                            [this, keep = partition_.shared_from_this(), offset, max_bytes, view,
                             fetched = std::move(fetched)]() mutable {
                              --healing_waits_;
                              fetch(offset, max_bytes, std::move(fetched), view);
                            });
}

// ---- Conversions for native readers ----

// A transactional batch gets its view only when its outcome is known.
SharedBytes PartitionReader::view_of(const CachedBatch& cached, Offset offset) {
  const std::optional<bool> aborted = cached.view.empty() ? is_aborted(cached.bytes) : false;
  if (!aborted) return {};
  return views_.find(cached, offset, *aborted, loop_.net_loop().now_ms());
}

// Reads like read_log() with LogView::kNative, but shares the conversion of a cached batch.
void PartitionReader::read_native(Offset offset, std::size_t max_bytes, RunRead done) {
  const CachedBatch* const found = cached(offset);
  if (found == nullptr || is_native_batch(found->bytes) ||
      stored_header(found->bytes).body_bytes > NativeViews::kMaxCachedBodyBytes) {
    return read_log(offset, max_bytes, LogView::kNative, std::move(done));
  }
  if (!found->view.empty())
    return post_result({.batches = batch::Runs(found->view)}, std::move(done));
  const auto running = converting_.find(found->base_offset);
  if (running == converting_.end()) return convert_cached(*found, std::move(done));
  running->second.emplace_back([this, offset, max_bytes, done = std::move(done)]() mutable {
    read_native(offset, max_bytes, std::move(done));
  });
}

void PartitionReader::convert_cached(const CachedBatch& cached, RunRead done) {
  converting_.try_emplace(cached.base_offset);
  auto converted = [this, stored = cached.bytes, base_offset = cached.base_offset,
                    done = std::move(done)](Result<LogRun> view) mutable {
    if (view && !view->batches.empty()) cache_.set_view(stored, base_offset, view->batches.split());
    auto waiting = converting_.extract(base_offset);
    done(std::move(view));
    for (auto& retry : waiting.mapped()) retry();
  };
  // The log may start inside the batch.
  read_log(std::max(cached.base_offset, core_.start_offset()),
           stored_header(cached.bytes).body_bytes, LogView::kNative, std::move(converted),
           cached.bytes);
}

// ---- The log ----

void PartitionReader::read_stored(Offset offset, std::size_t max_bytes, Isolation isolation,
                                  const ReadAheadOptions& options, RunRead done) {
  read_stored_until(offset, max_bytes, stored_view(isolation), options,
                    loop_.net_loop().now_ms() + kReadHealsWithinMs, std::move(done));
}

void PartitionReader::read_together(std::span<const ShortRead> reads, Isolation isolation,
                                    std::move_only_function<void(std::vector<LogRun>)> done) {
  struct Part {
    PartitionReader* reader;
    LogRead read;
  };
  CoreLoop& loop = reads.front().reader->loop_;
  std::vector<Part> parts;
  parts.reserve(reads.size());
  std::size_t wanted_bytes = 0;
  for (const auto& [reader, offset, max_bytes] : reads) {
    parts.push_back({reader, reader->prepare(offset, max_bytes, stored_view(isolation), nullptr)});
    parts.back().read.source = reader->partition_.location().source();
    wanted_bytes += max_bytes;
  }
  ++loop.counters().read_tasks;
  ReadPool::Job job = [&loop, wanted_bytes, parts = std::move(parts),
                       done = std::move(done)]() mutable {
    MemoryGate& gate = loop.node().governor->gate(Share::kSend);
    MemoryCharge memory = gate.charge(0);
    std::vector<LogRun> runs(parts.size());
    for (std::size_t i = 0; i < parts.size(); ++i) {
      if (memory.bytes() > 2 * wanted_bytes || !gate.is_open(parts[i].read.max_bytes)) break;
      if (auto run = parts[i].reader->read_run(parts[i].read)) runs[i] = std::move(*run);
      memory.resize(memory.bytes() + runs[i].batches.stored_bytes());
    }
    loop.net_loop().post([&loop, parts = std::move(parts), runs = std::move(runs),
                          memory = std::move(memory), done = std::move(done)]() mutable {
      for (std::size_t i = 0; i < parts.size(); ++i)
        parts[i].reader->finish_run(parts[i].read, runs[i]);
      memory.resize(0);  // the new owner charges the batches
      done(std::move(runs));
      loop.node().governor->memory_freed(loop);
    });
  };
  loop.read_off_loop(wanted_bytes, std::move(job));
}

std::size_t PartitionReader::estimate_uncached_bytes(Offset offset, Offset end) const {
  if (const Offset first = cache_.first_offset(); offset < first) end = std::min(end, first);
  const auto state = loop_.node().shard->log_state(data_log(partition_.id()));
  if (!state || state->end_offset <= state->start_offset) return 0;
  // The skipped offsets of a gap take as much room as one small message.
  const auto weight = [this](Offset from, Offset to) {
    const std::uint64_t others = skipped_.others_in(from, to);
    return static_cast<double>(others) +
           (static_cast<double>(to - from - others) / batch::kMaxGapOffsets);
  };
  const double share = weight(offset, end) / weight(state->start_offset, state->end_offset);
  return static_cast<std::size_t>(std::min(share, 1.0) * static_cast<double>(state->bytes));
}

void PartitionReader::read_stored_until(Offset offset, std::size_t max_bytes, LogView view,
                                        const ReadAheadOptions& options,
                                        std::uint64_t heal_until_ms, RunRead done) {
  read_ahead_.read(offset, max_bytes, view, options,
                   [this, offset, max_bytes, view, options, heal_until_ms,
                    done = std::move(done)](Result<LogRun> read) mutable {
                     if (read || read.error().go_on_at <= offset || !partition_.serving() ||
                         loop_.net_loop().now_ms() >= heal_until_ms)
                       return done(std::move(read));
                     partition_.repairs().wait(
                         data_log(partition_.id()), offset, heal_until_ms,
                         [this, keep = partition_.shared_from_this(), offset, max_bytes, view,
                          options, heal_until_ms, done = std::move(done)]() mutable {
                           read_stored_until(offset, max_bytes, view, options, heal_until_ms,
                                             std::move(done));
                         });
                   });
}

void PartitionReader::read_log(Offset offset, std::size_t max_bytes, LogView view, RunRead done,
                               SharedBytes cached) {
  if (cached.empty() && tiered_.holds(offset))
    return tiered_.read({offset, max_bytes, view}, partition_.shared_from_this(), std::move(done));
  LogRead read = prepare(offset, max_bytes, view, std::move(done));
  read.cached = std::move(cached);
  submit(std::move(read));
}

PartitionReader::LogRead PartitionReader::prepare(Offset offset, std::size_t max_bytes,
                                                  LogView view, RunRead done) const {
  return {.keep = partition_.shared_from_this(),
          .offset = offset,
          .max_bytes = max_bytes,
          .view = view,
          .done = std::move(done),
          .stable = core_.stable_offset(),
          .expansion = view == LogView::kNative ? expansion_ : 1};
}

void PartitionReader::post_result(LogRun run, RunRead done) {
  loop_.net_loop().post([keep = partition_.shared_from_this(), run = std::move(run),
                         done = std::move(done)]() mutable { done(std::move(run)); });
}

void PartitionReader::submit(LogRead read) {
  read.source = partition_.location().source();
  ReadPool* const pool = partition_.location().pool_for(read.offset);
  ++loop_.counters().read_tasks;
  const std::size_t disk_bytes = read.cached.empty() ? read.max_bytes : 0;
  ReadPool::Job job = [this, read = std::move(read)]() mutable { read_in_pool(std::move(read)); };
  if (pool != nullptr) return loop_.off_loop(std::move(job), pool);
  loop_.read_off_loop(disk_bytes, std::move(job));
}

// The size of a read is known only afterwards. Checking for memory here, and not when the read is
// queued, lets the node exceed its share by at most one read for each thread of the pool.
void PartitionReader::read_in_pool(LogRead read) {
  MemoryGovernor& governor = *loop_.node().governor;
  MemoryGate& gate = governor.gate(Share::kSend);
  if (governor.limits_read_ahead())
    read.max_bytes = std::min(read.max_bytes, kShortOfMemoryReadBytes);
  const std::size_t bytes = read.max_bytes;
  // A read that has had its turn waits again only if those before it were larger than expected.
  const bool may_read = read.room ? gate.has_room(0, gate.limit_bytes() / 4) : gate.is_open(bytes);
  if (!may_read) {
    read.room.reset();
    return gate.wait(bytes, net::monotonic_ns() / 1'000'000,
                     [this, read = std::move(read)](MemoryCharge room) mutable {
                       read.room = std::move(room);
                       loop_.net_loop().post(
                           [this, read = std::move(read)]() mutable { submit(std::move(read)); });
                     });
  }
  Result<LogRun> run = read_run(read);
  if (!run) run.error().message = partition_.describe() + ": " + run.error().message;
  read.room = gate.charge(run ? run->batches.stored_bytes() : 0);
  loop_.net_loop().post([this, read = std::move(read), run = std::move(run)]() mutable {
    if (!run && run.error().code == ErrorCode::kOverloaded &&
        !read.source->remote().holds(read.offset)) {
      read.room.reset();
      return partition_.disks().retry_read(
          [this, again = std::move(read)]() mutable { submit(std::move(again)); });
    }
    // The batches may have left the disk since the read was submitted.
    if (!run && !read.source->remote().holds(read.offset) &&
        partition_.location().source().remote().holds(read.offset))
      return submit(std::move(read));
    if (run) finish_run(read, *run);
    read.room.reset();  // the new owner charges the batches
    read.done(std::move(run));
    loop_.node().governor->memory_freed(loop_);
  });
}

// Runs on the loop, with the result of read_run().
void PartitionReader::finish_run(const LogRead& read, LogRun& run) {
  // Storage returns what is durable, which may be ahead of what this loop knows to be committed.
  run.batches.drop_from(core_.committed_offset());
  if (read.view == LogView::kNative) expansion_ = read.expansion;
  met_transaction_ = met_transaction_ || read.met_transaction;
}

// Runs on the read pool.
Result<LogRun> PartitionReader::read_run(LogRead& read) const {
  storage::StorageShard& shard = *loop_.node().shard;
  // Without the division, most of a well compressed read would be dropped and read again.
  const std::size_t stored_bytes = std::max<std::size_t>(read.max_bytes / read.expansion, 1);
  const bool may_pack = read.view == LogView::kFetched || read.view == LogView::kStable;
  const batch::Form form = may_pack ? batch::Form::kPacked : batch::Form::kStored;
  auto batches = !read.cached.empty() ? batch::Runs(read.cached)
                 : read.view == LogView::kReplicated
                     ? read.source->read(read.offset, stored_bytes)
                     : read.source->read_for_consumer(read.offset, stored_bytes, form);
  if (!batches) return std::unexpected(std::move(batches.error()));
  LogRun run{.batches = std::move(*batches)};
  if (includes_unstable(read.view)) return run;

  run.batches.drop_from(read.stable);
  read.met_transaction = run.batches.has(batch::Trait::kTransactional);
  if (read.met_transaction) {
    const RemoteLog& remote = read.source->remote();
    const Offset end = run.batches.end_offset();
    const auto aborted = remote.holds(read.offset)
                             ? remote.aborted(read.offset, end)
                             : read_aborted_transactions(shard, partition_.id(), read.offset, end);
    if (!aborted) return std::unexpected(aborted.error());
    if (read.view == LogView::kStable)
      run.aborted = aborted->list();
    else
      hide_aborted(run.batches, *aborted);
  }
  if (read.view != LogView::kNative) return run;

  // The view of a cached batch is kept, so it must be complete.
  const bool whole = !read.cached.empty();
  auto native = to_native_run(std::move(run.batches), whole ? 0 : read.offset,
                              whole ? std::numeric_limits<std::size_t>::max() : read.max_bytes);
  if (!native) return std::unexpected(std::move(native.error()));
  read.expansion = native->expansion;
  return LogRun{.batches = std::move(native->batches)};
}

// ---- Positions ----

void PartitionReader::resolve(protocol::StartKind kind, std::int64_t value,
                              std::function<void(Result<Offset>)> found) {
  if (!partition_.serving()) return found(std::unexpected(partition_.not_main()));
  auto clamp = [this](Offset offset) {
    return std::clamp(offset, core_.start_offset(), core_.stable_offset());
  };
  switch (kind) {
    case protocol::StartKind::earliest:
      return found(core_.start_offset());
    case protocol::StartKind::latest:
      return found(core_.stable_offset());
    case protocol::StartKind::offset:
      return found(clamp(static_cast<Offset>(std::max<std::int64_t>(value, 0))));
    case protocol::StartKind::time:
      break;
  }
  if (core_.end_offset() == 0) return found(Offset{0});
  partition_.location().query<Offset>(
      false, [value](const LogSource& log) { return log.find_time(value); },
      [found = std::move(found), clamp](const Result<Offset>& offset) {
        found(offset ? Result<Offset>(clamp(*offset)) : offset);
      });
}

void PartitionReader::peek(Offset offset, std::size_t max_bytes, Fetched fetched) {
  if (const RemoteLog remote = partition_.location().source().remote(); remote.holds(offset)) {
    return partition_.location().query<batch::Runs>(
        false,
        [remote, offset](const LogSource&) -> Result<batch::Runs> {
          const auto placeholder = remote.placeholder(offset);
          ANDYX_TRY(placeholder);
          return batch::Runs(*placeholder);
        },
        std::move(fetched));
  }
  const bool is_stable = offset < core_.stable_offset();
  LogRun run = cached_stored(offset, max_bytes,
                             is_stable ? Isolation::kReadCommitted : Isolation::kReadUncommitted);
  if (!run.batches.empty()) {
    met_transaction_ = met_transaction_ || run.batches.has(batch::Trait::kTransactional);
    hide_aborted(run.batches, AbortedTransactions(std::move(run.aborted)));
    return fetched(std::move(run.batches));
  }
  read_log(offset, max_bytes, is_stable ? LogView::kVisible : LogView::kCommitted,
           [fetched = std::move(fetched)](Result<LogRun> read) mutable {
             fetched(batches_in(std::move(read)));
           });
}

void PartitionReader::bytes_from(Offset offset, std::function<void(Result<std::uint64_t>)> found) {
  loop_.off_loop([this, keep = partition_.shared_from_this(),
                  source = partition_.location().source(), offset,
                  found = std::move(found)]() mutable {
    auto bytes = source.bytes_from(offset);
    loop_.net_loop().post([keep = std::move(keep), bytes = std::move(bytes),
                           found = std::move(found)] { found(bytes); });
  });
}

}  // namespace andyx::server
