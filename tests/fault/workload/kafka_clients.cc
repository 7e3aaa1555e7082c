#include "tests/fault/workload/kafka_clients.h"

#include <librdkafka/rdkafkacpp.h>

#include <chrono>
#include <map>
#include <memory>
#include <random>
#include <string>
#include <string_view>
#include <thread>
#include <vector>

namespace andyx::test::fault {
namespace {

constexpr std::chrono::milliseconds kKafkaSendInterval{20};
constexpr int kKafkaMaxInFlight = 500;
constexpr int kKafkaPollMs = 50;
constexpr int kKafkaFlushMs = 60'000;
constexpr int kKafkaOffsetFetchMs = 1'000;
constexpr std::uint32_t kKafkaRestartAfterMs = 15'000;
constexpr std::uint32_t kKafkaKeys = 50;
constexpr std::uint32_t kKafkaMaxPayloadBytes = 500;
constexpr std::size_t kKafkaRecordsPerCommit = 50;

// Writes the client's log and errors to the history.
class KafkaEventNotes : public RdKafka::EventCb {
 public:
  explicit KafkaEventNotes(History& history) : history_(history) {}

  void event_cb(RdKafka::Event& event) override {
    history_.add(Note{"librdkafka: " + event.str()});
  }

  // Returns the client, or null after it has noted why there is none.
  template <typename Client>
  std::unique_ptr<Client> create(RdKafka::Conf& conf, const KafkaProperties& properties) {
    std::string error;
    bool valid = conf.set("event_cb", this, error) == RdKafka::Conf::CONF_OK;
    for (const auto& [name, value] : properties) {
      valid = valid && conf.set(name, value, error) == RdKafka::Conf::CONF_OK;
    }
    std::unique_ptr<Client> client(valid ? Client::create(&conf, error) : nullptr);
    if (!client) history_.add(Note{"cannot create a Kafka client: " + error});
    return client;
  }

 private:
  History& history_;
};

std::unique_ptr<RdKafka::Conf> new_kafka_conf() {
  return std::unique_ptr<RdKafka::Conf>(RdKafka::Conf::create(RdKafka::Conf::CONF_GLOBAL));
}

std::string_view payload_of_message(const RdKafka::Message& message) {
  return {static_cast<const char*>(message.payload()), message.len()};
}

class KafkaDeliveryReports : public RdKafka::DeliveryReportCb {
 public:
  explicit KafkaDeliveryReports(Stage& stage) : stage_(stage) {}

  void dr_cb(RdKafka::Message& message) override {
    const MessageId id = id_in(payload_of_message(message)).value_or(kNobody);
    if (message.err() != RdKafka::ERR_NO_ERROR) {
      // An earlier attempt may have been stored, whatever the last one reports.
      stage_.history.add(Answered{.id = id, .outcome = Outcome::kMaybeStored});
      stage_.history.add(Note{id.text() + " failed: " + message.errstr()});
      ++stage_.kafka_failures;
      return;
    }
    const auto partition = static_cast<std::uint32_t>(message.partition());
    const Offset offset = message.offset() < 0 ? kNoOffset : static_cast<Offset>(message.offset());
    stage_.history.add(Answered{.id = id, .partition = partition, .offset = offset});
    stage_.kafka_last_commit_ms.at(partition) = stage_.history.now_ms();
  }

 private:
  Stage& stage_;
};

// With a callback, partitions are revoked only inside consume(). Without one, a member could commit
// an old position after a rebalance, and so move the group's offset back by itself.
class KafkaRebalances : public RdKafka::RebalanceCb {
 public:
  void rebalance_cb(RdKafka::KafkaConsumer* consumer, RdKafka::ErrorCode change,
                    std::vector<RdKafka::TopicPartition*>& partitions) override {
    uncommitted.clear();
    if (change == RdKafka::ERR__ASSIGN_PARTITIONS) {
      consumer->assign(partitions);
    } else {
      consumer->unassign();
    }
  }

  std::map<std::int32_t, std::int64_t> uncommitted;  // the next offset, by partition
};

struct KafkaPartitionList {
  KafkaPartitionList() = default;
  KafkaPartitionList(const KafkaPartitionList&) = delete;
  KafkaPartitionList& operator=(const KafkaPartitionList&) = delete;
  ~KafkaPartitionList() { RdKafka::TopicPartition::destroy(items); }

