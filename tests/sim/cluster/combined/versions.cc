#include "tests/sim/cluster/combined/versions.h"

namespace andyx::simulation::combined {
namespace {

constexpr const char* kVersionsTopic = "default/default/default/combined-versions";

}  // namespace

void Versions::start(client::Client& client) {
  native::must("create topic", client.admin().create_topic(kVersionsTopic, 1));
  native::must("set key-index",
               client.admin().scopes().set_settings(kVersionsTopic, {{"key-index", "true"}}));
  write(client);
}

void Versions::recreate(client::Client& client) {
  client::Keys keys = client.keys(kVersionsTopic);
  if (const Version first = values_.begin()->first; read(keys) != first)
    violation("version-changed", "the key has another version, although it was not written");
  write(client);
  native::must("delete topic", client.admin().delete_topic(kVersionsTopic));
  start(client);
}

void Versions::check_restored(client::Client& client) {
  // The backup can be from the middle of recreate().
  if (client.keys(kVersionsTopic).get("key")) write(client);
}

Versions::Version Versions::read(client::Keys& keys) {
  const client::KeyEntry entry = native::must("get", keys.get("key"));
  const auto& [version, value] =
      *values_.try_emplace({entry.offset(), entry.history}, entry.value()).first;
  if (value != entry.value())
    violation("version-reused", "offset {} of history {} has the values {} and {}", version.first,
              version.second, value, entry.value());
  return version;
}

void Versions::write(client::Client& client) {
  client::Keys keys = client.keys(kVersionsTopic);
  if (const auto written = keys.put("key", std::to_string(++writes_)); !written)
    violation("call-failed", "put: {}", written.error().message);
  const Version current = read(keys);
  for (const auto& [version, value] : values_) {
    if (version == current) continue;
    if (version.first == current.first)
      violation("version-reused", "offset {} has already had the value {}", version.first, value);
    const client::KeyWrite stale{{.key = "key", .payload = "stale"}, version.first};
    const auto written = keys.write({&stale, 1}, {.if_history = version.second});
    if (written || written.error().code != ErrorCode::kConditionFailed)
      violation("version-reused", "the version of the earlier value {} is not rejected", value);
    count("checked.stale-versions");
  }
}

}  // namespace andyx::simulation::combined
