// ListConfigResources, with which kafka-configs finds the groups that have configurations.
#include <algorithm>
#include <string>
#include <utility>

#include "server/api/admission.h"
#include "server/broker/session/session.h"
#include "server/kafka/admin/handlers.h"
#include "server/kafka/names.h"

namespace andyx::server::kafka {

void list_config_resources(const ExchangePtr& exchange,
                           const wire::ListConfigResourcesRequest& request) {
  constexpr std::int8_t kTopics = 2, kBrokers = 4, kGroups = 32;
  wire::ListConfigResourcesResponse response;
  Session& session = *exchange->session();
  if (!admit<Action::kGroupList>(session, {.bytes = exchange->request_bytes()})) {
    response.error_code = wire::ErrorCode::kClusterAuthorizationFailed;
    return exchange->respond(response);
  }
  // Version 0 asks only for subscriptions to client metrics, of which there are none.
  const auto& types = request.resource_types;
  const auto is_wanted = [&](std::int8_t type) {
    return exchange->version() > 0 && (types.empty() || std::ranges::count(types, type) > 0);
  };
  const auto add = [&](std::int8_t type, std::string name) {
    response.config_resources.push_back({.resource_name = std::move(name), .resource_type = type});
  };
  const Image& image = session.image();
  const std::string& name_space = exchange->name_space();
  if (is_wanted(kTopics)) {
    each_topic_in(image, name_space, [&](const auto& topic) {
      if (session.access().shows(session, *topic)) add(kTopics, topic->name.topic);
    });
  }
  if (is_wanted(kBrokers)) {
    for (const NodeRecord& node : image.nodes) {
      if (find_listener(image, node.id, exchange->listener()) != nullptr)
        add(kBrokers, std::to_string(node.id));
    }
  }
  if (is_wanted(kGroups)) {
    std::string_view previous;
    for (auto it = image.group_configs.lower_bound(GroupConfigName{.name_space = name_space});
         it != image.group_configs.end() && it->name.name_space == name_space; ++it) {
      const std::string& group = it->name.group;
      if (std::exchange(previous, group) != group &&
          session.access().shows_group(session, name_space, group))
        add(kGroups, group);
    }
  }
  exchange->respond(response);
}

}  // namespace andyx::server::kafka
