#include "tests/server/core/group/simulation.h"

#include <algorithm>
#include <array>
#include <functional>
#include <map>
#include <memory>
#include <utility>
#include <vector>

#include "server/core/group/group_journal.h"
#include "tests/sim/kit/rng.h"

namespace andyx::server::group_test {
namespace {

constexpr std::uint32_t kSimPartitions = 6;
constexpr std::size_t kSimClients = 4;
constexpr std::uint64_t kSimStepMs = 50;
constexpr int kStepsWithFaults = 1'500, kStepsToSettle = 1'500;

using Needs = GroupJournal::Needs;

struct SimCoordinator {
  GroupTable table{{.initial_delay_ms = 100}};
  GroupJournal journal{table, 4'096};
  std::vector<std::string> writing;
  std::map<GroupTicket, std::function<void(const GroupJoinResult&)>> joins;
  std::map<GroupTicket, std::function<void(const GroupSyncResult&)>> syncs;
};

struct SimClient {
  enum class Phase : std::uint8_t { kJoining, kSyncing, kConsuming };

  MemberIdentity identity{};
  Phase phase = Phase::kJoining;
  std::int32_t generation = -1;
  std::vector<JoinedMember> members{};  // if it is the leader
  std::string partitions{};             // one byte each
  std::shared_ptr<SimCoordinator> coordinator{};
  std::uint64_t request = 0;  // the one whose response it waits for; 0: none
  std::uint64_t paused_until_ms = 0;
};

class GroupSimulation {
 public:
  explicit GroupSimulation(std::uint64_t seed) : rng_(seed, 0) {
    fail_over();
    for (std::size_t i = 0; i < kSimClients; ++i) {
      if (rng_.one_in(2)) clients_[i].identity.instance_id = "static-" + std::to_string(i);
      clients_[i].coordinator = current_;
    }
  }

  SimulationResult run() {
    for (int i = 0; i < kStepsWithFaults; ++i) {
      inject_faults();
      step();
    }
    for (SimClient& client : clients_) reconnect(client);
    for (int i = 0; i < kStepsToSettle; ++i) step();
    check(is_settled(), "the group does not become stable");

    const std::int32_t generation = clients_[0].generation;
    fail_over();
    for (SimClient& client : clients_) reconnect(client);
    for (int i = 0; i < 100; ++i) step();
    check(is_settled() && clients_[0].generation == generation, "a failover caused a rebalance");
    result_.generations = static_cast<std::uint64_t>(std::max(latest_generation_, 0));
    return result_;
  }

 private:
  void check(bool holds, const char* otherwise) {
    if (!holds && result_.violation.empty()) result_.violation = otherwise;
  }

  bool is_settled() const {
    std::size_t owned = 0;
    for (const SimClient& client : clients_) {
      if (client.phase != SimClient::Phase::kConsuming || client.generation != latest_generation_)
        return false;
      owned += client.partitions.size();
    }
    return owned == kSimPartitions;
  }

  void step() {
    now_.steady_ms += kSimStepMs;
    for (SimClient& client : clients_) {
      if (client.request == 0 && client.paused_until_ms <= now_.steady_ms && rng_.one_in(3))
        act(client);
    }
    for (SimCoordinator* coordinator : {current_.get(), deposed_.get()}) {
      if (coordinator == nullptr) continue;
      coordinator->table.tick(now_);
      flush(*coordinator);
      if (coordinator->journal.wants_write())
        coordinator->writing = coordinator->journal.begin_write(log_.size());
    }
    // The replicas accept the writes of the present main only.
    if (!current_->journal.writing() || !rng_.one_in(2)) return;
    for (std::string& record : std::exchange(current_->writing, {}))
      log_.push_back(std::move(record));
    if (const auto start = current_->journal.write_committed()) {
      log_start_ = *start;
      ++result_.trims;
    }
  }

  // ---- Faults ----