  std::vector<RdKafka::TopicPartition*> items;
};

void commit_kafka_offsets(RdKafka::KafkaConsumer& member, Stage& stage, SubscriptionIndex group,
                          const std::map<std::int32_t, std::int64_t>& offsets) {
  KafkaPartitionList list;
  for (const auto& [partition, offset] : offsets) {
    list.items.push_back(RdKafka::TopicPartition::create(stage.topic, partition, offset));
  }
  if (const auto error = member.commitSync(list.items); error != RdKafka::ERR_NO_ERROR) {
    stage.history.add(Note{"a commit of the Kafka group failed: " + RdKafka::err2str(error)});
    return;
  }
  for (RdKafka::TopicPartition* item : list.items) {
    if (item->err() != RdKafka::ERR_NO_ERROR) continue;
    stage.history.add(GroupCommitted{.group = group,
                                     .partition = static_cast<std::uint32_t>(item->partition()),
                                     .offset = static_cast<Offset>(item->offset())});
  }
}

// Returns false if the request failed.
bool fetch_kafka_offsets(RdKafka::KafkaConsumer& member, Stage& stage, SubscriptionIndex group) {
  KafkaPartitionList list;
  for (std::uint32_t partition = 0; partition < stage.history.cast().partitions; ++partition) {
    list.items.push_back(RdKafka::TopicPartition::create(stage.topic, static_cast<int>(partition)));
  }
  const std::uint64_t events_before = stage.history.size();
  if (member.committed(list.items, kKafkaOffsetFetchMs) != RdKafka::ERR_NO_ERROR) return false;
  for (RdKafka::TopicPartition* item : list.items) {
    if (item->err() != RdKafka::ERR_NO_ERROR) continue;
    stage.history.add(
        GroupOffsetFetched{.group = group,
                           .partition = static_cast<std::uint32_t>(item->partition()),
                           .offset = item->offset() < 0 ? 0 : static_cast<Offset>(item->offset()),
                           .events_before = events_before});
  }
  return true;
}

Record record_of_message(const RdKafka::Message& message) {
  const std::string_view payload = payload_of_message(message);
  const std::string_view key(static_cast<const char*>(message.key_pointer()), message.key_len());
  return {.partition = static_cast<std::uint32_t>(message.partition()),
          .offset = static_cast<Offset>(message.offset()),
          .id = id_in(payload).value_or(kNobody),
          .content = content_of(payload, key)};
}

// Returns true if the client must be restarted.
bool run_kafka_consumer(const std::stop_token& stop, Stage& stage,
                        const KafkaProperties& properties, SubscriptionIndex subscription,
                        ConsumerId consumer, Progress& progress,
                        const std::function<std::uint32_t()>& address_changes) {
  KafkaEventNotes notes(stage.history);
  KafkaRebalances rebalances;
  const auto conf = new_kafka_conf();
  std::string unused;
  conf->set("rebalance_cb", &rebalances, unused);
  const auto member = notes.create<RdKafka::KafkaConsumer>(*conf, properties);
  if (!member) return false;

  member->subscribe({stage.topic});
  std::size_t records = 0;  // since the last commit
  // These two describe the last time that the coordinator responded.
  std::uint32_t responded_ms = stage.history.now_ms(), known_changes = address_changes();
  while (!stop.stop_requested()) {
    const std::unique_ptr<RdKafka::Message> message(member->consume(kKafkaPollMs));
    if (message->err() == RdKafka::ERR_NO_ERROR) {
      const Record record = record_of_message(*message);
      stage.history.add(Delivered{subscription, consumer, record});
      progress.note(record.partition, record.offset);
      rebalances.uncommitted[message->partition()] = message->offset() + 1;
      if (++records < kKafkaRecordsPerCommit) continue;
    } else if (message->err() != RdKafka::ERR__TIMED_OUT) {
      stage.history.add(Note{"member of the Kafka group: " + message->errstr()});
    }
    records = 0;
    // The fetch comes first, because the next commit would hide an offset that was lost.
    if (const auto changes = address_changes(); fetch_kafka_offsets(*member, stage, subscription)) {
      responded_ms = stage.history.now_ms();
      known_changes = changes;
    } else if (changes != known_changes &&
               stage.history.now_ms() - responded_ms > kKafkaRestartAfterMs) {
      break;
    }
    if (rebalances.uncommitted.empty()) continue;
    commit_kafka_offsets(*member, stage, subscription, rebalances.uncommitted);
    rebalances.uncommitted.clear();
  }
  member->close();
  return !stop.stop_requested();
}

}  // namespace

void run_kafka_producer(const std::stop_token& stop, Stage& stage,
                        const KafkaProperties& properties, std::uint64_t seed) {
  KafkaEventNotes notes(stage.history);
  KafkaDeliveryReports reports(stage);
  const auto conf = new_kafka_conf();
  std::string unused;
  conf->set("dr_cb", &reports, unused);
  const auto producer = notes.create<RdKafka::Producer>(*conf, properties);
  if (!producer) return;

  std::mt19937_64 random(seed);
  MessageId id{.producer = stage.producers++};
  while (!stop.stop_requested()) {
    std::this_thread::sleep_for(kKafkaSendInterval * stage.slowdown());
    producer->poll(0);
    if (producer->outq_len() >= kKafkaMaxInFlight) continue;
    const std::string key = "key" + std::to_string(random() % kKafkaKeys);
    std::string payload = message_text(id, random() % kKafkaMaxPayloadBytes);
    const auto partition = static_cast<std::int32_t>(id.sequence % stage.history.cast().partitions);
    stage.history.add(Sent{.id = id, .content = content_of(payload, key)});
    const RdKafka::ErrorCode error =
        producer->produce(stage.topic, partition, RdKafka::Producer::RK_MSG_COPY, payload.data(),
                          payload.size(), key.data(), key.size(), 0, nullptr);
    if (error != RdKafka::ERR_NO_ERROR) {
      stage.history.add(Answered{.id = id, .outcome = Outcome::kNotStored});
      stage.history.add(Note{id.text() + " was not accepted: " + RdKafka::err2str(error)});
      ++stage.kafka_failures;
    }
    ++id.sequence;
  }
  if (producer->flush(kKafkaFlushMs) != RdKafka::ERR_NO_ERROR) {
    producer->purge(RdKafka::Producer::PURGE_QUEUE | RdKafka::Producer::PURGE_INFLIGHT);
    producer->flush(kKafkaFlushMs);
  }
}

void run_kafka_member(const std::stop_token& stop, Stage& stage, const KafkaProperties& properties,
                      SubscriptionIndex subscription, ConsumerId consumer, Progress& progress,
                      const std::function<std::uint32_t()>& address_changes) {
  while (run_kafka_consumer(stop, stage, properties, subscription, consumer, progress,
                            address_changes)) {
    stage.history.add(Note{"a member of the Kafka group restarts after an address change"});
  }
}

}  // namespace andyx::test::fault
