// Producers of every kind write to the same partitions, which two readers follow and trim.
#include <algorithm>
#include <array>

#include "tests/sim/cluster/kafka/fetcher.h"
#include "tests/sim/cluster/kafka/producer.h"
#include "tests/sim/cluster/kafka/workloads.h"

namespace andyx::simulation::kafka {

namespace {

class LogWorkload final : public KafkaWorkload {
 public:
  using KafkaWorkload::KafkaWorkload;

  void start() override {
    create_topic(kTopic);
    for (std::int32_t partition = 0; partition < kPartitions; ++partition) {
      for (const Kind& kind : kKinds) {
        start_client(fmt::format("kafka-{}-{}", kind.name, partition),
                     [=, this, &kind](Client& client) { produce(client, partition, kind); });
      }
      start_client(fmt::format("kafka-reader-{}", partition),
                   [=, this](Client& client) { read_and_delete(client, partition); });
      start_client(fmt::format("kafka-old-reader-{}", partition),
                   [=, this](Client& client) { read_without_epoch(client, partition); });
    }
  }

  void finish() override {
    stop_clients();
    Client client(world());
    for (std::int32_t partition = 0; partition < kPartitions; ++partition) {
      Log& log = logs_[partition];
      Fetcher fetcher(client, kTopic, partition, {});
      const Time deadline = now() + kFinishTimeout;
      for (std::int64_t offset = log.deleted_below; offset < log.durable_end || lacks_sent(log);) {
        if (now() > deadline)
          violation("kafka-acknowledged-lost", "partition {} ends at {}; {} were sent, {} durable",
                    partition, offset, log.sent.size(), log.durable_end);
        const Fetched fetched = fetcher.fetch(offset);
        check_start(log, fetched);
        offset = check_read(log, fetched);
      }
    }
  }

 private:
  struct Kind {
    const char* name;
    std::int16_t acks;
    bool is_idempotent;
    Time longest_pause;
  };
  struct Sent {
    const Kind* kind = nullptr;
    bool may_be_retried = true;
    bool was_read = false;
  };
  struct Log {
    std::vector<Sent> sent;                      // by value
    Records records;                             // by offset, as first read
    std::multimap<std::int64_t, Record> unread;  // acknowledged, by offset
    std::int64_t last_idempotent_value = -1;
    std::int64_t durable_end = 0;  // of what must not be lost
    std::int64_t deleted_below = 0, old_reader_offset = 0;
  };

