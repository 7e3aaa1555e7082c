#include "server/http/status/problems.h"

#include <fmt/format.h>

#include <algorithm>
#include <cctype>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "clients/text/show_text.h"
#include "clients/text/time_text.h"
#include "protocol/auth/dead_letter_topic.h"
#include "protocol/base/blocked_reason.h"
#include "protocol/base/count_text.h"
#include "protocol/base/escaped_text.h"
#include "server/api/activity.h"
#include "server/api/lagging.h"
#include "server/api/transactions.h"
#include "server/backup/backup_monitor.h"
#include "server/broker/loop/core_loop.h"
#include "server/broker/session/dead_letter_access.h"
#include "server/broker/subscription/subscription_start.h"

namespace andyx::server::http {
namespace {

constexpr std::size_t kMaxProblemsShown = 100;
constexpr std::uint64_t kLongLagMs = 60'000;
constexpr std::uint64_t kLowDiskBytes = 5'000'000'000;

struct ClusterProblem {
  std::string_view code;
  bool is_error = false;
  std::string summary;
  std::vector<std::string> effects{};
  std::string remedy{};
  std::vector<NodeId> nodes{};
  std::string topic{}, subscription{};
  std::string subject{};  // distinguishes problems that agree in the code and the three above
};
using ClusterProblems = std::vector<ClusterProblem>;

// What the nodes report about the topics that the session may see.
struct TopicFindings {
  Lagging lagging;  // only subscriptions whose oldest message has waited for long
  std::vector<std::pair<TopicId, std::string>> dead_letter_topics;  // with the paths of the sources
  std::vector<StoredTransaction> open_transactions;
};

std::string as_sentence(std::string text) {
  if (text.empty()) return text;
  text[0] = static_cast<char>(std::toupper(static_cast<unsigned char>(text[0])));
  return text.ends_with('.') ? text : text + '.';
}

// Removes the notes that contain `text` (see summarize() in cluster_status.cc), and returns them as
// sentences. The controller can run another version, so its notes are available only as text.
std::vector<std::string> take_notes(std::vector<std::string>& notes, std::string_view text) {
  std::vector<std::string> taken;
  std::erase_if(notes, [&](const std::string& note) {
    if (note.contains(text)) taken.push_back(as_sentence(note));
    return note.contains(text);
  });
  return taken;
}

ClusterProblem offline_problem(const std::vector<const client::ClusterNode*>& offline) {
  ClusterProblem found{.code = "node_offline", .is_error = true, .summary = {}};
  std::string names;
  for (const client::ClusterNode* node : offline) {
    found.nodes.push_back(node->node_id);
    names += fmt::format("{}{} ({}:{})", names.empty() ? "" : ", ", node->node_id, node->host,
                         node->port);
    if (!node->note.empty())
      found.effects.push_back(as_sentence(fmt::format("node {} {}", node->node_id, node->note)));
  }
  const bool one = offline.size() == 1;
  found.summary =
      fmt::format("{} {} {} offline.", one ? "Node" : "Nodes", names, one ? "is" : "are");
  found.remedy = fmt::format(
      "Restart the {}. If a node is permanently lost, add a replacement, then drain and remove "
      "the lost node.",
      one ? "node" : "nodes");
  return found;
}

// Reports the state of the partitions as effects if offline nodes explain it.
void add_availability_problems(const client::ClusterStatus& cluster,
                               std::vector<std::string>& notes, ClusterProblems& problems) {
  std::vector<const client::ClusterNode*> offline;
  for (const client::ClusterNode& node : cluster.nodes) {
    if (!node.alive) offline.push_back(&node);
  }
  const auto unavailable = take_notes(notes, " no main and cannot be written or read");
  const auto under_replicated = take_notes(notes, " fewer in-sync replicas than ");
  if (!offline.empty()) {
    std::erase(notes, count_text(offline.size(), "node is", "nodes are") + " offline");
    ClusterProblem found = offline_problem(offline);
    for (const auto& effects :
         {unavailable, under_replicated, take_notes(notes, " metadata voters are online")})
      found.effects.insert(found.effects.end(), effects.begin(), effects.end());
    problems.push_back(std::move(found));
    return;
  }
  for (const std::string& summary : unavailable) {
    problems.push_back({.code = "partitions_unavailable",
                        .is_error = true,
                        .summary = summary,
                        .remedy = "If this persists, check the nodes that hold their replicas."});
  }
  for (const std::string& summary : under_replicated) {
    problems.push_back({.code = "under_replicated",
                        .summary = summary,
                        .remedy = "Replicas catch up automatically while their nodes are online."});
  }
}

void add_node_problems(const client::ClusterNode& node, bool silent, ClusterProblems& problems) {
  const NodeId id = node.node_id;
  if (!node.note.empty()) {
    problems.push_back({.code = "node_note",
                        .is_error = node.status != "online" && node.status != "draining",
                        .summary = as_sentence(fmt::format("node {} {}", id, node.note)),
                        .nodes = {id}});
  } else if (node.disk_bytes > 0 && node.disk_free_bytes < kLowDiskBytes) {
    problems.push_back(
        {.code = "low_disk",
         .summary = fmt::format("The disk of node {} has only {:.1f} GB free.", id,
                                static_cast<double>(node.disk_free_bytes) / 1e9),
         .remedy = "Add disk space, shorten the retention, or delete subscriptions "
                   "that are no longer needed. Retention deletes nothing from read-only topics.",
         .nodes = {id}});
  }
  if (silent && node.note.empty() && node.status != "unknown") {
    problems.push_back(
        {.code = "node_silent",
         .summary = fmt::format("Node {} did not report the state of its partitions.", id),
         .effects = {"Sizes, rates, lag and dead letters are shown without its share."},
         .remedy = "Check that the node is reachable and runs the same version as this one.",
         .nodes = {id}});
  }
}

void add_cluster_problems(const client::ClusterStatus& cluster, const std::vector<NodeId>& silent,
                          ClusterProblems& problems) {
  std::vector<std::string> notes = cluster.notes;
  // The notes about a node are also in the node's own note.
  for (const client::ClusterNode& node : cluster.nodes) {
    const std::string name = fmt::format("node {} ", node.node_id);
    std::erase_if(notes, [&](const std::string& note) {
      return note.starts_with(name) && node.note.contains(note.substr(name.size()));
    });
  }
  if (auto why = take_notes(notes, "the controller did not respond: ");
      !why.empty() || cluster.controller == 0) {
    if (!silent.empty())
      why.push_back(fmt::format("These nodes do not respond: {}.", fmt::join(silent, ", ")));
    problems.push_back({.code = "no_controller",
                        .is_error = true,
                        .summary = "The cluster has no reachable controller.",
                        .effects = std::move(why),
                        .nodes = silent});
  }
  add_availability_problems(cluster, notes, problems);
  for (const client::ClusterNode& node : cluster.nodes) {
    if (node.alive) add_node_problems(node, std::ranges::count(silent, node.node_id) > 0, problems);
  }
  if (cluster.discarded > 0) {
    problems.push_back(
        {.code = "messages_discarded",
         .summary = fmt::format("Failovers have discarded up to {}.",
                                count_text(cluster.discarded, "acknowledged message")),
         .remedy = "To prevent this, produce with acks quorum or set min-acks to "
                   "quorum, and do not use async topics."});
  }
  // The controller's warnings have the details, for those who may see them.
  if (std::ranges::count(silent, cluster.controller) == 0) take_notes(notes, kBackupNoteEnd);
  for (const std::string& note : notes)
    problems.push_back({.code = "cluster_note", .summary = as_sentence(note), .subject = note});
}

void add_lag_problem(const LaggingSubscription& one, const TopicSurvey& survey,
                     ClusterProblems& problems) {
  const auto add = [&](std::string_view code, std::string_view state, const char* remedy) {
    problems.push_back({.code = code,
                        .summary = fmt::format("Subscription {} on topic {} {}.", one.name,
                                               cli::topic_name(one.topic->name.path()), state),
                        .effects = {fmt::format("Its lag is {}, and the oldest is {} old.",
                                                count_text(one.lag_messages, "message"),
                                                tools::short_duration_ms(one.lag_ms))},
                        .remedy = remedy,
                        .topic = one.topic->name.url(),
                        .subscription = one.name});
  };
  const BlockedReason reason = blocked_reason(one.blocked);
  const auto record = find_subscription(*one.topic, one.name);
  const ReaderId reader = record ? (*record)->id : reader_of_group(one.name);
  if (reason.code == "no_consumer") {
    add("no_consumer", "has no consumer",
        "Start a consumer, or delete the subscription if it is no longer needed.");
  } else if (reason.code == "paused") {
    add("subscription_blocked", "is paused", "Resume it when its consumers can work again.");
  } else if (reason.code == "rate_reduced" || (!reason.healthy && one.in_flight == 0)) {
    add("subscription_blocked", fmt::format("is blocked: {}", reason.description), "");
  } else if (survey.of(one.topic->id).per_second.messages_in >
             survey.of(one.topic->id, reader).per_second.messages_out) {
    add("falling_behind", "is falling behind",
        reason.code == "rate_limited" ? "Raise its rate limit, or produce fewer messages."
                                      : "Start more consumers, or find out why they are slow.");
  }
}

cli::Json cluster_problem_json(const ClusterProblem& one) {
  std::string id(one.code);
  for (const NodeId node : one.nodes) id += ':' + std::to_string(node);
  for (const std::string& part : {one.topic, one.subscription, one.subject}) {
    if (!part.empty()) id += ':' + part;
  }
  cli::Json fields{{"id", id},
                   {"code", one.code},
                   {"severity", one.is_error ? "error" : "warning"},
                   {"summary", one.summary},
                   {"effects", one.effects},
                   {"remedy", one.remedy},
                   {"nodes", one.nodes}};
  if (!one.topic.empty()) fields["topic"] = one.topic;
  if (!one.subscription.empty()) fields["subscription"] = one.subscription;
  return fields;
}

// Kafka's default timeout aborts a transaction after one minute.
void add_transaction_problems(const std::vector<StoredTransaction>& open,
                              ClusterProblems& problems) {
  for (const StoredTransaction& each : open) {
    const auto age_ms =
        static_cast<std::uint64_t>(std::max<TimeUs>(net::wall_time_us() - each.started_us, 0)) /
        1'000;
    if (age_ms < kLongLagMs) continue;
    const std::string id = escape_field(each.key.id);
    problems.push_back(
        {.code = "open_transaction",
         .summary = fmt::format("The transaction of {} in {} has been open for {}.", id,
                                each.key.name_space, tools::short_duration_ms(age_ms)),
         .effects =
             {"Subscriptions, searches and read_committed consumers cannot read the later messages of its partitions."},
         .remedy =
             "Check its producer. If the producer is gone, wait for the transaction's timeout, or abort the transaction.",
         .subject = each.key.name_space + '/' + id});
  }
}

std::string problems_json(const client::ClusterStatus& cluster, const TopicFindings& findings,
                          const TopicSurvey& survey) {
  ClusterProblems problems;
  add_cluster_problems(cluster, survey.silent, problems);
  for (const NodeWarning& one : findings.lagging.warnings) {
    problems.push_back({.code = one.code,
                        .summary = as_sentence(one.summary),
                        .remedy = one.remedy,
                        .subject = one.subject});
  }
  add_transaction_problems(findings.open_transactions, problems);
  std::uint64_t dead_letters = 0;
  for (const auto& [id, source] : findings.dead_letter_topics) {
    const std::uint64_t waiting = survey.of(id).waiting_dead_letters;
    if (waiting == 0) continue;
    dead_letters += waiting;
    problems.push_back({.code = "dead_letters",
                        .summary = fmt::format("Topic {} has {}.", cli::topic_name(source),
                                               count_text(waiting, "waiting dead letter")),
                        .remedy = "Find out why the messages failed, then redrive or discard them.",
                        .topic = cli::topic_url(source)});
  }
  for (const LaggingSubscription& one : findings.lagging.subscriptions)
    add_lag_problem(one, survey, problems);
  const std::size_t shown = std::min(problems.size(), kMaxProblemsShown);
  cli::Json list = cli::Json::array();
  for (const bool errors : {true, false}) {
    for (const ClusterProblem& one : problems) {
      if (one.is_error == errors && list.size() < shown) list.push_back(cluster_problem_json(one));
    }
  }
  return cli::json_line({{"problems", std::move(list)},
                         {"omitted", problems.size() - shown},
                         {"waiting_dead_letters", dead_letters},
                         {"silent_nodes", survey.silent}});
}

using SharedFindings = std::shared_ptr<const TopicFindings>;

std::shared_ptr<TopicFindings> visible_findings(const Session& session, Lagging lagging) {
  auto findings = std::make_shared<TopicFindings>();
  std::erase_if(lagging.subscriptions, [&session](const LaggingSubscription& one) {
    return one.lag_ms < kLongLagMs || tracks_dead_letters(one.name) ||
           !session.access().shows(session, *one.topic);
  });
  if (lagging.subscriptions.size() > kMaxProblemsShown) alternate_topics(lagging.subscriptions);
  std::erase_if(lagging.warnings, [&session](const NodeWarning& one) {
    return !shows_warnings_of(session, one.tenant);
  });
  findings->lagging = std::move(lagging);
  for (const Topic& topic : session.image().topics) {
    if (!is_dead_letter_topic(topic.name.topic) || !session.access().shows(session, topic))
      continue;
    if (auto source = dead_letter_source(session.image(), topic.name.path()))
      findings->dead_letter_topics.emplace_back(topic.id, std::move(*source));
  }
  return findings;
}

void collect_findings(Admitted<Action::kOverview> admitted, Done<SharedFindings> done) {
  auto gathered = [&loop = admitted.loop(), id = admitted.session().id(),
                   done = std::move(done)](Lagging lagging) mutable {
    Session* const still = loop.find_session(id);
    if (still == nullptr) return;
    const auto findings = visible_findings(*still, std::move(lagging));
    auto listing = admit<Action::kTransactionList>(*still);
    if (!listing) return done(findings);
    // If a coordinator is unavailable, other problems report the cause.
    list_transactions(
        std::move(*listing), {.open_only = true}, TransactionScope::kCluster,
        [findings, done = std::move(done)](Result<std::vector<StoredTransaction>> open) mutable {
          if (open) findings->open_transactions = std::move(*open);
          done(findings);
        });
  };
  lagging_everywhere(std::move(admitted), std::move(gathered));
}

}  // namespace

void respond_with_problems(AdminCall& call, const client::ClusterStatus& cluster) {
  call.run(collect_findings, [cluster](AdminCall& same, const Result<SharedFindings>& found) {
    if (same.failed(found)) return;
    std::vector<TopicId> topics;
    for (const auto& [id, source] : (*found)->dead_letter_topics) topics.push_back(id);
    for (const LaggingSubscription& one : (*found)->lagging.subscriptions)
      topics.push_back(one.topic->id);
    const auto text = [cluster, findings = *found](const SharedSurvey& survey) {
      return problems_json(cluster, *findings, *survey);
    };
    same.run(survey_topics, then_show(text), std::move(topics), true);
  });
}

}  // namespace andyx::server::http
