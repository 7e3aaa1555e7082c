#include "server/broker/activity/activity_recorder.h"

#include <algorithm>
#include <set>

#include "server/base/memory_limit.h"
#include "server/broker/assembly/broker_loop.h"
#include "server/broker/group/group_lag.h"
#include "server/broker/log/visible_lag.h"
#include "server/broker/replica/partition.h"

namespace andyx::server {
namespace {

constexpr std::uint64_t kMaxHistoryBytes = 16 * limits::kMiB;
constexpr std::uint64_t kHistoryMemoryDivisor = 32;
// Each loop reads at most this many messages from disk per sample, to find out their age.
constexpr std::size_t kMaxAgeReadsPerSample = 64;
// Of partitions and their readers.
constexpr std::size_t kMaxVisitsPerTurn = 1'000;

BatchLatency take_latency(RecentLatency& recent) {
  const RecentLatency taken = std::exchange(recent, {});
  return {.batches = static_cast<float>(taken.batches),
          .sum_us = static_cast<float>(taken.sum_us),
          .max_us = static_cast<float>(taken.max_us)};
}

}  // namespace

// Collects the entries of all loops, and records them when it is destroyed. That happens on any
// thread, and during a shutdown possibly after the first loop has ended.
class ActivityRecorder::OpenSample {
 public:
  OpenSample(ActivityRecorder& recorder, std::int64_t end_ms)
      : recorder_(recorder), end_ms_(end_ms), parts_(recorder.positions_.size()) {}
  OpenSample(const OpenSample&) = delete;
  OpenSample& operator=(const OpenSample&) = delete;

  ~OpenSample() {
    std::vector<ActivityEntry> entries;
    for (const auto& part : parts_) entries.insert(entries.end(), part.begin(), part.end());
    // Queries keep the previous version, so that no loop has to wait for one.
    auto next = std::make_shared<ActivityHistory>(*recorder_.history());
    next->record(end_ms_, std::move(entries));
    const std::scoped_lock lock(recorder_.mutex_);
    recorder_.history_ = std::move(next);
    recorder_.sampling_ = false;
  }

  std::vector<ActivityEntry>& entries_of(const CoreLoop& loop) { return parts_[loop.index()]; }

 private:
  ActivityRecorder& recorder_;
  const std::int64_t end_ms_;
  std::vector<std::vector<ActivityEntry>> parts_;
};

// Takes one loop's part of a sample, on that loop. Callbacks that may run later hold the sampler.
class ActivityRecorder::LoopSampler : public std::enable_shared_from_this<LoopSampler> {
 public:
  LoopSampler(CoreLoop& loop, ReaderPositions& positions, std::shared_ptr<OpenSample> sample)
      : loop_(loop),
        positions_(positions),
        entries_(sample->entries_of(loop)),
        sample_(std::move(sample)) {}

  LoopSampler(const LoopSampler&) = delete;
  LoopSampler& operator=(const LoopSampler&) = delete;

  ~LoopSampler() {
    for (const auto& [key, activity] : readers_)
      entries_.push_back({key.first, key.second, activity});
  }

  void run(const KnownGroups& groups) {
    for (auto& [id, counts] : loop_.topic_counters().all()) take_counts(id, counts);
    previous_ = std::exchange(positions_, {});
    for (const auto& [id, partition] : broker_of(loop_).partitions()) pending_.push_back(id);
    sample_partitions(groups);
  }

 private:
  // Continues at the next short tick, so that many readers do not delay its clients.
  void sample_partitions(const KnownGroups& groups) {
    for (std::size_t visits = 0; !pending_.empty() && visits < kMaxVisitsPerTurn; ++visits) {
      Partition* const partition = broker_of(loop_).find_partition(pending_.back());
      pending_.pop_back();
      if (partition == nullptr || partition->topic().internal()) continue;
      for (const auto& [reader, subscription] : partition->subscriptions()) {
        sample_subscription(*partition, *subscription);
        ++visits;
      }
      for (const auto& group : groups->charted(partition->topic())) {
        sample_group(*partition, *group);
        ++visits;
      }
    }
    if (pending_.empty()) return;
    loop_.deadlines().add(loop_.net_loop().now_ms() + 1, alive_,
                          [self = shared_from_this(), groups] { self->sample_partitions(groups); });
  }

