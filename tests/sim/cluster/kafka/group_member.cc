#include "tests/sim/cluster/kafka/group_member.h"

#include <algorithm>

#include "server/core/group/consumer_protocol.h"

namespace andyx::simulation::kafka {

namespace {

std::string encode_subscription(const std::string& topic) {
  wire::Writer out(0, false);
  out.fixed(std::int32_t{0});  // finish() stores the size here
  out.fixed(std::int16_t{0});  // the version
  out.array(std::vector{topic}, [&](const std::string& name) { out.string(name); });
  out.bytes({});
  const SharedBytes bytes = std::move(out).finish().fields;
  return {bytes.data() + sizeof(std::int32_t), bytes.data() + bytes.size()};
}

}  // namespace

GroupMember::GroupMember(Client& client, Group& group, bool is_classic, const bool& must_leave)
    : client_(client),
      group_(group),
      is_classic_(is_classic),
      must_leave_(must_leave),
      coordinator_(client, Channel::Role::kGroupCoordinator, group.id()) {
  if (!is_classic) id_ = fmt::format("{:x}", client.rng().next());
  for (std::int32_t partition = 0; partition < kPartitions; ++partition)
    fetchers_.emplace_back(client, group.topic(), partition,
                           Fetcher::Options{.read_committed = true, .max_wait_ms = 0});
}

bool GroupMember::poll() {
  sleep(client_.rng().between(50, 500) * kMs);
  if (must_leave_) return false;
  if (now() < next_heartbeat_) return true;
  if (!is_classic_) send_consumer_heartbeat();
  if (is_classic_ && epoch_ != 0) send_classic_heartbeat();
  if (is_classic_ && epoch_ == 0) join_classic();
  return true;
}

// Returns whether the request has succeeded.
bool GroupMember::handle_classic(std::string_view request, Code code) {
  expect(request, code,
         {Code::kRebalanceInProgress, Code::kIllegalGeneration, Code::kUnknownMemberId});
  if (code == Code::kNone || is_retriable(code)) return code == Code::kNone;
  if (code == Code::kUnknownMemberId) id_.clear();
  owned_.clear();
  epoch_ = 0;
  return false;
}

void GroupMember::join_classic() {
  const Time wait = group_.timeout_ms() * kMs;
  api::JoinGroupRequest join{group_.id(), group_.timeout_ms(), group_.timeout_ms(), id_};
  join.protocol_type = server::kConsumerProtocolType;
  join.protocols.push_back({"rotating", encode_subscription(group_.topic())});
  auto joined = coordinator_.call(join, 9, wait);
  if (joined.error == Code::kMemberIdRequired) {
    join.member_id = id_ = joined.member_id;
    joined = coordinator_.call(join, 9, wait);
  }
  if (!handle_classic("JoinGroup", joined.error)) return;

  api::SyncGroupRequest sync{group_.id(), joined.generation_id, id_,
                             {},          joined.protocol_type, joined.protocol_name};
  for (const auto& member : joined.members) {  // only the leader gets them
    server::AssignedTopic share{group_.topic()};
    for (std::int32_t partition = 0; partition < kPartitions; ++partition) {
      if ((partition + joined.generation_id) % joined.members.size() == sync.assignments.size())
        share.partitions.push_back(partition);
    }
    sync.assignments.push_back({member.member_id, server::encode_assignment({share})});
  }
  const Time requested = now();
  const auto synced = coordinator_.call(sync, 5, wait);
  if (!handle_classic("SyncGroup", synced.error)) return;
  epoch_ = joined.generation_id;
  group_.check_rebalance();
  for (const auto& topic : server::assigned_topics(synced.assignment))
    assign(topic.partitions, requested);
}

void GroupMember::send_classic_heartbeat() {
  const Time requested = now();
  const Code code = coordinator_.call(api::HeartbeatRequest{group_.id(), epoch_, id_}, 4).error;
  if (code == Code::kUnknownMemberId) group_.check_eviction();
  if (!handle_classic("Heartbeat", code)) return;
  renew(requested);
  next_heartbeat_ = requested + 500 * kMs;
}

void GroupMember::send_consumer_heartbeat() {
  api::ConsumerGroupHeartbeatRequest request{group_.id(), id_, epoch_};
  request.rebalance_timeout_ms = group_.timeout_ms();
  request.subscribed_topic_names = std::vector{group_.topic()};
  auto& reported = request.topic_partitions.emplace();
  if (!owned_.empty()) reported.push_back({topic_id_});
  for (const auto& [partition, owned] : owned_) reported[0].partitions.push_back(partition);

  const Time requested = now();
  const auto reply = coordinator_.call(request, 1);
  expect("ConsumerGroupHeartbeat", reply.error, {Code::kUnknownMemberId, Code::kFencedMemberEpoch});
  if (is_retriable(reply.error)) return;
  if (!reply.ok()) {
    group_.check_eviction();
    owned_.clear();
    epoch_ = 0;
    return;
  }
  if (std::exchange(epoch_, reply.member_epoch) != reply.member_epoch) group_.check_rebalance();
  next_heartbeat_ = requested + reply.heartbeat_interval_ms * kMs;
  if (reply.assignment) {
    const auto& topics = reply.assignment->topic_partitions;
    if (!topics.empty()) topic_id_ = topics[0].topic_id;
    assign(topics.empty() ? std::vector<std::int32_t>() : topics[0].partitions, requested);
  }
  renew(requested);
}

// A change is confirmed by the next poll().
void GroupMember::assign(const std::vector<std::int32_t>& partitions, Time requested) {
  for (std::int32_t partition = 0; partition < kPartitions; ++partition) {
    const bool is_assigned = std::ranges::count(partitions, partition) != 0;
    if (is_assigned == owned_.contains(partition)) continue;
    note("{} {} partition {} in epoch {}", id_, is_assigned ? "gets" : "revokes", partition,
         epoch_);
    next_heartbeat_ = 0;
    if (is_assigned)
      owned_[partition].grant =
          group_.add_grant(partition, {id_, requested, now(), certain_until(requested)});
    else
      owned_.erase(partition);
  }
}

void GroupMember::renew(Time requested) {
  for (auto& [partition, owned] : owned_) owned.grant->certain_until = certain_until(requested);
}

// The margin is for a former coordinator, which accepts heartbeats until its lease ends.
Time GroupMember::certain_until(Time requested) const {
  return requested + group_.timeout_ms() * kMs - 2 * kSecond;
}

std::optional<Fetched> GroupMember::fetch(std::int32_t partition) {
  if (!owned_.contains(partition)) return std::nullopt;
  Owned& owned = owned_[partition];
  if (!owned.position) {
    owned.position = group_.fetch_offset(coordinator_, partition);
    if (!owned.position) return std::nullopt;
    owned.committed = *owned.position;
  }
  auto fetched = fetchers_[partition].try_fetch(*owned.position);
  if (fetched) owned.position = fetched->next;
  return fetched;
}

bool GroupMember::commit(std::int32_t partition) {
  Owned& owned = owned_.at(partition);
  const std::int64_t offset = *owned.position;
  if (offset == owned.committed || coordinator_.connect() == nullptr) return false;
  api::OffsetCommitRequest request{group_.id(), epoch_, id_};
  request.topics.push_back({.name = group_.topic()});
  request.topics[0].partitions.push_back({partition, offset});
  const bool is_zombie = group_.is_superseded(partition, *owned.grant);
  if (is_zombie) count("checked.kafka-zombie-commits");
  group_.start_commit(partition, offset);
  const auto reply = coordinator_.call(request, 9);
  using enum Code;
  expect("OffsetCommit", reply.error,
         {kRebalanceInProgress, kIllegalGeneration, kUnknownMemberId, kStaleMemberEpoch});
  if (reply.error != kNetworkException) group_.end_commit(partition, offset, reply.ok());
  if (!reply.ok()) return false;
  if (is_zombie)
    violation("kafka-zombie-commit", "{} has committed after it lost partition {}", id_, partition);
  owned.committed = offset;
  return true;
}

void GroupMember::leave() {
  note("{} leaves", id_);
  owned_.clear();
  if (id_.empty()) return;
  if (is_classic_)
    coordinator_.retry(api::LeaveGroupRequest{group_.id(), id_}, 2, {Code::kUnknownMemberId});
  else
    coordinator_.retry(api::ConsumerGroupHeartbeatRequest{group_.id(), id_, -1}, 1,
                       {Code::kUnknownMemberId});
}

}  // namespace andyx::simulation::kafka
