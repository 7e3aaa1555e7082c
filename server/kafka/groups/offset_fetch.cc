// OffsetFetch. The earlier versions, which have one group, are translated to the later form.
#include <algorithm>
#include <cstdint>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "server/broker/loop/core_loop.h"
#include "server/broker/session/session.h"
#include "server/kafka/groups/group_exchange.h"
#include "server/kafka/groups/handlers.h"
#include "server/kafka/names.h"

namespace andyx::server::kafka {
namespace {

constexpr std::int16_t kFirstFetchWithGroupError = 2;
constexpr std::int16_t kFirstFetchWithGroups = 8;
constexpr std::int16_t kFirstFetchWithTopicIds = 10;

using WantedGroup = wire::OffsetFetchRequest::OffsetFetchRequestGroup;
using FetchedGroup = wire::OffsetFetchResponse::OffsetFetchResponseGroup;
using FetchedOffset = wire::OffsetFetchResponse::OffsetFetchResponsePartitions;
using FetchParts = PartedResponse<wire::OffsetFetchResponse>;

WantedGroup group_of_early_request(wire::OffsetFetchRequest& request) {
  WantedGroup group;
  group.group_id = request.group_id;
  group.topics.reset();
  if (!request.topics) return group;
  group.topics.emplace();
  for (auto& topic : *request.topics) {
    auto& wanted = group.topics->emplace_back();
    wanted.name = topic.name;
    wanted.partition_indexes = std::move(topic.partition_indexes);
  }
  return group;
}

void make_early_response(wire::OffsetFetchResponse& response, FetchedGroup& group) {
  response.error_code = group.error_code;
  for (auto& topic : group.topics) {
    auto& results = response.topics.emplace_back();
    results.name = std::move(topic.name);
    for (FetchedOffset& partition : topic.partitions) {
      auto& result = results.partitions.emplace_back();
      result.partition_index = partition.partition_index;
      result.committed_offset = partition.committed_offset;
      result.committed_leader_epoch = partition.committed_leader_epoch;
      result.metadata = std::move(partition.metadata);
      result.error_code = partition.error_code != wire::ErrorCode::kUnstableOffsetCommit &&
                                  group.error_code != wire::ErrorCode::kNone
                              ? group.error_code
                              : partition.error_code;
    }
  }
}

void show_offset(FetchedOffset& result, const CommittedOffset& offset) {
  result.partition_index = static_cast<std::int32_t>(offset.of.partition);
  result.committed_offset = offset.offset;
  result.committed_leader_epoch = offset.leader_epoch;
  result.metadata = offset.metadata;
  if (offset.is_unstable) result.error_code = wire::ErrorCode::kUnstableOffsetCommit;
}

// The fetch of one group, which fills in one item of the response. On the connection's loop.
class GroupFetch {
 public:
  GroupFetch(std::shared_ptr<FetchParts> parts, FetchedGroup& result, bool require_stable)
      : parts_(std::move(parts)), result_(&result), require_stable_(require_stable) {}

  // Adds the wanted partitions to the result, without offsets, and returns those to look up.
  std::optional<std::vector<TopicPartition>> prepare(const WantedGroup& wanted,
                                                     const Admission* admitted) {
    wants_all_ = !wanted.topics;
    if (wants_all_) return std::nullopt;
    const bool by_id = parts_->exchange->version() >= kFirstFetchWithTopicIds;
    std::set<TopicPartition> known;
    for (const auto& named : *wanted.topics) {
      TopicId id = 0;
      auto error = wire::ErrorCode::kNone;  // an unknown name merely has no offsets
      if (admitted != nullptr) {
        const auto topic = find_group_topic(*admitted, named.name,
                                            by_id ? &named.topic_id : nullptr, Right::kDescribe);
        if (topic)
          id = (*topic)->id;
        else if (topic.error() != wire::ErrorCode::kUnknownTopicOrPartition)
          error = topic.error();
      }
      topic_ids_.push_back(id);
      auto& results = result_->topics.emplace_back();
      results.name = named.name;
      results.topic_id = named.topic_id;
      for (const std::int32_t index : named.partition_indexes) {
        // Repeating a partition must not multiply its metadata in the response.
        if (id != 0 && !known.insert({id, static_cast<std::uint32_t>(index)}).second) continue;
        auto& result = results.partitions.emplace_back();
        result.partition_index = index;
        result.committed_offset = -1;
        result.error_code = error;
      }
    }
    return std::vector(known.begin(), known.end());
  }

