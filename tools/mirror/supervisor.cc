// mirror run. The supervisor's thread surveys what is not being copied, prepares the topics here,
// and assigns their partitions to the copier. The caller's thread only reports.
#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <set>

#include "protocol/base/names.h"
#include "protocol/base/try.h"
#include "tools/mirror/copier.h"
#include "tools/mirror/key_checker.h"
#include "tools/mirror/reporter.h"
#include "tools/mirror/run_board.h"
#include "tools/mirror/settings_copy.h"

namespace andyx::mirror {
namespace {

using std::chrono::milliseconds;

constexpr milliseconds kDiscoveryInterval{1'500}, kSettingsInterval{10'000};
constexpr milliseconds kShortestRound{100}, kLongestRound{800};
// Larger selections are checked less often, so that an idle mirror downloads about as much.
constexpr std::size_t kPartitionsPerInterval = 1'000, kTopicsPerInterval = 200, kMaxIntervals = 40;

milliseconds stretched(milliseconds interval, std::size_t factor) {
  return interval * static_cast<int>(std::clamp<std::size_t>(factor, 1, kMaxIntervals));
}

class Supervisor {
 public:
  Supervisor(Clusters& clusters, Copier& copier, RunBoard& board, Reporter& reporter)
      : clusters_(clusters), copier_(copier), board_(board), reporter_(reporter) {}

  void run() {
    bool has_connected = false;
    milliseconds pause = kShortestRound;
    net::Instant earliest, discovery;
    while (auto requested = board_.wait(earliest, discovery)) {
      const bool discovers = net::steady_now() >= discovery;
      Status done = refresh_source();
      if (discovers)
        discovery = net::steady_now() +
                    stretched(kDiscoveryInterval, selected_partitions() / kPartitionsPerInterval);
      // Waiting does not help with a mistake in the configuration.
      if (!done && !has_connected && done.error().code != ErrorCode::kConnectionLost)
        return board_.stop(done);
      has_connected = has_connected || done;
      if (done)
        done = round(discovers, *requested);
      else
        clusters_.target->run_and_wait([this] { copier_.forget_ends(); });
      // A client stays with its cluster, so only a new process can use one that has replaced it.
      if (!done && done.error().cause == ErrorCause::kClusterReplaced) {
        return board_.stop(fail(
            ErrorCode::kWrongCluster, done.error().message,
            "Check --server. If the cluster was replaced on purpose, start mirror run again."));
      }
      reporter_.set_round(done);
      if (!done) {
        board_.log_error(done.error());
        board_.set_surveyed({});
        discovery = net::steady_now();
      }
      pause = board_.take_failure() ? std::min(2 * pause, kLongestRound) : kShortestRound;
      earliest = net::steady_now() + pause;
    }
  }

 private:
  // What this process remembers of a selected topic, only to save requests and log lines.
  struct Memory {
    TopicId id = 0;
    bool is_adopted = false;                // this process has made it read-only
    std::optional<TopicSettings> settings;  // that it has applied
    std::uint32_t missing_rounds = 0;
    std::uint32_t stopped = 0, promoted = 0;  // partitions
    bool protection_logged = false;
    std::map<std::uint32_t, std::string> logged;  // the last line about each partition
  };
  using Routes = std::map<PartitionKey, Route>;
  using Standings = std::map<PartitionKey, Copier::Standing>;

  std::size_t selected_partitions() const {
    std::size_t count = 0;
    for (const auto& [name, topic] : clusters_.source.cluster().topics)
      if (clusters_.selects_topic(name)) count += topic.partitions.size();
    return count;
  }

