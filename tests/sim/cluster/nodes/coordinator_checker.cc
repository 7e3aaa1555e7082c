#include "tests/sim/cluster/nodes/coordinator_checker.h"

#include "server/broker/assembly/broker_loop.h"

namespace andyx::simulation {

void CoordinatorChecker::check(Cluster& cluster) {
  const auto check_consumers = [this](const server::Coordinator& coordinator) {
    const MainEpoch epoch = coordinator.main_epoch();
    for (const server::AttachedConsumer& consumer : coordinator.core().consumers()) {
      const MainEpoch first =
          attached_in_.try_emplace({coordinator.id(), consumer.attach_epoch}, epoch).first->second;
      if (first == epoch) continue;
      violation("attach-epoch-reused", "{} has used {} in the main epochs {} and {}",
                coordinator.name(), consumer.attach_epoch, first, epoch);
    }
  };
  const auto image = cluster.image();
  for (const server::Topic& topic : image->topics_by_id) {
    for (const server::SubscriptionRecord& subscription : topic.subscriptions) {
      const server::PartitionRecord& record = topic.partitions()[subscription.coordinator];
      server::Node* const main = record.main == 0 ? nullptr : cluster.machine(record.main).node();
      if (main == nullptr) continue;
      if (const auto* found =
              broker_of(main->loop_of(record.partition_id)).coordinators().find(subscription.id))
        check_consumers(*found);
    }
  }
}

}  // namespace andyx::simulation
