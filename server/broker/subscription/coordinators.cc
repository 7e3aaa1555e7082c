#include "server/broker/subscription/coordinators.h"

#include "server/broker/loop/core_loop.h"
#include "server/broker/loop/mains.h"

namespace andyx::server {

Result<Coordinator*> Coordinators::of(TopicId topic, const SubscriptionRecord& subscription) {
  if (auto* found = find(subscription.id)) return found;
  const auto of = loop_.image().find_topic(topic);
  const auto record = of ? of->subscriptions.find(std::string_view(subscription.name)) : nullptr;
  if (!record || record->id != subscription.id)
    return fail(ErrorCode::kUnknownSubscription, "the subscription was deleted");
  if (auto here = check_main(of->partitions()[record->coordinator], loop_.node_id(),
                             "the coordinator of subscription " + record->name);
      !here) {
    return std::unexpected(here.error());
  }
  auto made = std::make_unique<Coordinator>(loop_, *this, *of, *record);
  return coordinators_.emplace(record->id, std::move(made)).first->second.get();
}

Coordinator* Coordinators::find(SubscriptionId subscription) {
  auto found = coordinators_.find(subscription);
  return found == coordinators_.end() ? nullptr : found->second.get();
}

void Coordinators::short_tick() {
  for (auto id : std::exchange(growing_, {})) {
    if (auto* coordinator = find(id)) coordinator->grow_again();
  }
}

void Coordinators::main_lost(const Topic& topic, std::uint32_t partition, const Error& reason) {
  std::erase_if(coordinators_, [&](const auto& entry) {
    if (entry.second->topic() != topic.id) return false;
    const auto record = topic.subscriptions.find(std::string_view(entry.second->name()));
    if (!record || record->coordinator != partition) return false;
    entry.second->detach_all(reason);
    return true;
  });
}

void Coordinators::detach_all(const Topic& topic, const Error& reason) {
  for (const auto& [id, coordinator] : coordinators_) {
    if (coordinator->topic() == topic.id) coordinator->detach_all(reason);
  }
}

// Why this one ends with `present`, the topic as it is now; null: the topic is gone.
std::optional<Error> Coordinators::end_of(const Coordinator& coordinator,
                                          const Topic* present) const {
  const auto record =
      present ? present->subscriptions.find(std::string_view(coordinator.name())) : nullptr;
  if (!record || record->id != coordinator.id()) {
    return Error{present ? ErrorCode::kUnknownSubscription : ErrorCode::kUnknownTopic,
                 "subscription " + coordinator.name() + " was deleted"};
  }
  const PartitionRecord& partition = present->partitions()[record->coordinator];
  if (auto here = check_main(partition, loop_.node_id(), "the subscription's coordinator"); !here)
    return here.error();
  if (partition.main_epoch == coordinator.main_epoch()) return std::nullopt;
  // Perhaps another node was main in between: its coordinator has given higher epochs.
  return Error{ErrorCode::kNotMain, "the subscription's coordinator was restarted",
               loop_.node_id()};
}

void Coordinators::topic_changed(TopicId topic, const Topic* present) {
  std::erase_if(coordinators_, [&](const auto& entry) {
    Coordinator& coordinator = *entry.second;
    if (coordinator.topic() != topic) return false;
    const auto why = end_of(coordinator, present);
    if (why) coordinator.detach_all(*why);
    return why.has_value();
  });
  if (present == nullptr) return;
  for (const auto& [id, coordinator] : coordinators_) {
    if (coordinator->topic() == topic)
      coordinator->grow(static_cast<std::uint32_t>(present->partitions().size()));
  }
}

}  // namespace andyx::server
