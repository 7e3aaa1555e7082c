// Tenants, products, components and topics as levels: each has settings and a retention policy, and
// passes them on to those below. What else changes them is proposed (operate.h).
//
// Called on the session's loop. `done` there, or on the control loop where the controller refuses.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "server/core/metadata/effective.h"
#include "server/core/metadata/image.h"
#include "server/core/metadata/level_path.h"
#include "server/runtime/done.h"

namespace andyx::server {

class Session;

struct LevelDescription {
  LevelPath path;
  std::string description;
  bool active = true;  // its tenant
  TimeUs created_us = 0;
  std::uint32_t children = 0;
  std::vector<ShownSetting> settings;
  std::optional<FoundRetention> retention;  // the nearest that is set
};

// kUnknownScope, kUnknownTopic.
Result<LevelDescription> describe_level(const Session& session, const LevelPath& path);
// Without settings and retention, for lists; `path` is in the image.
LevelDescription outline_level(const Image& image, const LevelPath& path);

void create_level(Session& session, const LevelPath& path, std::string description,
                  Done<LevelDescription> done);
// An empty value takes a setting back.
using Settings = std::vector<std::pair<std::string, std::string>>;
void change_settings(Session& session, const LevelPath& path, Settings settings,
                     Done<LevelDescription> done);
// Who has a quota cannot raise it: that takes an administrator of the cluster. kUnauthorized.
Status check_quotas(Session& session);
void change_retention(Session& session, const LevelPath& path,
                      std::optional<RetentionPolicy> policy, Done<LevelDescription> done);

}  // namespace andyx::server
