// Uses a random subset of all features on one topic, and changes them while the clients run.
#include <algorithm>

#include "protocol/batch/partitioner.h"
#include "protocol/text/numbers.h"
#include "tests/sim/cluster/combined/features.h"
#include "tests/sim/cluster/combined/protection.h"
#include "tests/sim/cluster/combined/share_group.h"
#include "tests/sim/cluster/combined/traffic.h"
#include "tests/sim/cluster/combined/versions.h"
#include "tests/sim/cluster/combined/waiting.h"
#include "tests/sim/cluster/nodes/operator.h"

namespace andyx::simulation::combined {
namespace {

using native::must;

std::uint32_t home_of(const server::Topic& topic, std::string_view key) {
  return batch::partition_of_key(key, static_cast<std::uint32_t>(topic.partitions().size()),
                                 batch::Partitioner{topic.effective.partitioner});
}

class CombinedWorkload final : public Workload {
 public:
  explicit CombinedWorkload(World& world) : world_(world) {}

  void start() override {
    using enum native::ClientGroup::Crashes;
    client::Client client = native::connect(world_);
    client::Admin admin = client.admin();
    for (const char* topic : {kSource, kTarget}) {
      must("create topic", admin.create_topic(topic, rng_.one_in(2) ? 1 : 2));
      // The scope may have tiering, which excludes compaction.
      must("set tiering", admin.scopes().set_settings(topic, {{"tiering", "false"}}));
    }
    must("create subscription",
         admin.create_subscription(kSource, kWorkers, {.start = client::Start::earliest()}));
    if (ledger_.uses("schemas")) register_schemas(admin);
    if (ledger_.uses("keys")) versions_.start(client);
    if (ledger_.uses("protection")) {
      traffic_.send_first(client, rng_);  // Any policy is accepted before the first message.
      watch_protection(world_);
      Twins::create(admin);
      for (int left = 12; left > 0; --left) twins_.change(admin, rng_);
    }
    for (auto left = world_.plan().features.size(); left > 0; --left)
      change_feature(ledger_, client, rng_);
    traffic_.start();
    if (ledger_.uses("share-groups")) share_group_.start();
    operators_.start("combined-operator", kNever, std::bind_front(&CombinedWorkload::operate, this),
                     5'000);
    operators_.start("combined-reader", kNever, std::bind_front(&CombinedWorkload::follow, this),
                     3'000);
  }

  void finish() override {
    operators_.stop();
    traffic_.stop_producers();
    if (ledger_.uses("disk-moves") && world_.plan().profile == Profile::kFaulty) drain_disk();
    client::Client client = native::connect(world_);
    client::Admin admin = client.admin();
    milestone("the features no longer change");
    check_waiting_work(ledger_, admin);
    milestone("the obstacles are removed");
    remove_obstacles(ledger_, admin);
    traffic_.hurry();
    world_.cluster().await("not-delivered", [&] { return find_unanswered(admin); });
    world_.cluster().await("not-delivered", [&] { return check_answers(admin); });
    if (ledger_.uses("share-groups")) share_group_.finish(admin);
    traffic_.stop_worker();
    const std::set<Position> present = check_log(admin, kSource, true);
    check_keys(client, present);
    if (ledger_.uses("keys")) versions_.recreate(client);
    discard_dead_letters(client);
    drop_indexes_of_misplaced_keys(admin);
    if (ledger_.uses("restores") && !ledger_.policies.omits_backups && !present.empty())
      check_restored_topic(admin);
  }

  void check_restored(bool is_complete) override {
    if (ledger_.policies.omits_backups) return;
    client::Client client = native::connect(world_);
    client::Admin admin = client.admin();
    check_log(admin, kSource, is_complete);
    if (ledger_.uses("keys")) versions_.check_restored(client);
  }

 private:
  void register_schemas(client::Admin& admin) {
    for (const char* subject : {"combined-value", "combined-target-value"}) {
      const std::string response =
          must("register", admin.registry_request(
                               "", "POST", fmt::format("/subjects/{}/versions", subject),
                               R"({"schemaType": "JSON", "schema": "{\"type\": \"integer\"}"})"))
              .content;
      ledger_.schema_id =
          leading_number<std::uint8_t>(response.substr(response.find("\"id\":") + 5));
      if (ledger_.schema_id == 0) violation("call-failed", "{}", response);
    }
  }

  // Most changes coincide with an acknowledgement.
  void operate(client::Client& client, Rng& rng) {
    for (; !operators_.is_stopping(); sleep(rng.below(1'500 * kMs))) {
      if (world_.is_idle()) continue;
      ledger_.awaits_answer = current_fiber();
      suspend(now() + kSecond);
      ledger_.awaits_answer = nullptr;
      change_feature(ledger_, client, rng);
      client::Admin admin = client.admin();
      if (ledger_.uses("protection") && world_.plan().profile == Profile::kCalm)
        twins_.change(admin, rng);
    }
  }

  void follow(client::Client& client, Rng& rng) {
    for (client::Admin admin = client.admin(); !operators_.is_stopping(); sleep(rng.below(kSecond)))
      ledger_.catch_up(admin);
  }

  void drain_disk() {
    Machine& node = *rng_.pick(world_.cluster().members());
    node.stop();
    node.config().drain_disks = {rng_.one_in(2) ? node.config().data_dir
                                                : rng_.pick(node.config().disks)};
    milestone("drain {}", node.config().drain_disks.front());
    node.release();
    sleep(10 * kSecond);
    world_.cluster().await_replicas();
  }

  void check_restored_topic(client::Admin& admin) {
    Operator(world_.cluster()).back_up();
    must("restore", admin.restore_topic(kSource, "combined-restored"));
    check_log(admin, "combined-restored", true);
    count("checked.restored-topics");
  }

  std::string find_unanswered(client::Admin& admin) {
    const auto subscription = admin.describe_subscription(kSource, kWorkers);
    const auto topic = admin.describe_topic(kSource);
    if (!subscription || !topic) return "the subscription cannot be described";
    for (const client::SubscriptionPartitionInfo& state : subscription->partitions) {
      const client::PartitionInfo& log = topic->partitions.at(state.partition);
      if (Offset& floor = floors_[state.partition]; state.floor > floor) {
        floor = state.floor;
        world_.cluster().disturb();
      }
      if (state.floor < log.committed_offset || state.delayed + state.lag_messages > 0 ||
          !log.note.empty())
        return fmt::format("{}:{} is not answered: {}", state.partition, state.floor,
                           state.blocked);
    }
    return {};
  }

  // Unless the topic `is_complete`, it can end earlier than the source. Returns what it has.
  std::set<Position> check_log(client::Admin& admin, const std::string& topic, bool is_complete) {
    std::set<Position> present;
    ledger_.read_all(admin, topic, [&](const client::Message& message) {
      ledger_.place(message).append_time_us = message.append_time_us;
      present.emplace(message.partition, message.offset);
    });
    const client::TopicInfo described = must("describe", admin.describe_topic(topic));
    for (const client::PartitionInfo& partition : described.partitions)
      ledger_.check_deletions(partition.partition, partition.start_offset);
    for (const auto& [at, message] : ledger_.stored) {
      const auto next = present.upper_bound(at);
      // A restore aborts the transactions that its backup has not seen end.
      const bool is_expected = is_complete || (next != present.end() && next->first == at.first &&
                                               !ledger_.uses("transactions"));
      if (is_expected && !present.contains(at) && !message.is_deleted &&
          !ledger_.may_be_compacted(at))
        violation("unexplained-loss", "{} lacks {}", topic, text_of(at));
    }
    count("checked.combined-messages", present.size());
    return present;
  }

  // A worker is told that its outputs were dropped only if the message has another answer.
  bool lacks_confirmed_output(const Stored& message) const {
    if (message.output || !message.is_confirmed) return false;
    const Sent& original = ledger_.sent[message.id];
    const bool may_be_dead =
        original.is_dead_letter || message.is_rejected || ledger_.policies.limits_deliveries;
    const bool may_be_filtered = ledger_.policies.filters && original.key != kUnfilteredKey;
    return message.has_written || (!may_be_dead && !may_be_filtered);
  }

  // Returns a delivery, a dead letter or an output that is still missing.
  std::string check_answers(client::Admin& admin) {
    if (!ledger_.catch_up(admin)) return "the topics cannot be read";
    for (const auto& [at, message] : ledger_.stored) {
      if (message.is_cancelled && message.is_delivered)
        violation("cancelled-and-delivered", "{}", text_of(at));
      if (lacks_confirmed_output(message)) return text_of(at) + " has lost its confirmed output";
      if (ledger_.may_be_skipped(message)) continue;
      const bool is_gone = message.was_deleted_by_force || ledger_.may_be_compacted(at);
      if (!message.is_acknowledged && !is_gone)
        return text_of(at) + (message.is_rejected ? " has no dead letter" : " was skipped");
      if (!ledger_.uses("outputs") || message.output) continue;
      if (!is_gone) return text_of(at) + " has no output";
    }
    return {};
  }

  // A lookup returns the message that a producer has written last. If that may be in another
  // partition, it fails instead.
  void check_keys(client::Client& client, const std::set<Position>& present) {
    const auto topic = *world_.cluster().image()->topic_named(kSource);
    for (std::int64_t key = 0; topic->effective.key_index && key < kKeys; ++key) {
      const std::uint32_t home = home_of(*topic, std::to_string(key));
      Offset expected = kKeyAbsent;
      std::map<std::uint32_t, const Stored*> latest;
      bool was_misplaced = false;
      TimeUs deleted_us = 0;  // A tombstone is the last message even after it has been compacted.
      for (const auto& [at, message] : ledger_.stored) {
        if (ledger_.sent[message.id].key != key || message.is_redriven) continue;
        was_misplaced |= at.first != home;
        if (at.first == home && ledger_.sent[message.id].is_tombstone)
          deleted_us = ledger_.sent[message.id].sent_us;
        if (!present.contains(at)) continue;
        latest[at.first] = &message;
        if (at.first == home)
          expected = ledger_.sent[message.id].is_tombstone ? kKeyAbsent : at.second;
      }
      const auto entry = client.keys(kSource).get(std::to_string(key));
      if (!entry && entry.error().code != ErrorCode::kUnknownKey) {
        if (!was_misplaced || entry.error().code != ErrorCode::kBadArgument)
          violation("key-unavailable", "key {}: {}", key, entry.error().message);
        count("checked.misplaced-keys");
        continue;
      }
      const Offset found = entry ? entry->offset() : kKeyAbsent;
      if (found != expected)
        violation("key-wrong-value", "key {} is at {}:{}, not at {}", key, home, found, expected);
      const TimeUs written_us =
          latest.contains(home) ? latest.at(home)->append_time_us : deleted_us;
      for (const auto& [partition, message] : latest) {
        if (message->append_time_us > written_us + (2 * native::max_clock_error_us(world_)) &&
            (entry || !ledger_.sent[message->id].is_tombstone))
          violation("key-hidden", "key {} has a later message in partition {}, not in {}", key,
                    partition, home);
      }
      count("checked.combined-keys");
    }
  }

  // The problem keys_misplaced lasts until an operator acts.
  void drop_indexes_of_misplaced_keys(client::Admin& admin) {
    for (const char* name : {kSource, kTarget}) {
      const auto topic = *world_.cluster().image()->topic_named(name);
      if (!topic->effective.key_index) continue;
      bool has_misplaced = false;
      for (const auto& [at, message] : ledger_.stored) {
        const bool is_source = std::string_view(name) == kSource;
        const std::int64_t key = ledger_.sent[message.id].key;
        if (is_source ? key == kNoKey || message.is_redriven : !message.output) continue;
        has_misplaced |= is_source ? home_of(*topic, std::to_string(key)) != at.first
                                   : home_of(*topic, text_of(at)) != message.output->first;
      }
      if (has_misplaced)
        must("drop index", admin.scopes().set_settings(name, {{"key-index", "false"}}));
    }
  }

  static void discard_dead_letters(client::Client& client, bool may_repeat = true) {
    client::DeadLetters letters = client.dead_letters(kSource);
    std::vector<client::DeadLetterId> ids;
    Status status = letters.list({}, [&](const client::DeadLetter& letter) {
      ids.push_back(letter.id);
      return true;
    });
    if (!ids.empty()) status = letters.discard(ids).status;
    // A change of the main leaves the outcome unknown, so the operator repeats the command once.
    if (may_repeat && !status && status.error().code == ErrorCode::kTimedOut)
      return discard_dead_letters(client, false);
    if (!status && status.error().code != ErrorCode::kUnknownTopic) must("discard", status);
  }

  World& world_;
  Rng rng_ = random_stream("combined");
  Ledger ledger_{world_};
  Traffic traffic_{ledger_};
  ShareGroup share_group_{ledger_};
  Versions versions_;
  Twins twins_;
  native::ClientGroup operators_{world_};
  std::map<std::uint32_t, Offset> floors_;
};

}  // namespace
}  // namespace andyx::simulation::combined

namespace andyx::simulation {

WorkloadKind combined_workload() {
  return {"combined", [](World& world) -> std::unique_ptr<Workload> {
            return std::make_unique<combined::CombinedWorkload>(world);
          }};
}

}  // namespace andyx::simulation