  void take_counts(TopicId id, TopicCounts& counts) {
    const TrafficCounts now = counts.traffic, before = std::exchange(counts.sampled, now);
    Activity activity{.messages_in = static_cast<float>(now.messages_in - before.messages_in),
                      .bytes_in = static_cast<float>(now.bytes_in - before.bytes_in),
                      .messages_out = static_cast<float>(now.messages_out - before.messages_out),
                      .bytes_out = static_cast<float>(now.bytes_out - before.bytes_out),
                      .published = take_latency(counts.published),
                      .delivered = take_latency(counts.fetched)};
    for (auto& [reader, subscription] : counts.subscriptions) {
      RecentDeliveries recent = std::exchange(subscription.recent, {});
      if (recent.messages == 0) continue;
      const BatchLatency latency = take_latency(recent.latency);
      activity.add({.delivered = latency});
      entries_.push_back({id,
                          reader,
                          {.messages_out = static_cast<float>(recent.messages),
                           .bytes_out = static_cast<float>(recent.bytes),
                           .delivered = latency}});
    }
    if (activity == Activity{}) return;
    if (const auto topic = loop_.image().find_topic(id); topic && !topic->internal())
      entries_.push_back({id, kWholeTopic, activity});
  }

  void sample_subscription(Partition& partition, Subscription& subscription) {
    const SubscriptionCore::Stats stats = subscription.core().stats();
    if (stats.lag == 0) return;
    const ReaderId reader = subscription.record().id;
    if (tracks_dead_letters(subscription.record().name)) dead_letter_readers_.insert(reader);
    measure_subscription_lag(partition, reader, lag_recorder(partition, reader));
    const ReaderPosition now{.oldest = subscription.core().oldest_unanswered(),
                             .progress = stats.floor + stats.answered_above_floor};
    if (!needs_age(partition, reader, now)) return;
    subscription.find_lag_start(
        [found = age_recorder(partition, reader)](LagStart start) { found(start.since_us); });
  }

