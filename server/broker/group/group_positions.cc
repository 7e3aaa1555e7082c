#include "server/broker/group/group_positions.h"

#include <utility>

#include "server/broker/group/group_listing.h"
#include "server/broker/loop/core_loop.h"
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

void GroupPositions::recent(CoreLoop& here, GroupsDone done) {
  await(here, Wait::kRecent, std::move(done));
}

void GroupPositions::promptly(CoreLoop& here, GroupsDone done) {
  await(here, Wait::kPromptly, std::move(done));
}

void GroupPositions::latest(CoreLoop& here, Done<KnownGroups> done) {
  await(here, here.image().group_topic() ? Wait::kLatest : Wait::kRecent,
        [done = std::move(done)](KnownGroups groups) mutable {
          if (groups->missing.none()) return done(std::move(groups));
          done(fail(ErrorCode::kNotMain, missing_groups_note(groups->missing)));
        });
}

void GroupPositions::await(CoreLoop& here, Wait wait, GroupsDone done) {
  KnownGroups usable = wait == Wait::kLatest ? nullptr : not_older_than(here, kRecentMs);
  std::unique_lock lock(mutex_);
  const auto running = update_.lock();
  if (!usable && wait != Wait::kLatest &&
      (net::boottime_ns() - finished_ns_) / 1'000'000 <= kRecentMs)
    usable = partial_;
  if (!usable && wait == Wait::kPromptly && running) usable = running->interim;
  if (usable) {
    lock.unlock();
    return done(std::move(usable));
  }
  Waiter waiter{&here, std::move(done), wait};
  if (running)
    return (wait == Wait::kLatest ? running->later : running->waiters).push_back(std::move(waiter));
  const auto update = std::make_shared<Update>();
  update->waiters.push_back(std::move(waiter));
  update_ = update;
  lock.unlock();
  start(here, update);
}

void GroupPositions::start(CoreLoop& here, const std::shared_ptr<Update>& update) {
  struct Query {
    std::shared_ptr<Update> update;  // null when the query has finished
    std::uint64_t began_ns = net::boottime_ns();
    CoordinatorSet missing = ~CoordinatorSet();
  };
  const auto query = std::make_shared<Query>(Query{update});
  here.run_later(limits::kNodeGatherMs / 2, [this, &here, weak = std::weak_ptr<Query>(query)] {
    if (const auto slow = weak.lock(); slow && slow->update)
      report_interim(*slow->update, publish(here, slow->began_ns, slow->missing));
  });
  const auto apply = [this, &here, query](std::uint32_t partition, const GroupPage& page) {
    index_.apply(here.image(), partition, page);
    cursors_[partition] = page.cursor.value_or(GroupCursor{});
    query->missing[partition] = page.more && !page.groups.empty();
  };
  read_group_changes(here, cursors_, apply, [this, &here, query](const Status&) {
    finish(here, std::exchange(query->update, nullptr),
           publish(here, query->began_ns, query->missing));
  });
}

KnownGroups GroupPositions::publish(CoreLoop& here, std::uint64_t queried_ns,
                                    CoordinatorSet missing) {
  auto groups = std::make_shared<GroupsByTopic>(index_.publish());
  groups->queried_ns = queried_ns;
  groups->missing = missing;
  if (memory_.bytes() == 0) memory_ = here.node().governor->charge_groups();
  memory_.resize(index_.bytes());
  return groups;
}

void GroupPositions::report_interim(Update& update, const KnownGroups& groups) {
  std::unique_lock lock(mutex_);
  update.interim = groups;
  std::vector<Waiter> finished;
  for (Waiter& waiter : std::exchange(update.waiters, {}))
    (waiter.wait == Wait::kPromptly ? finished : update.waiters).push_back(std::move(waiter));
  lock.unlock();
  for (Waiter& waiter : finished)
    waiter.loop->run_or_post([groups, done = std::move(waiter.done)]() mutable { done(groups); });
}

void GroupPositions::finish(CoreLoop& here, const std::shared_ptr<Update>& update,
                            const KnownGroups& groups) {
  std::unique_lock lock(mutex_);
  partial_ = update->interim = nullptr;
  (groups->missing.none() ? known_ : partial_) = groups;
  finished_ns_ = net::boottime_ns();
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
    recent(here, [](const KnownGroups&) {});
  }
  return not_older_than(here, kKnownMs);
}

}  // namespace andyx::server
