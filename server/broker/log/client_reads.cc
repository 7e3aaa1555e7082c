#include "server/broker/log/client_reads.h"

#include <fmt/format.h>

#include <algorithm>
#include <iterator>
#include <utility>

#include "protocol/batch/batch_reader.h"
#include "server/broker/log/partition_log.h"
#include "server/broker/loop/log_ids.h"

namespace andyx::server {
namespace {

constexpr std::size_t kEndSearchBytes = limits::kMiB;

}  // namespace

// ---- Reading ----

void ClientReads::read(const Request& request, Done<BatchesRead> done) {
  if (!partition_.serving()) return done(std::unexpected(partition_.not_main()));
  const PartitionCore& core = partition_.core();
  if (request.epoch != 0 && request.epoch != core.epoch()) {
    return done(std::unexpected(
        Error{ErrorCode::kNotMain,
              fmt::format("{}: the main epoch is {}, but the request is for epoch {}",
                          partition_.describe(), core.epoch(), request.epoch),
              loop_.node().config.node_id}));
  }
  // A client has missed nothing if retention has deleted only the marker at which it waits.
  if (skip_empty(request.offset) < core.start_offset() ||
      request.offset > core.committed_offset()) {
    return done(fail(ErrorCode::kOffsetOutOfRange,
                     fmt::format("{}: offset {} is out of range; the partition starts at offset {} "
                                 "and ends at offset {}",
                                 partition_.describe(), request.offset, core.start_offset(),
                                 core.committed_offset())));
  }
  proceed({.request = request, .done = std::move(done), .next = request.offset});
}

void ClientReads::proceed(Reading reading) {
  if (!partition_.serving()) return reading.done(std::unexpected(partition_.not_main()));
  reading.next = skip_empty(reading.next);
  if (reading.next >= reader_.stable_offset()) return wait_for_messages(std::move(reading));
  if (reading.heal_until_ms == 0)
    reading.heal_until_ms = loop_.net_loop().now_ms() + PartitionReader::kReadHealsWithinMs;
  const Offset next = reading.next;
  const Request request = reading.request;
  auto pieces = reader_.cached_native_run(next, request.max_bytes);
  LoopCounters& counters = loop_.counters();
  ++(pieces.empty() ? counters.stored_reads : counters.cached_reads);
  if (!pieces.empty()) return respond(std::move(reading), pieces);
  RunRead read = [this, reading = std::move(reading)](Result<LogRun> run) mutable {
    if (!run) return read_failed(std::move(reading), std::move(run.error()));
    if (run->batches.empty()) return give({}, reader_.stable_offset(), std::move(reading.done));
    respond(std::move(reading), run->batches);
  };
  if (!reader_.is_only_on_disk(next, LogView::kNative))
    return reader_.read_native(next, request.max_bytes, std::move(read));
  reader_.read_ahead().read(next, request.max_bytes, LogView::kNative, {}, std::move(read));
}

void ClientReads::wait_for_messages(Reading reading) {
  if (reading.request.deadline_ms <= loop_.net_loop().now_ms())
    return give({}, reading.request.offset, std::move(reading.done));
  if (Status reachable = partition_.check_not_isolated(); !reachable)
    return reading.done(std::unexpected(std::move(reachable.error())));
  if (parked_.size() >= limits::kMaxParkedReadsPerPartition) {
    return reading.done(
        fail(ErrorCode::kOverloaded,
             partition_.describe() + ": too many read requests are waiting for new messages",
             "Retry after a pause, or use a subscription instead of polling."));
  }
  reading.heal_until_ms = 0;
  parked_.push_back(std::move(reading));
  partition_.loop_logs().parked.insert(partition_.id());
}

void ClientReads::read_failed(Reading reading, Error error) {
  if (error.go_on_at > reading.next && loop_.net_loop().now_ms() < reading.heal_until_ms) {
    const Offset next = reading.next;
    const std::uint64_t until_ms = reading.heal_until_ms;
    return partition_.repairs().wait(
        data_log(partition_.id()), next, until_ms,
        [this, keep = partition_.shared_from_this(), reading = std::move(reading)]() mutable {
          proceed(std::move(reading));
        });
  }
  error.go_on_at = std::min(error.go_on_at, reader_.stable_offset());
  reading.done(std::unexpected(std::move(error)));
}

// The response ends before a lost batch, and is an error if it would begin with one.
void ClientReads::respond(Reading reading, const batch::Runs& pieces) {
  const Request& request = reading.request;
  batch::Runs batches;
  std::size_t bytes = 0;
  Offset next = reading.next, messages_end = 0, lost_from = kNoOffset;
  for (const SharedBytes& piece : pieces) {
    const batch::Header header = *batch::read_header(piece.span());
    if (header.end_offset() <= next) continue;
    if (header.lost() && batches.empty()) {
      lost_from = std::min(lost_from, next);
    } else if (header.lost() || lost_from != kNoOffset) {
      break;
    } else if (!header.is_gap()) {
      if (!batches.empty() && bytes + piece.size() > request.max_bytes) break;
      bytes += piece.size();
      messages_end = header.end_offset();
      batches.push_back(piece);
    }
    next = header.end_offset();
  }
  if (lost_from != kNoOffset) return reading.done(std::unexpected(lost_error(lost_from, next)));
  if (batches.empty()) {
    note_empty(request.offset, next);
    reading.next = next;
    return proceed(std::move(reading));
  }
  const Offset stable = reader_.stable_offset();
  if (next >= stable) note_empty(messages_end, next);
  if (!request.browsing) count_sent(batches);
  give(std::move(batches), next >= stable ? messages_end : stable, std::move(reading.done));
}

Error ClientReads::lost_error(Offset from, Offset to) const {
  return {
      .code = ErrorCode::kCorrupt,
      .message = fmt::format("{}: the messages from offset {} to {} are lost: they were corrupt "
                             "on disk, and no other replica had them",
                             partition_.describe(), from, to - 1),
      .go_on_at = to,
      .specific_remedy = fmt::format("Continue reading at offset {}.", to)};
}

void ClientReads::count_sent(const batch::Runs& batches) {
  const TrafficCounts sent{.messages_out = batches.records(), .bytes_out = batches.stored_bytes()};
  traffic_.add_out(sent.bytes_out);
  loop_.topic_counters().of(partition_.topic_id()).traffic += sent;
}

void ClientReads::give(batch::Runs batches, Offset end, Done<BatchesRead> done) {
  done(BatchesRead{partition_.core().start_offset(), std::min(end, reader_.stable_offset()),
                   partition_.core().epoch(), std::move(batches)});
}

// ---- Long polls ----

// Removes and returns the parked reads for which `over` returns true.
template <typename Over>
std::vector<ClientReads::Reading> ClientReads::take_parked(Over over) {
  const auto first = std::partition(parked_.begin(), parked_.end(),
                                    [&](const Reading& parked) { return !over(parked); });
  std::vector<Reading> taken(std::make_move_iterator(first),
                             std::make_move_iterator(parked_.end()));
  parked_.erase(first, parked_.end());
  return taken;
}

void ClientReads::expire(std::uint64_t now_ms) {
  for (Reading& parked :
       take_parked([now_ms](const Reading& one) { return one.request.deadline_ms <= now_ms; }))
    give({}, parked.request.offset, std::move(parked.done));
  if (!parked_.empty()) partition_.loop_logs().parked.insert(partition_.id());
}

void ClientReads::stable_offset_moved() {
  if (parked_.empty()) return;
  const Offset stable = reader_.stable_offset();
  for (Reading& parked : take_parked([stable](const Reading& one) { return one.next < stable; }))
    proceed(std::move(parked));
}

void ClientReads::close(const Error& reason) {
  empty_from_ = empty_to_ = 0;
  for (Reading& parked : std::exchange(parked_, {})) parked.done(std::unexpected(reason));
}

// ---- The end of the messages ----

void ClientReads::find_visible_end(std::move_only_function<void(Offset)> found) {
  const Offset stable = reader_.stable_offset();
  const CachedBatch* const last = stable == 0 ? nullptr : reader_.cached(stable - 1);
  if (last != nullptr) {
    const batch::Header header = *batch::read_header(last->bytes.span());
    if (!header.is_transactional() && !header.is_gap()) return found(stable);
  }
  search_end(
      {.found = std::move(found), .stable = stable, .from = stable, .next = stable, .to = stable});
}

void ClientReads::search_end(EndSearch search) {
  if (!partition_.serving()) return search.found(search.stable);
  const Offset start = partition_.core().start_offset();
  search.next = std::max(search.next, start);
  if (search.next >= search.to) {
    search.to = search.from;
    if (empty_from_ < search.to && search.to <= empty_to_) search.to = empty_from_;
    if (search.visible_end != 0 || search.to <= start) {
      const Offset end = std::max(search.visible_end, start);
      note_empty(end, search.stable);
      return search.found(end);
    }
    if (reader_.tiered().holds(search.to - 1) && !std::exchange(search.has_used_index, true))
      return search_index(std::move(search));
    const Offset step = std::max<Offset>(search.stable - search.to, 1);
    search.from = search.next = search.to - std::min(step, search.to - start);
  }
  const Offset next = search.next;
  reader_.read_native(next, search.to - next == 1 ? 1 : kEndSearchBytes,
                      [this, search = std::move(search)](Result<LogRun> run) mutable {
                        // A client that reads these offsets gets the error, which includes the
                        // offset at which to continue.
                        if (!run || run->batches.empty()) return search.found(search.to);
                        note_pieces(search, run->batches);
                        search_end(std::move(search));
                      });
}

// A client looks up the ends of all partitions first, so a block that was downloaded for this would
// leave the cache before the client reads it.
void ClientReads::search_index(EndSearch search) {
  const Offset to = search.from = search.next = search.to;
  reader_.tiered().find_messages_end(
      to, [this, resumed = std::move(search)](const Result<Offset>& end) mutable {
        if (!end) return resumed.found(resumed.to);
        resumed.visible_end = *end;
        search_end(std::move(resumed));
      });
}

void ClientReads::note_pieces(EndSearch& search, const batch::Runs& pieces) {
  for (const SharedBytes& piece : pieces) {
    const batch::Header header = *batch::read_header(piece.span());
    if (header.base_offset >= search.to) break;
    if (header.is_gap())
      search.from = std::min(search.from, header.base_offset);
    else
      search.visible_end = header.end_offset();
    search.next = header.end_offset();
  }
}

// ---- Offsets without messages ----

Offset ClientReads::skip_empty(Offset offset) const {
  return empty_from_ <= offset && offset < empty_to_ ? empty_to_ : offset;
}

void ClientReads::note_empty(Offset from, Offset to) {
  if (from >= to || to < empty_from_ || !partition_.serving()) return;
  empty_from_ = from <= empty_to_ && empty_from_ < empty_to_ ? std::min(from, empty_from_) : from;
  empty_to_ = std::max(to, empty_to_);
}

}  // namespace andyx::server
