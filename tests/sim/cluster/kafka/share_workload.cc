// The consumers of a share group accept, release, reject and abandon records. Each record's value
// is its offset. The seed decides whether there are key order, a back-off and delays.
#include <algorithm>
#include <array>
#include <set>

#include "tests/sim/cluster/kafka/producer.h"
#include "tests/sim/cluster/kafka/workloads.h"
#include "tests/sim/cluster/native/clients.h"

namespace andyx::simulation::kafka {

namespace {

constexpr const char *kShareTopic = "share-groups", *kShareGroup = "workers";
constexpr const char* kShareSubscription = "share:workers";
constexpr std::uint32_t kDeliveryLimit = 5;  // the default
constexpr Time kShareBackoff = 700 * kMs, kMaxShareBackoff = 1'500 * kMs;

enum class AcknowledgeType : std::int8_t { kAccept = 1, kRelease, kReject };

class ShareWorkload final : public KafkaWorkload {
 public:
  using KafkaWorkload::KafkaWorkload;

  void start() override {
    create_topic(kShareTopic);
    Client client(world());
    is_ordered_ = client.rng().one_in(2);
    backs_off_ = !client.rng().one_in(3);
    has_delays_ = client.rng().one_in(2);
    configure_group(client, kShareGroup,
                    {{"share.auto.offset.reset", "earliest"},
                     {"share.key.ordered", is_ordered_ ? "true" : "false"},
                     {"share.release.backoff.mode", backs_off_ ? "exponential" : "off"},
                     {"share.release.backoff.ms", std::to_string(kShareBackoff / kMs)},
                     {"share.release.backoff.max.ms", std::to_string(kMaxShareBackoff / kMs)},
                     {"share.record.lock.duration.ms", std::to_string(lock_duration() / kMs)}});
    api::MetadataRequest request{.allow_auto_topic_creation = false};
    request.topics->push_back({.name = kShareTopic});
    topic_id_ = Channel(client).retry(request, 12).topics.at(0).topic_id;
    for (std::int32_t partition = 0; partition < kPartitions; ++partition) {
      partitions_[partition].accepts = &world().expect_progress(
          fmt::format("{} in partition {}", kShareSubscription, partition), false);
      start_client(fmt::format("share-producer-{}", partition),
                   [=, this](Client& own) { produce(own, partition); });
      for (const char name : {'a', 'b'}) {
        world().start_client(fmt::format("share-consumer-{}{}", partition, name), [=, this] {
          for (Client own(world());;) consume(own, partition);
        });
      }
    }
  }

  void finish() override {
    stop_clients();
    client::Client client = native::connect(world());
    await_ack_floors(client.admin());
    const auto visit = [this](const client::DeadLetter& letter) {
      check_dead_letter(letter);
      return true;
    };
    native::must("list dead letters",
                 client.dead_letters(kShareTopic).list({kShareSubscription}, visit));
    for (const Partition& partition : partitions_) {
      for (const SharedRecord& record : partition.records) {
        if (record.accepts == 0 && !record.is_dead_letter)
          violation("share-not-delivered", "{} is neither accepted nor a dead letter", record.name);
      }
    }
  }

 private:
  struct Release {
    std::string member;
    std::optional<std::int32_t> leader_epoch;
    std::int16_t delivery_count = 0;
    Time sent_at = 0;
  };
  struct SharedRecord {
    std::string name;
    Time produced_at = 0, locked_until = 0;
    std::uint32_t deliveries = 0;
    std::uint32_t accepts = 0;  // requests that may have been applied
    bool may_be_rejected = false, is_dead_letter = false;
    std::optional<Time> settled_at{};  // when an accept or a reject was first confirmed
    std::string settled_by{};
    std::int64_t key = 0, deliver_at_ms = 0;
    std::uint32_t earlier_failed_requests = 0;  // when it was produced
    std::optional<Release> release{};           // the last confirmed one
  };
  struct Partition {
    std::deque<SharedRecord> records;
    Progress* accepts = nullptr;
  };
  // What a session knows about one partition.
  struct Holding {
    std::map<std::int64_t, AcknowledgeType> acknowledgements;
    std::vector<SharedRecord*> acquired;
    // The broker has delivered a record that was produced at this time, so it was the leader later.
    Time led_at = 0;
    std::optional<std::int32_t> leader_epoch;  // if the session was opened for this partition
    std::map<std::int64_t, std::int16_t> delivery_counts;
    std::map<std::int64_t, Time> locked_until;
  };
  struct ShareSession {
    std::string member;
    std::int32_t epoch = 0;
    std::array<Holding, kPartitions> partitions{};
  };
  using PartitionData = api::ShareFetchResponse::PartitionData;

