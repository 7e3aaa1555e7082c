// The addresses at which Kafka clients reach a node.
#include "protocol/base/limits.h"
#include "server/core/metadata/apply_commands.h"
#include "server/core/metadata/setting_keys.h"

namespace andyx::server {
namespace {

Status check_listeners(const std::vector<KafkaListener>& listeners) {
  if (listeners.size() > limits::kMaxKafkaListeners) {
    return fail(ErrorCode::kLimitReached, "a node can have at most " +
                                              std::to_string(limits::kMaxKafkaListeners) +
                                              " Kafka listeners");
  }
  for (const KafkaListener& listener : listeners) {
    if (listener.name.size() > limits::kMaxNameBytes || listener.host.empty() ||
        listener.host.size() > limits::kMaxHostBytes || listener.port == 0) {
      return fail(ErrorCode::kBadArgument,
                  "the Kafka listener " + quoted(listener.name) + " has an invalid name or address",
                  "Specify a name of at most " + std::to_string(limits::kMaxNameBytes) +
                      " bytes, a host of 1 to " + std::to_string(limits::kMaxHostBytes) +
                      " bytes and a port other than 0.");
    }
  }
  return {};
}

}  // namespace

Outcome SetKafkaListenersCommand::apply(Image& image, TimeUs) const {
  if (auto valid = check_listeners(listeners); !valid) return {.status = valid};
  const auto known = find_incarnation(image, node_id, incarnation);
  if (!known) return {.status = std::unexpected(known.error())};
  auto changed = std::make_shared<NodeRecord>(**known);
  changed->kafka_listeners = listeners;
  image.nodes.put(std::move(changed));
  return {};
}

}  // namespace andyx::server