  void inject_faults() {
    if (rng_.one_in(80)) fail_over();
    SimClient& client = clients_[rng_.below(kSimClients)];
    if (rng_.one_in(client.coordinator == current_ ? 60 : 4)) reconnect(client);
    if (rng_.one_in(client.phase == SimClient::Phase::kSyncing ? 10 : 100))
      client.paused_until_ms = now_.steady_ms + rng_.between(500, 8'000);
    if (!rng_.one_in(80)) return;
    if (rng_.one_in(2)) client.coordinator->table.leave(key_, {&client.identity, 1}, now_);
    client = {.identity = {.instance_id = client.identity.instance_id}, .coordinator = current_};
  }

  void reconnect(SimClient& client) {
    client.coordinator = current_;
    client.request = 0;
  }

  // Any part of the write that is in flight may have reached the new main.
  void fail_over() {
    if (current_) {
      current_->writing.resize(rng_.below(current_->writing.size() + 1));
      for (std::string& record : current_->writing) log_.push_back(std::move(record));
      ++result_.failovers;
    }
    deposed_ = std::exchange(current_, std::make_shared<SimCoordinator>());
    for (std::size_t i = log_start_; i < log_.size(); ++i) {
      const ByteSpan bytes{reinterpret_cast<const std::uint8_t*>(log_[i].data()), log_[i].size()};
      check(current_->journal.restore(bytes).has_value(), "a record cannot be read");
    }
    current_->table.restart_timers(now_);
  }

  // ---- The coordinator's shell ----

  template <typename T, typename Receive>
  static void respond(SimCoordinator& coordinator, Needs needs, T result, Receive receive) {
    coordinator.journal.await(needs, [result = std::move(result), receive = std::move(receive)](
                                         const Status&) { receive(result); });
  }

  static void flush(SimCoordinator& coordinator) {
    GroupResults results = coordinator.table.take_results();
    for (auto& [ticket, result] : results.joins) {
      respond(coordinator, Needs::kCommittedState, std::move(result), coordinator.joins.at(ticket));
      coordinator.joins.erase(ticket);
    }
    for (auto& [ticket, result] : results.syncs) {
      respond(coordinator, Needs::kCommittedState, std::move(result), coordinator.syncs.at(ticket));
      coordinator.syncs.erase(ticket);
    }
  }

  // ---- Clients ----

  void act(SimClient& client) {
    client.request = ++next_number_;
    if (client.phase == SimClient::Phase::kJoining) return join(client);
    if (client.phase == SimClient::Phase::kSyncing) return sync(client);
    if (rng_.one_in(4)) return fetch(client);
    if (client.partitions.empty() || rng_.one_in(2)) return heartbeat(client);
    commit(client);
  }

  // Returns true if the client still waited for the response, and it is not an error.
  static bool accept(SimClient& client, std::uint64_t request, GroupError error) {
    if (client.request != request) return false;
    client.request = 0;
    if (error == GroupError::kNone) return true;
    client.phase = SimClient::Phase::kJoining;
    if (error == GroupError::kUnknownMember || error == GroupError::kFencedInstance)
      client.identity.member_id.clear();
    return false;
  }

  void join(SimClient& client) {
    const std::uint64_t request = client.request;
    client.coordinator->joins[GroupTicket{request}] = [&client,
                                                       request](const GroupJoinResult& result) {
      if (client.request == request) client.identity.member_id = result.member_id;
      if (!accept(client, request, result.error)) return;
      client.phase = SimClient::Phase::kSyncing;
      client.generation = result.generation;
      client.members = result.skip_assignment ? std::vector<JoinedMember>() : result.members;
    };
    client.coordinator->table.join(key_, GroupTicket{request},
                                   {.member = client.identity,
                                    .new_member_id = "member-" + std::to_string(request),
                                    .session_timeout_ms = 6'000,
                                    .rebalance_timeout_ms = 2'500,
                                    .protocol_type = "test",
                                    .protocols = {{"rotating", ""}}},
                                   now_);
  }

  void sync(SimClient& client) {
    GroupSyncRequest sync{.member = client.identity, .generation = client.generation};
    for (const JoinedMember& member : client.members)
      sync.assignments.emplace_back(member.identity.member_id, "");
    for (std::uint32_t i = 0; i < kSimPartitions && !client.members.empty(); ++i)
      sync.assignments[rng_.below(client.members.size())].second += static_cast<char>(i);

    const std::uint64_t request = client.request;
    client.coordinator->syncs[GroupTicket{request}] = [this, &client,
                                                       request](const GroupSyncResult& result) {
      if (!accept(client, request, result.error)) return;
      client.phase = SimClient::Phase::kConsuming;
      client.partitions = result.assignment;
      latest_generation_ = std::max(latest_generation_, client.generation);
      // A static member that restarts continues in the same generation under a new member id.
      const MemberIdentity& id = client.identity;
      const std::string& owner = id.instance_id.empty() ? id.member_id : id.instance_id;
      for (const char partition : client.partitions) {
        check(owners_.try_emplace({client.generation, partition}, owner).first->second == owner,
              "a partition has two owners in a generation");
      }
    };
    client.coordinator->table.sync(key_, GroupTicket{request}, std::move(sync), now_);
  }

  void heartbeat(SimClient& client) {
    respond(
        *client.coordinator, Needs::kCommittedState,
        client.coordinator->table.heartbeat(key_, client.identity, client.generation, now_),
        [&client, request = client.request](GroupError error) { accept(client, request, error); });
  }

  // The offsets increase in the order in which the coordinators receive them.
  void commit(SimClient& client) {
    const std::uint32_t partition =
        static_cast<unsigned char>(client.partitions[rng_.below(client.partitions.size())]);
    const auto offset = static_cast<std::int64_t>(client.request);
    const GroupOutcome outcome =
        client.coordinator->table.commit(key_,
                                         {.member = client.identity,
                                          .generation = client.generation,
                                          .offsets = {{.of = {1, partition}, .offset = offset}}},
                                         now_);
    respond(*client.coordinator, Needs::kCommittedState, outcome.of(0),
            [this, &client, partition, offset, request = client.request,
             is_stale = client.generation < latest_generation_](GroupError error) {
              if (!accept(client, request, error)) return;
              check(!is_stale, "a member of an earlier generation has committed an offset");
              confirmed_[partition] = std::max(confirmed_[partition], offset);
              ++result_.commits;
            });
  }

  void fetch(SimClient& client) {
    respond(*client.coordinator, Needs::kProofOfMain,
            client.coordinator->table.fetch(key_, std::nullopt),
            [this, &client, request = client.request,
             confirmed = confirmed_](const std::vector<CommittedOffset>& offsets) {
              if (!accept(client, request, GroupError::kNone)) return;
              std::array<std::int64_t, kSimPartitions> found{};
              for (const CommittedOffset& each : offsets) found[each.of.partition] = each.offset;
              check(std::ranges::equal(found, confirmed, std::greater_equal{}),
                    "a confirmed offset is lost");
              ++result_.fetches;
            });
  }

  andyx::sim::Rng rng_;
  const GroupKey key_{"default/default/default", "simulated"};
  GroupTime now_{.steady_ms = 1, .wall_us = 1};
  std::uint64_t next_number_ = 0;

  std::vector<std::string> log_;  // the committed records
  std::size_t log_start_ = 0;
  std::shared_ptr<SimCoordinator> current_, deposed_;
  std::array<SimClient, kSimClients> clients_;

  std::map<std::pair<std::int32_t, char>, std::string> owners_;  // by generation and partition
  std::array<std::int64_t, kSimPartitions> confirmed_{};
  std::int32_t latest_generation_ = -1;  // in which a member has received its assignment
  SimulationResult result_;
};

}  // namespace

SimulationResult simulate_group(std::uint64_t seed) { return GroupSimulation(seed).run(); }

}  // namespace andyx::server::group_test
