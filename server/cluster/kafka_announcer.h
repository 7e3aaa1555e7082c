// Records the advertised addresses of this node's Kafka listeners in the metadata, where every node
// finds them for its Metadata responses. Control loop only. It must outlive the controller.
#pragma once

#include <cstdint>
#include <utility>
#include <vector>

#include "server/base/log.h"
#include "server/metadata/controller.h"

namespace andyx::server {

class KafkaAnnouncer {
 public:
  // Call this once the listeners are bound, and then announce().
  void set_listeners(std::vector<KafkaListener> listeners) { listeners_ = std::move(listeners); }

  // Proposes the listeners if the metadata can hold them and shows others for this incarnation of
  // `self`. Call it for each new image, and periodically to repeat a proposal that failed.
  void announce(Controller& controller, NodeId self, std::uint64_t incarnation) {
    const auto image = controller.image();
    if (in_flight_ || listeners_.empty() || image->feature_level < FeatureLevel::kSafeDefaults)
      return;
    const auto node = image->find_node(self);
    if (!node || node->incarnation != incarnation || node->kafka_listeners == listeners_) return;
    in_flight_ = true;
    controller.propose(
        SetKafkaListenersCommand{self, incarnation, listeners_}, [this](const Status& status) {
          in_flight_ = false;
          if (status) return;
          log::warn("could not record this node's Kafka listeners; retrying",
                    {{"error", status.error().name()}, {"message", status.error().message}});
        });
  }

 private:
  std::vector<KafkaListener> listeners_;
  bool in_flight_ = false;
};

}  // namespace andyx::server
