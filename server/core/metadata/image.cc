#include "server/core/metadata/image.h"

#include <utility>

#include "server/core/metadata/content_hash.h"
#include "server/core/metadata/schema_registry.h"

namespace andyx::server {
namespace {

// What a hash is of, so that equal fields of different kinds do not cancel out.
enum HashedKind : std::uint64_t {
  kImage = 1,
  kTopic,
  kPartition,
  kSubscription,
  kNode,
  kCommand,
  kScope,
  kProducer,
  kFence,
  kReplication,
  kBalancingPaused,
  kGroup,
  kIdentity,
  kFeatureLevel,
  kDefaultFactor,
  kRelocation,
  kSha512,
  kKafkaListener,
  kKafkaNamespace,
  kAcl,
  kGroupConfig,
  kSchemaRegistry,
  kRemovedNode,
  kDeletedTopic
};

void hash_nodes(ContentHash& hash, const NodeList& nodes) {
  hash.number(nodes.size());
  for (const NodeId node : nodes) hash.number(node);
}

void hash_own(ContentHash& hash, const OwnSettings& own) {
  hash.number(own.values.size());
  for (const auto& [key, value] : own.values) hash.text(key).text(value);
  hash.number(own.retention.has_value());
  if (!own.retention) return;
  hash.number(static_cast<std::uint64_t>(own.retention->soft_ms));
  hash.number(static_cast<std::uint64_t>(own.retention->hard_ms));
  hash.number(static_cast<std::uint64_t>(own.retention->size_bytes));
}

}  // namespace

std::uint64_t hash_content(const PartitionRecord& p) {
  ContentHash hash;
  hash.number(kPartition).number(p.partition_id).number(p.index).number(p.main);
  hash.number(p.main_epoch).number(p.version).number(p.min_in_sync);
  hash.number(p.joining).number(p.moving_from);
  for (const auto* nodes : {&p.replicas, &p.in_sync, &p.eligible, &p.observers})
    hash_nodes(hash, *nodes);
  for (const DiscardedRange& range : p.discarded.ranges())
    hash.number(range.epoch).number(range.from).number(range.to);
  if (!p.assigned.empty()) {
    hash_nodes(hash, p.assigned);
    hash_nodes(hash, p.assigned_before);
  }
  return hash.finish();
}

std::uint64_t hash_content(const Topic& topic) {
  ContentHash hash;
  hash.number(kTopic).number(topic.id).path(topic.name);
  hash.number(static_cast<std::uint64_t>(topic.created_us));
  hash.number(topic.partitions().size()).number(topic.partitions().content_hash());
  hash.number(topic.subscriptions.size()).number(topic.subscriptions.content_hash());
  hash_own(hash, topic.own);
  // Only where there are any: a topic of an older snapshot keeps its hash.
  if (!topic.producers.empty() || !topic.fences.empty()) {
    hash.number(kProducer).number(topic.producers.size()).number(topic.producers.content_hash());
    hash.number(kFence).number(topic.fences.size()).number(topic.fences.content_hash());
  }
  if (topic.replication_factor != 1 || topic.async) {
    hash.number(kReplication).number(topic.replication_factor).number(topic.async);
  }
  if (topic.default_factor) hash.number(kDefaultFactor);
  return hash.finish();
}

std::uint64_t hash_content(const SubscriptionRecord& subscription) {
  ContentHash hash;
  hash.number(kSubscription).number(subscription.id).text(subscription.name);
  hash.number(static_cast<std::uint64_t>(subscription.type));
  hash.number(static_cast<std::uint64_t>(subscription.mode));
  hash.number(static_cast<std::uint64_t>(subscription.start_kind));
  hash.number(static_cast<std::uint64_t>(subscription.start_value));
  hash.number(static_cast<std::uint64_t>(subscription.created_us));
  hash.number(subscription.key_ordered).number(subscription.coordinator);
  hash.number(subscription.initial_partitions);
  // Without a policy, the hash is the one that older versions compute.
  if (const DeliveryPolicy& policy = subscription.delivery; policy != DeliveryPolicy{}) {
    hash.number(policy.queue).number(policy.ack_timeout_ms).number(policy.backoff_ms);
    hash.number(policy.max_backoff_ms).number(policy.max_deliveries);
    if (policy.is_filtered_or_temporary())
      hash.number(policy.delete_after_idle_ms).text(policy.filter_where).text(policy.filter_key);
    if (policy.max_unconfirmed_acks != 0) hash.number(policy.max_unconfirmed_acks);
    if (policy.has_controls()) {
      hash.number(policy.max_rate).number(static_cast<std::uint64_t>(policy.max_age_ms));
      hash.number(policy.dead_letter_expired);
      hash.number(static_cast<std::uint64_t>(policy.paused_until_us));
    }
  }
  return hash.finish();
}

std::uint64_t hash_content(const ProducerRecord& producer) {
  ContentHash hash;
  hash.number(kProducer).text(producer.name);
  hash.number(static_cast<std::uint64_t>(producer.instance));
  hash.number(producer.producer_id).number(producer.epoch).number(producer.session);
  hash.number(static_cast<std::uint64_t>(producer.created_us));
  return hash.finish();
}

std::uint64_t hash_content(const ProducerFence& fence) {
  ContentHash hash;
  hash.number(kFence).number(fence.producer_id).number(fence.epoch);
  return hash.finish();
}

std::uint64_t hash_content(const NodeRecord& node) {
  ContentHash hash;
  hash.number(kNode).number(node.id).id(node.disk_id).number(node.incarnation);
  hash.text(node.host).number(node.port).number(static_cast<std::uint64_t>(node.registered_us));
  // As above: not for a node as it was before there were clusters.
  if (node.peer_port != 0 || node.roles != kAllRoles || !node.alive || node.draining) {
    hash.number(node.peer_port).number(node.roles).number(node.alive).number(node.draining);
  }
  if (node.peer_life != 0) hash.number(node.peer_life);  // nor for one as in the first clusters
  if (!node.zone.empty() || node.left_behind || node.replaceable)
    hash.text(node.zone).number(node.left_behind).number(node.replaceable);
  for (const KafkaListener& listener : node.kafka_listeners)
    hash.number(kKafkaListener).text(listener.name).text(listener.host).number(listener.port);
  if (node.is_demoted())
    hash.number(std::to_underlying(node.verdict)).number(node.demoted_by_operator);
  return hash.finish();
}

std::uint64_t hash_content(const RemovedNode& node) {
  ContentHash hash;
  hash.number(kRemovedNode).id(node.disk_id).number(node.id).number(node.position);
  return hash.number(node.peer_life).finish();
}

std::uint64_t hash_content(const DeletedTopic& topic) {
  ContentHash hash;
  hash.number(kDeletedTopic).number(topic.position).number(topic.id).text(topic.path);
  return hash.number(topic.last_epoch).finish();
}

std::uint64_t hash_content(const Scope& scope) {
  ContentHash hash;
  hash.number(kScope).number(static_cast<std::uint64_t>(scope.where.level)).text(scope.where.path);
  hash.text(scope.description).number(scope.active);
  hash.number(static_cast<std::uint64_t>(scope.created_us));
  hash_own(hash, scope.own);
  return hash.finish();
}

std::uint64_t hash_content(const Identity& identity) {
  const IdentitySpec& spec = identity.spec;
  ContentHash hash;
  hash.number(kIdentity).text(spec.name).number(spec.token);
  hash.number(static_cast<std::uint64_t>(identity.created_us));
  hash.number(static_cast<std::uint64_t>(spec.expires_us));
  hash.text(spec.verifier.salt).number(spec.verifier.iterations);
  hash.text(spec.verifier.stored_key).text(spec.verifier.server_key);
  hash.text(spec.description).text(spec.producer).text(spec.subscription);
  hash.number(spec.grants.size());
  for (const Grant& grant : spec.grants) hash.text(grant.place).number(grant.roles);
  for (const QuotaKey& quota : kQuotaKeys) hash.number(spec.quotas.*quota.member);
  if (const auth::Verifier& second = spec.verifier_sha512; second.iterations != 0) {
    hash.number(kSha512).text(second.salt).number(second.iterations);
    hash.text(second.stored_key).text(second.server_key);
  }
  if (!spec.kafka_namespace.empty()) hash.number(kKafkaNamespace).text(spec.kafka_namespace);
  return hash.finish();
}

std::uint64_t hash_content(const Acl& acl) {
  ContentHash hash;
  hash.number(kAcl).text(acl.name_space).text(acl.principal).text(acl.name).text(acl.host);
  hash.number(std::to_underlying(acl.resource)).number(std::to_underlying(acl.pattern));
  hash.number(std::to_underlying(acl.operation)).number(std::to_underlying(acl.permission));
  return hash.finish();
}

std::uint64_t hash_content(const AppliedCommand& command) {
  ContentHash hash;
  hash.number(kCommand).id(command.id).number(command.position).number(command.result);
  return hash.finish();
}

const TopicName& group_topic_name() {
  static const TopicName name{std::string(kInternalTenant), "kafka", "internal", "groups"};
  return name;
}

std::shared_ptr<const Topic> Image::find_topic(const TopicName& name) const {
  return topics.find(name);
}

Result<std::shared_ptr<const Topic>> Image::topic_named(std::string_view name) const {
  const auto parsed = TopicName::parse(name);
  if (!parsed) return std::unexpected(parsed.error());
  if (auto topic = find_topic(*parsed)) return topic;
  return fail(ErrorCode::kUnknownTopic, "there is no topic " + parsed->url());
}

std::shared_ptr<const Topic> Image::find_topic(TopicId id) const { return topics_by_id.find(id); }

const PartitionRecord* Image::find_partition(TopicId topic, std::uint32_t index) const {
  const auto found = topics_by_id.find(topic);
  if (!found || index >= found->partitions().size()) return nullptr;
  return &found->partitions()[index];
}

std::shared_ptr<const SubscriptionRecord> Image::find_subscription(TopicId topic,
                                                                   std::string_view name) const {
  const auto found = topics_by_id.find(topic);
  return found ? found->subscriptions.find(name) : nullptr;
}

std::shared_ptr<const NodeRecord> Image::find_node(NodeId id) const { return nodes.find(id); }

std::uint64_t Image::hash() const {
  ContentHash hash;
  hash.number(kImage).id(cluster_id).number(position).number(chain_hash);
  hash.number(next_topic_id).number(next_partition_id);
  hash.number(next_subscription_id).number(next_producer_id);
  hash.number(partition_count).number(subscription_count);
  hash.number(nodes.size()).number(nodes.content_hash());
  hash.number(scopes.size()).number(scopes.content_hash());
  hash.number(topics.size()).number(topics.content_hash());
  hash.number(commands.size()).number(commands.content_hash());
  if (balancing_paused) hash.number(kBalancingPaused);
  if (group != 0) hash.number(kGroup).number(group);
  if (!identities.empty())
    hash.number(kIdentity).number(identities.size()).number(identities.content_hash());
  if (!acls.empty()) hash.number(kAcl).number(acls.size()).number(acls.content_hash());
  if (!group_configs.empty())
    hash.number(kGroupConfig).number(group_configs.size()).number(group_configs.content_hash());
  if (schemas) hash.number(kSchemaRegistry).number(schemas->hash());
  if (feature_level != FeatureLevel{})
    hash.number(kFeatureLevel).number(static_cast<std::uint64_t>(feature_level));
  if (!removed_nodes.empty()) hash.number(kRemovedNode).number(removed_nodes.content_hash());
  if (!deleted_topics.empty() || forgotten_epoch != 0)
    hash.number(kDeletedTopic).number(deleted_topics.content_hash()).number(forgotten_epoch);
  for (const Relocation& relocation : relocations)
    hash.number(kRelocation).id(relocation.from).id(relocation.to).number(relocation.position);
  return hash.finish();
}

}  // namespace andyx::server
