#include "tests/sim/cluster/combined/waiting.h"

#include <algorithm>

#include "server/broker/loop/log_ids.h"
#include "server/broker/loop/node.h"
#include "tests/sim/cluster/nodes/cluster.h"

namespace andyx::simulation::combined {
namespace {

struct Work {
  std::string_view kind;
  std::string subject;
  Time limit = 0;
  std::vector<std::string_view> codes{};  // of the problems that can report it
  bool is_described = false;
};

// One look at the source and its subscription.
class Survey {
 public:
  Survey(Ledger& ledger, client::Admin& admin) : ledger_(ledger) {
    const auto subscription = admin.describe_subscription(kSource, kWorkers);
    const auto described = admin.describe_topic(kSource);
    const auto compaction = admin.compaction_status(kSource);
    if (!subscription || !described || !compaction || !ledger.catch_up(admin)) {
      work.push_back({"description", kSource, 30 * kSecond});
      return;
    }
    for (const client::PartitionInfo& partition : described->partitions) {
      add_deliveries(*subscription, subscription->partitions.at(partition.partition));
      add_retention(partition);
      if (topic_->effective.key_index) add_indexes(partition);
    }
    for (const client::ReplicaCompaction& replica : compaction->replicas) {
      if (replica.lag_ms == 0) continue;
      work.push_back({"compaction",
                      fmt::format("{} on node {}", replica.partition, replica.node_id),
                      40 * kSecond,
                      {"compaction_stalled", "key_index_stalled"}});
    }
  }

  std::vector<Work> work;

 private:
  auto messages(std::uint32_t partition, Offset from, Offset to = kNoOffset) const {
    return std::ranges::subrange(ledger_.stored.lower_bound({partition, from}),
                                 ledger_.stored.lower_bound({partition, to}));
  }

  void add_deliveries(const client::SubscriptionInfo& subscription,
                      const client::SubscriptionPartitionInfo& state) {
    for (const auto& [at, message] : messages(state.partition, 0, state.floor)) {
      // The ack floor passes a delayed message before it is answered.
      if (ledger_.uses("outputs") && ledger_.sent[message.id].due_us == 0 &&
          message.is_acknowledged && !message.output && !message.is_deleted &&
          !ledger_.may_be_skipped(message) && !ledger_.may_be_compacted(at))
        work.push_back({"output", text_of(at), 15 * kSecond, {"outputs_stalled"}});
    }
    const auto unanswered = messages(state.partition, state.floor);
    if (unanswered.empty()) return;
    const auto& [at, oldest] = unanswered.front();
    if (ledger_.may_be_compacted(at) || oldest.may_be_cancelled) return;
    work.push_back(
        {"delivery",
         text_of(at),
         80 * kSecond,
         {"no_consumer", "subscription_blocked", "outputs_stalled", "dead_letters_stalled"}});
    // Otherwise, the worker answers whatever it gets.
    if (ledger_.uses("outputs")) work.back().codes.emplace_back("consumer_stalled");
    note("the oldest message is {}: {}", text_of(at), state.blocked);
    const bool has_max_age = subscription.delivery.max_age_ms > 0U;
    if (state.in_flight > 0 || at.second != state.floor ||
        (!has_max_age && (ledger_.sent[oldest.id].expires_us == 0 || oldest.is_redriven)))
      return;
    work.push_back({"expiry", text_of(at), 45 * kSecond, {"dead_letters_stalled"}});
  }

  // The workload's own limits are shorter than 10 seconds. A protected topic can also keep a
  // default of the cluster, which is years long.
  void add_retention(const client::PartitionInfo& partition) {
    const server::RetentionPolicy policy =
        topic_->own.retention.value_or(server::RetentionPolicy{});
    const auto is_short = [](std::int64_t ms) { return ms >= 0 && ms < 10'000; };
    if ((!is_short(policy.soft_ms) && !is_short(policy.hard_ms)) ||
        partition.start_offset == partition.committed_offset)
      return;
    work.push_back({"retention",
                    text_of({partition.partition, partition.start_offset}),
                    15 * kSecond,
                    {"retention_stalled"},
                    std::ranges::any_of(partition.holds, [](const std::string& hold) {
                      return hold.contains("retention");
                    })});
  }

  // Looks at the disks, because a node may not know what they have.
  void add_indexes(const client::PartitionInfo& partition) {
    const auto live = messages(partition.partition, partition.start_offset);
    if (live.empty() || counters().contains("disk.key-indexes-lost")) return;
    for (const NodeId id : partition.in_sync) {
      const server::Node* const node = ledger_.world.cluster().machine(id).node();
      if (node == nullptr) continue;
      const auto index = node->shard->read_key_index(server::data_log(partition.partition_id), {});
      if (index && index->head.indexed_offset > live.back().first.second) continue;
      work.push_back({"index",
                      fmt::format("{} on node {}", partition.partition, id),
                      40 * kSecond,
                      {"key_index_stalled"}});
    }
  }

  Ledger& ledger_;
  const std::shared_ptr<const server::Topic> topic_ =
      *ledger_.world.cluster().image()->topic_named(kSource);
};

void check_reported(const Work& work, client::Admin& admin) {
  const auto listed = native::must("problems", admin.problems({kSource}));
  const auto reports = [&](const client::ProblemInfo& problem) {
    return std::ranges::count(work.codes, problem.code) > 0 &&
           (problem.subscription.empty() || problem.subscription == kWorkers);
  };
  if (std::ranges::any_of(listed.problems, reports))
    return count(fmt::format("reported.{}", work.kind));
  violation("silent-stall", "the {} of {} has waited for {} seconds", work.kind, work.subject,
            work.limit / kSecond);
}

}  // namespace

void check_waiting_work(Ledger& ledger, client::Admin& admin) {
  constexpr Time kChecked = 0;
  std::map<std::pair<std::string_view, std::string>, Time> since;
  // A worker that keeps making progress can take longer.
  for (const Time end = now() + (2 * native::kFinishTimeout); now() < end; sleep(2 * kSecond)) {
    bool is_settled = true;
    const Survey survey(ledger, admin);
    for (const Work& work : survey.work) {
      if (work.is_described) {
        count(fmt::format("reported.{}", work.kind));
        since.erase({work.kind, work.subject});
        continue;
      }
      Time& began = since.try_emplace({work.kind, work.subject}, now()).first->second;
      if (began != kChecked && now() > began + work.limit) {
        check_reported(work, admin);
        began = kChecked;
      }
      is_settled = is_settled && began == kChecked;
    }
    if (is_settled) return;
  }
}

}  // namespace andyx::simulation::combined