  void finish(const Result<std::vector<CommittedOffset>>& offsets) {
    Exchange& exchange = *parts_->exchange;
    const Session* session = exchange.session();
    if (session == nullptr) return;
    if (!offsets) {
      result_->error_code = group_error_code(offsets.error());
      // Java consumers before 3.9 throw on this code (KAFKA-17279).
      if (result_->error_code == wire::ErrorCode::kCoordinatorNotAvailable)
        result_->error_code = wire::ErrorCode::kNotCoordinator;
      if (require_stable_ && result_->error_code == wire::ErrorCode::kNotCoordinator)
        mark_unstable();
      else if (exchange.version() >= kFirstFetchWithGroupError)
        result_->topics.clear();
    } else if (wants_all_) {
      show_all(*session, *offsets);
    } else {
      show_wanted(*offsets);
    }
    if (exchange.version() < kFirstFetchWithGroups) make_early_response(parts_->response, *result_);
    parts_->finish();
  }

 private:
  // After a coordinator error, librdkafka repeats the request only if a partition is unstable.
  // Otherwise, it never starts to consume the partitions that it has just been assigned.
  void mark_unstable() {
    for (auto& topic : result_->topics) {
      for (FetchedOffset& partition : topic.partitions)
        partition.error_code = wire::ErrorCode::kUnstableOffsetCommit;
    }
  }

  void show_wanted(const std::vector<CommittedOffset>& offsets) {
    for (std::size_t i = 0; i < topic_ids_.size(); ++i) {
      for (FetchedOffset& result : result_->topics[i].partitions) {
        const TopicPartition of{topic_ids_[i], static_cast<std::uint32_t>(result.partition_index)};
        const auto found = std::ranges::lower_bound(offsets, of, {}, &CommittedOffset::of);
        if (found != offsets.end() && found->of == of) show_offset(result, *found);
      }
    }
  }

  void show_all(const Session& session, const std::vector<CommittedOffset>& offsets) {
    TopicId id = 0;
    bool is_shown = false;
    for (const CommittedOffset& offset : offsets) {
      if (std::exchange(id, offset.of.topic) != offset.of.topic) {
        const auto topic = session.image().find_topic(id);
        is_shown = topic && session.access().shows(session, *topic);
        if (!is_shown) continue;
        auto& results = result_->topics.emplace_back();
        results.name = kafka_name(topic->name, parts_->exchange->name_space());
        results.topic_id = topic_uuid(session.image(), id);
      }
      if (is_shown) show_offset(result_->topics.back().partitions.emplace_back(), offset);
    }
  }

  std::shared_ptr<FetchParts> parts_;
  FetchedGroup* result_;
  bool require_stable_;
  bool wants_all_ = false;
  std::vector<TopicId> topic_ids_;  // of the result's topics; 0: not looked up
};

}  // namespace

void offset_fetch(ExchangePtr exchange, wire::OffsetFetchRequest request) {
  if (exchange->version() < kFirstFetchWithGroups)
    request.groups.push_back(group_of_early_request(request));
  CoreLoop& here = exchange->loop();
  const auto parts = std::make_shared<FetchParts>(std::move(exchange));
  parts->response.groups.reserve(request.groups.size());  // the fetches point to its items
  std::set<std::string_view> seen;
  for (const WantedGroup& wanted : request.groups) {
    if (!seen.insert(wanted.group_id).second) continue;
    FetchedGroup& result = parts->response.groups.emplace_back();
    result.group_id = wanted.group_id;
    parts->add_part();
    auto admitted =
        admit_group<Action::kGroupDescribe>(*parts->exchange, wanted.group_id, seen.size() == 1);
    GroupFetch fetch(parts, result, request.require_stable);
    auto partitions = fetch.prepare(wanted, admitted ? &*admitted : nullptr);
    if (!admitted) {
      fetch.finish(std::unexpected(admitted.error()));
      continue;
    }
    fetch_group_offsets(
        std::move(*admitted), std::move(partitions), request.require_stable,
        [&here, fetch = std::move(fetch)](Result<std::vector<CommittedOffset>> offsets) mutable {
          here.run_or_post([fetch = std::move(fetch), offsets = std::move(offsets)]() mutable {
            fetch.finish(offsets);
          });
        });
  }
  parts->finish();
}

}  // namespace andyx::server::kafka
