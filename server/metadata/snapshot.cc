#include "server/metadata/snapshot.h"

#include <malloc.h>

#include <algorithm>
#include <utility>

#include "common_generated.h"
#include "protocol/auth/dead_letter_topic.h"
#include "protocol/base/limits.h"
#include "server/core/metadata/aligned.h"
#include "server/core/metadata/cluster_scope.h"
#include "server/core/metadata/effective.h"
#include "server/core/metadata/name_owners.h"
#include "server/core/metadata/schema_registry.h"
#include "server/core/metadata/struct_table.h"

namespace andyx::server {
namespace {

constexpr std::uint32_t kSnapshotVersion = 8;
// Below feature level 6, an image has none of the state that version 8 adds.
constexpr std::uint32_t kSnapshotVersionOf070 = 7;
constexpr std::uint32_t kOldestSnapshotVersion = 4;

using flatbuffers::FlatBufferBuilder;
using flatbuffers::Offset;
using StructTables = flatbuffers::Vector<Offset<wire::Members>>;

// Writes each item as a table of its members, and nothing if there are no items.
template <typename T, typename KeyOf>
Offset<StructTables> write_structs(FlatBufferBuilder& out, const SharedIndex<T, KeyOf>& index) {
  if (index.empty()) return {};
  std::vector<Offset<wire::Members>> tables;
  for (const T& item : index)
    tables.emplace_back(table::Writer<table::Format::kLog>(out).write(item).o);
  return out.CreateVector(tables);
}

Offset<wire::SubscriptionSnapshot> write(FlatBufferBuilder& out, const SubscriptionRecord& s) {
  const auto name = out.CreateString(s.name);
  const auto if_set = [&out](const std::string& text) {
    return text.empty() ? Offset<flatbuffers::String>() : out.CreateString(text);
  };
  const auto where = if_set(s.delivery.filter_where);
  const auto key = if_set(s.delivery.filter_key);
  return wire::CreateSubscriptionSnapshot(
      out, s.id, name, static_cast<std::uint8_t>(s.type), static_cast<std::uint8_t>(s.mode),
      static_cast<std::uint8_t>(s.start_kind), s.start_value, s.created_us, s.key_ordered,
      s.coordinator, s.initial_partitions, s.delivery.queue, s.delivery.ack_timeout_ms,
      s.delivery.backoff_ms, s.delivery.max_backoff_ms, s.delivery.max_deliveries,
      s.delivery.delete_after_idle_ms, where, key, s.delivery.max_unconfirmed_acks,
      s.delivery.max_rate, s.delivery.max_age_ms, s.delivery.dead_letter_expired,
      s.delivery.paused_until_us);
}

Offset<wire::ProducerSnapshot> write(FlatBufferBuilder& out, const ProducerRecord& p) {
  const auto name = out.CreateString(p.name);
  return wire::CreateProducerSnapshot(out, name, static_cast<std::uint8_t>(p.instance),
                                      p.producer_id, p.epoch, p.session, p.created_us);
}

struct PartitionVectors {
  Offset<flatbuffers::Vector<const wire::PartitionSnapshot*>> partitions;
  Offset<flatbuffers::Vector<NodeId>> nodes;
  Offset<flatbuffers::Vector<const wire::ReplicationSnapshot*>> replication;
  Offset<flatbuffers::Vector<NodeId>> replication_nodes;
};

std::uint32_t append(std::vector<NodeId>& to, const NodeList& nodes) {
  to.insert(to.end(), nodes.begin(), nodes.end());
  return static_cast<std::uint32_t>(nodes.size());
}

PartitionVectors write(FlatBufferBuilder& out, const PartitionList& records) {
  std::vector<wire::PartitionSnapshot> partitions;
  std::vector<wire::ReplicationSnapshot> replication;
  std::vector<NodeId> nodes, replication_nodes;
  partitions.reserve(records.size());
  for (const PartitionRecord& p : records) {
    const std::uint32_t replicas = append(nodes, p.replicas);
    const std::uint32_t in_sync = append(nodes, p.in_sync);
    partitions.emplace_back(p.partition_id, p.main, p.main_epoch, p.version, replicas, in_sync);
    if (!p.says_more_than_set()) continue;
    const std::uint32_t eligible = append(replication_nodes, p.eligible);
    const std::uint32_t observers = append(replication_nodes, p.observers);
    replication.emplace_back(p.index, p.min_in_sync, p.joining, p.moving_from, eligible, observers);
  }
  return {out.CreateVectorOfStructs(partitions), out.CreateVector(nodes),
          out.CreateVectorOfStructs(replication), out.CreateVector(replication_nodes)};
}

// Writes nothing if there are none, as in the formats before 6.
Offset<flatbuffers::Vector<const wire::DiscardedSnapshot*>> write_discarded(
    FlatBufferBuilder& out, const PartitionList& records) {
  std::vector<wire::DiscardedSnapshot> all;
  for (const PartitionRecord& p : records) {
    for (const DiscardedRange& range : p.discarded.ranges())
      all.emplace_back(p.index, range.epoch, range.from, range.to);
  }
  if (all.empty()) return {};
  return out.CreateVectorOfStructs(all);
}

Offset<flatbuffers::Vector<Offset<wire::AssignmentSnapshot>>> write_assignments(
    FlatBufferBuilder& out, const PartitionList& records) {
  std::vector<Offset<wire::AssignmentSnapshot>> all;
  for (const PartitionRecord& p : records) {
    if (p.assigned.empty()) continue;
    const std::vector<NodeId> assigned = p.assigned, before = p.assigned_before;
    all.push_back(wire::CreateAssignmentSnapshotDirect(out, p.index, &assigned, &before));
  }
  if (all.empty()) return {};
  return out.CreateVector(all);
}

Offset<wire::TopicSnapshot> write(FlatBufferBuilder& out, const Topic& topic) {
  std::vector<Offset<wire::SubscriptionSnapshot>> subscriptions;
  for (const SubscriptionRecord& s : topic.subscriptions) subscriptions.push_back(write(out, s));
  std::vector<Offset<wire::ProducerSnapshot>> producers;
  for (const ProducerRecord& p : topic.producers) producers.push_back(write(out, p));
  std::vector<wire::FenceSnapshot> fences;
  for (const ProducerFence& f : topic.fences) fences.emplace_back(f.producer_id, f.epoch);

  const auto tenant = out.CreateString(topic.name.tenant);
  const auto product = out.CreateString(topic.name.product);
  const auto component = out.CreateString(topic.name.component);
  const auto name = out.CreateString(topic.name.topic);
  const PartitionVectors of = write(out, topic.partitions());
  const auto discarded = write_discarded(out, topic.partitions());
  const auto subscription_vector = out.CreateVector(subscriptions);
  const auto producer_vector = out.CreateVector(producers);
  const auto fence_vector = out.CreateVectorOfStructs(fences);
  const auto settings = write_settings(out, topic.own.values);
  const auto policy = to_wire(topic.own.retention.value_or(RetentionPolicy{}));
  return wire::CreateTopicSnapshot(
      out, topic.id, tenant, product, component, name, topic.created_us, of.partitions, of.nodes,
      subscription_vector, settings, topic.own.retention ? &policy : nullptr, producer_vector,
      fence_vector, topic.replication_factor, topic.async, of.replication, of.replication_nodes,
      discarded, topic.default_factor, write_assignments(out, topic.partitions()));
}

Offset<wire::ScopeSnapshot> write(FlatBufferBuilder& out, const Scope& scope) {
  const auto path = out.CreateString(scope.where.path);
  const auto description = out.CreateString(scope.description);
  const auto settings = write_settings(out, scope.own.values);
  const auto policy = to_wire(scope.own.retention.value_or(RetentionPolicy{}));
  return wire::CreateScopeSnapshot(out, path, description, scope.active, scope.created_us, settings,
                                   scope.own.retention ? &policy : nullptr);
}

// Of a topic or a scope.
template <typename From>
OwnSettings read_own(const From& from) {
  OwnSettings own;
  for (const wire::SettingValue* setting : *from.settings()) {
    own.values.emplace(setting->key()->str(), setting->value()->str());
  }
  if (from.retention() != nullptr) own.retention = from_wire(*from.retention());
  return own;
}

Offset<wire::NodeSnapshot> write(FlatBufferBuilder& out, const NodeRecord& node) {
  const wire::Id128 disk_id = to_wire(node.disk_id);
  const auto host = out.CreateString(node.host);
  const auto zone = node.zone.empty() ? 0 : out.CreateString(node.zone);
  std::vector<Offset<wire::KafkaListenerSnapshot>> listeners;
  for (const KafkaListener& listener : node.kafka_listeners) {
    const auto listener_name = out.CreateString(listener.name);
    const auto listener_host = out.CreateString(listener.host);
    listeners.push_back(
        wire::CreateKafkaListenerSnapshot(out, listener_name, listener_host, listener.port));
  }
  const auto listener_vector = listeners.empty() ? 0 : out.CreateVector(listeners);
  return wire::CreateNodeSnapshot(out, node.id, &disk_id, node.incarnation, host, node.port,
                                  node.registered_us, node.peer_port, node.roles, node.alive,
                                  node.draining, node.peer_life, zone, node.left_behind,
                                  node.replaceable, listener_vector,
                                  std::to_underlying(node.verdict), node.demoted_by_operator);
}

std::shared_ptr<const SubscriptionRecord> read(const wire::SubscriptionSnapshot& from) {
  SubscriptionRecord s;
  s.id = from.id();
  s.name = from.name()->str();
  s.type = static_cast<protocol::SubscriptionType>(from.type());
  s.mode = static_cast<protocol::SubscriptionMode>(from.mode());
  s.start_kind = static_cast<protocol::StartKind>(from.start_kind());
  s.start_value = from.start_value();
  s.created_us = from.created_us();
  s.key_ordered = from.key_ordered();
  s.coordinator = from.coordinator();
  s.initial_partitions = from.initial_partitions();
  s.delivery = {.queue = from.queue(),
                .ack_timeout_ms = from.ack_timeout_ms(),
                .backoff_ms = from.backoff_ms(),
                .max_backoff_ms = from.max_backoff_ms(),
                .max_deliveries = from.max_deliveries(),
                .delete_after_idle_ms = from.delete_after_idle_ms(),
                .filter_where = flatbuffers::GetString(from.filter_where()),
                .filter_key = flatbuffers::GetString(from.filter_key()),
                .max_unconfirmed_acks = from.max_unconfirmed_acks(),
                .max_rate = from.max_rate(),
                .max_age_ms = from.max_age_ms(),
                .dead_letter_expired = from.dead_letter_expired(),
                .paused_until_us = from.paused_until_us()};
  return std::make_shared<const SubscriptionRecord>(std::move(s));
}

std::shared_ptr<const ProducerRecord> read(const wire::ProducerSnapshot& from) {
  ProducerRecord p;
  p.name = from.name()->str();
  p.instance = static_cast<protocol::ProducerInstance>(from.instance());
  p.producer_id = from.producer_id();
  p.epoch = from.epoch();
  p.session = from.session();
  p.created_us = from.created_us();
  return std::make_shared<const ProducerRecord>(std::move(p));
}

std::shared_ptr<const NodeRecord> read(const wire::NodeSnapshot& from) {
  NodeRecord node;
  node.id = from.id();
  node.disk_id = from_wire(*from.disk_id());
  node.incarnation = from.incarnation();
  node.host = from.host()->str();
  node.port = from.port();
  node.registered_us = from.registered_us();
  node.peer_port = from.peer_port();
  node.roles = from.roles();
  node.alive = from.alive();
  node.draining = from.draining();
  node.peer_life = from.peer_life();
  if (from.zone() != nullptr) node.zone = from.zone()->str();
  node.left_behind = from.left_behind();
  node.replaceable = from.replaceable();
  node.verdict = static_cast<NodeVerdict>(from.verdict());
  node.demoted_by_operator = from.demoted_by_operator();
  if (from.kafka_listeners() != nullptr) {
    for (const wire::KafkaListenerSnapshot* listener : *from.kafka_listeners())
      node.kafka_listeners.push_back(
          {listener->name()->str(), listener->host()->str(), listener->port()});
  }
  return std::make_shared<const NodeRecord>(std::move(node));
}

// Node ids that stand one after the other for many lists.
class IdReader {
 public:
  explicit IdReader(const flatbuffers::Vector<NodeId>* ids) : ids_(ids) {}

