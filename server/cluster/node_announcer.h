// Records in the metadata the advertised addresses of this node's Kafka listeners, which every node
// needs for its Metadata responses.
// Control loop only. It must outlive the controller.
#pragma once

#include <cstdint>
#include <utility>
#include <vector>

#include "server/base/log.h"
#include "server/metadata/controller.h"

namespace andyx::server {

class NodeAnnouncer {
 public:
  // Call this once the listeners are bound, and then announce().
  void set_listeners(std::vector<KafkaListener> listeners) { listeners_ = std::move(listeners); }

  // Proposes the listeners if the metadata shows others for this incarnation of `self`. Call it for
  // each new image, and periodically to repeat a proposal that failed.
  void announce(Controller& controller, NodeId self, std::uint64_t incarnation) {
    const auto node = controller.image()->find_node(self);
    if (!node || node->incarnation != incarnation || listeners_.empty() ||
        node->kafka_listeners == listeners_ || std::exchange(is_in_flight_, true))
      return;
    controller.propose(
        SetKafkaListenersCommand{self, incarnation, listeners_}, [this](const Status& status) {
          is_in_flight_ = false;
          if (status) return;
          log::warn("could not record this node's Kafka listeners; retrying",
                    {{"error", status.error().name()}, {"message", status.error().message}});
        });
  }

 private:
  std::vector<KafkaListener> listeners_;
  bool is_in_flight_ = false;
};

}  // namespace andyx::server
