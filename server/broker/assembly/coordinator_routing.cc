#include "server/broker/assembly/coordinator_routing.h"

#include <mutex>

#include "server/broker/assembly/routing.h"
#include "server/broker/group/group_coordinator.h"

namespace andyx::server {
namespace {

// `done` is called on any loop.
void write_one_marker(CoreLoop& here, ParticipantId to, const TransactionMarker& marker,
                      StatusDone done) {
  if (to.topic != here.image().group_topic_id) {
    return with_partition(here, to.topic, to.partition,
                          [marker, done = std::move(done)](Result<Partition*> found) mutable {
                            if (!found) return done(std::unexpected(std::move(found.error())));
                            (*found)->transactions().write_marker(marker, std::move(done));
                          });
  }
  with_group_coordinator(here, to.partition, GroupUse::kWrite,
                         [marker, done = std::move(done)](Result<GroupCoordinator*> found) mutable {
                           if (!found) return done(std::unexpected(std::move(found.error())));
                           (*found)->write_marker(marker, std::move(done));
                         });
}

}  // namespace

void with_group_coordinator(CoreLoop& here, std::uint32_t partition, GroupUse use,
                            Done<GroupCoordinator*> ready) {
  const TopicId topic = here.image().group_topic_id;
  if (topic == 0) return ready(fail(ErrorCode::kNotMain, "this node coordinates no groups"));
  with_partition(
      here, topic, partition, [use, ready = std::move(ready)](Result<Partition*> found) mutable {
        if (!found) return ready(std::unexpected(std::move(found.error())));
        Partition& main = **found;
        if (use != GroupUse::kDescribe || !main.serving())
          return broker_of(main.loop()).groups().of(main)->when_ready(use, std::move(ready));
        main.main_proofs().prove(
            main, [&main, use, ready = std::move(ready)](const Status& proved) mutable {
              if (!proved) return ready(std::unexpected(proved.error()));
              broker_of(main.loop()).groups().of(main)->when_ready(use, std::move(ready));
            });
      });
}

void read_group_page(CoreLoop& here, const GroupPageRequest& request, Done<GroupPage> done) {
  with_group_coordinator(here, request.partition, GroupUse::kRead,
                         [query = request.query, after = request.after,
                          done = std::move(done)](Result<GroupCoordinator*> found) mutable {
                           if (!found) return done(std::unexpected(std::move(found.error())));
                           GroupCoordinator& coordinator = **found;
                           coordinator.respond(
                               GroupUse::kRead,
                               coordinator.table().list(query, after, coordinator.topic_paths()),
                               std::move(done));
                         });
}

void call_local_coordinator(CoreLoop& here, const TransactionRequest& request,
                            Done<TransactionGrant> done) {
  const std::uint32_t partition = transaction_partition(request.key, kGroupPartitions);
  with_group_coordinator(
      here, partition, GroupUse::kWrite,
      [copy = request, done = std::move(done)](Result<GroupCoordinator*> found) mutable {
        if (!found) return done(std::unexpected(std::move(found.error())));
        (*found)->transact(std::move(copy), std::move(done));
      });
}

void read_transaction_page(CoreLoop& here, const TransactionPageRequest& request,
                           Done<TransactionPage> done) {
  const std::uint32_t partition = request.partition;
  const GroupUse use = request.latest ? GroupUse::kReadLatest : GroupUse::kRead;
  with_group_coordinator(
      here, partition, use,
      [use, request, done = std::move(done)](Result<GroupCoordinator*> found) mutable {
        if (!found) return done(std::unexpected(std::move(found.error())));
        GroupCoordinator& coordinator = **found;
        coordinator.respond(use, coordinator.transactions().list(request.query, request.after),
                            std::move(done));
      });
}

// Only the last participant wakes the calling loop.
void write_local_markers(CoreLoop& here, const MarkerRequest& request, Done<MarkerResult> done) {
  if (request.participants.empty()) return done(MarkerResult{});
  struct Writes {
    std::mutex mutex;
    std::size_t unfinished = 0;
    MarkerResult result;
    Done<MarkerResult> done;
  };
  const auto writes = std::make_shared<Writes>();
  writes->unfinished = request.participants.size();
  writes->done = std::move(done);
  for (const ParticipantId to : request.participants) {
    write_one_marker(here, to, request.marker, [writes, to](const Status& written) {
      {
        const std::lock_guard lock(writes->mutex);
        if (!written) {
          writes->result.unconfirmed.push_back(to);
          writes->result.reason = written.error().message;
        }
        assert(writes->unfinished > 0);
        if (--writes->unfinished > 0) return;
      }
      writes->done(std::move(writes->result));
    });
  }
}

}  // namespace andyx::server