  // False when there are not so many left.
  bool take(std::uint32_t count, NodeList& nodes) {
    if (count > size() - at_) return false;
    taken_.clear();
    for (; count > 0; --count) taken_.push_back((*ids_)[at_++]);
    nodes.assign(taken_);
    return true;
  }
  bool at_end() const { return at_ == size(); }

 private:
  std::uint32_t size() const { return ids_ == nullptr ? 0 : ids_->size(); }

  const flatbuffers::Vector<NodeId>* ids_;
  std::uint32_t at_ = 0;
  std::vector<NodeId> taken_;
};

// Of the partitions that say more than their in-sync set.
bool read_replication(const wire::TopicSnapshot& from, std::vector<PartitionRecord>& partitions) {
  IdReader ids(from.replication_nodes());
  if (from.replication() == nullptr) return ids.at_end();
  for (const wire::ReplicationSnapshot* r : *from.replication()) {
    if (r->partition() >= partitions.size()) return false;
    PartitionRecord& record = partitions[r->partition()];
    record.min_in_sync = r->min_in_sync();
    record.joining = r->joining();
    record.moving_from = r->moving_from();
    if (!ids.take(r->eligible(), record.eligible) || !ids.take(r->observers(), record.observers)) {
      return false;
    }
  }
  return ids.at_end();
}

bool read_discarded(const wire::TopicSnapshot& from, std::vector<PartitionRecord>& partitions) {
  if (from.discarded() == nullptr) return true;
  if (!is_aligned(from.discarded())) return false;
  for (const wire::DiscardedSnapshot* range : *from.discarded()) {
    if (range->partition() >= partitions.size()) return false;
    DiscardedRanges& discarded = partitions[range->partition()].discarded;
    std::vector<DiscardedRange> ranges = discarded.ranges();
    if (ranges.size() == DiscardedRanges::kMaxRanges) return false;
    ranges.push_back({range->epoch(), range->from(), range->to()});
    discarded = DiscardedRanges(std::move(ranges));
  }
  return true;
}

bool read_assignments(const wire::TopicSnapshot& from, std::vector<PartitionRecord>& partitions) {
  if (from.assignments() == nullptr) return true;
  for (const wire::AssignmentSnapshot* each : *from.assignments()) {
    if (each->partition() >= partitions.size()) return false;
    PartitionRecord& record = partitions[each->partition()];
    record.assigned = std::vector<NodeId>(each->assigned()->begin(), each->assigned()->end());
    record.assigned_before = std::vector<NodeId>(each->before()->begin(), each->before()->end());
  }
  return true;
}

// False when the counts of copies do not add up to the ids that are there.
bool read_partitions(const wire::TopicSnapshot& from, Topic& topic) {
  IdReader ids(from.nodes());
  std::vector<PartitionRecord> partitions;
  partitions.reserve(from.partitions()->size());
  for (const wire::PartitionSnapshot* p : *from.partitions()) {
    PartitionRecord record;
    record.partition_id = p->partition_id();
    record.index = static_cast<std::uint32_t>(partitions.size());
    record.main = p->main();
    record.main_epoch = p->main_epoch();
    record.version = p->version();
    if (!ids.take(p->replicas(), record.replicas) || !ids.take(p->in_sync(), record.in_sync)) {
      return false;
    }
    partitions.push_back(std::move(record));
  }
  if (!ids.at_end() || !read_replication(from, partitions) || !read_discarded(from, partitions) ||
      !read_assignments(from, partitions))
    return false;
  topic.replication_factor = from.replication_factor();
  topic.async = from.async();
  topic.default_factor = from.default_factor();
  topic.set_partitions(std::move(partitions));
  return true;
}

// Items that came in any order become an index; false when two share a key.
template <typename T, typename KeyOf>
bool fill(SharedIndex<T, KeyOf>& index, std::vector<std::shared_ptr<const T>> items) {
  const auto below = [](const auto& a, const auto& b) { return KeyOf::key(*a) < KeyOf::key(*b); };
  std::ranges::sort(items, below);
  const auto not_below = [&](const auto& a, const auto& b) { return !below(a, b); };
  if (std::ranges::adjacent_find(items, not_below) != items.end()) return false;
  index = SharedIndex<T, KeyOf>::from_sorted(std::move(items));
  return true;
}

// Before the topics, whose effective settings come from them.
bool read_scopes(const wire::ImageSnapshot& from, Image& image) {
  std::vector<std::shared_ptr<const Scope>> scopes;
  for (const wire::ScopeSnapshot* s : *from.scopes()) {
    const std::string_view path = s->path()->string_view();
    auto where = path == kClusterPath ? cluster_scope() : LevelPath::parse(path, Level::kComponent);
    if (!where) return false;
    scopes.push_back(std::make_shared<const Scope>(Scope{
        std::move(*where), s->description()->str(), s->active(), s->created_us(), read_own(*s)}));
    index_name_owner(image, scopes.back());
  }
  return fill(image.scopes, std::move(scopes));
}

bool read_producers(const wire::TopicSnapshot& from, Topic& topic) {
  std::vector<std::shared_ptr<const ProducerRecord>> producers;
  if (from.producers() != nullptr) {
    for (const auto* p : *from.producers()) producers.push_back(read(*p));
  }
  std::vector<std::shared_ptr<const ProducerFence>> fences;
  if (!is_aligned(from.fences())) return false;
  if (from.fences() != nullptr) {
    for (const auto* f : *from.fences()) {
      fences.push_back(
          std::make_shared<const ProducerFence>(ProducerFence{f->producer_id(), f->epoch()}));
    }
  }
  return fill(topic.producers, std::move(producers)) && fill(topic.fences, std::move(fences));
}

bool read_topics(const wire::ImageSnapshot& from, Image& image) {
  std::vector<std::shared_ptr<const Topic>> topics;
  std::vector<Topic*> dead_letter_topics;
  for (const wire::TopicSnapshot* t : *from.topics()) {
    auto topic = std::make_shared<Topic>();
    topic->id = t->id();
    topic->name = {t->tenant()->str(), t->product()->str(), t->component()->str(),
                   t->topic()->str()};
    topic->created_us = t->created_us();
    topic->own = read_own(*t);
    topic->effective = effective_settings(image, *topic);
    if (!read_partitions(*t, *topic)) return false;
    std::vector<std::shared_ptr<const SubscriptionRecord>> subscriptions;
    for (const auto* s : *t->subscriptions()) subscriptions.push_back(read(*s));
    if (!fill(topic->subscriptions, std::move(subscriptions))) return false;
    if (!read_producers(*t, *topic)) return false;
    if (topic->internal()) image.group_topic_id = topic->id;
    image.partition_count += topic->partitions().size();
    image.subscription_count += topic->subscriptions.size();
    image.loads.changed(topic->id, {}, topic->partitions());
    if (is_dead_letter_topic(topic->name.topic)) dead_letter_topics.push_back(topic.get());
    topics.push_back(std::move(topic));
  }
  if (!fill(image.topics, topics) || !fill(image.topics_by_id, topics)) return false;
  // Their protection depends on their sources.
  for (Topic* topic : dead_letter_topics) topic->effective = effective_settings(image, *topic);
  return true;
}

// Reads what write_structs() wrote.
template <typename T, typename KeyOf>
bool read_structs(flatbuffers::Verifier& verifier, const StructTables* tables,
                  SharedIndex<T, KeyOf>& index) {
  if (tables == nullptr) return true;
  std::vector<std::shared_ptr<const T>> items;
  for (const wire::Members* members : *tables) {
    auto item = std::make_shared<T>();
    if (!table::Reader<table::Format::kLog>(verifier).read(
            *reinterpret_cast<const flatbuffers::Table*>(members), *item))
      return false;
    items.push_back(std::move(item));
  }
  return fill(index, std::move(items));
}

bool read_schemas(flatbuffers::Verifier& verifier, const wire::ImageSnapshot& from, Image& image) {
  if (from.next_schema_id() == 0) return true;
  const auto registry = std::make_shared<SchemaRegistry>();
  registry->next_id = from.next_schema_id();
  if (!read_structs(verifier, from.schemas(), registry->schemas) ||
      !read_structs(verifier, from.schema_versions(), registry->versions) ||
      !read_structs(verifier, from.schema_subjects(), registry->subjects) ||
      !read_structs(verifier, from.schema_namespaces(), registry->namespaces))
    return false;
  registry->derive_indexes();
  image.schemas = registry;
  return true;
}

bool read_relocations(const wire::ImageSnapshot& from, Image& image) {
  if (from.relocations() == nullptr) return true;
  if (!is_aligned(from.relocations())) return false;
  for (const wire::RelocationSnapshot* one : *from.relocations())
    image.relocations.push_back({from_wire(one->from()), from_wire(one->to()), one->position()});
  return true;
}

bool read_image(flatbuffers::Verifier& verifier, const wire::ImageSnapshot& from, Image& image) {
  image.cluster_id = from_wire(*from.cluster_id());
  image.position = from.position();
  image.chain_hash = from.chain_hash();
  image.next_topic_id = from.next_topic_id();
  image.next_partition_id = from.next_partition_id();
  image.next_subscription_id = from.next_subscription_id();
  image.next_producer_id = from.next_producer_id();
  image.balancing_paused = from.balancing_paused();
  image.group = from.group();
  image.forgotten_epoch = from.forgotten_epoch();
  image.feature_level = static_cast<FeatureLevel>(from.feature_level());
  std::vector<std::shared_ptr<const NodeRecord>> nodes;
  for (const wire::NodeSnapshot* n : *from.nodes()) nodes.push_back(read(*n));
  std::vector<std::shared_ptr<const AppliedCommand>> commands;
  if (!is_aligned(from.commands())) return false;
  for (const wire::CommandSnapshot* c : *from.commands()) {
    commands.push_back(std::make_shared<const AppliedCommand>(
        AppliedCommand{from_wire(c->id()), c->position(), c->result()}));
  }
  return fill(image.nodes, std::move(nodes)) && read_relocations(from, image) &&
         read_scopes(from, image) && read_structs(verifier, from.identities(), image.identities) &&
         read_structs(verifier, from.acls(), image.acls) &&
         read_structs(verifier, from.group_configs(), image.group_configs) &&
         read_structs(verifier, from.removed_nodes(), image.removed_nodes) &&
         read_structs(verifier, from.deleted_topics(), image.deleted_topics) &&
         read_schemas(verifier, from, image) && read_topics(from, image) &&
         fill(image.commands, commands) && fill(image.commands_by_position, commands) &&
         image.hash() == from.state_hash();
}

// The allocator maps new memory for a large snapshot, although the heaps of other threads can have
// as much unused. Returning that first keeps the two from adding up.
void release_heap_before_allocating(std::uint64_t bytes) {
  if (bytes >= 4 * limits::kMiB) malloc_trim(0);
}

// Lets a builder work in shared bytes. It has two buffers only while it grows.
class SnapshotAllocator final : public flatbuffers::Allocator {
 public:
  explicit SnapshotAllocator(SnapshotMargins margins) : margins_(margins) {}

