// The workloads of the native protocol. README.md maps the guarantees to their checks.
#include "tests/sim/cluster/native/cancels.h"
#include "tests/sim/cluster/native/jobs.h"
#include "tests/sim/cluster/native/outputs.h"
#include "tests/sim/cluster/native/positions.h"
#include "tests/sim/cluster/native/subscription.h"

namespace andyx::simulation::native {
namespace {

using client::Acks;

// A workload with one topic, which has the workload's name.
class TopicWorkload : public Workload {
 public:
  TopicWorkload(World& world, const char* name)
      : world_(world), rng_(random_stream(name)), plan_{name}, others_(world) {}

  void start() final {
    client::Client client = connect(world_);
    client::Admin admin = client.admin();
    set_up(admin);
  }

  void finish() final {
    others_.stop();
    client::Client client = connect(world_);
    client::Admin admin = client.admin();
    topic_->finish(admin);
    for (Subscription& subscription : subscriptions_) subscription.finish(client);
    check_end(admin);
  }

 protected:
  virtual void set_up(client::Admin& admin) = 0;
  virtual void check_end(client::Admin&) {}

  Topic& create_topic(client::Admin& admin) { return topic_.emplace(world_, admin, plan_); }

  World& world_;
  Rng rng_;
  TopicPlan plan_;
  std::optional<Topic> topic_;
  std::deque<Subscription> subscriptions_;
  ClientGroup others_;
};

struct LogWorkload final : TopicWorkload {
  static constexpr const char* kName = "log";
  using TopicWorkload::TopicWorkload;

  void set_up(client::Admin& admin) override {
    plan_.spec.partitions = rng_.one_in(2) ? 1 : 2;
    plan_.producers = {Acks::kQuorum, Acks::kQuorum};
    plan_.has_message_ids = rng_.one_in(2) && !world_.plan().skips_days;
    plan_.has_large_messages = true;
    plan_.has_single_producers = rng_.one_in(4) && !world_.plan().recovers_metadata;
    create_topic(admin);
  }
};

struct WeakAcksWorkload final : TopicWorkload {
  static constexpr const char* kName = "weak-acks";
  using TopicWorkload::TopicWorkload;

  void set_up(client::Admin& admin) override {
    if (world_.plan().nodes > 1 && !world_.plan().loses_disks && rng_.one_in(2)) {
      plan_.spec = rng_.pick<client::TopicSpec>(
          {{.replication_factor = 1}, {.replication_factor = 2}, {.async = true}});
    }
    plan_.producers = {rng_.one_in(5) ? Acks::kNone : Acks::kMain,
                       rng_.pick<Acks>({Acks::kNone, Acks::kMain, Acks::kQuorum})};
    if (plan_.spec.replication_factor == 2 && rng_.one_in(3)) {
      plan_.producers = {Acks::kQuorum};
      plan_.min_in_sync = 2;
    }
    subscriptions_.emplace_back(create_topic(admin), admin, SubscriptionPlan{"unique"});
  }
};

struct SubscriptionsWorkload final : TopicWorkload {
  static constexpr const char* kName = "subscriptions";
  using TopicWorkload::TopicWorkload;

  void set_up(client::Admin& admin) override {
    using enum client::SubscriptionType;
    plan_.spec.partitions = rng_.one_in(2) ? 1 : 2;
    plan_.has_delays = rng_.one_in(3);
    create_topic(admin);
    add_one_of(admin, {{"unique"}, {"failover", {.type = kFailover}}});
    add_one_of(admin, {{"shared", {.type = kShared}},
                       {"keyed", {.type = kShared, .key_ordered = true}},
                       {"queue", {.type = kQueue, .delivery = {.max_deliveries = 3}}}});
  }

  void add_one_of(client::Admin& admin, const std::vector<SubscriptionPlan>& choices) {
    SubscriptionPlan plan = rng_.pick(choices);
    if (plan.is_queue() || plan.spec.key_ordered || rng_.one_in(3))
      plan.spec.mode = client::SubscriptionMode::kNonresilient;
    if (rng_.one_in(3)) plan.max_unconfirmed_acks = rng_.one_in(3) ? 0 : 4;
    plan.has_dead_letters = rng_.one_in(3);
    subscriptions_.emplace_back(*topic_, admin, std::move(plan));
  }
};

struct ResetsWorkload final : TopicWorkload {
  static constexpr const char* kName = "resets";
  using TopicWorkload::TopicWorkload;

