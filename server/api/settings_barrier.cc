#include "server/api/settings_barrier.h"

#include <fmt/format.h>

#include <algorithm>
#include <cassert>
#include <memory>
#include <string>
#include <utility>

#include "protocol/base/count_text.h"
#include "server/broker/assembly/broker_loop.h"
#include "server/broker/calls/ask.h"
#include "server/broker/calls/over_mains.h"
#include "server/broker/calls/shared_call.h"
#include "server/broker/replica/partition.h"
#include "server/core/metadata/effective.h"
#include "server/core/metadata/protection.h"

namespace andyx::server {
namespace {

constexpr Offset kBarrierPassed = 0;

// Passes from one loop to the next. Each changes only the entries of its own partitions.
void check_barrier_from(Node& node, std::size_t index, SettingsBarrier barrier,
                        Done<SettingsBarrier> done) {
  if (index == node.loops.size()) {
    std::erase_if(barrier.entries, [](const auto& entry) { return entry.end == kBarrierPassed; });
    return done(std::move(barrier));
  }
  CoreLoop& loop = *node.loops[index];
  loop.net_loop().post(
      [&loop, index, checked = std::move(barrier), respond = std::move(done)]() mutable {
        for (SettingsBarrier::Entry& entry : checked.entries) {
          if (&loop.node().loop_of(entry.partition) != &loop) continue;
          // A new main can still copy messages from its predecessor until it serves.
          const Partition* const partition = broker_of(loop).find_partition(entry.partition);
          if (partition == nullptr || !partition->serving()) continue;
          entry.end = std::min(entry.end, partition->core().end_offset());
          if (partition->core().committed_offset() >= entry.end) entry.end = kBarrierPassed;
        }
        check_barrier_from(loop.node(), index + 1, std::move(checked), std::move(respond));
      });
}

void check_barrier(CoreLoop& here, const SettingsBarrier& request, Done<SettingsBarrier> done) {
  after_image(here, request.version,
              [&here, request, respond = std::move(done)](const Status& known) mutable {
                ANDYX_TRY_DONE(respond, known);
                check_barrier_from(here.node(), 0, request, std::move(respond));
              });
}

// Sends one call to each node in each round, however many topics there are. The calls in flight, or
// the timer of the next round, keep it alive.
struct BarrierRounds : std::enable_shared_from_this<BarrierRounds> {
  struct Pending {
    SettingsBarrier::Entry entry;
    TopicId topic = 0;
    std::uint32_t index = 0;
    NodeId main = 0;  // in this round
    bool is_confirmed = false;
  };

  CoreLoop* here = nullptr;
  StatusDone done;
  std::uint64_t until_ms = 0;
  std::vector<Pending> pending;  // at most all partitions of the cluster
  std::size_t unfinished = 0;    // the calls of this round, and start_round() itself
  std::string failure;           // of a call of this round

  void start_round() {
    const Image& image = here->image();
    for (Pending& one : pending) {
      const PartitionRecord* const record = image.find_partition(one.topic, one.index);
      one.main = record == nullptr ? 0 : record->main;
      // A main that is elected later has the setting, but may have to commit earlier writes.
      one.is_confirmed = record == nullptr || (one.main == 0 && one.entry.end == kBarrierPassed);
    }
    failure.clear();
    unfinished = 1;
    for (const NodeRecord& node : image.nodes) {
      SettingsBarrier request{.version = image.position};
      for (const Pending& one : pending) {
        if (one.main == node.id) request.entries.push_back(one.entry);
      }
      if (request.entries.empty()) continue;
      ++unfinished;
      ask_node(*here, kSettingsBarrierCall, node.id, std::move(request),
               [self = shared_from_this(), main = node.id](const Result<SettingsBarrier>& left) {
                 if (left)
                   self->confirm(main, *left);
                 else
                   self->failure = left.error().message;
                 self->finish_call();
               });
    }
    finish_call();
  }

  // The response keeps the order of the request.
  void confirm(NodeId main, const SettingsBarrier& left) {
    auto next = left.entries.begin();
    for (Pending& one : pending) {
      if (one.main != main) continue;
      one.is_confirmed = next == left.entries.end() || next->partition != one.entry.partition;
      if (!one.is_confirmed) one.entry = *next++;
    }
  }

  void finish_call() {
    assert(unfinished > 0);
    if (--unfinished > 0) return;
    std::erase_if(pending, [](const Pending& one) { return one.is_confirmed; });
    if (pending.empty()) return done({});
    if (here->net_loop().now_ms() < until_ms)
      return here->run_later(limits::kMainsRetryMs,
                             [self = shared_from_this()] { self->start_round(); });
    const Pending& first = pending.front();
    const auto topic = here->image().find_topic(first.topic);
    if (failure.empty())
      failure = first.main == 0 ? "it has no main" : "its earlier writes are not committed";
    done(fail(
        ErrorCode::kTimedOut,
        fmt::format("the setting was changed, but it is not confirmed for {}, such as {} "
                    "partition {}: {}",
                    count_text(pending.size(), "partition"),
                    topic ? topic->name.path() : "a deleted topic's", first.index, failure),
        "Run andyx-cli cluster status, start the nodes that are offline, and repeat the change."));
  }
};

}  // namespace

constexpr CallType<SettingsBarrier, SettingsBarrier> kSettingsBarrierCall =
    shared_call<CallId::kSettingsBarrier>({.skips_offline = true}, check_barrier);

void await_settings(CoreLoop& here, const LevelPath& path, const Settings& changed,
                    StatusDone done) {
  const auto is_changed = [&](std::string_view key) {
    return std::ranges::count(changed, key, &Settings::value_type::first) > 0;
  };
  if (!is_changed(setting::kProtected) && !is_changed(setting::kReadOnly)) return done({});
  const Image& image = here.image();
  const auto affects = [&](const Topic& topic, std::string_view key) {
    if (!is_changed(key)) return false;
    const auto nearest = find_setting_value(image, LevelPath::of(topic.name), key);
    return !nearest || !nearest->origin.starts_with(path.path + '/');
  };
  const auto rounds = std::make_shared<BarrierRounds>();
  for (const Topic* topic : topics_of(image, path)) {
    const bool affects_writes = affects(*topic, setting::kReadOnly);
    if (!affects_writes && !affects(*topic, setting::kProtected)) continue;
    const Offset end = affects_writes && topic->effective.read_only ? kNoOffset : kBarrierPassed;
    for (const PartitionRecord& record : topic->partitions())
      rounds->pending.push_back({{record.partition_id, end}, topic->id, record.index});
  }
  rounds->here = &here;
  rounds->done = std::move(done);
  rounds->until_ms = here.net_loop().now_ms() + limits::kMainsAnswerMs;
  rounds->start_round();
}

}  // namespace andyx::server
