#include "tests/sim/cluster/kafka/group.h"

#include <algorithm>

#include "tests/sim/cluster/kafka/group_member.h"

namespace andyx::simulation::kafka {

void Group::start(std::size_t members, Consume consume) {
  Client client(world_);
  configure_group(client, id_, {{"consumer.session.timeout.ms", std::to_string(timeout_ms())}});

  consume_ = std::move(consume);
  while (slots_.size() < members) slots_.push_back({fmt::format("{}-{}", id_, slots_.size())});
  for (Slot& slot : slots_) start_member(slot);
  net::Thread([this] {
    for (;;) {
      sleep(rng_.between(1'000, 15'000) * kMs);
      if (is_settling_) return;
      if (!world_.is_idle()) disturb(slots_[rng_.below(slots_.size())]);
    }
  }).detach();
}

void Group::start_member(Slot& slot) {
  const bool is_classic =
      protocol_ == Protocol::kMixed ? rng_.one_in(2) : protocol_ == Protocol::kClassic;
  count(is_classic ? "kafka.classic-members" : "kafka.consumer-members");
  last_change_ = now();
  slot.must_leave = false;
  slot.process = &world_.start_client(slot.host, [this, &slot, is_classic] {
    note("joins with the {} protocol", is_classic ? "classic" : "consumer");
    Client client(world_);
    GroupMember member(client, *this, is_classic, slot.must_leave);
    consume_(client, member);
    last_change_ = now();
    member.leave();
  });
}

void Group::disturb(Slot& slot) {
  if (world_.has_faults() && rng_.one_in(3)) {
    milestone("pause {}", slot.host);
    count("kafka.paused-members");
    slot.process->pause();
    (void)eventually(rng_.between(1, 9) * kSecond, [this] { return !world_.has_faults(); });
    slot.process->resume();
    return;
  }
  if (world_.has_faults() && rng_.one_in(2)) {
    milestone("kill {}", slot.host);
    count("kafka.killed-members");
    slot.process->kill();
  }
  slot.must_leave = true;
  while (slot.process->is_alive()) sleep(100 * kMs);
  sleep(rng_.below(3 * kSecond));
  start_member(slot);
}

std::shared_ptr<Group::Grant> Group::add_grant(std::int32_t partition, const Grant& grant) {
  Partition& state = partitions_.at(partition);
  std::erase_if(state.grants, [](const auto& other) { return other.expired(); });
  for (const auto& entry : state.grants) {
    const auto other = entry.lock();
    if (now() < std::min(other->certain_until, grant.certain_until))
      violation("kafka-two-owners", "{} and {} own {}/{}", other->member, grant.member, topic_,
                partition);
  }
  count("checked.kafka-grants");
  auto added = std::make_shared<Grant>(grant);
  state.grants.push_back(added);
  state.last_requested = std::max(state.last_requested, grant.requested);
  return added;
}

void Group::check_rebalance() const {
  if (world_.plan().profile == Profile::kCalm && now() > last_change_ + 5 * kSecond)
    violation("kafka-needless-rebalance", "no member has joined or left {} recently", id_);
}

void Group::check_eviction() const {
  if (world_.plan().profile != Profile::kFaulty)
    violation("kafka-needless-eviction", "{} has removed a healthy member", id_);
  count("kafka.evicted-members");
}

void Group::start_commit(std::int32_t partition, std::int64_t offset) {
  ++partitions_[partition].unanswered[offset];
}

void Group::end_commit(std::int32_t partition, std::int64_t offset, bool is_confirmed) {
  Partition& state = partitions_[partition];
  --state.unanswered[offset];
  if (is_confirmed) state.confirmed = std::max(state.confirmed, offset);
}

std::optional<std::int64_t> Group::fetch_offset(Channel& coordinator, std::int32_t partition) {
  Partition& state = partitions_[partition];
  const std::int64_t confirmed = state.confirmed;
  api::OffsetFetchRequest request{.group_id = id_, .require_stable = true};
  request.topics->push_back({topic_, {partition}});
  const auto reply = coordinator.call(request, 7);
  expect("OffsetFetch", reply.error);
  if (!reply.ok()) return std::nullopt;
  const auto offset =
      std::max<std::int64_t>(reply.topics.at(0).partitions.at(0).committed_offset, 0);
  if (!state.unanswered.contains(offset))
    violation("kafka-offset-invented", "{} has never committed {} in partition {}", id_, offset,
              partition);
  if (offset < confirmed) {
    if (state.unanswered[offset] == 0)
      violation("kafka-offset-lost", "{} is at {} in partition {}, but {} was confirmed", id_,
                offset, partition, confirmed);
    state.confirmed = offset;
  }
  count("checked.kafka-group-offsets");
  return offset;
}

}  // namespace andyx::simulation::kafka
