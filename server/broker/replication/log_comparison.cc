#include "server/broker/replication/log_comparison.h"

#include <fmt/format.h>

#include <algorithm>
#include <cassert>
#include <string>
#include <utility>
#include <vector>

#include "server/base/log.h"
#include "server/broker/loop/replication_control.h"
#include "server/broker/replication/replicated_log.h"
#include "server/core/cluster/problem_kinds.h"
#include "server/core/replication/internal_log_record.h"

namespace andyx::server {

void LogComparison::begin(const ReplicationRecord& record) {
  assert(!is_active_ && record.main == shared_.loop.node_id());
  is_active_ = true;
  counted_to_ms_ = acted_ms_ = replication_now_ms();
  last_verdict_ = {};
  messages_.lead_unconfirmed(record);
  internal_.lead_unconfirmed(internal_log_record(record, nullptr));
}

void LogComparison::image_moved(const ReplicationRecord& record) {
  if (!is_active_) return;
  if (record.main == shared_.loop.node_id() && record.main_epoch == messages_.epoch()) {
    messages_.image_moved(record);
    internal_.image_moved(internal_log_record(record, nullptr));
    return;
  }
  is_active_ = false;
  watched_.end();
  messages_.stand_down();
  internal_.stand_down();
}

std::uint64_t LogComparison::patience_ms() const {
  return shared_.loop.node().config.failure_timeout.scale(MainOptions{}.max_lag_ms);
}

ComparisonVerdict LogComparison::judge(const ReplicationRecord& record) const {
  assert(messages_.main() != nullptr && internal_.main() != nullptr);
  const std::vector<NodeId> damaged = shared_.repairs.damaged_copies(subject_.id);
  const Image& image = shared_.loop.image();
  std::vector<ComparedReplica> others;
  for (const ReplicaMember& member : record.replicas) {
    if (member.node == record.main) continue;
    const auto node = image.find_node(member.node);
    others.push_back({.node = member.node,
                      .messages = messages_.main()->recency_of(member.node),
                      .internal = internal_.main()->recency_of(member.node),
                      .is_damaged = std::ranges::count(damaged, member.node) > 0,
                      .is_given_up = node && node->replaceable});
  }
  const auto topic = image.find_topic(subject_.topic);
  const bool is_outdated = messages_.copy().lacks_committed() || internal_.copy().lacks_committed();
  return judge_comparison({.record = record,
                           .others = others,
                           .waited_ms = waited_ms_,
                           .patience_ms = patience_ms(),
                           .stopped_cleanly = shared_.disk_trust.stopped_cleanly && !is_outdated,
                           .is_damaged = shared_.repairs.damaged(subject_.id),
                           .accepts_loss = topic && topic->effective.unclean_election});
}

// A request to the controller can be lost, so it is repeated. Most waits end before the first
// repetition, and then cost no report.
bool LogComparison::is_time_to_act(const ComparisonVerdict& verdict, std::uint64_t now_ms) {
  constexpr std::uint64_t kRepeatMs = 1'000;
  const bool is_new_request =
      verdict != last_verdict_ && verdict.kind != ComparisonVerdict::Kind::kWait;
  if (!is_new_request && now_ms - acted_ms_ < kRepeatMs) return false;
  acted_ms_ = now_ms;
  return true;
}

bool LogComparison::is_confirmed(const ReplicationRecord& record) {
  using enum ComparisonVerdict::Kind;
  assert(is_active_);
  const std::uint64_t now_ms = replication_now_ms();
  waited_ms_ += now_ms - std::exchange(counted_to_ms_, now_ms);
  const ComparisonVerdict verdict = judge(record);
  awaited_ = verdict.kind == kWait || verdict.kind == kServeUnverified ? verdict.node : 0;
  if (verdict.kind == kServe) return true;
  if (!is_time_to_act(verdict, now_ms)) return false;

  CoreLoop& loop = shared_.loop;
  const auto topic_path = [&] {
    const auto topic = loop.image().find_topic(subject_.topic);
    return topic ? topic->name.path() : "";
  };
  const auto warn = [&](const char* message) {
    log::warn(message, {{"topic", topic_path()},
                        {"partition", subject_.index},
                        {"node", verdict.node},
                        {"end_offset", messages_.copy().end}});
  };
  if (verdict.kind == kServeUnverified) {
    warn("serving a partition without a comparison, because the awaited replica is given up");
    return true;
  }
  const bool is_new = std::exchange(last_verdict_, verdict) != verdict;
  if (verdict.kind != kWait && loop.node().replication != nullptr) {
    if (is_new) warn("handing over a partition, because another replica is more recent");
    loop.node().replication->hand_over(subject_.topic, subject_.index, record.main_epoch, verdict);
  }
  if (verdict.node == 0) return false;
  const std::string remedy = fmt::format(
      "Start node {0}, or check its log if it is running. If it cannot return, stop it and run "
      "andyx-cli cluster replace {0} --accept-data-loss.",
      verdict.node);
  if (verdict.kind == kWait && waited_ms_ >= patience_ms() &&
      std::exchange(logged_, verdict.node) != verdict.node) {
    log::warn("a partition is unavailable until its main has been compared with another replica",
              {{"topic", topic_path()},
               {"partition", subject_.index},
               {"node", verdict.node},
               {"remedy", remedy}});
  }
  watched_.begin(
      loop, {&problems::kReplicaAwaited, "verify its replica of", subject_.topic, subject_.index});
  watched_.end(
      fail(ErrorCode::kUnreachable,
           fmt::format("it waits for node {}, which may have more recent messages", verdict.node),
           remedy));
  return false;
}

}  // namespace andyx::server