  // Asks for the selected topics by name. Only a pattern needs the list of all topics, which is
  // requested less often the more other partitions it has.
  Status refresh_source() {
    constexpr milliseconds kPausePerPartition{1}, kLongestPause{300'000};
    std::set<std::string> names;
    bool has_pattern = false;
    for (const std::string& pattern : clusters_.options.topics) {
      const std::string name = pattern.substr(pattern.rfind('/') + 1);
      if (check_topic_name(name, "topic"))
        names.insert(name);
      else
        has_pattern = true;
    }
    if (!has_pattern || net::steady_now() < listing_due_) {
      for (const auto& [name, memory] : memory_) names.insert(name);
      names.insert(listed_.begin(), listed_.end());
      return clusters_.source.refresh(&names);
    }
    ANDYX_TRY(clusters_.source.refresh());
    listed_.clear();
    milliseconds pause{0};
    for (const auto& [name, topic] : clusters_.source.cluster().topics) {
      if (clusters_.selects_topic(name))
        listed_.push_back(name);
      else
        pause += kPausePerPartition * std::ssize(topic.partitions);
    }
    listing_due_ = net::steady_now() + std::min(pause, kLongestPause);
    return {};
  }

  Status round(bool discovers, std::set<std::string>& names) {
    if (discovers) {
      if (std::exchange(needs_names_, false)) {
        if (const Status known = clusters_.learn_names(); !known) board_.log_error(known.error());
      }
      const auto selected = selected_topics(clusters_);
      if (!selected) return std::unexpected(selected.error());
      if (selected->empty() && !std::exchange(emptiness_logged_, true))
        board_.log("no topic matches --topics yet");
      reporter_.keep_only(*selected);
      std::erase_if(memory_, [&](const auto& each) { return !selected->contains(each.first); });
      for (const auto& [name, id] : *selected) {
        memory_of(name, id);
        names.insert(name);
      }
    }
    Routes routes = valid_routes();
    if (discovers) check_starts(routes);
    const auto is_copying = [&routes](const std::string& name, std::uint32_t partition) {
      const auto found = routes.find({name, partition});
      return found != routes.end() && !found->second.needs_purge;
    };
    std::vector<std::string> unsettled;
    for (const std::string& name : names) {
      if (!memory_.contains(name)) continue;
      const std::uint32_t count = partitions_at_source(name);
      bool is_settled = count > 0;
      for (std::uint32_t index = 0; index < count && is_settled; ++index)
        is_settled = is_copying(name, index);
      if (!is_settled) unsettled.push_back(name);
    }
    std::vector<TopicSurvey> topics = survey(clusters_, unsettled, is_copying);
    std::erase_if(topics, [this](const TopicSurvey& topic) {
      if (!topic.status && topic.source) board_.log_error(topic.status.error());
      return !topic.status;
    });
    const Standings standings = check_copies(topics);
    for (const TopicSurvey& topic : topics) report(topic);
    prepare(topics);
    apply_settings(topics);
    assign(topics, routes, standings);
    follow_starts(topics);

    Progress progress{.has_source = true};
    for (const auto& [name, memory] : memory_) {
      const std::uint32_t count = partitions_at_source(name);
      progress.stopped += memory.stopped;
      progress.copying += count - std::min(count, memory.stopped + memory.promoted);
    }
    board_.set_surveyed(progress);
    return {};
  }

  // Compares the copies that are about to be continued, unless the copier knows them.
  Standings check_copies(std::vector<TopicSurvey>& topics) {
    Standings standings;
    clusters_.target->run_and_wait([&] {
      for (const TopicSurvey& topic : topics) {
        for (const PartitionSurvey& each : topic.partitions) {
          const PartitionKey key{topic.name, each.partition};
          standings[key] =
              copier_.standing(key, topic.id, each.copy.end, each.verdict.state == State::kStopped);
        }
      }
    });
    compare_last_records(clusters_, topics, [&](const std::string& name, std::uint32_t partition) {
      return standings.at({name, partition}) != Copier::Standing::kUnknown;
    });
    return standings;
  }

  Memory& memory_of(const std::string& name, TopicId id) {
    Memory& memory = memory_[name];
    if (memory.id != id) memory = {.id = id};
    return memory;
  }

  std::uint32_t partitions_at_source(const std::string& name) const {
    const auto& topics = clusters_.source.cluster().topics;
    const auto found = topics.find(name);
    return found == topics.end() ? 0 : static_cast<std::uint32_t>(found->second.partitions.size());
  }

  // Forgets the settings that have changed at the source, which releases their topics.
  void check_settings() {
    if (net::steady_now() < settings_due_) return;
    settings_due_ =
        net::steady_now() + stretched(kSettingsInterval, memory_.size() / kTopicsPerInterval);
    std::vector<std::string> names;
    for (const auto& [name, memory] : memory_)
      if (memory.settings) names.push_back(name);
    for (const auto& [name, settings] : clusters_.source.read_settings(names))
      if (settings && memory_[name].settings != *settings) memory_[name].settings.reset();
  }

  // Releases the partitions whose topic or leader has changed, and returns the others.
  Routes valid_routes() {
    check_settings();
    const SourceCluster& source = clusters_.source.cluster();
    const bool is_same_cluster = std::exchange(cluster_id_, source.id) == source.id;
    const auto is_valid = [&](const PartitionKey& key, const Route& route) {
      const auto memory = memory_.find(key.first);
      if (!is_same_cluster || memory == memory_.end() || memory->second.id != route.topic_id ||
          !memory->second.settings || key.second >= partitions_at_source(key.first))
        return false;
      const SourceTopic& topic = source.topics.at(key.first);
      const SourceLeader leader = topic.partitions[key.second];
      return topic.id == route.source_id &&
             (leader == route.leader || leader.epoch < route.leader.epoch);
    };
    Routes routes;
    clusters_.target->run_and_wait([&] {
      routes = copier_.routes();
      std::erase_if(routes, [&](const auto& each) {
        if (is_valid(each.first, each.second)) return false;
        copier_.release(each.first, is_same_cluster &&
                                        each.first.second < partitions_at_source(each.first.first));
        board_.request_check(each.first.first);
        return true;
      });
    });
    return routes;
  }

  // Not every broker reports a new start of an idle partition in a fetch session.
  void check_starts(Routes& routes) {
    std::vector<OffsetQuery> queries;
    for (const auto& [key, route] : routes)
      if (route.copy_start < route.copy_end)
        queries.push_back({key.first, key.second, route.leader});
    clusters_.source.read_offsets(queries, true);
    for (const OffsetQuery& query : queries) {
      Route& route = routes.at({query.topic, query.partition});
      if (query.result && query.result->start > route.copy_start) route.needs_purge = true;
    }
  }

  void log_once(const TopicSurvey& topic, std::uint32_t partition, const std::string& text) {
    std::string& last = memory_[topic.name].logged[partition];
    if (std::exchange(last, text) != text)
      board_.log(fmt::format("{}:{}: {}", topic.name, partition, text));
  }

  void report(const TopicSurvey& topic) {
    reporter_.surveyed(topic);
    Memory& memory = memory_of(topic.name, topic.id);
    memory.stopped = memory.promoted = 0;
    memory.missing_rounds = topic.source ? 0 : memory.missing_rounds + 1;
    if (memory.missing_rounds == 1) board_.request_check(topic.name);
    for (const PartitionSurvey& each : topic.partitions) {
      const Verdict& verdict = each.verdict;
      if (!each.status) {
        board_.log_error(each.status.error());
        board_.request_check(topic.name);
        continue;
      }
      if (verdict.state == State::kStopped) ++memory.stopped;
      if (verdict.state == State::kPromoted) ++memory.promoted;
      const auto skips = [&](const SkippedBatch& skipped) {
        return skipped.topic == topic.name && skipped.partition == each.partition;
      };
      // The problem is logged only if it remains after an attempt with --skip.
      if (verdict.problem == Problem::kUnsupportedBatch &&
          std::ranges::any_of(clusters_.options.skipped, skips) &&
          memory.logged.try_emplace(each.partition).second)
        continue;
      if (verdict.problem == Problem::kSourceStillWritten) {  // whose detail keeps changing
        log_once(topic, each.partition,
                 fmt::format("{}. {}", code_of(verdict.problem), remedy_of(verdict.problem)));
      } else if (verdict.state == State::kStopped) {
        log_once(topic, each.partition,
                 fmt::format("{}: {}. {}", code_of(verdict.problem), verdict.detail,
                             remedy_of(verdict.problem)));
      } else if (verdict.state == State::kPromoted) {
        log_once(topic, each.partition, "it is promoted, and is no longer copied");
      }
    }
  }

  // Returns the note that makes a problem permanent, if the source may stop showing it.
  std::optional<Note> lasting_problem(const TopicSurvey& topic, const PartitionSurvey& each) {
    const Problem problem = each.verdict.problem;
    if (!each.status || !each.copy.note || each.copy.note->problem == problem ||
        each.verdict.may_pass)
      return std::nullopt;
    // Without an id, a new topic of the same name would pass for the deleted one.
    const bool is_gone = problem == Problem::kSourceTopicChanged &&
                         each.copy.note->topic_id.empty() &&
                         each.copy.note->cluster_id == topic.facts.cluster_id &&
                         memory_[topic.name].missing_rounds > 1;
    if (problem != Problem::kSourceDiverged && !is_gone) return std::nullopt;
    Note note = *each.copy.note;
    note.problem = problem;
    note.detail = each.verdict.detail;
    return note;
  }

  // Stores what the copy lacks after a promotion by hand, so that the cluster reports it too.
  static std::optional<Note> abandoned_records(const PartitionSurvey& each) {
    if (each.verdict.problem != Problem::kSourceStillWritten || !each.source || !each.copy.note ||
        each.copy.note->promoted_end)
      return std::nullopt;
    Note note = *each.copy.note;
    return note.gaps.abandoned.add(each.copy.copied_end(), each.source->end) ? std::optional(note)
                                                                             : std::nullopt;
  }

  // Creates, adopts and grows the topics, and stores problems. A later round copies what is new.
  void prepare(const std::vector<TopicSurvey>& topics) {
    std::vector<TargetCall> first, second;
    std::vector<const TopicSurvey*> adopted;
    for (const TopicSurvey& topic : topics) {
      for (const PartitionSurvey& each : topic.partitions) {
        if (const auto note = lasting_problem(topic, each))
          first.push_back(note_call(topic.id, each.partition, each.main, each.copy, *note));
        if (const auto note = abandoned_records(each))
          first.push_back(note_call(topic.id, each.partition, each.main, each.copy, *note, true));
      }
      if (!topic.source) continue;
      Memory& memory = memory_[topic.name];
      const std::uint32_t count = partitions_at_source(topic.name);
      if (topic.facts.has_conflict()) {
        // A producer was faster than the adoption.
        if (std::exchange(memory.is_adopted, false))
          first.push_back(settings_call(topic.path, {{"read-only", ""}}));
      } else if (!topic.facts.any_note && !(memory.is_adopted && topic.facts.read_only)) {
        // The topic may already have a copy under another name.
        needs_names_ = !clusters_.knows_all_names();
        if (needs_names_) continue;
        if (topic.id == 0) first.push_back(create_topic_call(topic.path, count));
        if (topic.partitions_here > count)
          board_.log(
              topic.name +
              ": the topic has more partitions here than at the source, so new records can get other partitions");
        adopted.push_back(&topic);
      } else if (topic.partitions_here < count &&
                 topic.partitions.back().verdict.state == State::kMirroring &&
                 topic.partitions.back().status) {
        first.push_back(add_partitions_call(topic.path, count));
        board_.request_check(topic.name);
      }
    }
    call_all(*clusters_.target, first);
    for (const TargetCall& call : first)
      if (!call.status && call.status.error().code != ErrorCode::kTopicExists)
        board_.log_error(call.status.error());
    // A new topic is surveyed first, because another client may have created it.
    for (const TopicSurvey* topic : adopted) board_.request_check(topic->name);
    std::erase_if(adopted, [](const TopicSurvey* topic) { return topic->id == 0; });
    second.reserve(adopted.size());
    for (const TopicSurvey* topic : adopted)
      second.push_back(settings_call(
          topic->path, {{"read-only", "true"}, {"partitioner", clusters_.options.partitioner}}));
    call_all(*clusters_.target, second);
    for (std::size_t i = 0; i < second.size(); ++i) {
      memory_[adopted[i]->name].is_adopted = second[i].status.has_value();
      if (!second[i].status) board_.log_error(second[i].status.error());
    }
  }

  bool can_copy(const TopicSurvey& topic, const PartitionSurvey& each) {
    return each.may_continue() && each.partition < topic.partitions_here && topic.facts.read_only &&
           (topic.facts.any_note || memory_[topic.name].is_adopted);
  }

  void apply_settings(const std::vector<TopicSurvey>& topics) {
    std::vector<const TopicSurvey*> unset;
    for (const TopicSurvey& topic : topics) {
      if (!memory_[topic.name].settings &&
          std::ranges::any_of(topic.partitions,
                              [&](const PartitionSurvey& each) { return can_copy(topic, each); }))
        unset.push_back(&topic);
    }
    SettingsPlans plans = read_settings_plans(clusters_, unset);
    copy_settings(clusters_, plans);
    for (auto& [name, settings] : plans) {
      if (!settings) {
        board_.log_error(settings.error());
        for (std::uint32_t index = 0; index < partitions_at_source(name); ++index)
          reporter_.failed({name, index}, settings.error());
        continue;
      }
      memory_[name].settings = std::move(settings->source);
      for (const auto& [key, value] : settings->kept)
        board_.log(fmt::format("{}: keeping {}={}, which was set here", name, key, value));
      board_.log(name + ": copying to andyx://" + clusters_.path_of(name));
      if (name == kSchemasTopic) board_.log(std::string(kSchemasAdvice));
    }
  }

  void assign(const std::vector<TopicSurvey>& topics, const Routes& routes,
              const Standings& standings) {
    std::vector<Assignment> assignments;
    for (const TopicSurvey& topic : topics) {
      const std::optional<TopicSettings>& settings = memory_[topic.name].settings;
      for (const PartitionSurvey& each : topic.partitions) {
        const PartitionKey key{topic.name, each.partition};
        if (!settings || !can_copy(topic, each) || routes.contains(key) ||
            standings.at(key) == Copier::Standing::kTooEarly)
          continue;
        const SourceLeader leader = topic.source->partitions[each.partition];
        Assignment assignment{key,
                              {topic.source->id, leader, topic.id},
                              clusters_.source.cluster().brokers.at(leader.broker),
                              each.main,
                              each.copy,
                              each.copy.note.value_or(Note{topic.facts.cluster_id}),
                              *each.source,
                              settings->tombstone_retention_ms,
                              {},
                              each.verdict.state == State::kStopped};
        assignment.note.settings = fingerprints_of(*settings);
        assignment.note.excluded = fmt::to_string(fmt::join(clusters_.options.excluded, ","));
        assignment.note.source_name = clusters_.names().noted(topic.name);
        if (assignment.note.topic_id.empty()) assignment.note.topic_id = topic.facts.topic_id;
        for (const SkippedBatch& skipped : clusters_.options.skipped)
          if (skipped.topic == topic.name && skipped.partition == each.partition)
            assignment.skipped.push_back(skipped.offset);
        if (const std::string gaps = each.copy.open_gaps(); !gaps.empty()) {
          log_once(topic, each.partition,
                   fmt::format("gap: {}. {}", gaps, remedy_of(Problem::kGap)));
        } else if (each.source->start > each.copy.end) {
          log_once(topic, each.partition,
                   fmt::format("the source deleted the offsets {} to {} before they were copied",
                               each.copy.end, each.source->start - 1));
        }
        assignments.push_back(std::move(assignment));
      }
    }
    clusters_.target->run_and_wait([&] {
      for (Assignment& assignment : assignments) {
        const std::string name = assignment.key.first;
        const bool is_retry = assignment.is_retry;
        if (copier_.assign(std::move(assignment)) && is_retry) --memory_[name].stopped;
      }
    });
  }

  void follow_starts(const std::vector<TopicSurvey>& topics) {
    std::vector<TargetCall> calls;
    std::vector<std::pair<PartitionKey, Offset>> purged, reached;
    std::vector<PartitionKey> ended;
    for (const TopicSurvey& topic : topics) {
      for (const PartitionSurvey& each : topic.partitions) {
        const PartitionKey key{topic.name, each.partition};
        if (each.status && !can_copy(topic, each)) ended.push_back(key);
        if (each.status) reached.emplace_back(key, each.copy.start);
        if (each.start_to_follow() == 0 || !can_copy(topic, each)) continue;
        calls.push_back(purge_call(topic.path, each.partition, each.start_to_follow()));
        purged.emplace_back(key, each.start_to_follow());
      }
    }
    call_all(*clusters_.target, calls);
    for (std::size_t i = 0; i < calls.size(); ++i) {
      const std::string& name = purged[i].first.first;
      if (!calls[i].status && calls[i].status.error().code != ErrorCode::kProtected) {
        board_.log_error(calls[i].status.error());
        continue;
      }
      if (!calls[i].status && !std::exchange(memory_[name].protection_logged, true))
        board_.log(name +
                   ": the topic is protected, so it keeps the records that the source has deleted");
      reached.push_back(purged[i]);
    }
    clusters_.target->run_and_wait([&] {
      for (const auto& [key, start] : reached) copier_.set_purged(key, start);
      for (const PartitionKey& key : ended) copier_.release(key, false);
    });
  }

  Clusters& clusters_;
  Copier& copier_;  // used only on the loop
  RunBoard& board_;
  Reporter& reporter_;
  std::map<std::string, Memory> memory_;
  std::string cluster_id_;
  std::vector<std::string> listed_;  // the selected topics in the last list of all
  net::Instant settings_due_, listing_due_;
  bool emptiness_logged_ = false, needs_names_ = false;
};

}  // namespace

Status run(Clusters& clusters, const RunObserver& observer) {
  RunBoard board;
  Reporter reporter;
  KeyChecker checker;
  Copier copier(*clusters.target, clusters.source.access(),
                {.log = [&board](const std::string& line) { board.log(line); },
                 .attention =
                     [&board, &reporter](const PartitionKey& key, const Error* error) {
                       if (error != nullptr) reporter.failed(key, *error);
                       if (error != nullptr) board.log_error(*error);
                       board.request_check(key.first);
                     },
                 .progress = [&board](const Progress& progress) { board.set_copied(progress); }});
  clusters.target->run_and_wait([&copier] { copier.start(); });
  net::Thread thread("supervisor", [&] { Supervisor(clusters, copier, board, reporter).run(); });
  const net::Thread reporting("reporter", [&] {
    while (board.pause(std::chrono::seconds(1))) reporter.send(*clusters.target, copier);
  });
  const net::Thread checking("key checker", [&] {
    for (bool is_well = true; board.pause(std::chrono::seconds(is_well ? 2 : 30));)
      is_well = checker.check(clusters, copier, board);
  });
  std::optional<Status> outcome;
  while (!(outcome = board.report(observer))) net::sleep_for(milliseconds(100));
  // Appends in flight need no waiting, because the next run continues from what was stored.
  clusters.target->run_and_wait([&copier] { copier.shut_down(); });
  checker.close();
  clusters.close();
  thread.join();
  return *outcome;
}

}  // namespace andyx::mirror
