#include "tests/server/core/group/modern_simulation.h"

#include <algorithm>
#include <array>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "server/core/group/group_journal.h"
#include "tests/server/core/group/test_catalog.h"
#include "tests/server/core/group/without_tombstones.h"
#include "tests/sim/kit/rng.h"

namespace andyx::server::group_test {
namespace {

constexpr std::size_t kModernClients = 5;
constexpr TopicId kModernTopics = 3;
constexpr std::uint64_t kModernStepMs = 50;
constexpr std::int32_t kModernSessionMs = 4'000, kModernRebalanceMs = 2'500;
constexpr int kModernFaultSteps = 1'200, kModernSettleSteps = 600;

struct ModernCoordinator {
  GroupTable table{{}};
  GroupJournal journal{table, 8'192};
  std::vector<std::string> writing;
  std::map<GroupTicket, std::function<void(const GroupJoinResult&)>> joins;
  std::map<GroupTicket, std::function<void(const GroupSyncResult&)>> syncs;
};

struct ModernClient {
  enum class Protocol : std::uint8_t { kOff, kConsumer, kEager, kCooperative };
  enum class Phase : std::uint8_t { kJoining, kSyncing, kConsuming };  // of a classic member

  Protocol protocol = Protocol::kOff;
  MemberIdentity identity{};
  std::int32_t epoch = 0;
  std::vector<std::string> topics{};
  std::optional<std::string> assignor{};
  PartitionSet assigned{}, consuming{};
  // A consumer sends only what has changed, and everything after an error.
  bool sends_all = true, sends_owned = false;
  bool is_stuck = false;  // it sends heartbeats, but does not follow its assignment
  Phase phase = Phase::kJoining;
  std::vector<JoinedMember> members{};  // if it is the classic leader
  std::shared_ptr<ModernCoordinator> coordinator{};
  std::uint64_t request = 0;  // the one whose response it waits for; 0: none
  std::uint64_t paused_until_ms = 0;
};

// A commit that is delayed in the network.
struct DelayedCommit {
  GroupCommitRequest request;
  std::uint64_t handovers = 0;  // of its partition, when it was sent
};

class ModernSimulation {
 public:
  using Protocol = ModernClient::Protocol;
  using Phase = ModernClient::Phase;

  explicit ModernSimulation(std::uint64_t seed) : rng_(seed, 0), is_mixed_(seed % 2 == 1) {
    catalog_->configured.consumer_session_timeout_ms = kModernSessionMs;
    for (TopicId id = 1; id <= kModernTopics; ++id) catalog_->set(id, 4);
    fail_over();
    for (ModernClient& client : clients_)
      start(client, is_mixed_ ? Protocol::kCooperative : Protocol::kConsumer);
  }

  ModernSimulationResult run() {
    for (int i = 0; i < kModernFaultSteps; ++i) {
      inject_faults(i);
      step();
    }
    check_calm_group();
    return result_;
  }

 private:
  void check(bool holds, const char* otherwise) {
    if (!holds && result_.violation.empty()) result_.violation = otherwise;
  }

  // ---- Without faults ----

  void check_calm_group() {
    for (TopicId id = 1; id <= kModernTopics; ++id) catalog_->set(id, 7);
    for (ModernClient& client : clients_) {
      if (client.protocol != Protocol::kConsumer) start(client, Protocol::kConsumer);
      client.topics = {"t1", "t2", "t3"};
      client.assignor = "uniform";
      client.is_stuck = false;
      reconnect(client);
    }
    settle("the group does not become stable");

    revoked_ = 0;
    stop(clients_[0]);
    settle("the group does not become stable");
    check(revoked_ == 0, "a leave paused partitions that stay");

    start(clients_[0], Protocol::kConsumer);
    clients_[0].topics = clients_[1].topics;
    clients_[0].assignor.reset();
    loses_responses_ = true;
    fail_over();
    for (ModernClient& client : clients_) reconnect(client);
    settle("the group does not become stable");
    check(revoked_ == clients_[0].consuming.size(), "a join paused partitions that stay");
    loses_responses_ = false;

    clients_[1].is_stuck = true;
    catalog_->set(1, 0);
    catalog_->set(2, 0);
    settle("a stuck member blocks the group");
  }

