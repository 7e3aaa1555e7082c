// Three members of a group process records and then commit. Each record's value is its offset.
#include <algorithm>
#include <array>

#include "tests/sim/cluster/kafka/group_member.h"
#include "tests/sim/cluster/kafka/producer.h"
#include "tests/sim/cluster/kafka/workloads.h"

namespace andyx::simulation::kafka {

namespace {

class GroupWorkload final : public KafkaWorkload {
 public:
  using KafkaWorkload::KafkaWorkload;

  void start() override {
    create_topic(group_.topic());
    for (std::int32_t partition = 0; partition < kPartitions; ++partition) {
      partitions_[partition].commits = &world().expect_progress(
          fmt::format("{} in partition {}", group_.id(), partition), false);
      start_client(fmt::format("kafka-group-producer-{}", partition),
                   [=, this](Client& client) { produce(client, partition); });
    }
    group_.start(3, [this](Client&, GroupMember& member) { consume(member); });
    start_client("kafka-group-monitor", [this](Client& client) { monitor(client); });
  }

  void finish() override {
    group_.stop_disturbing();
    stop_clients();
    Client client(world());
    Channel coordinator(client, Channel::Role::kGroupCoordinator, group_.id());
    for (std::int32_t partition = 0; partition < kPartitions; ++partition) {
      const Partition& state = partitions_[partition];
      const auto is_done = [&] {
        return state.processed == state.produced &&
               group_.fetch_offset(coordinator, partition) == state.produced;
      };
      if (!eventually(kFinishTimeout, is_done))
        violation("kafka-not-delivered", "the group does not reach offset {} of partition {}",
                  state.produced, partition);
    }
  }

 private:
  struct Partition {
    std::int64_t produced = 0, processed = 0;
    Progress* commits = nullptr;
  };

  void produce(Client& client, std::int32_t partition) {
    Producer producer(client, group_.topic(), partition, {});
    producer.enable_idempotence();
    while (wait_to_produce(client, kSecond)) {
      Records records(client.rng().between(1, 3));
      for (Record& record : records) record.value = partitions_[partition].produced++;
      producer.send({&records, 1});
    }
  }

  void consume(GroupMember& member) {
    while (member.poll()) {
      for (std::int32_t partition = 0; partition < kPartitions; ++partition) {
        const std::optional<Fetched> fetched = member.fetch(partition);
        if (!fetched) continue;
        Partition& state = partitions_[partition];
        for (const Record& record : fetched->records) {
          if (record.value != record.offset)
            violation("kafka-log-changed", "offset {} has value {}", record.offset, record.value);
          if (record.offset > state.processed)
            violation("kafka-not-delivered", "the group has skipped offset {}", state.processed);
          state.processed = std::max(state.processed, record.offset + 1);
          count("checked.kafka-deliveries");
        }
        if (!fetched->records.empty()) sleep(50 * kMs);  // a pause here leaves a commit to fence
        if (member.commit(partition)) state.commits->advance();
      }
    }
  }

  // Finds a lost offset before the next commit hides it.
  void monitor(Client& client) {
    Channel coordinator(client, Channel::Role::kGroupCoordinator, group_.id());
    for (std::int32_t turn = 0; is_running(); ++turn) {
      if (group_.fetch_offset(coordinator, turn % kPartitions)) sleep(client.rng().below(kSecond));
    }
  }

  Group group_{world(), "kafka-group", "kafka-groups"};
  std::array<Partition, kPartitions> partitions_;
};

}  // namespace

std::unique_ptr<Workload> create_group_workload(World& world) {
  return std::make_unique<GroupWorkload>(world);
}

}  // namespace andyx::simulation::kafka