  Time lock_duration() const { return (is_faulty() ? 3 : 10) * kSecond; }
  bool is_calm() const { return world().plan().profile == Profile::kCalm; }

  void produce(Client& client, std::int32_t partition) {
    Producer producer(client, kShareTopic, partition, {});
    producer.enable_idempotence();
    auto& produced = partitions_[partition].records;
    while (wait_to_produce(client, kSecond)) {
      Records records(client.rng().between(1, 4));
      for (Record& record : records) {
        record.value = std::ssize(produced);
        record.key = static_cast<std::int64_t>(client.rng().below(12));
        if (has_delays_ && client.rng().one_in(5))
          record.deliver_at_ms =
              (net::wall_time_us() / 1'000) + static_cast<std::int64_t>(client.rng().below(4'000));
        produced.push_back({.name = fmt::format("{}/{}", partition, record.value),
                            .produced_at = now(),
                            .key = record.key,
                            .deliver_at_ms = record.deliver_at_ms,
                            .earlier_failed_requests = failed_requests_});
      }
      producer.send({&records, 1});
    }
  }

  // Runs one session at the leader of `home`, until it fails or the consumer disconnects. The
  // session also has the other partition, which that broker may lead too.
  void consume(Client& client, std::int32_t home) {
    Channel leader(client, Channel::Role::kLeader, kShareTopic, home);
    ShareSession session{fmt::format("{:x}", client.rng().next())};
    for (bool is_open = true; is_open && !client.rng().one_in(40); ++session.epoch) {
      Connection* const connection = leader.connect();
      if (connection == nullptr) break;
      session.partitions[home].leader_epoch = leader.leader_epoch();
      const Time sent_at = now();
      connection->send(next_request(client.rng(), session), 2);
      const auto reply = connection->receive<api::ShareFetchRequest>(client.timeout_ms() * kMs);
      Code error = reply.error == Code::kNetworkException ? reply.error : reply.error_code;
      expect("ShareFetch", error, {Code::kShareSessionNotFound});
      for (const auto& topic : reply.responses) {
        for (const PartitionData& data : topic.partitions) {
          receive(client.rng(), session, data, sent_at);
          if (data.partition_index == home) error = data.error_code;
        }
      }
      if (error != Code::kNone) ++failed_requests_;
      leader.handle("ShareFetch", error);
      is_open = error == Code::kNone;
      sleep(client.rng().below(is_faulty() && client.rng().one_in(30) ? 4 * kSecond : 300 * kMs));
    }
    for (const Holding& holding : session.partitions) {
      for (SharedRecord* record : holding.acquired) record->locked_until = 0;
    }
  }

  api::ShareFetchRequest next_request(Rng& rng, ShareSession& session) {
    const auto max_records = static_cast<std::int32_t>(rng.between(1, 12));
    api::ShareFetchRequest request{.group_id = kShareGroup,
                                   .member_id = session.member,
                                   .share_session_epoch = session.epoch,
                                   .max_wait_ms = 500,
                                   .min_bytes = 1,
                                   .max_records = max_records,
                                   .batch_size = max_records,
                                   .share_acquire_mode = static_cast<std::int8_t>(rng.below(2))};
    request.topics.push_back({topic_id_});
    for (std::int32_t partition = 0; partition < kPartitions; ++partition) {
      auto& batches = request.topics[0].partitions.emplace_back(partition).acknowledgement_batches;
      for (const auto& [offset, type] : session.partitions[partition].acknowledgements) {
        batches.push_back({offset, offset, {std::to_underlying(type)}});
        SharedRecord& record = partitions_[partition].records[offset];
        record.accepts += type == AcknowledgeType::kAccept ? 1 : 0;
        record.may_be_rejected |= type == AcknowledgeType::kReject;
        record.locked_until = 0;
      }
      // An abandoned record stays locked until its lock expires or the session ends.
      std::erase_if(session.partitions[partition].acquired,
                    [](const SharedRecord* record) { return record->locked_until < now(); });
    }
    return request;
  }

