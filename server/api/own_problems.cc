#include "server/api/own_problems.h"

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <algorithm>
#include <cstdlib>
#include <iterator>
#include <map>
#include <utility>

#include "protocol/base/count_text.h"
#include "server/api/listener_problems.h"
#include "server/backup/backups.h"
#include "server/broker/disks/disk_reports.h"
#include "server/broker/loop/node.h"
#include "server/broker/loop/watched_work.h"
#include "server/broker/session/access.h"
#include "server/broker/session/session.h"
#include "server/core/cluster/affected_topics.h"
#include "server/core/cluster/problem_kinds.h"

namespace andyx::server {
namespace {

void add_disk_problems(const Node& node, Problems& all) {
  const NodeId id = node.config.node_id;
  std::string erasure_error;
  for (const DiskReport& disk : report_disks(node)) {
    if (disk.is_offline()) continue;  // The node's note reports that.
    if (erasure_error.empty()) erasure_error = disk.status.erasure.error;
    const auto& [stalled_ms, error] = disk.status.reclaiming;
    if (stalled_ms == 0) continue;
    Problem& found = all.emplace_back(stalled_problem(
        problems::kReclaimStalled, fmt::format("node {} cannot free space in {}", id, disk.path),
        stalled_ms, error));
    found.nodes = {id};
    found.subject = fmt::format("{}:{}", id, disk.path);
    found.tenant = kOperatorsOnly;
  }
  if (!erasure_error.empty()) {
    Problem& found = all.emplace_back(
        problems::kErasureFailed,
        fmt::format("node {} could not erase all deleted messages: {}", id, erasure_error));
    found.nodes = {id};
    found.tenant = kOperatorsOnly;
  }
}

// The metadata still lists this node as the main of these partitions.
void add_unavailable_topics(const Node& node, const Image& image, Problems& all) {
  std::map<std::string, std::size_t> counts;
  for (std::string& path : unavailable_partitions(node)) ++counts[std::move(path)];
  for (const auto& [path, count] : counts) {
    const auto topic = image.topic_named(path);
    if (!topic) continue;
    Problem& found = all.emplace_back(
        problems::kPartitionsUnavailable,
        fmt::format("topic {} has {} on an offline disk of node {}", short_topic_name(path),
                    count_text(count, "partition"), node.config.node_id),
        "The operator of the cluster must repair or replace that disk.");
    found.set_topic(**topic);
    found.nodes = {node.config.node_id};
    found.subject = std::to_string(node.config.node_id);
  }
}

// Every node updates its affected topics here, so that it does not keep outdated metadata. The time
// is the subject, so that accepting a loss never hides a later one.
void add_given_up_topics(const Node& node, const Image& image, Problems& all) {
  const TopicConditions affected = node.problems->affected_topics(image);
  if (!node.controller->leading()) return;
  for (const auto& [id, condition] : affected) {
    if (condition.given_up_us == 0) continue;
    const auto topic = image.find_topic(id);
    Problem& found = all.emplace_back(
        problems::kMessagesGivenUp,
        fmt::format(
            "topic {} has lost the messages that were stored only on a disk that was given up",
            short_topic_name(topic->name.path())));
    found.set_topic(*topic);
    found.subject = std::to_string(condition.given_up_us);
    found.since_us = condition.given_up_us;
  }
}

void add_clock_problem(const Node& node, Problems& all) {
  const NodeId id = node.config.node_id;
  if (const Status confirmed = node.clock.check_confirmed(); !confirmed && node.clock.is_overdue) {
    Problem& found = all.emplace_back(
        problems::kClockUnconfirmed,
        fmt::format("node {} rejects writes that store its time, and expires nothing: {}", id,
                    confirmed.error().message),
        confirmed.error().specific_remedy);
    found.nodes = {id};
    found.subject = std::to_string(id);
  }
  const TimeUs error_us = node.clock.error_us;
  if (error_us == 0) return;
  Problem& found = all.emplace_back(
      problems::kWrongClock,
      fmt::format(
          "the clock of node {} is {} seconds {} the other nodes, and it uses {}", id,
          std::abs(error_us) / 1'000'000, error_us > 0 ? "ahead of" : "behind",
          net::environment().agreed_clock_offset_us != 0 ? "the cluster's time" : "its own time"));
  found.nodes = {id};
  found.subject = std::to_string(id);
}

void add_certificate_problem(const Node& node, Problems& all) {
  tls::Server::Validity validity;
  if (node.tls.server) validity = node.tls.server->validity();
  for (const auto& [listener, certificate] : node.kafka_tls) {
    const tls::Server::Validity own = certificate->validity();
    validity.is_valid = validity.is_valid && own.is_valid;
    for (const std::string& warning : own.warnings)
      validity.warnings.push_back(fmt::format("for the Kafka listener {}, {}", listener, warning));
  }
  if (validity.warnings.empty()) return;
  const NodeId id = node.config.node_id;
  Problem& found = all.emplace_back(
      problems::kCertificateExpiring,
      fmt::format("node {} needs a new certificate: {}", id, fmt::join(validity.warnings, "; ")));
  found.is_error = !validity.is_valid;
  found.nodes = {id};
  found.subject = fmt::format("{}{}", id, validity.is_valid ? "" : ":invalid");
  found.tenant = kOperatorsOnly;
}

void add_connection_problem(const Node& node, Problems& all) {
  const std::uint64_t used = node.connections.load(std::memory_order_relaxed);
  const std::uint64_t limit = node.config.max_connections;
  if (used * 5 < limit * 4) return;
  const NodeId id = node.config.node_id;
  Problem& found = all.emplace_back(
      problems::kLimitNearlyReached,
      fmt::format("node {} has {} connections and accepts {}{}", id, used, limit,
                  used >= limit ? ", so it rejects new clients" : ""),
      "Find the application that leaks connections, or raise max-connections and the limit on open files.");
  found.is_error = used >= limit;
  found.nodes = {id};
  found.subject = fmt::format("connections:{}", id);
  found.tenant = kOperatorsOnly;
}

// With up to three brokers, each one has a replica of every partition by default, so zones change
// nothing. All nodes use the same subject, so that the list shows them in one problem.
void add_zone_problem(const Config& config, const Image& image, Problems& all) {
  if (!config.expects_zone || !config.zone.empty() || count_broker_nodes(image) <= 3) return;
  Problem& found = all.emplace_back(
      problems::kZoneMissing,
      "nodes have no zone, so the loss of one zone can stop partitions or lose their messages");
  found.nodes = {config.node_id};
  found.subject = "nodes";
  found.tenant = kOperatorsOnly;
}

void add_backup_problems(const Node& node, Problems& all) {
  const auto health = backup_health(node);
  if (!health) return;
  for (Problem& kept : node.backups->controller().kept_backup_problems())
    all.push_back(std::move(kept));
  for (const auto& [kind, error] : health->problems) {
    const char* const prefix =
        kind.code == kBackupFailing.code ? "the latest backup has failed: " : "";
    all.emplace_back(problem_kind(kind.code), prefix + error.message, error.borrowed_remedy())
        .tenant = kOperatorsOnly;
  }
}

void add_limit_problems(const Node& node, Problems& all) {
  for (const LimitUse& use : node.limit_monitor.fullest()) {
    if (!is_nearly_reached(use)) continue;
    const LimitText& text = limit_text(use.kind);
    Problem& found =
        all.emplace_back(problems::kLimitNearlyReached, describe_limit_use(use), text.remedy);
    found.subject = fmt::format("{}:{}", use.tenant, text.name);
    found.tenant = use.tenant;
  }
}

// The subject is TENANT/PRODUCT/COMPONENT/ID.
Place place_of_open_transaction(std::string_view subject) {
  const std::size_t end = subject.find('/', subject.find('/', subject.find('/') + 1) + 1);
  return Place::of_transaction(subject.substr(0, end), subject.substr(end + 1));
}

}  // namespace

Problems own_problems(const Node& node) {
  const auto image = node.controller->image();
  Problems polled = node.incidents.list(*image);
  for (Problem& one : polled) {
    if (one.messages == 0 || !one.nodes.empty() || image->nodes.size() == 1) continue;
    one.nodes = {node.config.node_id};
    one.summary += fmt::format(" (as counted by node {})", node.config.node_id);
  }
  std::ranges::move(node.expired.list(*image, node.config.node_id), std::back_inserter(polled));
  add_disk_problems(node, polled);
  add_unavailable_topics(node, *image, polled);
  add_given_up_topics(node, *image, polled);
  add_clock_problem(node, polled);
  add_certificate_problem(node, polled);
  add_connection_problem(node, polled);
  add_listener_problems(node.config, *image, polled);
  add_zone_problem(node.config, *image, polled);
  add_backup_problems(node, polled);
  add_limit_problems(node, polled);
  node.problems->report("polled", std::move(polled));
  Problems all = node.problems->list();
  apply_mutes(all, *image, net::wall_time_us());
  return all;
}

bool shows_problem(Session& session, const Problem& problem) {
  const Access& access = session.access();
  if (problem.code == problems::kOpenTransaction.code)
    return !access.checks() ||
           access.permits(session, Right::kDescribe, place_of_open_transaction(problem.subject));
  if (problem.topic_id == 0) return shows_problems_of(session, problem.tenant);
  const auto topic = session.image().find_topic(problem.topic_id);
  return topic && access.shows(session, *topic);
}

bool shows_node_details(Session& session) {
  const Access& access = session.access();
  return access.shows_all_quotas(session) ||
         access.permits(session, Right::kOperate, Place::cluster());
}

bool shows_problems_of(const Session& session, const std::string& tenant) {
  const Access& access = session.access();
  return tenant.empty() || access.shows_all_quotas(session) ||
         (tenant != kOperatorsOnly && access.shows(session, LevelPath{Level::kTenant, tenant}));
}

}  // namespace andyx::server
