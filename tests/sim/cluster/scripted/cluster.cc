#include "tests/sim/cluster/scripted/cluster.h"

#include <future>

#include "protocol/base/try.h"
#include "protocol/batch/batch_builder.h"
#include "server/core/metadata/partition_replication.h"
#include "server/core/replication/record_rules.h"
#include "server/native/native_door.h"
#include "server/runtime/durable_rows.h"
#include "storage/rocksdb_shard.h"
#include "tests/server/broker/forwarding_shard.h"
#include "tests/sim/cluster/disk/disk.h"
#include "tests/sim/cluster/runtime/network.h"

namespace andyx::server::testing {
namespace {

// RocksDB writes on a real thread, which must not touch the simulation. Virtual time therefore
// stands still during each write, and the result is reported a little later.
class RocksDbOnVirtualTime final : public ForwardingShard, private storage::WriteObserver {
 public:
  Status submit(storage::WriteGroup group, storage::WriteObserver& observer) override {
    written_ = {};
    auto written = written_.get_future();
    ANDYX_TRY(shard_->submit(std::move(group), *this));
    simulation::after(simulation::kMs,
                      [&observer, results = written.get()] { observer.on_written(results); });
    return {};
  }
  Result<batch::Runs> read_for_consumer(storage::LogId log, Offset from, std::size_t max_bytes,
                                        batch::Form form) override {
    return shard_->read_for_consumer(log, from, max_bytes, form);
  }

 private:
  storage::StorageShard& disk() const override { return *shard_; }
  void on_written(std::vector<storage::WriteResult> results) override {
    std::exchange(written_, {}).set_value(std::move(results));
  }

