// A table with one group, and short forms of the requests that its members send.
#pragma once

#include <doctest/doctest.h>

#include <algorithm>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "server/core/group/group_table.h"

namespace andyx::server::group_test {

inline constexpr std::int32_t kSessionMs = 10'000, kRebalanceMs = 3'000;

// Returns the metadata of a consumer that subscribes to one topic.
inline std::string subscription_to(const std::string& topic) {
  return std::string("\0\0\0\0\0\1\0", 7) + static_cast<char>(topic.size()) + topic;
}

// Returns a consumer's assignment of partition 3 of one topic.
inline std::string assignment_of(const std::string& topic) {
  return subscription_to(topic) + std::string("\0\0\0\1\0\0\0\3", 8);
}

inline ByteSpan span_of(const std::string& bytes) {
  return {reinterpret_cast<const std::uint8_t*>(bytes.data()), bytes.size()};
}

struct TestGroup {
  explicit TestGroup(const GroupOptions& options = {}) : table(options) {}

  // Returns the request of a client that gets the id `id`, or that has it if it is a member.
  GroupJoinRequest request(const std::string& id, const std::string& instance = "") const {
    return {.member = {has_member(id) ? id : "", instance},
            .new_member_id = id,
            .requires_member_id = false,
            .session_timeout_ms = kSessionMs,
            .rebalance_timeout_ms = kRebalanceMs,
            .protocol_type = "consumer",
            .protocols = {{"range", subscription_to("orders")}}};
  }

  // The results appear in `joined` and `synced`, under the id of the member.
  void join(GroupJoinRequest join) {
    const GroupTicket ticket = ticket_for(join.new_member_id);
    joined.erase(join.new_member_id);
    table.join(key, ticket, std::move(join), now);
    collect();
  }
  void join(const std::string& id, const std::string& instance = "") {
    join(request(id, instance));
  }
  void sync(const std::string& id, std::vector<std::pair<std::string, std::string>> assigned = {}) {
    synced.erase(id);
    table.sync(key, ticket_for(id),
               {.member = {id}, .generation = generation(), .assignments = std::move(assigned)},
               now);
    collect();
  }

  // Makes a stable group of a and b, with a as its leader.
  void form(const std::string& instance_a = "", const std::string& instance_b = "") {
    join("a", instance_a);
    join("b", instance_b);
    join("a", instance_a);
    sync("a", {{"a", assignment_of("orders")}, {"b", "for b"}});
    REQUIRE(state() == GroupState::kStable);
  }

  GroupError heartbeat(const std::string& id, const std::string& instance = "") {
    return table.heartbeat(key, {id, instance}, generation(), now);
  }
  GroupError leave(const MemberIdentity& member) {
    const GroupError error = table.leave(key, {&member, 1}, now).of(0);
    collect();
    return error;
  }
  GroupError commit(const std::string& id, std::int32_t in_generation,
                    const CommittedOffset& offset = {.of = {1, 0}, .offset = 7}) {
    return table.commit(key, {{id}, in_generation, {offset}}, now).of(0);
  }

  void pass(std::uint64_t ms) {
    now.steady_ms += ms;
    now.wall_us += static_cast<TimeUs>(ms) * 1'000;
    table.tick(now);
    collect();
  }

  // Replaces the table with one that has only read its snapshot.
  void fail_over() {
    const std::vector<GroupChange> changes = table.snapshot();
    table = GroupTable({});
    for (const GroupChange& change : changes) table.restore(change);
    table.restart_timers(now);
  }

  StoredGroup described() const {
    return table.describe(key).value_or(StoredGroup{.state = GroupState::kDead});
  }
  GroupState state() const { return described().state; }
  std::int32_t generation() const { return described().generation; }
  bool has_member(const std::string& id) const {
    return std::ranges::count(described().members, id, &StoredMember::member_id) > 0;
  }

  GroupTable table;
  GroupKey key{"t/p/c", "billing"};
  GroupTime now{.steady_ms = 1, .wall_us = 1'700'000'000'000'000};
  std::map<std::string, GroupJoinResult> joined;
  std::map<std::string, GroupSyncResult> synced;

 private:
  GroupTicket ticket_for(const std::string& id) {
    senders_.push_back(id);
    return GroupTicket{senders_.size() - 1};
  }
  void collect() {
    GroupResults results = table.take_results();
    for (auto& [ticket, result] : results.joins)
      joined[senders_[std::to_underlying(ticket)]] = std::move(result);
    for (auto& [ticket, result] : results.syncs)
      synced[senders_[std::to_underlying(ticket)]] = std::move(result);
  }

  std::vector<std::string> senders_;  // by ticket
};

}  // namespace andyx::server::group_test
