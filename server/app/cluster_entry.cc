#include "server/app/cluster_entry.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "protocol/base/try.h"
#include "protocol/net/threads.h"
#include "protocol/tls/certificate_names.h"
#include "server/app/applied_metadata.h"
#include "server/app/data_directory.h"
#include "server/app/fork.h"
#include "server/app/removal_mark.h"
#include "server/app/stored_metadata.h"
#include "server/base/log.h"
#include "server/cluster/cluster_controller.h"
#include "server/cluster/prober.h"
#include "server/core/cluster/formation.h"
#include "server/core/metadata/removed_nodes.h"
#include "server/runtime/durable_rows.h"

namespace andyx::server {
namespace {

// Holds the join list from a promise until the cluster has formed.
constexpr const char* kPromiseKey = "promised-join-list";

constexpr auto kRoundPause = std::chrono::milliseconds(100);
constexpr auto kConflictPatience = std::chrono::seconds(8);  // for an election and a session expiry
constexpr auto kVoterPatience = std::chrono::seconds(5);
constexpr std::uint32_t kJoinAttemptMs = 3'000;
constexpr std::uint64_t kSayAgainNs = 10'000'000'000;
constexpr std::size_t kFewestRedundantVoters = 3;

Result<std::string> read_promise(const storage::StorageShard& shard) {
  const auto row = shard.get(storage::Table::kMeta, kPromiseKey);
  if (!row) return std::unexpected(row.error());
  return row->value_or("");
}

std::vector<net::Address> parse_all(const std::vector<std::string>& texts) {
  std::vector<net::Address> addresses;
  for (const std::string& text : texts) {
    if (auto address = net::Address::parse(text)) addresses.push_back(std::move(*address));
  }
  return addresses;
}

// `has_peers`: other nodes have a Raft store from which this node's can be replaced.
Status mark_outdated(storage::StorageShard& shard, bool has_peers) {
  log::warn(
      "the data directory is older than this node's last start; the node does not vote "
      "or count as in sync until it has caught up");
  if (auto noted = ends_stay_proved(shard, false); !noted) return std::unexpected(noted.error());
  return has_peers ? ask_for_new_peer(shard) : Status{};
}

Endpoint endpoint_of_spec(const NodeSpec& spec) {
  return {spec.node_id, spec.incarnation, spec.host, spec.port, spec.peer_port, spec.peer_life};
}

// `cluster_id` is zero if this node has no cluster yet.
std::uint64_t registered_incarnation(const std::vector<Sighting>& sightings,
                                     const Uuid& cluster_id) {
  std::uint64_t highest = 0;
  for (const Sighting& sighting : sightings) {
    if (sighting.answer && (cluster_id.is_zero() || sighting.answer->card.cluster_id == cluster_id))
      highest = std::max(highest, sighting.answer->recorded.incarnation);
  }
  return highest;
}

Result<Whereabouts> read_whereabouts(const Node& node, const NodeSpec& spec) {
  const auto membership = read_membership(*node.shard);
  if (!membership) return std::unexpected(membership.error());
  const auto fork = read_fork(*node.shard);
  if (!fork) return std::unexpected(fork.error());
  NodeCard card{.endpoint = endpoint_of_spec(spec), .roles = spec.roles};
  auto kept = std::make_shared<const Image>();
  if (*fork) {
    card.fork_of = (*fork)->cluster_id;
  } else if (*membership) {
    card.cluster_id = (*membership)->cluster_id;
    const auto applied = read_applied_image(*node.shard);
    if (applied && *applied && (*applied)->cluster_id == card.cluster_id) kept = *applied;
    // The store of a metadata node has a check of its own.
    if ((spec.roles & kMetadataRole) == 0)
      ANDYX_TRY(check_node_id({node.config.data_dir, spec.node_id}, *kept, spec.disk_id));
  }
  std::vector<std::string> join;
  join.reserve(node.config.join.size());
  for (const net::Address& address : node.config.join) join.push_back(address.text());
  Whereabouts whereabouts(std::move(card), spec.disk_id, kept, std::move(join), spec.starts);
  if (*fork) {
    whereabouts.card().group = (*fork)->group;
    whereabouts.card().position = (*fork)->position;
  } else if (*membership) {  // a recovery has started a group that the kept image does not show
    whereabouts.card().group = std::max(kept->group, (*membership)->group);
  }
  return whereabouts;
}

}  // namespace

Status check_latest_start(const Node& node, const std::vector<Sighting>& sightings,
                          const Uuid& cluster_id) {
  if (registered_incarnation(sightings, cluster_id) <= node.incarnation) return {};
  return fail(
      ErrorCode::kNodeConflict,
      "the cluster has registered a later start of node " + std::to_string(node.config.node_id),
      "If no other process has that node id, start the node again.");
}

NodeLinksOptions link_options(Node& node) {
  // Pings must also keep the other node from closing the connection as idle.
  const NodeLinksOptions defaults;
  const FailureTimeout timeout = node.config.failure_timeout;
  const std::uint32_t keep_alive_ms =
      std::clamp(node.config.idle_timeout_ms / 3, defaults.keep_alive_ms,
                 timeout.scale(defaults.keep_alive_ms));
  return {.self = node.config.node_id,
          .incarnation = node.incarnation,
          .metadata_group = [&node] { return node.said_group(); },
          .tls = node.tls.client,
          .credentials = cluster_credentials(node.config, node.cluster_secrets),
          .must_prove = node.config.access.required,
          .connect_timeout_ms = timeout.scale(defaults.connect_timeout_ms),
          .keep_alive_ms = keep_alive_ms};
}

Result<std::unique_ptr<ClusterEntry>> ClusterEntry::begin(
    Node& node, const NodeSpec& spec, const std::vector<net::Address>& listen,
    std::function<void(const NodeCard&)> claimed) {
  auto whereabouts = read_whereabouts(node, spec);
  if (!whereabouts) return std::unexpected(whereabouts.error());
  auto promise = read_promise(*node.shard);
  if (!promise) return std::unexpected(promise.error());
  std::unique_ptr<ClusterEntry> entry(new ClusterEntry(node));
  entry->introductions_ = std::make_unique<Introductions>(
      std::move(*whereabouts), std::move(*promise),
      Introductions::Hooks{
          [&node](const std::string& list) { return put_durably(*node.shard, kPromiseKey, list); },
          std::move(claimed)});
  node.introductions = entry->introductions_.get();
  // Other nodes keep their port closed until they serve, for scripts that wait for it to open.
  if (node.config.join.size() > 1 ||
      (entry->moving() && has_known_other_nodes(node.config.data_dir))) {
    auto door = StartingDoor::open(node, listen);
    if (!door) return std::unexpected(door.error());
    entry->door_ = std::move(*door);
  }
  return entry;
}

bool ClusterEntry::moving() const {
  return introductions_->with([](const Whereabouts& whereabouts) { return whereabouts.moving(); });
}

std::vector<KnownNode> ClusterEntry::contacts() const {
  if (!introductions_->card().fork_of.is_zero()) return {};
  if (!moving()) return read_known_nodes(node_.config.data_dir);
  return other_nodes(*introductions_->with([](const Whereabouts& all) { return all.addressed(); }),
                     node_.config.node_id);
}

std::vector<Sighting> ClusterEntry::probe(std::vector<Sighting> targets, bool promise) {
  return probe_now(link_options(node_), introductions_->card(), promise, std::move(targets));
}

std::uint64_t ClusterEntry::probe_registered_incarnation() {
  return registered_incarnation(
      probe(introductions_->with([](const Whereabouts& all) { return all.targets(true); })),
      introductions_->card().cluster_id);
}

// A node that others cannot verify would still become a main, because its own connections work.
Status ClusterEntry::check_address() const {
  const Config& config = node_.config;
  const bool in_cluster = !config.join.empty() || has_known_other_nodes(config.data_dir);
  const std::string& host = node_.advertise.host;
  if (!in_cluster) return {};
  if (host == "0.0.0.0" || host == "::") {
    log::warn("nodes and clients on other machines cannot connect to the advertised address",
              {{"address", node_.advertise.text()},
               {"remedy", "Set --advertise to an address of this machine."}});
  }
  if (!node_.tls.client || !tls::lacks_host(config.tls.certificate, host)) return {};
  const std::string message = config.tls.certificate + " is not valid for " + host +
                              ", which this node advertises, so other nodes cannot connect to it";
  const std::string remedy = "Use a certificate for that host, or correct --advertise.";
  if (moving()) return fail(ErrorCode::kBadArgument, message, remedy);
  // A proxy at the advertised address may present another certificate.
  log::warn("certificate", {{"message", message}, {"remedy", remedy}});
  return {};
}

Result<bool> ClusterEntry::check(const NodeSpec& spec) {
  const Config& config = node_.config;
  const Uuid cluster_id = introductions_->card().cluster_id;
  // A copy of a single node that has the same address shares nothing with the original.
  const bool isolated = config.metadata_store.is_raft() && config.join.empty() && !moving() &&
                        !has_known_other_nodes(config.data_dir);
  if (auto covered = check_address(); !covered) return std::unexpected(covered.error());
  if (cluster_id.is_zero()) return false;
  ANDYX_TRY(check_removal_mark(*node_.shard, config.node_id));
  if (isolated) return false;
  const auto deadline = net::steady_now() + kConflictPatience;
  while (true) {
    const auto sightings =
        probe(introductions_->with([](const Whereabouts& all) { return all.targets(true); }));
    const bool is_removed = introductions_->with([&](Whereabouts& all) {
      all.check_removal(sightings);
      return all.is_removed();
    });
    if (is_removed) {
      mark_removed(*node_.shard);
      return std::unexpected(removed_node_error(config.node_id));
    }
    Verdict verdict =
        introductions_->with([&](const Whereabouts& all) { return all.judge(sightings); });
    const bool running = std::ranges::any_of(sightings, [&](const Sighting& sighting) {
      return sighting.answer && sighting.answer->card.cluster_id == cluster_id &&
             sighting.answer->card.has_controller;
    });
    if (verdict.kind < Verdict::Kind::kConflict && moving() && !running) {
      if (auto unused = check_store_is_unused(config, cluster_id); !unused)
        verdict = {Verdict::Kind::kConflict, unused.error()};
    }
    if (const Status latest = check_latest_start(node_, sightings, cluster_id);
        !latest && verdict.kind < Verdict::Kind::kConflict)
      verdict = {Verdict::Kind::kReject, latest.error()};
    if (verdict.kind < Verdict::Kind::kConflict) {
      introductions_->with([&](Whereabouts& all) { all.learn(sightings); });
      found_controller_ = running;
      moves_with_cluster_ = moving() && !running;
      if (verdict.kind != Verdict::Kind::kOutdated) return false;
      const bool has_peers = std::ranges::any_of(sightings, [&](const Sighting& sighting) {
        return sighting.answer && sighting.answer->card.cluster_id == cluster_id &&
               sighting.answer->card.endpoint.peer_port != 0;
      });
      if (auto marked = mark_outdated(*node_.shard, has_peers); !marked)
        return std::unexpected(marked.error());
      return true;
    }
    if (verdict.kind == Verdict::Kind::kReject || net::steady_now() >= deadline) {
      // Repeated attempts must not push the starts that were registered out of the list.
      static_cast<void>(
          write_starts(*node_.shard, std::span(spec.starts).first(spec.starts.size() - 1)));
      return std::unexpected(std::move(verdict.error));
    }
    wait(verdict.error.message, verdict.error.specific_remedy);
  }
}

void ClusterEntry::wait(const std::string& reason, const std::string& remedy) {
  node_.hold.hold({.code = ErrorCode::kUnreachable,
                   .message = "the node is starting and waits for its cluster: " + reason,
                   .specific_remedy = remedy});
  if (reason != said_ || net::monotonic_ns() >= said_ns_ + kSayAgainNs) {
    log::warn("waiting for the cluster", {{"why", reason}, {"remedy", remedy}});
    said_ = reason;
    said_ns_ = net::monotonic_ns();
  }
  net::sleep_for(kRoundPause);
}

Result<Joined> ClusterEntry::ask_to_join(std::vector<net::Address> addresses, const NodeSpec& spec,
                                         const Uuid& cluster_id, std::uint32_t give_up_ms) {
  log::info("joining a cluster", {{"node", spec.node_id}});
  const std::atomic<bool> cancelled{false};
  auto joined =
      join_cluster({.node = spec,
                    .cluster_id = cluster_id,
                    .addresses = std::move(addresses),
                    .tls = node_.tls.client,
                    .credentials = cluster_credentials(node_.config, node_.cluster_secrets),
                    .give_up_ms = give_up_ms},
                   cancelled);
  if (!joined) return joined;
  moves_with_cluster_ = false;
  introductions_->with([](Whereabouts& whereabouts) { whereabouts.forget(); });
  return joined;
}

Result<Joined> ClusterEntry::join(std::vector<net::Address> addresses, const NodeSpec& spec) {
  const NodeCard card = introductions_->card();
  if (card.cluster_id.is_zero() && (addresses.size() > 1 || !card.fork_of.is_zero()))
    return form(spec);
  node_.hold.hold({.code = ErrorCode::kUnreachable,
                   .message = "the node is starting and waits to join its cluster",
                   .specific_remedy = "See the node's log for the reason."});
  // The door would answer this node's own request.
  std::erase_if(addresses, [this](const net::Address& address) {
    return door_ && address.text() == node_.advertise.text();
  });
  return ask_to_join(std::move(addresses), spec, card.cluster_id, 0);
}

bool ClusterEntry::collect_promises(const std::vector<std::string>& addresses) {
  if (!introductions_->promise(introductions_->card())) return false;
  std::vector<Sighting> targets;
  targets.reserve(addresses.size());
  for (const std::string& address : addresses) targets.push_back({address, true});
  return std::ranges::all_of(probe(std::move(targets), true), [](const Sighting& sighting) {
    return sighting.answer && sighting.answer->promised;
  });
}

Result<Joined> ClusterEntry::form(const NodeSpec& spec) {
  // While the card names a cluster, this node makes no promise, so no other one is founded.
  const auto set_cluster = [this](const Uuid& id) {
    introductions_->with([&](Whereabouts& whereabouts) { whereabouts.card().cluster_id = id; });
  };
  while (true) {
    const auto sightings =
        probe(introductions_->with([](const Whereabouts& all) { return all.targets(true); }));
    const FormationStep step = next_formation_step(introductions_->card(), spec.disk_id, sightings);
    if (step.kind == FormationStep::Kind::kWait) {
      wait(step.reason, step.remedy);
    } else if (step.kind == FormationStep::Kind::kJoin) {
      set_cluster(step.cluster_id);
      auto joined = ask_to_join(parse_all(step.addresses), spec, step.cluster_id, kJoinAttemptMs);
      if (joined || is_final(joined.error().code)) return joined;
      set_cluster({});
      wait(joined.error().message, std::string(joined.error().remedy()));
    } else if (collect_promises(step.addresses)) {
      const Uuid id = Uuid::random();
      set_cluster(id);
      introductions_->with([](Whereabouts& whereabouts) { whereabouts.forget(); });
      log::info("all listed nodes have promised to join; creating the cluster",
                {{"cluster", id.text()}});
      return Joined{.cluster_id = id, .others = {}, .founder = true};
    } else {
      wait("not every listed node has promised to join",
           "If this persists, a node has promised to form a cluster with a different --join list. "
           "Restore that list, or start the nodes with empty data directories.");
    }
  }
}

void ClusterEntry::admit(const NodeSpec& spec) {
  introductions_->with([&](Whereabouts& whereabouts) {
    NodeCard& card = whereabouts.card();
    card.endpoint = endpoint_of_spec(spec);
    card.cluster_id = node_.cluster_id;
    card.fork_of = {};
    card.admitted = true;
  });
}

Status ClusterEntry::await_members() {
  const auto has_company = [this] {
    return !node_.controller->leading() || node_.cluster->reports().size() > 1;
  };
  while (node_.config.join.size() > 1 && !has_company())
    wait("no other node has joined the new cluster yet",
         "Start the other nodes in --join. If they are running, check their logs.");
  // A cluster that reports ready should already tolerate the loss of its founder.
  const auto deadline = net::steady_now() + kVoterPatience;
  while (node_.raft != nullptr && node_.config.join.size() >= kFewestRedundantVoters &&
         node_.cluster->members().voters.size() < kFewestRedundantVoters &&
         net::steady_now() < deadline)
    net::sleep_for(kRoundPause);
  return remove_durably(*node_.shard, kPromiseKey);
}

}  // namespace andyx::server
