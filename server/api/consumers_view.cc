#include "server/api/consumers_view.h"

#include <map>

#include "server/broker/subscription/coordinator.h"

namespace andyx::server {
namespace {

std::string text(const flatbuffers::String* string) {
  return string == nullptr ? std::string() : string->str();
}

}  // namespace

ConsumersView view_of(const Coordinator* coordinator) {
  ConsumersView view;
  if (coordinator == nullptr) return view;
  const CoordinatorCore& core = coordinator->core();
  std::map<std::uint64_t, std::vector<std::uint32_t>> active;
  for (std::uint32_t index = 0; !core.shared() && index < core.partitions(); ++index)
    active[core.active(index)].push_back(index);
  for (const AttachedConsumer& consumer : core.consumers()) {
    const auto& place = coordinator->place(consumer.attach_epoch);
    view.consumers.push_back({consumer.name, place.address, consumer.priority,
                              static_cast<std::int64_t>(place.attached_us),
                              std::move(active[consumer.attach_epoch])});
  }
  return view;
}

ConsumersView view_of(const protocol::SubscriptionInfo& info, bool shared) {
  ConsumersView view;
  if (info.consumers() == nullptr) return view;
  for (const auto* one : *info.consumers()) {
    auto& consumer = view.consumers.emplace_back();
    consumer.name = text(one->name());
    consumer.address = text(one->address());
    consumer.priority = one->priority();
    consumer.attached_us = one->attached_us();
    if (!shared && one->active() != nullptr)
      consumer.active.assign(one->active()->begin(), one->active()->end());
  }
  return view;
}

}  // namespace andyx::server