  storage::test::TempDir directory_;
  std::promise<std::vector<storage::WriteResult>> written_;
  const std::unique_ptr<storage::StorageShard> shard_ =
      storage::open_rocksdb_shard(
          {.directory = directory_.path(), .fsync = false, .generation_bytes = 1 << 20})
          .value();
};

std::unique_ptr<KeptDisk> create_disk(DiskKind kind) {
  if (kind == DiskKind::kRocksDb)
    return std::make_unique<KeptDisk>(std::make_unique<RocksDbOnVirtualTime>());
  static std::vector<std::shared_ptr<simulation::Disk>> disks;  // they must outlive their shards
  disks.push_back(simulation::Disk::create("disk-" + std::to_string(disks.size())));
  return std::make_unique<KeptDisk>(disks.back()->open_shard({}, nullptr).value());
}

// Returns nothing if the log was truncated, at either end, or sorted while it was read.
std::optional<std::vector<std::string>> payloads_of(storage::StorageShard& shard,
                                                    storage::LogId log) {
  std::vector<std::string> payloads;
  const auto state = shard.log_state(log).value_or(storage::LogState{});
  for (Offset from = state.start_offset; from < state.end_offset;) {
    const auto batches = shard.read(log, from, 1 << 20);
    if (batches ? batches->empty() : batches.error().code == ErrorCode::kOffsetOutOfRange)
      return std::nullopt;
    if (!batches && batches.error().code == ErrorCode::kOverloaded) return std::nullopt;
    if (!batches) FAIL("offset ", from, ": ", batches.error().message);
    for (const SharedBytes& bytes : *batches) {
      auto reader = batch::BatchReader::open(bytes.span());
      REQUIRE(reader);
      batch::Record record;
      for (std::uint32_t i = 0; i < reader->count(); ++i) {
        REQUIRE(reader->read(i, record));
        payloads.emplace_back(record.payload);
      }
      from = reader->header().end_offset();
    }
  }
  return payloads;
}

}  // namespace

ScriptedCluster::ScriptedCluster(NodeId nodes, const std::vector<Copies>& partitions, DiskKind kind)
    : kind_(kind) {
  topic_.id = kTopic;
  topic_.name = *TopicName::parse("orders");
  for (NodeId id = 1; id <= nodes; ++id) {
    const auto [host, port] = address(id);
    members_[id] = {{.id = id, .incarnation = 1, .host = host, .port = port}, create_disk(kind)};
  }
  add_partitions(partitions);
  for (auto& [id, member] : members_) launch(member);
}

ScriptedCluster::~ScriptedCluster() {
  for (const auto& [id, member] : members_) {
    if (member.loop != nullptr) kill(id);
  }
  heal();
}

net::Address ScriptedCluster::address(NodeId id) { return {"10.0.1." + std::to_string(id), 6540}; }

void ScriptedCluster::start(NodeId id) {
  Member& member = members_.at(id);
  NodeRecord next = member.record;
  ++next.incarnation;
  next.alive = true;
  next.replaceable = false;
  const bool is_intact = !std::exchange(member.is_wiped, false);
  change_session(id, next, [&](ReplicationRecord& changed) {
    node_registered(changed, id, next.incarnation, is_intact);
  });
  launch(member);
}

// The node is never destroyed, because a killed process runs no more code.
void ScriptedCluster::launch(Member& member) {
  const net::Promise<Status> ready;
  member.process = &simulation::Process::start(member.record.host, [&] {
    Node node;
    node.config.node_id = member.record.id;
    node.config.cores = 1;
    node.incarnation = member.record.incarnation;
    node.shard = member.disk->open();
    node.read_pool = std::make_unique<ReadPool>(2, 1'000);
    node.replication = this;
    node.make_links = [&node](net::Loop& loop, NodeLinks::Events& events) {
      return NodeLinks::create(
          loop,
          {.self = node.config.node_id, .incarnation = node.incarnation, .backoff_max_ms = 20},
          &events);
    };
    node.loops.push_back(std::make_unique<BrokerLoop>(node, 0, *net::Loop::create()));
    NativeDoor* const door = NativeDoor::open(node).front();
    member.loop = &broker_of(*node.loops.front());
    member.loop->net_loop().post([&, first = image_] {
      const Status opened = member.loop->open_partitions(first);
      ready.set(opened ? door->listen(address(member.record.id)) : opened);
    });
    member.loop->run();
  });
  REQUIRE(ready.get());
}

void ScriptedCluster::kill(NodeId id) {
  Member& member = members_.at(id);
  member.process->kill();
  CHECK(std::exchange(member.loop, nullptr)->node().shard->close());
  // This write completes after those that the disk has already accepted.
  CHECK(put_durably(member.disk->shard(), "killed", "1"));
}

void ScriptedCluster::wipe(NodeId id) {
  members_.at(id).disk = create_disk(kind_);
  members_.at(id).is_wiped = true;
}

void ScriptedCluster::cut(NodeId a, NodeId b) {
  for (const auto& [from, to] : {std::pair(a, b), std::pair(b, a)}) {
    if (cuts_.emplace(from, to).second)
      simulation::network::block(address(from).host, address(to).host);
    simulation::network::reset_ends(address(from).host, address(to).host);
  }
}

void ScriptedCluster::heal() {
  const auto ended = std::exchange(cuts_, {});
  for (const auto& [from, to] : ended)
    simulation::network::unblock(address(from).host, address(to).host);
  const auto ping = [](auto& builder) { return body_of(protocol::CreatePing(builder)); };
  for (const auto& nodes : ended) {
    if (members_.at(nodes.first).loop != nullptr && members_.at(nodes.second).loop != nullptr)
      REQUIRE(wait_until([&] { return call(nodes.first, nodes.second, ping).has_value(); }));
  }
}

ReplicationRecord ScriptedCluster::record() const {
  return replication_record(*image_, partitions_.front());
}

void ScriptedCluster::publish() {
  const auto image = std::make_shared<Image>();
  image->cluster_id = {7, 7};
  image->position = image_->position + 1;
  image->feature_level = kSupportedFeatureLevel;
  if (distrusts_disks_) image->next_partition_id = partitions_.back().partition_id + 1;
  for (const auto& [id, member] : members_)
    image->nodes.put(std::make_shared<const NodeRecord>(member.record));
  topic_.set_partitions(partitions_);
  const auto topic = std::make_shared<const Topic>(topic_);
  image->topics.put(topic);
  image->topics_by_id.put(topic);
  image_ = image;
  for (const auto& [id, member] : members_) {
    if (member.loop != nullptr && !deaf_.contains(id))
      member.loop->net_loop().post([loop = member.loop, image] { loop->apply_image(image); });
  }
}

void ScriptedCluster::apply(std::uint32_t index,
                            const std::function<void(ReplicationRecord&)>& rule) {
  ReplicationRecord changed = replication_record(*image_, partitions_.at(index));
  rule(changed);
  store_record(changed, partitions_.at(index));
}

void ScriptedCluster::change_session(NodeId id, const NodeRecord& next,
                                     const std::function<void(ReplicationRecord&)>& rule) {
  for (const PartitionRecord& partition : partitions_) apply(partition.index, rule);
  members_.at(id).record = next;
  publish();
}

void ScriptedCluster::lose(NodeId id) {
  NodeRecord next = members_.at(id).record;
  next.alive = false;
  change_session(id, next, [&](ReplicationRecord& changed) { session_lost(changed, id); });
}

void ScriptedCluster::find(NodeId id) {
  NodeRecord next = members_.at(id).record;
  next.alive = true;
  next.replaceable = false;
  change_session(id, next, [&](ReplicationRecord& changed) { session_found(changed, id); });
}

void ScriptedCluster::give_up(NodeId id) {
  members_.at(id).record.replaceable = true;
  publish();
}

void ScriptedCluster::elect(NodeId id) {
  apply(0, [&](ReplicationRecord& changed) { REQUIRE(elect_main(changed, id)); });
  publish();
}

void ScriptedCluster::change(const std::function<void(PartitionRecord&)>& edit,
                             std::uint32_t index) {
  edit(partitions_.at(index));
  ++partitions_.at(index).version;
  publish();
}

void ScriptedCluster::add_partitions(const std::vector<Copies>& partitions) {
  for (const Copies& copies : partitions) {
    const auto index = static_cast<std::uint32_t>(partitions_.size());
    partitions_.push_back({.partition_id = kPartition + index,
                           .index = index,
                           .main = copies.replicas.front(),
                           .replicas = copies.replicas,
                           .in_sync = copies.in_sync,
                           .observers = copies.observers,
                           .min_in_sync = copies.min_in_sync});
  }
  publish();
}

void ScriptedCluster::subscribe(protocol::StartKind from, protocol::SubscriptionType type) {
  SubscriptionRecord subscription;
  subscription.id = kSubscription;
  subscription.name = "s";
  subscription.type = type;
  subscription.start_kind = from;
  subscription.mode = protocol::SubscriptionMode::nonresilient;
  subscription.initial_partitions = partitions_.size();
  topic_.subscriptions.put(std::make_shared<const SubscriptionRecord>(std::move(subscription)));
  publish();
}

void ScriptedCluster::hear() {
  deaf_.clear();
  publish();
}

void ScriptedCluster::propose_in_sync(TopicId, std::uint32_t index, const SetProposal& proposal) {
  ++proposals_;
  Status accepted;
  apply(index, [&](ReplicationRecord& changed) { accepted = change_in_sync(changed, proposal); });
  if (accepted) publish();
}

void ScriptedCluster::ask_new_epoch(TopicId, std::uint32_t index, MainEpoch epoch) {
  if (partitions_.at(index).main_epoch != epoch) return;
  Status elected;
  apply(index, [&](ReplicationRecord& changed) { elected = elect_main(changed, changed.main); });
  if (elected) publish();
}

void ScriptedCluster::hand_over(TopicId, std::uint32_t index, MainEpoch epoch,
                                const ComparisonVerdict& verdict) {
  if (partitions_.at(index).main_epoch != epoch) return;
  const auto rule =
      verdict.kind == ComparisonVerdict::Kind::kForceElection ? force_main : elect_main;
  Status elected;
  apply(index, [&](ReplicationRecord& changed) { elected = rule(changed, verdict.node); });
  if (elected) publish();
}

void ScriptedCluster::report_discarded(TopicId, std::uint32_t index, DiscardedRange range) {
  partitions_.at(index).discarded.add(range);
  publish();
}

void ScriptedCluster::run(NodeId id, const std::function<void(BrokerLoop&)>& work) {
  BrokerLoop& loop = *members_.at(id).loop;
  run_and_wait(loop.net_loop(), [&] { work(loop); });
}

bool ScriptedCluster::until(NodeId id, const std::function<bool(Partition&)>& condition,
                            std::uint32_t index) {
  return wait_until([&] {
    bool is_true = false;
    run(id, [&](BrokerLoop& loop) {
      Partition* const replica = loop.find_copy(kPartition + index);
      is_true = replica != nullptr && condition(*replica);
    });
    return is_true;
  });
}

link::Reply ScriptedCluster::call(NodeId from, NodeId to, const NodeLinks::Fill& fill) {
  const net::Promise<link::Reply> response;
  run(from, [&](BrokerLoop& loop) {
    loop.links()->call(to, fill, 30'000, [&](link::Reply got) { response.set(std::move(got)); });
  });
  return response.get();
}

std::string ScriptedCluster::payload(std::uint64_t sequence, std::size_t bytes) {
  std::string text = "message " + std::to_string(sequence) + " ";
  text.resize(std::max(bytes, text.size()), 'x');
  return text;
}

SharedBytes ScriptedCluster::batch(std::uint64_t sequence, std::size_t bytes,
                                   TimeUs deliver_at_us) {
  batch::BatchBuilder builder;
  const std::string text = payload(sequence, bytes);
  if (!builder.add({.payload = text, .deliver_at_us = deliver_at_us})) std::abort();
  return builder.build({.producer_id = kProducer, .sequence = sequence});
}

net::Promise<Status> ScriptedCluster::begin_produce(NodeId id, SharedBytes bytes,
                                                    std::uint32_t index) {
  net::Promise<Status> stored;
  run(id, [&](BrokerLoop& loop) {
    loop.find_copy(kPartition + index)
        ->produce_queue()
        .append_internal(std::move(bytes), [stored](const Status& status) { stored.set(status); });
  });
  return stored;
}

Status ScriptedCluster::produce(NodeId id, std::uint64_t sequence, std::size_t bytes,
                                TimeUs deliver_at_us) {
  const auto stored = begin_produce(id, batch(sequence, bytes, deliver_at_us));
  if (stored.wait_for(std::chrono::seconds(30))) return stored.get();
  return fail(ErrorCode::kInternal, "no response");
}

net::Promise<ErrorCode> ScriptedCluster::produce_lightly(NodeId id, std::uint64_t sequence) {
  net::Promise<ErrorCode> outcome;
  run(id, [&](BrokerLoop& loop) {
    const SharedBytes bytes = batch(sequence);
    loop.find_copy(kPartition)
        ->produce_queue()
        .produce(*batch::read_header(bytes.span()), bytes, 0, protocol::Acks::main,
                 [outcome](const AppendAnswer& answer) {
                   outcome.set(answer ? ErrorCode::kOk : answer.error().error.code);
                 });
  });
  return outcome;
}

std::vector<std::string> ScriptedCluster::log(NodeId id, storage::LogId log) {
  std::optional<std::vector<std::string>> payloads;
  REQUIRE(wait_until([&] { return (payloads = payloads_of(disk(id).shard(), log)).has_value(); }));
  return *payloads;
}

LocalCopy ScriptedCluster::copy(NodeId id) {
  LocalCopy found;
  run(id,
      [&](BrokerLoop& loop) { found = loop.find_copy(kPartition)->replicated_log(false).copy(); });
  return found;
}

}  // namespace andyx::server::testing
