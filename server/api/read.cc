#include "server/api/read.h"

#include <algorithm>
#include <utility>

#include "protocol/base/try_done.h"
#include "server/api/released_calls.h"
#include "server/broker/assembly/routing.h"
#include "server/broker/calls/ask.h"
#include "server/broker/keys/partition_keys.h"
#include "server/broker/loop/replication_control.h"
#include "server/broker/session/session.h"
#include "server/core/metadata/apply_commands.h"

namespace andyx::server {
namespace {

constexpr std::uint32_t kMaxReadWaitMs = 60'000;

// Makes the session end if it loses its permission before the response.
template <typename Response>
void guard_waiting_read(const Admission& admitted, Done<Response>& done) {
  done = [reads = admitted.session().await_messages(admitted.resource().topic),
          respond = std::move(done)](Result<Response> response) mutable {
    respond(std::move(response));
  };
}

// The partition exists until its reads have ended.
Done<BatchesRead> marking_cancelled(Partition& main, Offset from, Done<BatchesRead> done) {
  return [&main, from, respond = std::move(done)](Result<BatchesRead> found) mutable {
    ANDYX_TRY_DONE(respond, found);
    if (!main.serving()) return respond(std::unexpected(main.not_main()));
    ANDYX_TRY_DONE(respond, main.subscriptions().cancellations().mark(from, *found));
    respond(std::move(found));
  };
}

}  // namespace

void read(Admitted<Action::kRead> admitted, const ReadRequest& request, Done<BatchesRead> done) {
  CoreLoop& here = admitted.loop();
  if (request.max_wait_ms != 0) guard_waiting_read<BatchesRead>(admitted, done);
  const ClientReads::Request wanted{
      .offset = request.offset,
      .max_bytes = std::clamp<std::size_t>(request.max_bytes, 1, limits::kMaxReadBytes),
      .deadline_ms = request.max_wait_ms == 0
                         ? 0
                         : here.net_loop().now_ms() + std::min(request.max_wait_ms, kMaxReadWaitMs),
      .epoch = request.epoch,
      .browsing = request.browsing};
  with_partition(here, admitted.resource().topic, request.partition,
                 [wanted, done = std::move(done)](Result<Partition*> found) mutable {
                   if (!found) return done(std::unexpected(found.error()));
                   Partition& main = **found;
                   if (!main.subscriptions().cancellations().core().cancelled().empty())
                     done = marking_cancelled(main, wanted.offset, std::move(done));
                   if (wanted.offset <= main.core().committed_offset())
                     return main.reader().client_reads().read(wanted, std::move(done));
                   // If another node has become the main, the offset may be valid there.
                   main.main_proofs().prove(
                       main, [&main, wanted, done = std::move(done)](const Status& proved) mutable {
                         if (!proved) return done(std::unexpected(proved.error()));
                         main.reader().client_reads().read(wanted, std::move(done));
                       });
                 });
}

void read_key(Admitted<Action::kKeyRead> admitted, std::uint32_t partition, KeyReadRequest request,
              Done<KeyMessages> done) {
  if (request.key.empty())
    return done(
        fail(ErrorCode::kBadArgument, "the key is empty", "Specify a key of at least one byte."));
  if (request.wait_ms != 0) guard_waiting_read<KeyMessages>(admitted, done);
  with_partition(
      admitted.loop(), admitted.resource().topic, partition,
      [request = std::move(request), done = std::move(done)](Result<Partition*> found) mutable {
        if (!found) return done(std::unexpected(found.error()));
        (*found)->keys().read(std::move(request), std::move(done));
      });
}

namespace {

ProducerId blocking_producer(const Partition& partition) {
  const auto open = partition.core().producers().transactions().open_transactions();
  return open.empty() ? 0 : open.front().transaction.producer_id;
}

void resolve_offset(Partition& main, const protocol::Start& at, Done<FoundOffset> done) {
  if (at.kind() == protocol::StartKind::latest && at.value() == kIncludeHiddenOffsets) {
    if (!main.serving()) return done(std::unexpected(main.not_main()));
    const Offset end = main.core().committed_offset();
    return done(FoundOffset{end, main.core().start_offset(), end});
  }
  auto shared = std::make_shared<Done<FoundOffset>>(std::move(done));
  main.reader().resolve(at.kind(), at.value(), [shared, keep = main.self()](Result<Offset> offset) {
    if (!offset) return (*shared)(std::unexpected(offset.error()));
    keep->reader().client_reads().find_visible_end(
        [shared, keep, offset = *offset, blocking = blocking_producer(*keep)](Offset end) {
          const Offset start = keep->core().start_offset();
          end = std::max(start, end);
          (*shared)(FoundOffset{std::clamp(offset, start, end), start, end, blocking});
        });
  });
}

}  // namespace

void look_up_here(CoreLoop& here, const LookupRequest& request, Done<FoundOffset> done) {
  with_partition(here, request.topic, request.partition,
                 [at = request.at, done = std::move(done)](Result<Partition*> found) mutable {
                   if (!found) return done(std::unexpected(found.error()));
                   Partition& main = **found;
                   // If the other nodes are down, this one is all that is left to read the messages
                   // from.
                   const ReplicationControl* const control = main.loop().node().replication;
                   if (!main.serving() || (control != nullptr && control->are_others_down()))
                     return resolve_offset(main, at, std::move(done));
                   main.main_proofs().prove(
                       main, [&main, at, done = std::move(done)](const Status& proved) mutable {
                         if (!proved) return done(std::unexpected(proved.error()));
                         resolve_offset(main, at, std::move(done));
                       });
                 });
}

void look_up_offset(Admitted<Action::kOffsetLookup> admitted, std::uint32_t partition,
                    const protocol::Start& at, Done<FoundOffset> done) {
  const TopicId topic = admitted.resource().topic;
  CoreLoop& here = admitted.loop();
  if (admitted.session().node_id() != 0)
    return look_up_here(here, {topic, partition, at}, std::move(done));
  look_up_on_main(here, topic, partition, at, std::move(done));
}

void look_up_on_main(CoreLoop& here, TopicId topic, std::uint32_t partition,
                     const protocol::Start& at, Done<FoundOffset> done) {
  ask_main(here, kLookupCall, topic, partition, {topic, partition, at}, std::move(done));
}

}  // namespace andyx::server