  static constexpr const char* kTopic = "kafka-log";
  static constexpr Kind kKinds[] = {{"idempotent", kAcksAll, true, 1'000 * kMs},
                                    {"acks-all", kAcksAll, false, 1'000 * kMs},
                                    {"acks-1", 1, false, 1'500 * kMs},
                                    {"acks-0", 0, false, 4'000 * kMs}};

  bool may_lose(const Kind& kind) const {
    return kind.acks != kAcksAll && is_faulty() && world().plan().nodes > 1 &&
           !world().plan().hits_only_followers;
  }
  // Records with acks=0 have no known offset.
  bool lacks_sent(const Log& log) const {
    return world().plan().hits_only_followers && !std::ranges::all_of(log.sent, &Sent::was_read);
  }
  // The restart of a single node is not a move.
  bool may_duplicate(const Sent& sent) const {
    const Plan& plan = world().plan();
    return sent.may_be_retried && !sent.kind->is_idempotent &&
           (is_faulty() || (plan.profile == Profile::kPlanned && plan.nodes == 1));
  }

  void produce(Client& client, std::int32_t partition, const Kind& kind) {
    Log& log = logs_[partition];
    Progress* const progress = kind.acks == 0 ? nullptr : &expect_progress();
    Producer producer(client, kTopic, partition, {.acks = kind.acks});
    if (kind.is_idempotent) producer.enable_idempotence();
    while (wait_to_produce(client, kind.longest_pause)) {
      if (kind.is_idempotent && client.rng().one_in(20)) producer.enable_idempotence();
      std::vector<Records> batches(client.rng().one_in(3) ? client.rng().between(2, 5) : 1);
      for (Records& records : batches) {
        for (auto left = client.rng().between(1, 3); left > 0; --left) {
          records.push_back({.key = partition, .value = std::ssize(log.sent)});
          log.sent.push_back({.kind = &kind, .may_be_retried = kind.acks != 0});
        }
      }
      const std::uint64_t failures = producer.leader().failures();
      producer.send(batches);
      if (progress == nullptr) continue;
      progress->advance();
      add_acknowledged(log, kind, batches, producer.leader().failures() != failures);
    }
  }

  void add_acknowledged(Log& log, const Kind& kind, const std::vector<Records>& batches,
                        bool was_retried) {
    std::int64_t end = 0;
    for (const Records& records : batches) {
      if (records[0].offset < end && !was_retried && !may_lose(kind))
        violation("kafka-reordered", "value {} has overtaken an earlier batch", records[0].value);
      end = std::max(end, records.back().offset + 1);
      for (const Record& record : records) {
        log.sent[record.value].may_be_retried = was_retried;
        log.unread.emplace(record.offset, record);
      }
    }
    if (!may_lose(kind)) log.durable_end = std::max(log.durable_end, end);
    check_acknowledged(log);
  }

  void read_and_delete(Client& client, std::int32_t partition) {
    Log& log = logs_[partition];
    Progress& progress = expect_progress();
    Fetcher fetcher(client, kTopic, partition, {});
    const bool deletes = client.rng().one_in(2);
    for (std::int64_t offset = 0; is_running(); sleep(client.rng().below(400 * kMs))) {
      const Fetched fetched = fetcher.fetch(offset);
      check_start(log, fetched);
      offset = check_read(log, fetched);
      if (!fetched.records.empty()) progress.advance();
      if (!deletes || !client.rng().one_in(6)) continue;
      // Some records remain, so that it can also delete while the partition accepts no writes.
      log.deleted_below += (std::min(offset, log.old_reader_offset) - log.deleted_below) / 2;
      note("deletes the records below {}", log.deleted_below);
      api::DeleteRecordsRequest request{.timeout_ms = client.timeout_ms()};
      request.topics.push_back({kTopic, {{partition, log.deleted_below}}});
      fetcher.leader().retry(request, 2);
      count("checked.kafka-deletions");
    }
  }

  // Only the server can keep this reader from trusting a former main.
  void read_without_epoch(Client& client, std::int32_t partition) {
    Log& log = logs_[partition];
    Progress& progress = expect_progress();
    Fetcher fetcher(client, kTopic, partition, {.sends_epoch = false});
    for (; is_running(); sleep(client.rng().below(kSecond))) {
      if (client.rng().one_in(3)) fetcher.leader().forget_leader();
      const Fetched fetched = fetcher.fetch(log.old_reader_offset);
      log.old_reader_offset = check_read(log, fetched);
      if (!fetched.records.empty()) progress.advance();
      if (client.rng().one_in(3)) fetcher.high_watermark();  // the connection checks it
    }
  }

  static void check_start(const Log& log, const Fetched& fetched) {
    if (fetched.log_start != log.deleted_below)
      violation("kafka-wrong-start", "the log starts at {} instead of {}", fetched.log_start,
                log.deleted_below);
  }

  // Returns the next offset to read.
  std::int64_t check_read(Log& log, const Fetched& fetched) {
    if (std::ssize(fetched.records) != fetched.next - fetched.from)
      violation("kafka-gap", "records between {} and {} are missing", fetched.from, fetched.next);
    for (const Record& record : fetched.records) {
      if (record.offset == std::ssize(log.records)) add_read(log, record);
      if (const std::int64_t first = log.records.at(record.offset).value; first != record.value)
        violation("kafka-log-changed", "offset {} had value {}, and now has {}", record.offset,
                  first, record.value);
    }
    count("checked.kafka-reads", fetched.records.size());
    log.durable_end = std::max(log.durable_end, fetched.next);
    check_acknowledged(log);
    return fetched.next;
  }

  void add_read(Log& log, const Record& record) {
    if (record.key != &log - logs_.data() || record.value < 0 ||
        record.value >= std::ssize(log.sent))
      violation("kafka-corrupt", "value {} was never sent to this partition", record.value);
    Sent& sent = log.sent[record.value];
    if (std::exchange(sent.was_read, true)) {
      if (!may_duplicate(sent))
        violation("kafka-duplicate", "value {} of kafka-{}-{} is stored again at {}", record.value,
                  sent.kind->name, record.key, record.offset);
      count("kafka.permitted-duplicates");
    }
    if (sent.kind->is_idempotent &&
        std::exchange(log.last_idempotent_value, record.value) > record.value)
      violation("kafka-reordered", "value {} at {} follows a later one", record.value,
                record.offset);
    log.records.push_back(record);
  }

  void check_acknowledged(Log& log) {
    while (!log.unread.empty() && log.unread.begin()->first < std::ssize(log.records)) {
      const Record acknowledged = log.unread.extract(log.unread.begin()).mapped();
      const Record& stored = log.records.at(acknowledged.offset);
      count("checked.kafka-acknowledgements");
      if (stored.value == acknowledged.value) continue;
      const Kind& kind = *log.sent[acknowledged.value].kind;
      if (!may_lose(kind) || stored.leader_epoch == acknowledged.leader_epoch) {
        violation(
            "kafka-acknowledged-lost",
            "offset {} has value {} of epoch {} instead of value {} of kafka-{}-{} and epoch {}",
            stored.offset, stored.value, stored.leader_epoch, acknowledged.value, kind.name,
            stored.key, acknowledged.leader_epoch);
      }
      count("kafka.permitted-losses");
    }
  }

  std::array<Log, kPartitions> logs_;
};

}  // namespace

std::unique_ptr<Workload> create_log_workload(World& world) {
  return std::make_unique<LogWorkload>(world);
}

}  // namespace andyx::simulation::kafka
