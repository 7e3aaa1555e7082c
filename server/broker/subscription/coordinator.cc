#include "server/broker/subscription/coordinator.h"

#include <algorithm>
#include <utility>

#include "protocol/net/loop.h"
#include "server/broker/calls/ask.h"
#include "server/broker/calls/broker_calls.h"
#include "server/broker/loop/core_loop.h"
#include "server/broker/session/session.h"
#include "server/broker/subscription/coordinators.h"
#include "server/broker/subscription/subscription_start.h"
#include "server/core/metadata/subscription_rules.h"

namespace andyx::server {
Coordinator::Coordinator(CoreLoop& loop, Coordinators& owner, const Topic& topic,
                         const SubscriptionRecord& subscription)
    : loop_(loop),
      owner_(owner),
      topic_(topic.id),
      id_(subscription.id),
      record_(subscription),
      main_epoch_(topic.partitions()[subscription.coordinator].main_epoch),
      core_(subscription.name, subscription.type,
            static_cast<std::uint32_t>(topic.partitions().size()),
            first_coordinator_epoch(main_epoch_)),
      wanted_partitions_(core_.partitions()) {}

Result<Coordinator::Attached> Coordinator::attach(AttachRequest request, Place place) {
  auto decided = core_.attach(std::move(request));
  if (!decided) return std::unexpected(decided.error());
  places_.emplace(decided->attach_epoch, std::move(place));
  run(std::move(decided->actions));
  return Attached{decided->attach_epoch, core_.grants(decided->attach_epoch)};
}

std::uint64_t Coordinator::last_used_ms() const {
  return places_.empty() ? detached_ms_ : loop_.net_loop().now_ms();
}

void Coordinator::expect_consumer() {
  constexpr std::uint64_t kMaxAttachMs = 30'000;
  detached_ms_ = loop_.net_loop().now_ms() + kMaxAttachMs;
}

void Coordinator::detach(std::uint64_t attach_epoch) {
  detached_ms_ = last_used_ms();
  places_.erase(attach_epoch);
  run(core_.detach(attach_epoch));
}

void Coordinator::connection_lost(std::uint64_t connection) {
  detached_ms_ = last_used_ms();
  run(core_.connection_lost(connection));
  std::erase_if(places_, [this](const auto& entry) { return !core_.attached(entry.first); });
}

void Coordinator::detach_all(const Error& reason) {
  detached_ms_ = last_used_ms();
  for (const auto& [attach_epoch, place] : std::exchange(places_, {})) {
    push_detached(attach_epoch, place, reason);
    core_.detach(attach_epoch);  // those who stay for now leave in this loop, too
  }
}

Error Coordinator::type_changed() const {
  return {ErrorCode::kNotMain, "the type or mode of subscription " + name() + " was changed",
          loop_.node().config.node_id};
}

void Coordinator::follow_type() {
  const auto present = loop_.image().find_subscription(topic_, name());
  if (!present || is_same_type(*present, record_)) return;
  record_ = *present;
  detach_all(type_changed());
  core_.change_type(record_.type);
}

// ---- Actions ----

void Coordinator::run(CoordinatorCore::Actions actions) {
  for (const auto& ended : actions.ended) {
    auto place = places_.extract(ended.consumer.attach_epoch);
    push_detached(place.key(), place.mapped(), ended.reason);
  }
  assigned_due_.insert(assigned_due_.end(), actions.assigned.begin(), actions.assigned.end());
  revokes_due_.insert(revokes_due_.end(), actions.revokes.begin(), actions.revokes.end());
  if (assigned_due_.empty() && revokes_due_.empty()) return;
  if (std::exchange(flush_scheduled_, true)) return;
  loop_.net_loop().at_end_of_turn([&owner = owner_, id = id_] {
    if (auto* self = owner.find(id)) self->flush();
  });
}

// Assigned goes first: a client then knows that a stream which ends was taken from it.
void Coordinator::flush() {
  flush_scheduled_ = false;
  auto due = std::exchange(assigned_due_, {});
  std::ranges::sort(due);
  due.erase(std::ranges::unique(due).begin(), due.end());
  for (const std::uint64_t attach_epoch : due) push_assigned(attach_epoch);
  if (!revokes_due_.empty()) {
    revoke(std::exchange(revokes_due_, {}),
           loop_.net_loop().now_ms() + limits::kDrainTimeoutMs + limits::kRevokeGraceMs);
  }
}

void Coordinator::push_assigned(std::uint64_t attach_epoch) const {
  const auto place = places_.find(attach_epoch);
  if (place == places_.end()) return;  // it has gone meanwhile
  CoreLoop& home = *place->second.home;
  home.net_loop().post([&home, session = place->second.session, id = id_, attach_epoch,
                        grants = core_.grants(attach_epoch)] {
    if (const auto* found = home.find_session(session))
      found->events()->assigned(id, attach_epoch, grants);
  });
}

void Coordinator::push_detached(std::uint64_t attach_epoch, const Place& place,
                                const Error& reason) const {
  CoreLoop& home = *place.home;
  home.net_loop().post([&home, session = place.session, id = id_, attach_epoch, reason] {
    auto* found = home.find_session(session);
    if (found == nullptr) return;
    found->remove_attachment(
        id, attach_epoch,
        reason.code == ErrorCode::kNotMain ? Session::Streams::kKeep : Session::Streams::kEnd);
    found->events()->detached(id, attach_epoch, reason);
  });
}

// Each at the main that the image names now.
void Coordinator::revoke(const Revokes& revokes, std::uint64_t until_ms) {
  std::map<NodeId, Revokes> by_main;
  for (const auto& one : revokes) {
    const PartitionRecord* record = loop_.image().find_partition(topic_, one.partition);
    if (record != nullptr) by_main[record->main].push_back(one);  // else it is being deleted
  }
  for (const auto& [node, share] : by_main) revoke_on_node(node, share, until_ms);
}

// In so few calls that the connection of the two nodes has room for others; as a rule one for each
// partition, so that none waits for another.
void Coordinator::revoke_on_node(NodeId node, const Revokes& revokes, std::uint64_t until_ms) {
  const std::uint64_t now_ms = loop_.net_loop().now_ms();
  auto call = kRevokeCall;
  call.rules.timeout_ms = static_cast<std::uint32_t>(until_ms > now_ms ? until_ms - now_ms : 1);
  const std::size_t each =
      node == loop_.node_id() ? 1 : (revokes.size() - 1) / limits::kMaxRevokeCalls + 1;
  for (std::size_t first = 0; first < revokes.size(); first += each) {
    Revokes some(
        revokes.begin() + static_cast<std::ptrdiff_t>(first),
        revokes.begin() + static_cast<std::ptrdiff_t>(std::min(first + each, revokes.size())));
    RevokeRequest request{.topic = topic_, .subscription = id_};
    for (const auto& one : some) {
      request.partitions.push_back(one.partition);
      request.epochs.push_back(one.epoch);
    }
    ask_node(loop_, call, node, std::move(request),
             [this, alive = std::weak_ptr(alive_), some, until_ms](const Status& outcome) {
               if (!alive.expired()) revoked(some, until_ms, outcome);
             });
  }
}

// A main that is lost is asked again, or the one after it, for as long as a drain may take. What
// then has not been heard of counts as drained. That is safe: a main delivers to streams of the
// newest epoch that it has seen and ends those before, so that two consumers never have the
// partition there at a time; what the old one holds is delivered again.
void Coordinator::revoked(const Revokes& revokes, std::uint64_t until_ms, const Status& outcome) {
  const std::uint64_t now_ms = loop_.net_loop().now_ms();
  if (outcome || !ask_again(outcome.error().code) || now_ms >= until_ms) {
    for (const auto& [partition, epoch] : revokes) run(core_.drained(partition, epoch));
    return;
  }
  loop_.deadlines().add(now_ms + limits::kMainsRetryMs, alive_,
                        [this, revokes, until_ms] { revoke(revokes, until_ms); });
}

// ---- More partitions ----

void Coordinator::grow(std::uint32_t partitions) {
  follow_type();
  wanted_partitions_ = std::max(wanted_partitions_, partitions);
  grow_again();
}

void Coordinator::grow_again() {
  if (wanted_partitions_ > core_.partitions() && !growing_) look_for_partitions();
}

// A consumer may be told of a partition only when every loop of the node where its main is, the one
// of the consumer's connection there included, will know it.
void Coordinator::look_for_partitions() {
  growing_ = true;
  // Later: this loop may be in the middle of taking the image that has them.
  loop_.net_loop().post([this, alive = std::weak_ptr(alive_)] {
    if (alive.expired()) return;
    const std::uint32_t from = core_.partitions(), to = wanted_partitions_;
    when_ready_on_mains(loop_, topic_, id_, from, to, [this, alive, to](const Status& ready) {
      if (!alive.expired()) looked(to, ready.has_value());
    });
  });
}

void Coordinator::looked(std::uint32_t count, bool ready) {
  growing_ = false;
  if (ready) run(core_.set_partitions(count));
  if (wanted_partitions_ > core_.partitions()) owner_.grow_later(id_);
}

}  // namespace andyx::server