  void receive(Rng& rng, ShareSession& session, const PartitionData& data, Time sent_at) {
    Partition& partition = partitions_.at(data.partition_index);
    Holding& holding = session.partitions.at(data.partition_index);
    expect("ShareFetch", data.error_code, {Code::kUnknownTopicId});
    expect("an acknowledgement", data.acknowledge_error_code, {Code::kInvalidRecordState});
    if (is_calm() && data.acknowledge_error_code != Code::kNone) {
      violation("share-lock-lost", "an acknowledgement failed with {}",
                wire::name_of(data.acknowledge_error_code));
    }
    for (const auto& [offset, type] : std::exchange(holding.acknowledgements, {})) {
      SharedRecord& record = partition.records[offset];
      note("{} acknowledges {} with type {}: {}", session.member, record.name,
           int{std::to_underlying(type)}, wire::name_of(data.acknowledge_error_code));
      // This error promises that nothing was applied, so the record has to be accepted again.
      if (data.acknowledge_error_code == Code::kInvalidRecordState &&
          type == AcknowledgeType::kAccept)
        --record.accepts;
      if (data.acknowledge_error_code != Code::kNone) continue;
      if (now() >= holding.locked_until.at(offset)) count("checked.share-late-responses");
      if (type == AcknowledgeType::kRelease) {
        if (now() >= holding.locked_until.at(offset)) continue;  // A late release has no effect.
        record.release = Release{session.member, holding.leader_epoch,
                                 holding.delivery_counts.at(offset), sent_at};
        continue;
      }
      partition.accepts->advance();
      if (record.settled_at) continue;
      record.settled_at = now();
      record.settled_by = session.member;
      count("checked.share-confirmations");
    }
    std::set<std::int64_t> keys;
    for (const auto& range : data.acquired_records) {
      for (std::int64_t offset = range.first_offset; offset <= range.last_offset; ++offset) {
        check_content(data, offset);
        SharedRecord& record = partition.records.at(offset);
        note("{} acquires {}, delivery {}", session.member, record.name, range.delivery_count);
        check_delivery(record, session.member, holding.led_at, range.delivery_count, sent_at);
        check_not_early(record, session.member, holding, range.delivery_count);
        if (is_ordered_ && !keys.insert(record.key).second)
          violation("share-key-two-holders", "the key of {} is acquired twice", record.name);
        if (is_ordered_) check_key(partition, record);
        holding.delivery_counts[offset] = range.delivery_count;
        holding.locked_until[offset] = record.locked_until;
        holding.acquired.push_back(&record);
        if (!rng.one_in(50)) holding.acknowledgements[offset] = choose_type(rng, offset);
      }
    }
    for (const SharedRecord* record : holding.acquired)
      holding.led_at = std::max(holding.led_at, record->produced_at);
  }

  static AcknowledgeType choose_type(Rng& rng, std::int64_t offset) {
    if (offset % 40 == 39) return AcknowledgeType::kReject;
    const bool is_poison = offset % 40 == 19;
    return is_poison || rng.one_in(15) ? AcknowledgeType::kRelease : AcknowledgeType::kAccept;
  }

  static void check_content(const PartitionData& data, std::int64_t offset) {
    for (const DecodedBatch& decoded : decode_batches(data.records.at(0))) {
      for (const Record& record : decoded.records) {
        if (record.offset == offset && record.value == offset) return;
      }
    }
    violation("kafka-bad-response", "offset {} is acquired, but is not in the response", offset);
  }

  void check_delivery(SharedRecord& record, const std::string& member, Time led_at,
                      std::int16_t delivery_count, Time sent_at) const {
    // A former leader can deliver a record again until it learns of its successor.
    if (record.settled_at && (record.settled_by == member || *record.settled_at < led_at)) {
      violation("share-confirmation-undone", "{} is redelivered, but was confirmed at {} ms",
                record.name, *record.settled_at / kMs);
    }
    ++record.deliveries;
    if (std::cmp_greater(delivery_count, kDeliveryLimit) ||
        (is_calm() && std::cmp_not_equal(delivery_count, record.deliveries))) {
      violation("share-delivery-count", "delivery {} of {} has the count {}", record.deliveries,
                record.name, delivery_count);
    }
    if (is_calm() && (now() < record.locked_until || record.settled_at))
      violation("share-two-holders", "{} is acquired although it is locked or done", record.name);
    record.locked_until = sent_at + lock_duration() - 10 * kMs;  // servers round to milliseconds
    count("checked.share-deliveries");
  }

