#include "server/backup/backup_round.h"

#include <fmt/format.h>
#include <algorithm>
#include <chrono>
#include <cstdint>
#include <map>
#include <utility>
#include <vector>
#include "protocol/base/try.h"
#include "protocol/net/threads.h"
#include "server/broker/loop/node.h"

namespace andyx::server {

void BackupRound::take_cut() {
  constexpr int kCutAttempts = 3;
  for (int attempt = 1;; ++attempt) {
    consistency_ = try_cut();
    if (consistency_ || attempt == kCutAttempts) return;
    // Commits continue meanwhile, and a failover can finish.
    for (int i = 0; i < 5 * attempt * attempt && is_wanted_(); ++i)
      net::sleep_for(std::chrono::milliseconds(100));
  }
}

BackupResponses BackupRound::run_step(BackupStep step) {
  constexpr std::uint32_t kStepTimeoutMs = 3'000;
  request_.step = step;
  std::map<NodeId, BackupRequest> requests;
  for (const NodeId node : nodes_) requests[node] = request_;
  BackupResponses responses = call_nodes(
      node_, std::move(requests), node_.config.failure_timeout.scale(kStepTimeoutMs), is_wanted_);
  std::erase_if(responses, [this](const auto& entry) {
    if (entry.second) return false;
    failures_.insert_or_assign(entry.first, entry.second.error());
    std::erase(nodes_, entry.first);
    return true;
  });
  return responses;
}

Status BackupRound::try_cut() {
  // A node can apply an entry shortly before the controller does.
  const auto image_after = [this](const BackupResponses& responses) {
    for (const auto& [node, response] : responses) {
      while (node_.controller->image()->position < response->version && is_wanted_())
        net::sleep_for(std::chrono::milliseconds(5));
    }
    return node_.controller->image();
  };
  image_ = node_.controller->image();
  nodes_ = online_brokers(*image_);
  failures_.clear();
  mains_.clear();
  restoring_.clear();
  request_.cut = net::environment().random();
  request_.version = image_->position;
  run_step(BackupStep::kPauseCommits);
  const auto at_positions = image_after(run_step(BackupStep::kRecordPositions));
  for (const auto& [node, response] : run_step(BackupStep::kRecordEnds)) {
    for (const PartitionId id : response->restoring) restoring_.emplace(id, node);
    for (const RecordedMain& main : response->mains)
      mains_[main.partition] = std::max(mains_[main.partition], {main.epoch, node});
  }
  const BackupResponses resumed = run_step(BackupStep::kResumeCommits);
  image_ = image_after(resumed);
  ANDYX_TRY(check_mains(*at_positions));
  std::size_t quiet = 0;
  for (const auto& [node, response] : resumed) quiet += response->coordinators;
  if (!image_->group_topic() || quiet == image_->group_topic()->partitions().size()) return {};
  return fail(ErrorCode::kTransactionBusy,
              "not all transaction coordinators could pause their commits",
              "If this persists, look for slow disks or links, or raise --failure-timeout-ms.");
}

// Drops the records of replaced mains. A partition that is newer than all positions stays empty.
Status BackupRound::check_mains(const Image& at_positions) {
  Status status;
  auto recorded = std::exchange(mains_, {});
  for (const Topic& topic : image_->topics_by_id) {
    for (const PartitionRecord& record : topic.partitions()) {
      const PartitionId id = record.partition_id;
      if (recorded[id] == std::pair(record.main_epoch, record.main) &&
          !failures_.contains(record.main)) {
        mains_[id] = recorded[id];
      } else if (failures_.contains(record.main)) {
        status = std::unexpected(failures_.at(record.main));
      } else if (status && id < at_positions.next_partition_id &&
                 !restoring_.contains({id, record.main})) {
        status = fail(ErrorCode::kNotMain,
                      fmt::format("{} partition {} was offline or changed its main",
                                  topic.name.path(), record.index),
                      "If this persists, run andyx-cli cluster status.");
      }
    }
  }
  return status;
}

Manifest BackupRound::upload(const Manifest& previous, const std::set<PartitionId>& restarted) {
  constexpr std::uint32_t kUploadTimeoutMs = 3'600'000;
  std::map<PartitionId, LogBackup> logs;
  for (const Topic& topic : image_->topics_by_id) {
    for (const PartitionRecord& record : topic.partitions()) {
      if (const LogBackup* known = previous.find(record.partition_id))
        logs[known->partition] = *known;
    }
  }
  request_.step = BackupStep::kUpload;
  std::map<NodeId, BackupRequest> requests;
  for (const NodeId node : nodes_) requests[node] = request_;
  for (const auto& [id, main] : mains_) {
    const auto known = logs.find(id);
    requests[main.second].logs.push_back(
        known == logs.end() || restarted.contains(id) ? LogBackup{.partition = id} : known->second);
    // If its upload fails, the bundles can have a part of it, so its tail cannot be continued.
    if (known != logs.end()) known->second.tail_began_us = 0;
  }
  Manifest next{.image = previous.image, .bundles = previous.bundles};
  add_responses(call_nodes(node_, std::move(requests), kUploadTimeoutMs, is_wanted_), logs,
                next.bundles);
  for (const auto& [id, log] : logs) next.logs.push_back(log);
  std::erase_if(next.bundles, [&](ObjectId bundle) {
    return std::ranges::none_of(next.logs,
                                [bundle](const LogBackup& log) { return log.needs(bundle); });
  });
  return next;
}

void BackupRound::add_responses(const BackupResponses& responses,
                                std::map<PartitionId, LogBackup>& logs,
                                std::vector<ObjectId>& bundles) {
  for (const auto& [node, response] : responses) {
    if (!response) {
      consistency_ = std::unexpected(response.error());
      std::erase(nodes_, node);
      continue;
    }
    if (const BackupState& state = response->state; !state.problem.empty())
      consistency_ = fail(state.problem_code, state.problem, state.remedy);
    for (const LogBackup& log : response->logs) logs[log.partition] = log;
    bundles.insert(bundles.end(), response->bundles.begin(), response->bundles.end());
    is_root_ = is_root_ || response->is_root;
    for (const DivergedLog& log : response->state.diverged)
      lost_messages_[log.partition] = log.lost_messages;
  }
}

std::map<TopicId, std::uint64_t> BackupRound::lost_messages() const {
  std::map<TopicId, std::uint64_t> by_topic;
  if (lost_messages_.empty()) return by_topic;
  for (const Topic& topic : image_->topics_by_id) {
    if (topic.internal()) continue;  // restore-topic cannot recover it
    for (const PartitionRecord& record : topic.partitions()) {
      if (const auto lost = lost_messages_.find(record.partition_id); lost != lost_messages_.end())
        by_topic[topic.id] += lost->second;
    }
  }
  return by_topic;
}

void BackupRound::adopt() { run_step(BackupStep::kAdopt); }

}  // namespace andyx::server
