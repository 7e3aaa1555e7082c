#include "server/broker/subscription/claims.h"

#include <utility>

#include "server/broker/subscription/subscribed_log.h"

namespace andyx::server {
namespace {

// Reads one batch at a time. The read in flight keeps it alive.
struct ClaimReader : std::enable_shared_from_this<ClaimReader> {
  std::shared_ptr<void> keep;
  SubscribedLog* partition = nullptr;
  SubscriptionId subscription = 0;
  std::shared_ptr<Claims> claims;
  StatusDone done;
  std::size_t next = 0;  // in claims->requested

  void resume(SharedBytes batch) {
    Subscription* const served = partition->subscriptions().find(subscription);
    if (served == nullptr || !partition->serving())
      return done(std::unexpected(partition->not_main()));
    const SubscriptionCore& core = served->core();
    for (; next < claims->requested.size(); ++next) {
      const auto [offset, append_time_us] = claims->requested[next];
      if (offset >= partition->core().stable_offset()) {
        claims->invalid.push_back({offset, offset});
      } else if (core.next_unanswered(offset) != offset ||
                 (append_time_us == 0 && !core.has_queue_keys())) {
        claims->jobs.push_back({.offset = offset});
      } else {
        if (!contains(batch, offset)) batch = partition->reader().cached_native(offset);
        if (!contains(batch, offset)) return read(offset);
        add(claims->requested[next], batch, core.due_cursor());
      }
    }
    claims->requested = {};
    done({});
  }

  static bool contains(const SharedBytes& batch, Offset offset) {
    return !batch.empty() && batch::base_offset_of(batch) <= offset &&
           offset < batch::end_offset_of(batch);
  }

  // Compaction may have removed a job while it was running.
  void add(Claims::Requested claim, const SharedBytes& batch, DueKey due_cursor) const {
    const auto header = batch::read_header(batch.span());
    if (!header || header->records() == 0) return claims->jobs.push_back({.offset = claim.offset});
    if (claim.append_time_us != 0 && claim.append_time_us != header->append_time_us)
      return claims->invalid.push_back({claim.offset, claim.offset});
    const SubscriptionCore::Batch stored{.base_offset = header->base_offset, .bytes = batch.span()};
    // No main has delivered a job that the due index still has to report.
    if ((header->flags & batch::kFlagDeliverAt) != 0) {
      const DueKey row = stored.due_key_of(claim.offset);
      if (row.at_us > header->append_time_us && row > due_cursor)
        return claims->invalid.push_back({claim.offset, claim.offset});
    }
    claims->jobs.push_back({.offset = claim.offset, .key = stored.key_of(claim.offset)});
  }

  void read(Offset offset) {
    partition->reader().fetch(
        offset, 1, [self = shared_from_this(), offset](const Result<batch::Runs>& batches) {
          SharedBytes found;
          if (batches) {
            for (const SharedBytes& batch : *batches)
              if (contains(batch, offset)) found = batch.slice(0, batch.size());
          }
          if (found.empty()) {
            self->claims->unreadable.push_back({offset, offset});
            ++self->next;
          }
          // The read may have ended immediately, and the stack must not grow with the claims.
          self->partition->loop().net_loop().post([self, found] { self->resume(found); });
        });
  }
};

}  // namespace

void read_claims(SubscribedLog& partition, SubscriptionId subscription,
                 std::shared_ptr<Claims> claims, StatusDone done) {
  const auto reader = std::make_shared<ClaimReader>();
  reader->keep = partition.shared_from_this();
  reader->partition = &partition;
  reader->subscription = subscription;
  reader->claims = std::move(claims);
  reader->done = std::move(done);
  reader->resume({});
}

}  // namespace andyx::server