  void check_not_early(const SharedRecord& record, const std::string& member,
                       const Holding& holding, std::int16_t delivery_count) const {
    const TimeUs clock_error_us = native::max_clock_error_us(world());
    if (record.deliver_at_ms * 1'000 > net::wall_time_us() + clock_error_us)
      violation("share-delivered-early", "{} is not due", record.name);
    const auto& release = record.release;
    if (!backs_off_ || !release || delivery_count <= release->delivery_count) return;
    const bool is_successor =
        release->leader_epoch && holding.leader_epoch >= release->leader_epoch;
    if (!is_calm() && release->member != member && !is_successor) return;
    const Time backoff = std::min(kShareBackoff << (release->delivery_count - 1), kMaxShareBackoff);
    if (now() + static_cast<Time>(2 * clock_error_us) + (10 * kMs) < release->sent_at + backoff)
      violation("share-delivered-early", "{} was released at {} ms", record.name,
                release->sent_at / kMs);
    count("checked.share-backoffs");
  }

  void check_key(const Partition& partition, const SharedRecord& record) const {
    bool is_earlier = true;
    for (const SharedRecord& other : partition.records) {
      is_earlier = is_earlier && &other != &record;
      if (other.key != record.key || &other == &record) continue;
      if (is_calm() && now() < other.locked_until)
        violation("share-key-two-holders", "{} is acquired while {} is locked", record.name,
                  other.name);
      // Responses that are lost or still on their way can have used up delivery attempts.
      const std::uint32_t unseen =
          is_calm() ? 0 : 2 + failed_requests_ - other.earlier_failed_requests;
      const bool may_be_settled =
          other.accepts > 0 || other.may_be_rejected || other.deliveries + unseen >= kDeliveryLimit;
      const bool has_joined = other.deliver_at_ms == 0 || (is_calm() && other.deliveries > 0);
      if (is_earlier && has_joined && !may_be_settled)
        violation("share-key-order", "{} has overtaken {}", record.name, other.name);
    }
    count("checked.share-keys");
  }

  void await_ack_floors(client::Admin admin) {
    std::string backlog;
    const auto is_done = [&] {
      sleep(500 * kMs);
      backlog.clear();
      const auto info =
          native::must("describe", admin.describe_subscription(kShareTopic, kShareSubscription));
      for (const client::SubscriptionPartitionInfo& partition : info.partitions) {
        const std::size_t end = partitions_.at(partition.partition).records.size();
        if (partition.floor >= end && partition.delayed + partition.lag_messages == 0) continue;
        backlog = fmt::format("partition {} has the ack floor {} of {}; {}", partition.partition,
                              partition.floor, end, partition.blocked);
      }
      return backlog.empty();
    };
    if (!eventually(kFinishTimeout, is_done)) violation("share-not-delivered", "{}", backlog);
  }

  void check_dead_letter(const client::DeadLetter& letter) {
    SharedRecord& record = partitions_.at(letter.source_partition).records.at(letter.source_offset);
    if (std::cmp_not_equal(decode_value(letter.message.payload), letter.source_offset))
      violation("wrong-dead-letter", "it is not a copy of {}", record.name);
    if (std::exchange(record.is_dead_letter, true))
      violation("wrong-dead-letter", "{} has two dead letters", record.name);
    if (!record.may_be_rejected && letter.deliveries < kDeliveryLimit)
      violation("wrong-dead-letter", "{} has not failed often enough", record.name);
    count("checked.share-dead-letters");
  }

  bool is_ordered_ = false, backs_off_ = false, has_delays_ = false;
  std::uint32_t failed_requests_ = 0;
  wire::Uuid topic_id_{};
  std::array<Partition, kPartitions> partitions_;
};

}  // namespace

std::unique_ptr<Workload> create_share_workload(World& world) {
  return std::make_unique<ShareWorkload>(world);
}

}  // namespace andyx::simulation::kafka
