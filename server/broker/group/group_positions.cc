#include "server/broker/group/group_positions.h"

#include <utility>

#include "server/broker/core_loop.h"
#include "server/broker/group/group_listing.h"
#include "server/broker/memory/memory_governor.h"

namespace andyx::server {
namespace {

constexpr std::uint64_t kRecentMs = 1'000;
constexpr std::uint64_t kRefreshAfterMs = 3'000;
constexpr std::uint64_t kKnownMs = 6'000;

}  // namespace

KnownGroups GroupPositions::not_older_than(CoreLoop& here, std::uint64_t max_age_ms) {
  static const KnownGroups none = std::make_shared<GroupsByTopic>();
  if (!here.image().group_topic()) return none;
  const std::scoped_lock lock(mutex_);
  return known_ && (net::boottime_ns() - known_->queried_ns) / 1'000'000 <= max_age_ms ? known_
                                                                                       : nullptr;
}

void GroupPositions::recent(CoreLoop& here, Done<KnownGroups> done) {
  if (KnownGroups known = not_older_than(here, kRecentMs)) return done(std::move(known));
  await(here, false, std::move(done));
}

void GroupPositions::latest(CoreLoop& here, Done<KnownGroups> done) {
  if (!here.image().group_topic()) return recent(here, std::move(done));
  await(here, true, std::move(done));
}

void GroupPositions::await(CoreLoop& here, bool needs_latest, Done<KnownGroups> done) {
  std::unique_lock lock(mutex_);
  if (const auto running = update_.lock())
    return (needs_latest ? running->later : running->waiters).push_back({&here, std::move(done)});
  const auto update = std::make_shared<Update>();
  update->waiters.push_back({&here, std::move(done)});
  update_ = update;
  lock.unlock();
  start(here, update);
}

void GroupPositions::start(CoreLoop& here, const std::shared_ptr<Update>& update) {
  const auto apply = [this, &here](std::uint32_t partition, const GroupPage& page) {
    index_.apply(here.image(), partition, page);
    cursors_[partition] = page.cursor.value_or(GroupCursor{});
  };
  read_group_changes(here, cursors_, apply,
                     [this, &here, update, queried_ns = net::boottime_ns()](const Status& read) {
                       auto groups = std::make_shared<GroupsByTopic>(index_.publish());
                       groups->queried_ns = queried_ns;
                       if (memory_.bytes() == 0) memory_ = here.node().governor->charge_groups();
                       memory_.resize(index_.bytes());
                       finish(here, update,
                              read ? Result<KnownGroups>(groups) : std::unexpected(read.error()));
                     });
}

void GroupPositions::finish(CoreLoop& here, const std::shared_ptr<Update>& update,
                            const Result<KnownGroups>& groups) {
  std::unique_lock lock(mutex_);
  if (groups) known_ = *groups;
  std::vector<Waiter> finished = std::exchange(update->waiters, std::exchange(update->later, {}));
  if (update->waiters.empty())
    update_.reset();
  else
    here.net_loop().post([this, &here, update] { start(here, update); });
  lock.unlock();
  for (Waiter& waiter : finished)
    waiter.loop->run_or_post([groups, done = std::move(waiter.done)]() mutable { done(groups); });
}

KnownGroups GroupPositions::if_known(CoreLoop& here) {
  if (KnownGroups known = not_older_than(here, kRefreshAfterMs)) return known;
  if (std::unique_lock lock(mutex_); update_.expired()) {
    lock.unlock();
    recent(here, [](const Result<KnownGroups>&) {});
  }
  return not_older_than(here, kKnownMs);
}

}  // namespace andyx::server
