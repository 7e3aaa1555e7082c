#include "server/api/consumers_view.h"

#include <map>

#include "server/broker/subscription/coordinator.h"

namespace andyx::server {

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

}  // namespace andyx::server