  void set_up(client::Admin& admin) override { start_seeking(create_topic(admin), admin, others_); }
};

struct PurgesWorkload final : TopicWorkload {
  static constexpr const char* kName = "purges";
  using TopicWorkload::TopicWorkload;

  void set_up(client::Admin& admin) override {
    start_purging(create_topic(admin), others_);
    if (rng_.one_in(2)) subscriptions_.emplace_back(*topic_, admin, SubscriptionPlan{"unique"});
  }
};

class RetentionWorkload final : public TopicWorkload {
 public:
  static constexpr const char* kName = "retention";
  using TopicWorkload::TopicWorkload;

 private:
  void set_up(client::Admin& admin) override {
    policy_ = rng_.pick<client::RetentionPolicy>(
        {{.soft_ms = 200}, {.soft_ms = 3'000}, {.hard_ms = 5'000}, {.size_bytes = 20'000}});
    plan_.has_delays = policy_.soft_ms >= 0 && rng_.one_in(2);
    subscriptions_.emplace_back(create_topic(admin), admin, SubscriptionPlan{"unique"});
    topic_->ledger(0).may_be_deleted = [this](Offset offset) { return may_be_deleted(offset); };
    milestone("retention: soft {} ms, hard {} ms, size {}", policy_.soft_ms, policy_.hard_ms,
              policy_.size_bytes);
    must("set retention", admin.scopes().set_retention(topic_->path(), policy_));
  }

  bool may_be_deleted(Offset offset) {
    if (policy_.soft_ms >= 0 && !subscriptions_[0].deliveries(0).is_settled(offset)) return false;
    const SentMessage* const message = topic_->ledger(0).at(offset);
    if (message == nullptr) return true;
    if (policy_.size_bytes >= 0)
      return std::cmp_greater(max_bytes_from(*message), policy_.size_bytes);
    const TimeUs age_us = net::wall_time_us() - message->sent_us + max_clock_error_us(world_);
    return age_us >= std::max(policy_.soft_ms, policy_.hard_ms) * 1'000;
  }

  // Returns an upper bound for the size of the log from the batch of `first` on.
  std::size_t max_bytes_from(const SentMessage& first) {
    constexpr std::size_t kMaxOverheadBytes = 128;
    std::size_t bytes = 0;
    for (const SentMessage& message : topic_->ledger(0).messages()) {
      if (message.append_time_us == 0 || message.append_time_us >= first.append_time_us)
        bytes += message.payload.size() + kMaxOverheadBytes;
    }
    return bytes;
  }

  void check_end(client::Admin& admin) override {
    for (const Time deadline = now() + kFinishTimeout;; sleep(kSecond)) {
      const auto info = must("describe", admin.describe_topic(topic_->path())).partitions.at(0);
      const bool is_trimmed = info.start_offset == info.committed_offset ||
                              std::cmp_less_equal(info.bytes, policy_.size_bytes);
      if (info.note.empty() && is_trimmed)
        return topic_->ledger(0).saw_bounds(info.start_offset, info.committed_offset);
      if (now() > deadline) {
        violation("not-expired", "offsets {} to {} remain, with {} bytes", info.start_offset,
                  info.committed_offset, info.bytes);
      }
    }
  }

  client::RetentionPolicy policy_;
};

template <typename Kind>
WorkloadKind kind_of() {
  return {Kind::kName, [](World& world) -> std::unique_ptr<Workload> {
            return std::make_unique<Kind>(world, Kind::kName);
          }};
}

}  // namespace
}  // namespace andyx::simulation::native

namespace andyx::simulation {

std::vector<WorkloadKind> native_workloads() {
  using namespace native;
  return {kind_of<LogWorkload>(),    kind_of<WeakAcksWorkload>(), kind_of<SubscriptionsWorkload>(),
          kind_of<ResetsWorkload>(), kind_of<PurgesWorkload>(),   kind_of<RetentionWorkload>(),
          cancels_workload(),        outputs_workload(),          jobs_workload()};
}

}  // namespace andyx::simulation
