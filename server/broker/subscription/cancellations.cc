#include "server/broker/subscription/cancellations.h"

#include <fmt/format.h>

#include <utility>

#include "protocol/base/try.h"
#include "protocol/base/try_done.h"
#include "protocol/batch/batch_slice.h"
#include "server/broker/loop/across_loops.h"
#include "server/broker/subscription/subscribed_log.h"
#include "server/core/metadata/apply_commands.h"
#include "server/core/metadata/protection.h"

namespace andyx::server {

void Cancellations::restore(std::span<const CursorChange> changes) {
  for (const CursorChange& change : changes) core_.apply(change);
  // After an unclean election, later epochs use the offsets of lost messages again.
  const LocalCopy& messages = partition_.replicated_log(false).copy();
  if (core_.truncate(messages.epochs.end_through(core_.replayed_epoch(), messages.end)))
    partition_.cursor_log().changed(kCancellationsId, nullptr);
}

Status Cancellations::check_request(Offset offset) const {
  constexpr std::uint32_t kMaxRequests = 10'000;
  ANDYX_TRY(check_serving(partition_, 0));
  ANDYX_TRY(check_active(partition_.topic()));
  // A repeated request must learn the outcome of the first, whatever has changed since.
  if (!core_.cancelled().contains(offset)) {
    ANDYX_TRY(check_writable(partition_.loop().image(), partition_.topic()));
    ANDYX_TRY(partition_.cursor_log().may_confirm());
  }
  if (requests_ >= kMaxRequests)
    return fail(ErrorCode::kOverloaded, partition_.describe() + ": too many cancellations wait");
  // With acks main, a producer knows the offset before it is committed.
  if (offset >= partition_.core().committed_offset() && offset < partition_.core().end_offset())
    return fail(ErrorCode::kOverloaded, partition_.describe() + ": the message is not committed");
  return {};
}

void Cancellations::cancel(Offset offset, StatusDone done) {
  ANDYX_TRY_DONE(done, check_request(offset));
  const PartitionCore& log = partition_.core();
  if (offset < log.start_offset() || offset >= log.end_offset() ||
      core_.cancelled().contains(offset))
    return commit(offset, decide(offset, {}), std::move(done));
  ++requests_;
  partition_.reader().peek(
      offset, 1,
      [this, offset, keep = partition_.shared_from_this(),
       respond = std::move(done)](const Result<batch::Runs>& batches) mutable {
        --requests_;
        ANDYX_TRY_DONE(respond, check_request(offset));  // The topic may be read-only by now.
        if (offset < partition_.core().start_offset())
          return commit(offset, decide(offset, {}), std::move(respond));
        ANDYX_TRY_DONE(respond, batches);
        commit(offset, decide(offset, *batches), std::move(respond));
      });
}

// `batches` begins with the one that holds the message, if there is one.
Status Cancellations::decide(Offset offset, const batch::Runs& batches) {
  if (core_.cancelled().contains(offset)) return {};
  const auto missing = [] {
    return fail(ErrorCode::kOffsetOutOfRange, "it does not exist, or has been deleted",
                "Check the partition and the offset.");
  };
  if (batches.empty()) return missing();
  core_.raise_fence(partition_.due_index().removed_to());
  // A delayed message stays on the local disk until it is due.
  if (offset < partition_.location().local_start())
    return fail(ErrorCode::kAlreadyDue, "it is already due");
  const ByteSpan stored = batches.front().span();
  const batch::Header header = *batch::read_header(stored);
  if (header.records() == 0 || offset < header.base_offset) return missing();
  const DueKey message{
      batch::deliver_at_us(stored, static_cast<std::uint32_t>(offset - header.base_offset)),
      offset};
  if (message.at_us <= header.append_time_us)
    return fail(ErrorCode::kAlreadyDue, "it was not delayed");
  partition_.subscriptions().delayed_added({});  // so that the counts include the message
  ANDYX_TRY(
      core_.cancel(message, partition_.loop().node().clock.is_trusted ? net::wall_time_us() : 0));
  partition_.due_index().cancelled(message);
  for (const auto& [id, subscription] : partition_.subscriptions()) {
    if (!subscription->started()) continue;
    subscription->core().delayed_cancelled(message);
    subscription->pump_later();
    partition_.cursor_log().changed(id, nullptr);
  }
  return {};
}

// A rejection waits too, because another main may have cancelled the message in the meantime.
void Cancellations::commit(Offset offset, Status verdict, StatusDone done) {
  if (!verdict) {
    verdict.error().message = fmt::format("{}: cannot cancel the message at offset {}: {}",
                                          partition_.describe(), offset, verdict.error().message);
  }
  ++requests_;
  partition_.cursor_log().changed(
      kCancellationsId,
      [this, outcome = std::move(verdict), respond = std::move(done)](Status durable) mutable {
        --requests_;
        if (durable) return respond(std::move(outcome));
        respond(fail(durable.error().code,
                     partition_.describe() + ": the cancellation could not be committed, so it "
                                             "may or may not take effect",
                     "Repeat the request to learn its outcome."));
      });
}

// The start is recorded too, or a later main could have the messages without their cancellations.
void Cancellations::log_start_advanced() {
  if (core_.log_start_advanced(partition_.core().start_offset()))
    partition_.cursor_log().record_log_start([](const Status&) {});
}

Status Cancellations::mark(Offset from, BatchesRead& read) const {
  constexpr std::size_t kMaxMarks =
      100'000;  // A frame has room for them besides the largest batch.
  batch::Runs marked;
  for (const SharedBytes& stored : read.batches) {
    const Offset base = batch::base_offset_of(stored), first = std::max(from, base);
    const Offset end = batch::end_offset_of(stored);
    const std::uint64_t marks = core_.cancelled().count(first, end);
    const bool fits = read.cancelled.size() + marks <= kMaxMarks;
    if (!fits && !marked.empty()) break;
    for (Offset at = first; marks > 0 && at < (fits ? end : first + kMaxMarks); ++at)
      if (core_.cancelled().contains(at)) read.cancelled.push_back(at);
    if (!fits) {
      const auto part =
          batch::slice_batch(stored.span(), static_cast<std::uint32_t>(first - base), kMaxMarks);
      ANDYX_TRY(part);
      marked.push_back(*part);
      break;
    }
    marked.push_back(stored);
  }
  read.batches = std::move(marked);
  return {};
}

void Cancellations::add_state(std::vector<CursorChange>& out) {
  core_.add_state(partition_.core().epoch(), out);
}

}  // namespace andyx::server