  // A fetch does not name its group, so the traffic of a group is derived from its commits.
  void sample_group(Partition& partition, const GroupOnTopic& group) {
    const ReaderId reader = reader_of_group(group.name);
    const GroupLag lag = group_lag(partition, group);
    const ReaderPosition now{.oldest = lag.next,
                             .has_committed = group.offset_of(partition.index()).has_value()};
    const ReaderPosition before = previous_position(partition, reader);
    const Offset start = partition.core().start_offset(), end = lag.next + lag.messages;
    // Retention also advances the position, but only up to the start of the log.
    if (const Offset from = std::max(before.oldest, start);
        before.has_committed && now.has_committed && from < now.oldest) {
      const SkippedOffsets& skipped = partition.reader().skipped();
      const auto messages = static_cast<float>(skipped.others_in(from, now.oldest));
      const float average_bytes =
          static_cast<float>(partition.stored_bytes() +
                             partition.location().source().remote().estimate_bytes_from(start)) /
          static_cast<float>(std::max<std::uint64_t>(skipped.others_in(start, end), 1));
      readers_[{partition.topic_id(), reader}].add(
          {.messages_out = messages, .bytes_out = messages * average_bytes});
    }
    positions_[{partition.id(), reader}] = now;
    if (lag.messages == 0) return;
    measure_lag_from(partition, lag.next, lag_recorder(partition, reader));
    if (!needs_age(partition, reader, now)) return;
    find_age(partition, lag.next, [found = age_recorder(partition, reader)](std::uint64_t ms) {
      found(net::wall_time_us() - static_cast<TimeUs>(ms) * 1'000);
    });
  }

  ReaderPosition previous_position(const Partition& partition, ReaderId reader) const {
    const auto found = previous_.find({partition.id(), reader});
    return found == previous_.end() ? ReaderPosition{} : found->second;
  }

  // Returns whether the age of the oldest message should be looked up. If the reader has not moved,
  // it records the age that is already known, so that an abandoned backlog causes no reads.
  bool needs_age(Partition& partition, ReaderId reader, const ReaderPosition& now) {
    positions_[{partition.id(), reader}] = now;
    const ReaderPosition before = previous_position(partition, reader);
    if (before.waiting_since_us != 0 && before.oldest == now.oldest &&
        before.progress == now.progress) {
      age_recorder(partition, reader)(before.waiting_since_us);
      return false;
    }
    return partition.reader().cached(now.oldest) != nullptr || ++reads_ <= kMaxAgeReadsPerSample;
  }

  LagFound lag_recorder(const Partition& partition, ReaderId reader) {
    return [self = shared_from_this(), topic = partition.topic_id(), reader](std::uint64_t lag) {
      self->add_lag(topic, reader, {.lag_messages = static_cast<float>(lag)});
    };
  }

  std::function<void(TimeUs)> age_recorder(const Partition& partition, ReaderId reader) {
    return [self = shared_from_this(), topic = partition.topic_id(), id = partition.id(),
            reader](TimeUs since_us) {
      self->positions_[{id, reader}].waiting_since_us = since_us;
      const TimeUs age_us = std::max<TimeUs>(net::wall_time_us() - since_us, 0);
      self->add_lag(topic, reader, {.lag_ms = static_cast<float>(age_us) / 1'000});
    };
  }

  void add_lag(TopicId topic, ReaderId reader, const Activity& lag) {
    readers_[{topic, reader}].add(lag);
    if (!dead_letter_readers_.contains(reader)) readers_[{topic, kWholeTopic}].add(lag);
  }

  CoreLoop& loop_;
  ReaderPositions& positions_;
  ReaderPositions previous_;
  std::vector<PartitionId> pending_;
  std::map<std::pair<TopicId, ReaderId>, Activity> readers_;  // summed over partitions
  std::set<ReaderId> dead_letter_readers_;
  std::vector<ActivityEntry>& entries_;
  const std::shared_ptr<OpenSample> sample_;
  std::size_t reads_ = 0;
  const std::shared_ptr<bool> alive_ = std::make_shared<bool>(true);
};

ActivityRecorder::ActivityRecorder(const Config& config)
    : interval_ms_(config.history_interval_ms),
      groups_(std::make_shared<GroupsByTopic>()),
      positions_(config.cores),
      history_(std::make_shared<ActivityHistory>(
          interval_ms_,
          std::min(kMaxHistoryBytes, memory_limit_bytes(config) / kHistoryMemoryDivisor))) {}

void ActivityRecorder::tick(CoreLoop& first) {
  const std::int64_t end_ms = net::wall_time_us() / 1'000 / interval_ms_ * interval_ms_;
  if (sampled_ms_ == 0) sampled_ms_ = end_ms;
  if (sampling_ || end_ms == sampled_ms_ || first.draining()) return;
  sampling_ = true;
  sampled_ms_ = end_ms;
  first.node().group_positions->recent(first, [this, &first, end_ms](KnownGroups groups) {
    groups_ = std::move(groups);
    if (!first.draining()) sample(first, end_ms);
  });
}

void ActivityRecorder::sample(CoreLoop& first, std::int64_t end_ms) {
  const auto open = std::make_shared<OpenSample>(*this, end_ms);
  for (const auto& loop : first.node().loops) {
    loop->net_loop().post([this, &owner = *loop, groups = groups_, open] {
      std::make_shared<LoopSampler>(owner, positions_[owner.index()], open)->run(groups);
    });
  }
}

std::shared_ptr<const ActivityHistory> ActivityRecorder::history() const {
  const std::scoped_lock lock(mutex_);
  return history_;
}

}  // namespace andyx::server
