#include "server/api/node_warnings.h"

#include <fmt/format.h>

#include <cstdlib>

#include "server/backup/backups.h"
#include "server/broker/loop/node.h"
#include "server/broker/session/access.h"
#include "server/broker/session/session.h"

namespace andyx::server {

std::vector<NodeWarning> warnings_of(const Node& node) {
  constexpr std::size_t kMaxWarnings = 100;
  std::vector<NodeWarning> warnings;
  if (const TimeUs error_us = node.clock.error_us; error_us != 0) {
    const NodeId id = node.config.node_id;
    warnings.push_back(
        {"wrong_clock", std::to_string(id), "",
         fmt::format("the clock of node {} is {} seconds {} the other nodes", id,
                     std::abs(error_us) / 1'000'000, error_us > 0 ? "ahead of" : "behind"),
         std::string(kWrongClockRemedy)});
  }
  if (const auto health = backup_health(node)) {
    for (const auto& [kind, error] : health->problems) {
      const char* const prefix =
          kind.code == kBackupFailing.code ? "the latest backup has failed: " : "";
      warnings.push_back({std::string(kind.code), "", "*", prefix + error.message,
                          std::string(error.borrowed_remedy())});
    }
  }
  for (const LimitUse& use : node.limit_monitor.fullest()) {
    if (!is_nearly_reached(use) || warnings.size() >= kMaxWarnings) continue;
    const LimitText& text = limit_text(use.kind);
    warnings.push_back({"limit_nearly_reached", fmt::format("{}:{}", use.tenant, text.name),
                        use.tenant, describe_limit_use(use), std::string(text.remedy)});
  }
  for (const auto& [topic, summary] : node.ignored_configs.list(kMaxWarnings - warnings.size()))
    warnings.push_back({"ignored_configuration", topic.path(), topic.tenant, summary,
                        std::string(IgnoredConfigs::kRemedy)});
  for (const auto& [topic, summary, remedy] :
       node.partitioners.list(*node.controller->image(), kMaxWarnings - warnings.size()))
    warnings.push_back({"partitioner_mismatch", topic.path(), topic.tenant, summary, remedy});
  return warnings;
}

bool shows_warnings_of(const Session& session, const std::string& tenant) {
  const Access& access = session.access();
  return tenant.empty() || access.shows_all_quotas(session) ||
         (tenant != "*" && access.shows(session, LevelPath{Level::kTenant, tenant}));
}

}  // namespace andyx::server
