// Records in the metadata what this node's registration lacks. That is the advertised addresses of
// its Kafka listeners, which every node needs for its Metadata responses, and its zone if the
// cluster was at feature level 0 then, as for the first node of a new cluster and upgraded nodes.
// Control loop only. It must outlive the controller.
#pragma once

#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "server/base/log.h"
#include "server/metadata/controller.h"

namespace andyx::server {

class NodeAnnouncer {
 public:
  // Call this once the listeners are bound, and then announce().
  void set_listeners(std::vector<KafkaListener> listeners) { listeners_ = std::move(listeners); }

  // Proposes the zone and the listeners if the metadata can hold them and shows others for this
  // incarnation of `self`. Call it for each new image, and periodically to repeat a proposal that
  // failed.
  void announce(Controller& controller, NodeId self, std::uint64_t incarnation,
                const std::string& zone) {
    const auto image = controller.image();
    if (image->feature_level < FeatureLevel::kSafeDefaults) return;
    const auto node = image->find_node(self);
    if (!node || node->incarnation != incarnation) return;
    if (node->zone != zone && !std::exchange(zone_in_flight_, true)) {
      controller.propose(
          SetNodeZoneCommand{self, incarnation, zone},
          then_clear(zone_in_flight_, "could not record this node's zone; retrying"));
    }
    if (!listeners_.empty() && node->kafka_listeners != listeners_ &&
        !std::exchange(listeners_in_flight_, true)) {
      controller.propose(SetKafkaListenersCommand{self, incarnation, listeners_},
                         then_clear(listeners_in_flight_,
                                    "could not record this node's Kafka listeners; retrying"));
    }
  }

 private:
  static Controller::StatusDone then_clear(bool& in_flight, const char* warning) {
    return [&in_flight, warning](const Status& status) {
      in_flight = false;
      if (!status)
        log::warn(warning, {{"error", status.error().name()}, {"message", status.error().message}});
    };
  }

  std::vector<KafkaListener> listeners_;
  bool zone_in_flight_ = false, listeners_in_flight_ = false;
};

}  // namespace andyx::server