  void settle(const char* otherwise) {
    for (int i = 0; i < kModernSettleSteps; ++i) {
      step();
      if (is_settled()) return;
    }
    check(false, otherwise);
  }

  bool is_settled() const {
    std::size_t total = 0, running = 0, least = SIZE_MAX, most = 0;
    for (const ModernClient& client : clients_) {
      if (client.protocol == Protocol::kOff) continue;
      if (client.epoch == 0 || client.sends_all || client.consuming != client.assigned)
        return false;
      ++running;
      total += client.consuming.size();
      least = std::min(least, client.consuming.size());
      most = std::max(most, client.consuming.size());
    }
    for (const auto& [id, count] : catalog_->partitions) total -= count;
    if (total != 0 || most > least + 1 || current_->journal.writing()) return false;
    const auto group = current_->table.describe_modern(key_, GroupType::kConsumer);
    return group && group->state == GroupState::kStable && group->group.members.size() == running;
  }

  // ---- Faults ----

  void inject_faults(int at_step) {
    if (rng_.one_in(100)) fail_over();
    if (rng_.one_in(100)) {
      const auto id = static_cast<TopicId>(rng_.between(1, kModernTopics));
      // Like a real id, that of a deleted topic is not used again while there are classic members.
      if (!is_mixed_ || catalog_->find_topic(id)) catalog_->set(id, rng_.one_in(4) ? 0 : 6);
    }
    ModernClient& client = clients_[rng_.below(kModernClients)];
    if (rng_.one_in(client.coordinator == current_ ? 15 : 3)) reconnect(client);
    if (rng_.one_in(150)) client.paused_until_ms = now_.steady_ms + rng_.between(500, 6'000);
    if (rng_.one_in(client.is_stuck ? 20 : 200)) client.is_stuck = !client.is_stuck;
    if (rng_.one_in(80) && client.protocol == Protocol::kConsumer) {
      client.topics = some_topics();
      reconnect(client);
    }
    if (at_step < 100 || !rng_.one_in(25)) return;
    if (!rng_.one_in(4)) stop(client);
    // A mixed group moves to the new protocol, and later back.
    const bool is_classic = is_mixed_ && (at_step > kModernFaultSteps / 3 || rng_.one_in(3));
    start(client, !is_classic      ? Protocol::kConsumer
                  : rng_.one_in(3) ? Protocol::kEager
                                   : Protocol::kCooperative);
  }

  std::vector<std::string> some_topics() {
    std::vector<std::string> topics;
    for (TopicId id = 1; id <= kModernTopics; ++id) {
      if (!rng_.one_in(4)) topics.push_back(TestCatalog::name_of(id));
    }
    return topics;
  }

  // Replaces the client's process. Of those with the new protocol, the last two are static.
  void start(ModernClient& client, Protocol protocol) {
    const auto index = static_cast<std::size_t>(&client - clients_.data());
    client = {.protocol = protocol, .topics = some_topics(), .coordinator = current_};
    if (protocol != Protocol::kConsumer) return;
    client.identity = {"member-" + std::to_string(++next_number_),
                       index + 2 >= kModernClients ? "static-" + std::to_string(index) : ""};
    if (rng_.one_in(3)) client.assignor = "range";
  }

  void stop(ModernClient& client) {
    GroupTable& table = client.coordinator->table;
    if (client.protocol == Protocol::kConsumer)
      table.heartbeat(key_, {.member = client.identity, .epoch = kStaticLeaveEpoch}, now_);
    else
      table.leave(key_, {&client.identity, 1}, now_);
    client = {};
  }

  void reconnect(ModernClient& client) {
    client.coordinator = current_;
    client.request = 0;
    client.sends_all = true;
  }

  // Any part of the write that is in flight may have reached the new main.
  void fail_over() {
    const bool was_idle =
        current_ && !current_->journal.writing() && !current_->table.has_changes();
    if (current_) {
      current_->writing.resize(rng_.below(current_->writing.size() + 1));
      for (std::string& record : current_->writing) log_.push_back(std::move(record));
    }
    deposed_ = std::exchange(current_, std::make_shared<ModernCoordinator>());
    for (std::size_t i = log_start_; i < log_.size(); ++i) {
      const ByteSpan bytes{reinterpret_cast<const std::uint8_t*>(log_[i].data()), log_[i].size()};
      check(current_->journal.restore(bytes).has_value(), "a record cannot be read");
    }
    current_->table.set_catalog(catalog_);
    current_->table.restart_timers(now_);
    if (!was_idle || !deposed_->table.describe_modern(key_, GroupType::kConsumer)) return;
    ++result_.reloads;
    check(without_tombstones(current_->table.snapshot()) ==
              without_tombstones(deposed_->table.snapshot()),
          "a reload differs");
  }

  // ---- The coordinator's shell ----

  void step() {
    now_.steady_ms += kModernStepMs;
    for (ModernClient& client : clients_) {
      if (client.protocol == Protocol::kOff || client.paused_until_ms > now_.steady_ms) continue;
      if (!client.is_stuck && rng_.one_in(4)) follow_assignment(client);
      if (!client.consuming.empty() && rng_.one_in(20)) send_commit(client);
      if (client.request == 0 && rng_.one_in(3)) act(client);
    }
    if (!delayed_.empty() && rng_.one_in(5)) deliver_commit();
    for (ModernCoordinator* coordinator : {current_.get(), deposed_.get()}) {
      if (coordinator != nullptr) serve(*coordinator);
    }
    const bool is_classic = current_->table.describe(key_).has_value();
    if (std::exchange(is_classic_, is_classic) != is_classic && now_.steady_ms > 1'000)
      ++(is_classic ? result_.downgrades : result_.upgrades);
    // The replicas accept the writes of the present main only.
    if (!current_->journal.writing() || !rng_.one_in(2)) return;
    for (std::string& record : std::exchange(current_->writing, {}))
      log_.push_back(std::move(record));
    if (const auto start = current_->journal.write_committed()) log_start_ = *start;
  }

  void serve(ModernCoordinator& coordinator) {
    coordinator.table.tick(now_);
    GroupResults results = coordinator.table.take_results();
    for (auto& [ticket, result] : results.joins)
      respond(coordinator, std::move(result), coordinator.joins.extract(ticket).mapped());
    for (auto& [ticket, result] : results.syncs)
      respond(coordinator, std::move(result), coordinator.syncs.extract(ticket).mapped());
    if (coordinator.journal.wants_write())
      coordinator.writing = coordinator.journal.begin_write(log_.size());
  }

  template <typename T, typename Receive>
  static void respond(ModernCoordinator& coordinator, T result, Receive receive) {
    coordinator.journal.await(GroupJournal::Needs::kCommittedState,
                              [result = std::move(result),
                               receive = std::move(receive)](const Status&) { receive(result); });
  }

  // ---- Owners and commits ----

  // A client that the coordinator has removed may not know it yet, but it cannot commit.
  bool is_member(const ModernClient& client) const {
    const std::string& id = client.identity.member_id;
    if (const auto classic = current_->table.describe(key_))
      return std::ranges::count(classic->members, id, &StoredMember::member_id) > 0;
    const auto modern = current_->table.describe_modern(key_, GroupType::kConsumer);
    return modern && std::ranges::any_of(modern->group.members, [&](const StoredConsumer& each) {
             return each.member.member_id == id;
           });
  }

  void follow_assignment(ModernClient& client) {
    if (client.consuming == client.assigned) return;
    const std::size_t revoked = without(client.consuming, client.assigned).size();
    revoked_ += revoked;
    if (revoked > 0 && client.protocol == Protocol::kCooperative) rejoin(client);
    const PartitionSet added = without(client.assigned, client.consuming);
    client.consuming = client.assigned;
    client.sends_owned = true;
    if (added.empty() || !is_member(client)) return;
    for (const PartitionKey key : added) {
      for (const ModernClient& other : clients_) {
        check(&other == &client || !has_partition(other.consuming, key) || !is_member(other) ||
                  !catalog_->find_topic(partition_of(key).topic),
              "a partition has two owners");
      }
      Owner& owner = owners_[key];
      if (std::exchange(owner.member_id, client.identity.member_id) == client.identity.member_id)
        continue;
      ++owner.handovers;
      ++result_.handovers;
    }
  }

  void lose_partitions(ModernClient& client) {
    revoked_ += client.consuming.size();
    client.consuming = client.assigned = {};
  }

  void send_commit(const ModernClient& client) {
    const PartitionKey key = rng_.pick(client.consuming);
    if (owners_[key].member_id != client.identity.member_id) return;
    delayed_.push_back({{.member = client.identity,
                         .generation = client.epoch,
                         .offsets = {{.of = partition_of(key), .offset = 1}}},
                        owners_[key].handovers});
  }

  void deliver_commit() {
    std::swap(delayed_[rng_.below(delayed_.size())], delayed_.back());
    const DelayedCommit commit = std::move(delayed_.back());
    delayed_.pop_back();
    const bool is_late =
        owners_[partition_key(commit.request.offsets[0].of)].handovers != commit.handovers;
    const bool accepted =
        current_->table.commit(key_, commit.request, now_).of(0) == GroupError::kNone;
    check(!accepted || !is_late, "a former owner has committed an offset");
    if (is_late) ++result_.late_commits;
  }

  // ---- Clients ----

  void act(ModernClient& client) {
    client.request = ++next_number_;
    if (client.protocol == Protocol::kConsumer) return heartbeat(client);
    if (client.phase == Phase::kJoining) return join(client);
    if (client.phase == Phase::kSyncing) return sync(client);
    respond(*client.coordinator,
            client.coordinator->table.heartbeat(key_, client.identity, client.epoch, now_),
            [this, &client, request = client.request](GroupError error) {
              accept_classic(client, request, error);
            });
  }

  void heartbeat(ModernClient& client) {
    MemberHeartbeat request{.member = client.identity, .epoch = client.epoch};
    if (std::exchange(client.sends_owned, false) || client.sends_all)
      request.owned = client.consuming;
    if (client.sends_all) {
      request.topics = client.topics;
      request.assignor = client.assignor;
      request.rebalance_timeout_ms = kModernRebalanceMs;
    }
    respond(*client.coordinator, client.coordinator->table.heartbeat(key_, request, now_),
            [this, &client, sent = client.request](const HeartbeatResult& result) {
              if (client.request != sent) return;
              if (loses_responses_ && rng_.one_in(3)) return reconnect(client);
              receive(client, result);
            });
  }

  void receive(ModernClient& client, const HeartbeatResult& result) {
    client.request = 0;
    client.sends_all = result.error != GroupError::kNone;
    if (result.error == GroupError::kNone) {
      client.epoch = result.epoch;
      if (!result.assignment || *result.assignment == client.assigned) return;
      client.assigned = *result.assignment;
      // It acknowledges even an assignment that leads back to what it already consumes.
      client.sends_owned = client.sends_owned || client.assigned == client.consuming;
      return;
    }
    lose_partitions(client);
    if (std::exchange(client.epoch, 0) != 0) ++result_.fenced;
    client.is_stuck = false;
  }

  // ---- Classic clients ----

  static void rejoin(ModernClient& client) {
    client.phase = Phase::kJoining;
    client.request = 0;
  }

  // Returns true if the client still waited for the response, and it is not an error.
  bool accept_classic(ModernClient& client, std::uint64_t request, GroupError error) {
    if (client.request != request) return false;
    client.request = 0;
    if (error == GroupError::kNone) return true;
    rejoin(client);
    if (error == GroupError::kRebalanceInProgress || error == GroupError::kMemberIdRequired)
      return false;
    lose_partitions(client);
    if (error == GroupError::kUnknownMember) client.identity.member_id.clear();
    return false;
  }

  void join(ModernClient& client) {
    if (client.protocol == Protocol::kEager) lose_partitions(client);
    client.assigned = client.consuming;
    const std::uint64_t request = client.request;
    client.coordinator->joins[GroupTicket{request}] = [this, &client,
                                                       request](const GroupJoinResult& result) {
      if (client.request == request) client.identity.member_id = result.member_id;
      if (!accept_classic(client, request, result.error)) return;
      client.phase = Phase::kSyncing;
      client.epoch = result.generation;
      client.members = result.members;
    };
    client.coordinator->table.join(
        key_, GroupTicket{request},
        {.member = client.identity,
         .new_member_id = "classic-" + std::to_string(request),
         .session_timeout_ms = kModernSessionMs,
         .rebalance_timeout_ms = kModernRebalanceMs,
         .protocol_type = "consumer",
         .protocols = {{"test", classic_subscription(client.topics, client.consuming)}}},
        now_);
  }

  // Deals the partitions out in turn, and withholds those that another member still owns.
  std::vector<std::pair<std::string, std::string>> assign(
      const std::vector<JoinedMember>& members) const {
    std::map<PartitionKey, std::size_t> owners;
    for (std::size_t i = 0; i < members.size(); ++i) {
      for (const PartitionKey key : partitions_in(owned_topics(members[i].metadata)))
        owners[key] = i;
    }
    SubscribedTopics topics;
    for (const auto& [id, count] : catalog_->partitions) topics.push_back({id, count});
    const PartitionSet all = all_partitions(topics);
    std::vector<std::pair<std::string, std::string>> assignments;
    for (std::size_t i = 0; i < members.size(); ++i) {
      const auto names = subscribed_topics(members[i].metadata);
      PartitionSet partitions;
      for (std::size_t at = i; at < all.size(); at += members.size()) {
        if (owners.try_emplace(all[at], i).first->second == i &&
            names->contains(TestCatalog::name_of(partition_of(all[at]).topic)))
          partitions.push_back(all[at]);
      }
      assignments.emplace_back(members[i].identity.member_id, classic_assignment(partitions));
    }
    return assignments;
  }

  void sync(ModernClient& client) {
    const std::uint64_t request = client.request;
    client.coordinator->syncs[GroupTicket{request}] = [this, &client,
                                                       request](const GroupSyncResult& result) {
      if (!accept_classic(client, request, result.error)) return;
      client.phase = Phase::kConsuming;
      client.assigned = partitions_in(assigned_topics(result.assignment));
    };
    client.coordinator->table.sync(key_, GroupTicket{request},
                                   {.member = client.identity,
                                    .generation = client.epoch,
                                    .assignments = assign(client.members)},
                                   now_);
  }

  struct Owner {
    std::string member_id;  // the last one that started to consume the partition
    std::uint64_t handovers = 0;
  };

  andyx::sim::Rng rng_;
  const bool is_mixed_;
  const GroupKey key_{"a/b/c", "simulated"};
  const std::shared_ptr<TestCatalog> catalog_ = std::make_shared<TestCatalog>();
  GroupTime now_{.steady_ms = 1, .wall_us = 1};
  std::uint64_t next_number_ = 0;
  bool loses_responses_ = false, is_classic_ = false;

  std::vector<std::string> log_;  // the committed records
  std::size_t log_start_ = 0;
  std::shared_ptr<ModernCoordinator> current_, deposed_;
  std::array<ModernClient, kModernClients> clients_;
  std::vector<DelayedCommit> delayed_;

  std::map<PartitionKey, Owner> owners_;
  std::size_t revoked_ = 0;  // how often a client has stopped consuming a partition
  ModernSimulationResult result_;
};

}  // namespace

ModernSimulationResult simulate_modern_group(std::uint64_t seed) {
  return ModernSimulation(seed).run();
}

}  // namespace andyx::server::group_test
