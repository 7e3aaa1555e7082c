// Native clients use the keys of a topic as registers and counters, while Kafka producers write
// some of the same keys. Everything is recorded for the checker, which runs at the end.
#include <algorithm>
#include <array>
#include <span>

#include "protocol/batch/partitioner.h"
#include "protocol/text/numbers.h"
#include "tests/sim/cluster/kafka/transactional_producer.h"
#include "tests/sim/cluster/kafka/workloads.h"
#include "tests/sim/cluster/keys/checker.h"
#include "tests/sim/cluster/native/clients.h"

namespace andyx::simulation::keys {
namespace {

using kafka::kPartitions;
using native::must;
using Crashes = native::ClientGroup::Crashes;

class KeyWorkload final : public kafka::KafkaWorkload {
 public:
  KeyWorkload(World& world, const char* topic, bool expires)
      : KafkaWorkload(world), topic_(topic), expires_(expires), clients_(world) {}

  void start() override {
    Rng rng = random_stream(topic_);
    set_up_topic(rng);
    // Few outages last long enough for a write to fail with the default timeout.
    const auto timeout_ms = is_faulty() ? std::optional<std::uint32_t>(1'500) : std::nullopt;
    start_native("writer0", &KeyWorkload::write_plain_keys, Crashes::kNever, timeout_ms);
    start_native("writer1", &KeyWorkload::write_any_keys, Crashes::kSometimes, timeout_ms);
    start_native("writer2", &KeyWorkload::write_any_keys, Crashes::kSometimes);
    for (const char* name : {"counter0", "counter1"})
      start_native(name, &KeyWorkload::increment, Crashes::kSometimes, timeout_ms);
    start_native("reader0", &KeyWorkload::read_plain_keys, Crashes::kNever, timeout_ms);
    start_native("reader1", &KeyWorkload::read_any_keys);
    for (const char* name : {"watcher0", "watcher1"}) start_native(name, &KeyWorkload::watch);
    if (is_compacted_ || expires_) start_native("follower", &KeyWorkload::follow_logs);
    if (expires_) start_native("reader2", &KeyWorkload::await_expiries);
    if (is_purged_) start_native("purger", &KeyWorkload::purge);
    if (is_rebuilt_) start_native("operator", &KeyWorkload::change_settings);
    start_client(topic_ + "-kafka", [this](kafka::Client& client) { produce(client); });
    start_client(topic_ + "-transactions", [this](kafka::Client& client) { transact(client); });
    start_client(topic_ + "-offsets", [this](kafka::Client& client) { list_offsets(client); });
  }

  void finish() override {
    stop_clients();
    clients_.stop();
    client::Client client = native::connect(world());
    client::Keys keys = client.keys(topic_);
    // The replicas of a topic are compared unless it is compacted.
    if (is_compacted_)
      must("set cleanup-policy", configure(client, "cleanup-policy", "compact,delete"));
    enable_index(client);
    for (Partition& partition : partitions_) {
      read_to_end(client, partition, partition.history.log);
      for (const Key key : partition.keys) {
        if (!eventually(kFinishTimeout, [&] { return get(keys, partition, key); }))
          violation("client-stuck", "{}: key {} cannot be read", topic_, key);
      }
      if (const auto finding = check(partition.history))
        violation(finding->rule, "{}/{}: {}", topic_, partition.index, finding->detail);
      count("checked.key-reads", partition.history.reads.size());
      if (!expires_) check_counter(keys, partition);
    }
  }

  // A restore may bring old values back, but each key must agree with the restored log.
  void check_restored(bool /*is_complete*/) override {
    if (partitions_[0].history.time_to_live) return;
    client::Client client = native::connect(world());
    client::Keys keys = client.keys(topic_);
    enable_index(client);
    for (Partition& partition : partitions_) {
      std::vector<Seen> log;
      read_to_end(client, partition, log);
      for (const Key key : partition.keys) {
        Offset expected = kKeyAbsent;
        for (const Seen& seen : log) {
          if (seen.key == key) expected = seen.is_tombstone ? kKeyAbsent : seen.offset;
        }
        if (!eventually(kFinishTimeout, [&] { return get(keys, partition, key); }) ||
            partition.known[key] != expected)
          violation("restore-wrong-keys", "{}: key {} differs from the log", topic_, key);
      }
      count("checked.restored-keys", partition.keys.size());
    }
  }

 private:
  using Fate = Write::Fate;
  // Of the keys of a partition, Kafka producers also write the first ones. The last is a counter.
  static constexpr std::size_t kSharedKeys = 2, kKeys = 10;
  static constexpr std::size_t kMaxChanges = 4;  // of one write
  static constexpr std::string_view kIdHeader = "id";

  struct Partition {
    std::uint32_t index = 0;
    std::vector<Key> keys;
    History history;
    // What any client has learned last, which may be outdated.
    std::map<Key, Offset> known;
    Offset end = 0;
    Progress *writes = nullptr, *reads = nullptr;

    Key shared_key(Rng& rng) const { return keys[rng.below(kSharedKeys)]; }
    Key plain_key(Rng& rng) const { return keys[rng.between(kSharedKeys, kKeys - 2)]; }
    Key counter() const { return keys.back(); }
  };

  // ---- Setting up

  void set_up_topic(Rng& rng) {
    const auto partitioner = static_cast<std::uint8_t>(rng.below(batch::kPartitionerNames.size()));
    is_compacted_ = rng.one_in(2);
    is_rebuilt_ = rng.one_in(4);
    is_purged_ = expires_ && rng.one_in(2);
    milestone("topic {}: compacted {}, rebuilt {}, purged {}", topic_, is_compacted_, is_rebuilt_,
              is_purged_);
    create_topic(topic_, {{"cleanup.policy", is_compacted_ ? "compact,delete" : "delete"},
                          {"max.compaction.lag.ms", std::to_string(rng.between(1'000, 5'000))},
                          {"delete.retention.ms", std::to_string(rng.between(1'000, 5'000))}});
    client::Client client = native::connect(world());
    must("set partitioner",
         configure(client, "partitioner", batch::kPartitionerNames[partitioner]));
    const auto ttl_ms = static_cast<std::int64_t>(rng.between(1'000, 4'000));
    const bool has_ttl = expires_ && !is_purged_;
    if (has_ttl)
      must("set retention",
           client.admin().scopes().set_retention(path(client), {.hard_ms = ttl_ms}));
    enable_index(client);
    for (std::uint32_t index = 0; index < partitions_.size(); ++index) {
      Partition& partition = partitions_[index];
      partition.index = index;
      for (Key key = 0; partition.keys.size() < kKeys; ++key) {
        if (batch::partition_of_key(std::to_string(key), kPartitions,
                                    batch::Partitioner{partitioner}) == index)
          partition.keys.push_back(key);
      }
      partition.history.has_complete_log = !is_compacted_ && !expires_;
      if (has_ttl) {
        partition.history.time_to_live =
            world().plan().skips_days ? 0 : (ttl_ms * kMs) - native::max_clock_error_us(world());
      }
      const std::string name = fmt::format("{}/{}", topic_, index);
      partition.writes = &world().expect_progress(name + " writer", false);
      partition.reads = &world().expect_progress(name + " reader", false);
    }
  }

  const std::string& path(client::Client& client) {
    if (path_.empty()) path_ = must("describe topic", client.admin().describe_topic(topic_)).topic;
    return path_;
  }

  Result<client::ScopeInfo> configure(client::Client& client, const char* setting,
                                      std::string_view value) {
    note("sets {} to {}", setting, value);
    return client.admin().scopes().set_settings(path(client), {{setting, std::string(value)}});
  }

  void enable_index(client::Client& client) {
    must("set key-index", configure(client, "key-index", "true"));
    sleep(kSecond);  // until every node has the setting
  }

  void start_native(const char* name, void (KeyWorkload::*main)(client::Client&, Rng&),
                    Crashes crashes = Crashes::kNever,
                    std::optional<std::uint32_t> timeout_ms = {}) {
    clients_.start(
        fmt::format("{}-{}", topic_, name), crashes,
        [this, main](client::Client& client, Rng& rng) { (this->*main)(client, rng); }, timeout_ms);
  }

  // Sleeps for `pause`, and while the clients have to rest. Returns false at the end of the run.
  bool continues_after(Time pause) const {
    sleep(pause + 1);
    while (world().is_idle() && !clients_.is_stopping()) sleep(200 * kMs);
    return !clients_.is_stopping();
  }

  Partition& any_partition(Rng& rng) { return partitions_[rng.below(kPartitions)]; }

  void check_error(std::string_view call, const Error& error) const {
    const bool is_expected =
        (error.code == ErrorCode::kBadArgument && is_rebuilt_) ||
        (error.code == ErrorCode::kUnknownProducer && world().plan().skips_days);
    if (!is_expected) return native::check_error(world(), call, error);
    note("{}: {}", call, error.message);
  }

  // ---- Recording. A value starts with its message's id, and a native tombstone has it in a
  // header.

  // Returns the id of the first message. That of the next one is higher by 1.
  static std::size_t begin_write(Partition& partition, Write write) {
    write.began = now();
    partition.history.writes.push_back(std::move(write));
    return (partition.history.writes.size() - 1) * kMaxChanges;
  }

  static Seen decode(const client::Message& message) {
    Seen seen{.offset = message.offset,
              .key = parse_number<Key>(message.key.value_or("")).value_or(-1),
              .is_tombstone = batch::is_null(message.payload)};
    if (seen.is_tombstone && message.headers.empty()) return seen;
    const auto id = leading_number<std::size_t>(seen.is_tombstone ? message.headers.front().value
                                                                  : message.payload);
    seen.id = {id / kMaxChanges, id % kMaxChanges};
    return seen;
  }

  // Every later ListOffsets must agree that the offsets of a result are committed.
  void learn(Partition& partition, Key key, Offset offset) const {
    partition.known[key] = offset;
    if (offset == kKeyAbsent) return;
    partition.end = std::max(partition.end, offset + 1);
    kafka::known_offsets()[{topic_, partition.index}].note_committed(
        static_cast<std::int64_t>(offset + 1));
  }

  void record_state(Partition& partition, Key key, Time began,
                    const client::KeyEntry* entry) const {
    Read& read = partition.history.reads.emplace_back(Read{began, now(), key});
    if (entry != nullptr && entry->exists()) read.messages.push_back(decode(entry->message));
    learn(partition, key, read.messages.empty() ? kKeyAbsent : entry->offset());
    note("{}: key {} is at {}", topic_, key, static_cast<std::int64_t>(partition.known[key]));
  }

  void record_outcome(Partition& partition, Write& write,
                      const client::KeyWriteOutcome& outcome) const {
    write.ended = now();
    if (outcome) {
      note("{}: key {} is written at {}", topic_, write.changes.front().key, outcome->offset);
      count("checked.key-writes");
      write.fate = Fate::kStored;
      write.offset = outcome->offset;
      Offset offset = outcome->offset;
      for (const Change& change : write.changes) {
        learn(partition, change.key, offset++);
        if (change.is_tombstone) learn(partition, change.key, kKeyAbsent);
      }
      return partition.writes->advance();
    }
    const client::KeyWriteError& error = outcome.error();
    if (error.stored == Storedness::kNotStored)
      write.fate = Fate::kNotStored;
    else
      count("checked.key-writes-maybe-stored");
    if (error.code != ErrorCode::kConditionFailed) return check_error("write", error);
    note("{}", error.message);
    count("checked.key-rejections");
    write.rejection = {error.index, error.offset};
    if (error.index)
      learn(partition, write.changes.at(*error.index).key, error.offset);
    else
      partition.end = error.offset;
  }

  // ---- Native writers

  // No transaction delays this client, so every partition keeps advancing.
  void write_plain_keys(client::Client& client, Rng& rng) { write_keys(client, rng, false); }
  void write_any_keys(client::Client& client, Rng& rng) { write_keys(client, rng, true); }

  void write_keys(client::Client& client, Rng& rng, bool shares_keys) {
    client::Keys keys = client.keys(topic_);
    while (continues_after(rng.below(rng.one_in(4) ? 5 * kMs : 700 * kMs))) {
      Partition& partition = any_partition(rng);
      Write write;
      write.changes.resize(rng.one_in(4) ? rng.between(2, kMaxChanges) : 1);
      for (Change& change : write.changes) {
        change.key =
            shares_keys && rng.one_in(4) ? partition.shared_key(rng) : partition.plain_key(rng);
        change.is_tombstone = rng.one_in(5);
        const Offset known = partition.known.try_emplace(change.key, kKeyAbsent).first->second;
        if (rng.one_in(2))
          change.if_offset = rng.pick<Offset>({known, known, known, kKeyAbsent, kKeyPresent});
      }
      if (rng.one_in(8)) write.if_end = partition.end + (rng.one_in(4) ? 1 : 0);
      send(keys, partition, std::move(write));
    }
  }

  void send(client::Keys& keys, Partition& partition, Write planned) const {
    const std::size_t first_id = begin_write(partition, std::move(planned));
    Write& write = partition.history.writes.back();
    std::array<std::string, kMaxChanges> names, ids;
    std::array<client::Header, kMaxChanges> headers;
    std::vector<client::KeyWrite> messages;
    for (const Change& change : write.changes) {
      const std::size_t index = messages.size();
      names[index] = std::to_string(change.key);
      ids[index] = std::to_string(first_id + index);
      headers[index] = {kIdHeader, ids[index]};
      messages.push_back(
          {{.key = names[index],
            .payload = change.is_tombstone ? batch::kNull : std::string_view(ids[index]),
            .headers = {&headers[index], 1}},
           change.if_offset});
    }
    client::KeyWriteOptions options{.if_end = write.if_end};
    if (write.if_end) options.partition = partition.index;
    record_outcome(partition, write, keys.write(messages, options));
  }

  // The clients update the same counter at the same moment, when it has left the tail.
  void increment(client::Client& client, Rng& /*rng*/) {
    constexpr Time kPeriod = 900 * kMs;
    client::Keys keys = client.keys(topic_);
    while (continues_after(kPeriod - (now() % kPeriod))) {
      Partition& partition = partitions_[(now() / kPeriod) % kPartitions];
      const Key key = partition.counter();
      Time began = now();
      Write* attempt = nullptr;
      const auto change = [&](const client::KeyEntry& current) {
        if (attempt != nullptr) attempt->fate = Fate::kNotStored;
        record_state(partition, key, std::exchange(began, now()), &current);
        const std::size_t id =
            begin_write(partition, {.changes = {{.key = key, .if_offset = current.offset()}}});
        attempt = &partition.history.writes.back();
        return std::optional(fmt::format("{} {}", id, value_of_counter(current) + 1));
      };
      const client::KeyWriteOutcome outcome = keys.update(std::to_string(key), change);
      if (attempt == nullptr)
        check_error("update", outcome.error());
      else
        record_outcome(partition, *attempt, outcome);
    }
  }

  static std::size_t value_of_counter(const client::KeyEntry& entry) {
    if (!entry.exists()) return 0;
    return leading_number<std::size_t>(entry.value().substr(entry.value().find(' ') + 1));
  }

  void check_counter(client::Keys& keys, const Partition& partition) const {
    std::size_t least = 0, most = 0;
    for (const Write& write : partition.history.writes) {
      if (write.changes.front().key != partition.counter()) continue;
      if (write.fate == Fate::kStored) ++least;
      if (write.fate != Fate::kNotStored) ++most;
    }
    const auto entry = keys.get(std::to_string(partition.counter()));
    const std::size_t value = entry ? value_of_counter(*entry) : 0;
    if (value < least || value > most)
      violation("key-wrong-count", "{}: a counter is {} after {} to {} increments", topic_, value,
                least, most);
    count("checked.key-increments", value);
  }

  // ---- Native readers

  // This client stays with a former main for as long as that responds: it never writes, and rarely
  // turns to another key, which could have an uncommitted message there.
  void read_plain_keys(client::Client& client, Rng& rng) {
    client::Keys keys = client.keys(topic_);
    std::array chosen{partitions_[0].plain_key(rng), partitions_[1].plain_key(rng)};
    while (continues_after(rng.below(120 * kMs))) {
      Partition& partition = any_partition(rng);
      if (rng.one_in(200)) chosen[partition.index] = partition.plain_key(rng);
      if (read(keys, partition, chosen[partition.index], rng)) partition.reads->advance();
    }
  }

  void read_any_keys(client::Client& client, Rng& rng) {
    client::Keys keys = client.keys(topic_);
    while (continues_after(rng.below(200 * kMs))) {
      Partition& partition = any_partition(rng);
      read(keys, partition, rng.pick(partition.keys), rng);
    }
  }

  // A key that has just expired could return after a crash only for a moment.
  void await_expiries(client::Client& client, Rng& rng) {
    client::Keys keys = client.keys(topic_);
    while (continues_after(rng.below(300 * kMs))) {
      Partition& partition = any_partition(rng);
      for (const Key key : std::span(partition.keys).subspan(kSharedKeys)) {
        if (!get(keys, partition, key)) break;
      }
    }
  }

  bool get(client::Keys& keys, Partition& partition, Key key) const {
    const Time began = now();
    const auto entry = keys.get(std::to_string(key));
    if (!entry && entry.error().code != ErrorCode::kUnknownKey) {
      check_error("get", entry.error());
      return false;
    }
    record_state(partition, key, began, entry ? &*entry : nullptr);
    return true;
  }

  bool read(client::Keys& keys, Partition& partition, Key key, Rng& rng) const {
    if (!rng.one_in(8)) return get(keys, partition, key);
    Read history{.began = now(),
                 .key = key,
                 .kind = is_compacted_ ? Read::Kind::kPartialHistory : Read::Kind::kHistory,
                 .from = rng.one_in(2) ? 0 : rng.below(partition.end + 1)};
    const auto visit = [&history](const client::KeyEntry& entry) {
      history.messages.push_back(decode(entry.message));
      return true;
    };
    if (const Status listed = keys.history(std::to_string(key), visit, history.from); !listed) {
      check_error("history", listed.error());
      return false;
    }
    if (is_compacted_ && !is_rebuilt_ && history.from == 0) history.kind = Read::Kind::kState;
    history.ended = now();
    count("checked.key-histories");
    partition.history.reads.push_back(std::move(history));
    return true;
  }

  void watch(client::Client& client, Rng& rng) {
    constexpr std::uint32_t kWaitMs = 4'000;
    Partition& partition = any_partition(rng);
    const bool is_shared = rng.one_in(3);
    const Key key = is_shared ? partition.shared_key(rng) : partition.plain_key(rng);
    const bool is_prompt = world().plan().profile == Profile::kCalm && !is_shared && !is_rebuilt_;
    client::Keys keys = client.keys(topic_);
    client::KeyWatch watched = keys.watch(std::to_string(key));
    std::optional<Offset> last;
    const auto receive = [&](std::uint32_t wait_ms) {
      const Time began = now();
      const TimeUs began_us = net::wall_time_us();
      const auto next = watched.next(wait_ms);
      if (!next) check_error("watch", next.error());
      if (!next || !*next) return;
      const client::KeyEntry& entry = **next;
      if (std::exchange(last, entry.offset()) == entry.offset())
        violation("key-watch-repeats", "{}: key {} has not changed", topic_, key);
      const TimeUs delay_us =
          net::wall_time_us() - std::max(began_us, entry.message.append_time_us);
      if (is_prompt && entry.exists() && std::cmp_greater(delay_us, 2 * kSecond))
        violation("key-watch-late", "{}: offset {} took {} us", topic_, entry.offset(), delay_us);
      count("checked.key-watched-states");
      record_state(partition, key, began, &entry);
    };
    while (continues_after(rng.below(100 * kMs))) receive(kWaitMs);
    const bool has_last_state = eventually(kFinishTimeout / 2, [&] {
      receive(kWaitMs / 10);
      return get(keys, partition, key) && partition.known[key] == last;
    });
    if (!has_last_state) violation("key-watch-late", "{}: key {} has another state", topic_, key);
  }

  Status read_log(client::Client& client, const Partition& partition, Offset& next,
                  std::vector<Seen>& log) const {
    client::Admin admin = client.admin();
    auto result = admin.read(topic_, partition.index, next);
    if (!result && result.error().code == ErrorCode::kOffsetOutOfRange && expires_) {
      const auto bounds = admin.lookup_offset(topic_, partition.index, client::Start::earliest());
      if (!bounds) return std::unexpected(bounds.error());
      next = std::max(next, bounds->start_offset);
      return {};
    }
    if (!result) return std::unexpected(result.error());
    for (client::Message message; result->messages.next(message);) log.push_back(decode(message));
    next = result->next_offset;
    return result->messages.status();
  }

  // It finds most writes that are maybe stored before they are removed.
  void follow_logs(client::Client& client, Rng& /*rng*/) {
    for (std::array<Offset, kPartitions> next{}; continues_after(500 * kMs);) {
      for (Partition& partition : partitions_) {
        const Status status =
            read_log(client, partition, next[partition.index], partition.history.log);
        if (!status) check_error("read", status.error());
      }
    }
  }

  void read_to_end(client::Client& client, const Partition& partition, std::vector<Seen>& log) {
    Offset next = 0;
    const bool is_read = eventually(kFinishTimeout, [&] {
      ProducerId blocking_producer = 0;
      const auto bounds =
          must("lookup", client.admin().lookup_readable(
                             topic_, partition.index, client::Start::latest(), blocking_producer));
      must("read", read_log(client, partition, next, log));
      return blocking_producer == 0 && next >= bounds.committed_offset;
    });
    if (!is_read) violation("committed-unreadable", "{}: offset {}", topic_, next);
  }

  // ---- The operator

  void purge(client::Client& client, Rng& rng) {
    while (continues_after(rng.below(2 * kSecond))) {
      Partition& partition = any_partition(rng);
      // A purge stops at an open transaction, and so does this offset.
      const auto end =
          client.admin().lookup_offset(topic_, partition.index, client::Start::latest());
      if (!end) continue;
      const Offset below = end->offset - rng.below(std::min<Offset>(end->offset, 6) + 1);
      Purge& purge = partition.history.purges.emplace_back(Purge{.began = now(), .below = below});
      const Status status = client.admin().purge_topic(topic_, client::Start::offset(below),
                                                       static_cast<std::int32_t>(partition.index));
      note("{}/{}: purge below {}: {}", topic_, partition.index, below,
           status ? "confirmed" : status.error().message);
      if (status) purge.confirmed = now();
    }
  }

  // A change that fails can still take effect, so the index is turned on again and again.
  void change_settings(client::Client& client, Rng& rng) {
    // Without compaction, the topic can inherit tiering, and can then never be compacted again.
    const bool toggles_compaction = is_compacted_ && !world().plan().has_object_store;
    for (; !clients_.is_stopping(); sleep(rng.between(kSecond, 3 * kSecond))) {
      if (world().is_idle()) continue;
      if (toggles_compaction && rng.one_in(4)) {
        (void)configure(client, "cleanup-policy", rng.one_in(2) ? "delete" : "compact,delete");
      } else if (rng.one_in(3)) {
        if (configure(client, "key-index", "false")) count("keys.disabled-indexes");
        sleep(rng.below(rng.one_in(2) ? 10 * kMs : 2 * kSecond));
      }
      while (!configure(client, "key-index", "true")) sleep(200 * kMs);
    }
  }

  // ---- Kafka clients

  kafka::Fetcher fetcher_of(kafka::Client& client, const Partition& partition) const {
    return {client, topic_, static_cast<std::int32_t>(partition.index), {}};
  }

  // The connection checks each response against the results that learn() has received.
  void list_offsets(kafka::Client& client) {
    std::array fetchers{fetcher_of(client, partitions_[0]), fetcher_of(client, partitions_[1])};
    while (wait_to_produce(client, 500 * kMs))
      fetchers[client.rng().below(kPartitions)].high_watermark();
  }

  // Returns the records of a new write to `partition`, with the shared keys of `owner`.
  static kafka::Records begin_records(Partition& partition, const Partition& owner, Rng& rng) {
    Write write;
    for (auto left = rng.between(1, 2); left > 0; --left)
      write.changes.push_back({owner.shared_key(rng), rng.one_in(5)});
    auto id = static_cast<std::int64_t>(begin_write(partition, write));
    kafka::Records records;
    for (const Change& change : write.changes) {
      records.push_back({change.key, change.is_tombstone ? kafka::kTombstone : id});
      ++id;
    }
    return records;
  }

  void acknowledged(Write& write, const kafka::Records& records) const {
    note("{}: key {} is written at {}", topic_, records.front().key, records.front().offset);
    write.ended = now();
    write.offset = records.front().offset;
  }

  void produce(kafka::Client& client) {
    Rng& rng = client.rng();
    std::array producers{kafka::Producer(client, topic_, 0, {}),
                         kafka::Producer(client, topic_, 1, {})};
    for (kafka::Producer& producer : producers) producer.enable_idempotence();
    while (wait_to_produce(client, 2 * kSecond)) {
      Partition& partition = any_partition(rng);
      // While the index is off, any key is accepted.
      if (!is_rebuilt_ && rng.one_in(4)) {
        misplace(client, partition);
        continue;
      }
      kafka::Records records = begin_records(partition, partition, rng);
      Write& write = partition.history.writes.back();
      producers[partition.index].send({&records, 1});
      acknowledged(write, records);
      write.fate = Fate::kStored;
    }
  }

  // Sends the keys of the other partition, as a producer with another partitioner would.
  void misplace(kafka::Client& client, Partition& partition) {
    const kafka::Records records =
        begin_records(partition, partitions_[1 - partition.index], client.rng());
    partition.history.writes.back().fate = Fate::kNotStored;
    const auto index = static_cast<std::int32_t>(partition.index);
    kafka::api::ProduceRequest request{std::nullopt, kafka::kAcksAll, client.timeout_ms()};
    request.topic_data.push_back({.name = topic_});
    request.topic_data[0].partition_data.push_back(
        {index,
         {encode_batch(records, {.producer_id = -1, .producer_epoch = -1, .base_sequence = -1})}});
    kafka::Channel leader(client, kafka::Channel::Role::kLeader, topic_, index);
    if (leader.retry(request, 12, {kafka::Code::kInvalidRecord}).ok())
      violation("key-misplaced", "{}/{} accepts key {}", topic_, index, records.front().key);
    count("checked.key-misplaced-batches");
  }

  void transact(kafka::Client& client) {
    constexpr std::int32_t kTimeoutMs = 12'000;
    Rng& rng = client.rng();
    kafka::TransactionalProducer producer(client, current_process()->host(), topic_, rng.one_in(2));
    producer.init(kTimeoutMs);
    while (wait_to_produce(client, 3 * kSecond)) {
      std::vector<Write*> writes;
      bool is_usable = true;
      for (auto left = rng.between(1, 3); left > 0 && is_usable; --left) {
        Partition& partition = any_partition(rng);
        kafka::Records records = begin_records(partition, partition, rng);
        Write& write = *writes.emplace_back(&partition.history.writes.back());
        write.fate = Fate::kNotStored;
        is_usable = producer.send(static_cast<std::int32_t>(partition.index), {&records, 1});
        if (is_usable) acknowledged(write, records);
      }
      // A long one outlasts the time for which a request waits.
      sleep(rng.below(rng.one_in(6) ? 8 * kSecond : 300 * kMs));
      const bool commits = is_usable && !rng.one_in(3);
      for (Write* write : writes) write->commit_began = now();
      is_usable = is_usable && producer.end(commits);
      note("{}: commit {}, confirmed {}", topic_, commits, is_usable);
      count(commits ? "checked.key-commits" : "checked.key-aborts");
      for (Write* write : writes) {
        if (commits) write->fate = is_usable ? Fate::kStored : Fate::kMaybeStored;
      }
      if (!is_usable) producer.init(kTimeoutMs);
    }
  }

  const std::string topic_;
  std::string path_;
  const bool expires_;
  bool is_compacted_ = false, is_rebuilt_ = false, is_purged_ = false;
  std::array<Partition, kPartitions> partitions_;
  native::ClientGroup clients_;
};

}  // namespace
}  // namespace andyx::simulation::keys

namespace andyx::simulation {

std::vector<WorkloadKind> key_workloads() {
  return {{"keys",
           [](World& world) -> std::unique_ptr<Workload> {
             return std::make_unique<keys::KeyWorkload>(world, "keys", false);
           }},
          {"expiring-keys", [](World& world) -> std::unique_ptr<Workload> {
             return std::make_unique<keys::KeyWorkload>(world, "expiring-keys", true);
           }}};
}

}  // namespace andyx::simulation
