#include "tests/sim/cluster/kafka/workloads.h"

namespace andyx::simulation::kafka {

void KafkaWorkload::create_topic(const std::string& name, const Configs& configs) {
  api::CreateTopicsRequest request;
  request.topics.push_back(
      {name, kPartitions, static_cast<std::int16_t>(std::min(world_.plan().nodes, 3U))});
  for (const auto& [key, value] : configs) request.topics[0].configs.push_back({key, value});
  Client client(world_);
  Channel(client).retry(request, 7, {Code::kTopicAlreadyExists});
}

void KafkaWorkload::start_client(const std::string& host, const Main& main) {
  clients_.push_back(&world_.start_client(host, [this, main] {
    Client client(world_);
    main(client);
  }));
}

bool KafkaWorkload::wait_to_produce(Client& client, Time longest) {
  if (!client.rng().one_in(4)) sleep(client.rng().below(longest));
  while (world_.is_idle() && is_running()) sleep(200 * kMs);
  return is_running();
}

Fetched KafkaWorkload::read_restored(Client& client, const std::string& topic,
                                     std::int32_t partition) {
  Fetcher fetcher(client, topic, partition, {.read_committed = true});
  Fetched all{.high_watermark = fetcher.high_watermark()};
  for (const Time deadline = now() + 30 * kSecond; all.next < all.high_watermark;) {
    if (now() > deadline)
      violation("restore-unreadable", "{}/{} is readable only up to {}", topic, partition,
                all.next);
    if (const auto fetched = fetcher.try_fetch(all.next)) {
      all.records.insert(all.records.end(), fetched->records.begin(), fetched->records.end());
      all.next = fetched->next;
    }
  }
  return all;
}

void KafkaWorkload::stop_clients() {
  is_stopping_ = true;
  for (const Process* process : clients_) {
    if (!eventually(kFinishTimeout, [process] { return !process->is_alive(); }))
      violation("kafka-stuck", "{} cannot complete its last request", process->host());
  }
}

}  // namespace andyx::simulation::kafka

namespace andyx::simulation {

std::vector<WorkloadKind> kafka_workloads() {
  return {{"kafka-log", kafka::create_log_workload},
          {"kafka-groups", kafka::create_group_workload},
          {"share-groups", kafka::create_share_workload},
          {"kafka-transactions", kafka::create_transaction_workload},
          {"compaction", kafka::create_compaction_workload}};
}

}  // namespace andyx::simulation
