#include "server/kafka/admin/broker_configs.h"

#include <algorithm>
#include <utility>

#include "protocol/base/try.h"
#include "server/api/operate.h"
#include "server/broker/loop/core_loop.h"
#include "server/broker/session/session.h"
#include "server/core/group/group_limits.h"
#include "server/core/metadata/cluster_scope.h"
#include "server/core/metadata/placement.h"
#include "server/kafka/admin/config_keys.h"
#include "server/kafka/names.h"

namespace andyx::server::kafka {
namespace {

using ConfigEntries = std::vector<ConfigEntry>;

constexpr std::string_view kThrottleDocumentation =
    "The bytes per second for the replicas that their topics list as throttled.";
constexpr std::string_view kThrottleKeys[] = {"follower.replication.throttled.rate",
                                              "leader.replication.throttled.rate",
                                              "replica.alter.log.dirs.io.max.bytes.per.second"};

// The cluster's defaults are described and edited like the configurations of a topic.
Topic defaults_as_topic(const Image& image) {
  Topic defaults;
  defaults.own = cluster_settings(image);
  return defaults;
}

// Returns what has been set for one node, or for all if `node` is 0.
ConfigEntries dynamic_configs(const Image& image, NodeId node) {
  const ConfigSource source = node == 0 ? ConfigSource::kInherited : ConfigSource::kBroker;
  ConfigEntries entries;
  for (const ConfigEntry& entry :
       node == 0 ? topic_configs({}, defaults_as_topic(image)) : ConfigEntries{}) {
    const std::string_view name = entry.values.back().name;
    if (entry.values.front().source == ConfigSource::kTopic)
      entries.push_back(
          {name, entry.type, entry.documentation, {{name, entry.values.front().value, source}}});
  }
  const auto& values = cluster_settings(image).values;
  for (const std::string_view name : kThrottleKeys) {
    if (const auto found = values.find(broker_setting(node, name)); found != values.end())
      entries.push_back(
          {name, ConfigType::kLong, kThrottleDocumentation, {{name, found->second, source}}});
  }
  return entries;
}

// A tenant sees only the advertised address of its own listener.
std::string listeners_text(const Exchange& exchange, bool is_advertised) {
  const bool shows_all = exchange.session()->access().shows_all_quotas(*exchange.session());
  std::string text;
  for (const KafkaListenerConfig& listener : exchange.loop().node().config.kafka.listeners) {
    if (!shows_all && listener.name != exchange.listener()) continue;
    if (!text.empty()) text += ',';
    text += listener.name + "://" +
            (is_advertised || !shows_all ? listener.advertise : listener.listen).text();
  }
  return text;
}

// Returns the defaults for new topics of the namespace, and what tools ask about a broker.
ConfigEntries own_broker_configs(const Exchange& exchange) {
  const CoreLoop& loop = exchange.loop();
  const Config& config = loop.node().config;
  const ConfigContext context =
      config_context(loop, LevelPath{Level::kComponent, exchange.name_space()}.topic_name());
  Topic unconfigured;
  unconfigured.replication_factor = default_replication_factor(loop.image());
  ConfigEntries entries = topic_configs(context, unconfigured);
  for (ConfigEntry& entry : entries) entry.name = entry.values.front().name;
  std::erase_if(entries, [](const ConfigEntry& entry) { return entry.name.empty(); });

  const auto add = [&](std::string_view name, ConfigType type, std::optional<std::string> value,
                       std::string_view documentation) {
    entries.push_back({name, type, documentation, {{name, std::move(value), ConfigSource::kNode}}});
  };
  const auto allowed = context.inherited.values.find(setting::kTopicAutoCreate);
  const bool auto_create = config.auto_create_topics &&
                           (allowed == context.inherited.values.end() || is_on(allowed->second));
  add("advertised.listeners", ConfigType::kList, listeners_text(exchange, true),
      "The addresses that this node advertises to Kafka clients.");
  add("auto.create.topics.enable", ConfigType::kBoolean, auto_create ? "true" : "false",
      "Whether a Metadata request may create a topic.");
  for (const std::string_view name : {"broker.id", "node.id"})
    add(name, ConfigType::kInt, std::to_string(config.node_id), "The id of this node.");
  add("broker.rack", ConfigType::kString,
      config.zone.empty() ? std::nullopt : std::optional(config.zone), "The zone of this node.");
  add("connections.max.idle.ms", ConfigType::kLong, std::to_string(config.kafka.idle_timeout_ms),
      "How long an idle connection stays open.");
  add("default.replication.factor", ConfigType::kInt,
      std::to_string(unconfigured.replication_factor),
      "The replication factor of a topic that is created without one.");
  add("delete.topic.enable", ConfigType::kBoolean, "true", "Topics can always be deleted.");
  add("group.initial.rebalance.delay.ms", ConfigType::kInt,
      std::to_string(config.kafka.rebalance_delay_ms),
      "How long an empty group waits for more members.");
  add("offsets.retention.minutes", ConfigType::kInt,
      std::to_string(config.kafka.offsets_retention_ms / 60'000),
      "How long an empty group keeps its offsets.");
  add("num.partitions", ConfigType::kInt, std::to_string(default_partitions(context)),
      "The number of partitions of a topic that is created without one.");
  add("listeners", ConfigType::kList, listeners_text(exchange, false),
      "The addresses on which this node accepts Kafka clients.");
  add("log.dirs", ConfigType::kList, shown_log_dir(*exchange.session()), "The data directory.");
  add("log.retention.hours", ConfigType::kInt, "-1",
      "Messages are kept forever, unless log.retention.ms is set.");
  add("transaction.max.timeout.ms", ConfigType::kInt,
      std::to_string(config.kafka.transaction_max_timeout_ms),
      "The longest timeout of a transaction.");
  add("group.max.session.timeout.ms", ConfigType::kInt,
      std::to_string(limits::kMaxSessionTimeoutMs),
      "The longest session timeout of a classic member.");
  add("offsets.topic.replication.factor", ConfigType::kInt,
      std::to_string(unconfigured.replication_factor),
      "The number of replicas of groups and transactions.");
  for (const NodeId node : {config.node_id, NodeId{0}}) {
    for (ConfigEntry& entry : dynamic_configs(loop.image(), node)) {
      if (std::ranges::count(entries, entry.name, &ConfigEntry::name) == 0)
        entries.push_back(std::move(entry));
    }
  }
  std::ranges::sort(entries, {}, &ConfigEntry::name);
  return entries;
}

AdminResult<TopicConfigChange> broker_change(const Image& image, NodeId node,
                                             const std::vector<ConfigEdit>& edits) {
  TopicConfigChange change;
  std::vector<ConfigEdit> defaults;
  for (const ConfigEdit& edit : edits) {
    const bool deletes = edit.operation == ConfigOperation::kDelete;
    const auto key = std::ranges::find(config_keys(), edit.name, &ConfigKey::broker_name);
    const bool is_default = !edit.name.empty() && key != config_keys().end();
    if (std::ranges::count(kThrottleKeys, edit.name) != 0) {
      const auto value = deletes ? AdminResult<std::string>()
                                 : check_config_value({edit.name, {}, ConfigType::kLong, {}},
                                                      edit.value.value_or(""));
      ANDYX_TRY(value);
      change.settings.emplace_back(broker_setting(node, edit.name), *value);
    } else if (is_default && node == 0) {
      defaults.push_back({key->name, edit.value, edit.operation});
    } else if (!deletes) {
      if (const auto of_topics = std::ranges::find(config_keys(), edit.name, &ConfigKey::name);
          !is_default && of_topics != config_keys().end() && !of_topics->broker_name.empty())
        return admin_error(wire::ErrorCode::kInvalidRequest,
                           server::quoted(edit.name) +
                               " is a topic configuration; its default is " +
                               server::quoted(of_topics->broker_name));
      return admin_error(
          wire::ErrorCode::kInvalidRequest,
          server::quoted(edit.name) +
              (is_default ? " can be set only for all brokers (--entity-default)"
                          : " cannot be changed at run time; see the server's options"));
    }
  }
  return edit_topic_configs({}, defaults_as_topic(image), defaults, std::move(change));
}

}  // namespace

AdminResult<std::vector<ConfigEntry>> broker_configs(Exchange& exchange, std::string_view broker) {
  Session& session = *exchange.session();
  ANDYX_TRY(cluster_outcome(admit<Action::kNodeStatus>(session)));
  if (!session.access().shows_brokers(session, exchange.name_space(),
                                      AclOperation::kDescribeConfigs))
    return admin_error(
        wire::ErrorCode::kClusterAuthorizationFailed,
        "this requires DescribeConfigs on Cluster, or a grant in " + exchange.name_space());
  if (broker.empty()) return dynamic_configs(session.image(), 0);
  const std::string self = std::to_string(exchange.loop().node().config.node_id);
  if (broker == self) return own_broker_configs(exchange);
  return admin_error(wire::ErrorCode::kInvalidRequest,
                     "this is broker " + self + ", not " + quoted(broker));
}

AdminResult<> alter_broker_configs(Exchange& exchange, std::string_view broker, ConfigEdits request,
                                   StatusDone done) {
  request.audited.emplace_back("broker", quoted(broker));
  const auto admitted = admit<Action::kSettingsSet>(
      *exchange.session(), {.path = kClusterPath, .settings = std::move(request.audited)});
  ANDYX_TRY(cluster_outcome(admitted));
  const Image& image = admitted->image();
  const auto node = static_cast<NodeId>(number_of(broker));
  if (!broker.empty() && (std::to_string(node) != broker || !image.find_node(node)))
    return admin_error(wire::ErrorCode::kInvalidRequest, "there is no broker " + quoted(broker));
  std::vector<ConfigEdit> edits(request.edits.begin(), request.edits.end());
  for (const ConfigEntry& entry :
       request.replaces_all ? dynamic_configs(image, node) : ConfigEntries{}) {
    if (std::ranges::count(edits, entry.name, &ConfigEdit::name) == 0)
      edits.push_back({entry.name, std::nullopt, ConfigOperation::kDelete});
  }
  auto change = broker_change(image, node, edits);
  ANDYX_TRY(change);
  if (request.validate_only)
    done({});
  else
    configure_cluster(*admitted, std::move(*change), std::move(done));
  return {};
}

}  // namespace andyx::server::kafka