  std::uint8_t* allocate(std::size_t bytes) override {
    previous_ = std::exchange(
        buffer_, SharedBytes::allocate(margins_.before_bytes + bytes + margins_.after_bytes));
    return buffer_.mutable_data() + margins_.before_bytes;
  }
  void deallocate(std::uint8_t* /*bytes*/, std::size_t /*size*/) override { previous_ = {}; }

  // A builder fills its buffer from the end.
  SharedBytes with_margins(std::size_t built_bytes) const {
    const std::size_t bytes = margins_.before_bytes + built_bytes + margins_.after_bytes;
    return buffer_.slice(buffer_.size() - bytes, bytes);
  }

 private:
  const SnapshotMargins margins_;
  SharedBytes buffer_, previous_;
};

}  // namespace

EntryBytes encode_snapshot(const Image& image) {
  const SharedBytes bytes = encode_snapshot(image, {});
  return {bytes.data(), bytes.data() + bytes.size()};
}

SharedBytes encode_snapshot(const Image& image, SnapshotMargins margins) {
  const std::size_t schema_bytes = schemas_of(image).bytes;
  release_heap_before_allocating(schema_bytes);
  SnapshotAllocator allocator(margins);
  // Growing would copy the schemas. Pages that stay unused take no memory.
  FlatBufferBuilder out(limits::kKiB + schema_bytes + (schema_bytes / 4), &allocator);
  std::vector<Offset<wire::NodeSnapshot>> nodes;
  for (const NodeRecord& node : image.nodes) nodes.push_back(write(out, node));
  std::vector<Offset<wire::TopicSnapshot>> topics;
  for (const Topic& topic : image.topics) topics.push_back(write(out, topic));
  std::vector<Offset<wire::ScopeSnapshot>> scopes;
  for (const Scope& scope : image.scopes) scopes.push_back(write(out, scope));
  std::vector<wire::CommandSnapshot> commands;
  for (const AppliedCommand& c : image.commands_by_position) {
    commands.emplace_back(to_wire(c.id), c.position, c.result);
  }
  const auto identity_vector = write_structs(out, image.identities);
  const auto acl_vector = write_structs(out, image.acls);
  const auto group_config_vector = write_structs(out, image.group_configs);
  const SchemaRegistry& registry = schemas_of(image);
  const auto schemas = write_structs(out, registry.schemas);
  const auto versions = write_structs(out, registry.versions);
  const auto subjects = write_structs(out, registry.subjects);
  const auto namespaces = write_structs(out, registry.namespaces);
  const auto removed_nodes = write_structs(out, image.removed_nodes);
  const auto deleted_topics = write_structs(out, image.deleted_topics);
  std::vector<wire::RelocationSnapshot> relocations;
  for (const Relocation& one : image.relocations)
    relocations.emplace_back(to_wire(one.from), to_wire(one.to), one.position);
  const auto relocation_vector = relocations.empty() ? 0 : out.CreateVectorOfStructs(relocations);
  const auto node_vector = out.CreateVector(nodes);
  const auto topic_vector = out.CreateVector(topics);
  const auto command_vector = out.CreateVectorOfStructs(commands);
  const auto scope_vector = out.CreateVector(scopes);
  const wire::Id128 cluster_id = to_wire(image.cluster_id);
  const std::uint32_t version =
      image.feature_level < FeatureLevel::kVersion080 ? kSnapshotVersionOf070 : kSnapshotVersion;
  out.Finish(wire::CreateImageSnapshot(
      out, version, &cluster_id, image.position, image.chain_hash, image.next_topic_id,
      image.next_partition_id, image.next_subscription_id, image.next_producer_id, node_vector,
      topic_vector, command_vector, image.hash(), scope_vector, image.balancing_paused, image.group,
      identity_vector, static_cast<std::uint32_t>(image.feature_level), relocation_vector,
      acl_vector, group_config_vector, image.schemas ? registry.next_id : 0, schemas, versions,
      subjects, namespaces, removed_nodes, deleted_topics, image.forgotten_epoch));
  return allocator.with_margins(out.GetSize());
}

Result<std::shared_ptr<const Image>> decode_snapshot(ByteSpan bytes) {
  const auto damaged = [] { return fail(ErrorCode::kCorrupt, "the metadata snapshot is corrupt"); };
  // A table takes at least 8 bytes: no bound of its own is needed beside the size.
  flatbuffers::Verifier verifier(bytes.data(), bytes.size(), limits::kFrameVerifyDepth,
                                 static_cast<flatbuffers::uoffset_t>(bytes.size() / 8 + 1));
  if (!verifier.VerifyBuffer<wire::ImageSnapshot>()) return damaged();
  const auto& snapshot = *flatbuffers::GetRoot<wire::ImageSnapshot>(bytes.data());
  if (snapshot.version() < kOldestSnapshotVersion || snapshot.version() > kSnapshotVersion) {
    return fail(ErrorCode::kUnsupportedVersion,
                "the metadata snapshot has version " + std::to_string(snapshot.version()) +
                    ", but this version of Andy X supports versions up to " +
                    std::to_string(kSnapshotVersion));
  }
  release_heap_before_allocating(bytes.size());
  auto image = std::make_shared<Image>();
  if (!read_image(verifier, snapshot, *image)) return damaged();
  return image;
}

}  // namespace andyx::server
