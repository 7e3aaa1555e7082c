// mirror groups and mirror promote. Every step can be repeated, so an interruption does no harm.
#include "tools/mirror/move.h"

#include <fmt/format.h>

#include <algorithm>

#include "protocol/base/try.h"
#include "tools/mirror/settings_copy.h"
#include "tools/mirror/source/groups.h"

namespace andyx::mirror {
namespace {

using Surveys = std::vector<TopicSurvey>;

// A fast mirror is often complete between two records of a producer that has not been stopped.
constexpr std::chrono::milliseconds kIdleTime{1'000};

std::unexpected<Error> refusal(const TopicSurvey& topic, const PartitionSurvey& each) {
  return fail(ErrorCode::kBadArgument,
              fmt::format("{} in partition {} of {}: {}", code_of(each.verdict.problem),
                          each.partition, topic.name, each.verdict.detail),
              std::string(remedy_of(each.verdict.problem)));
}

Status check_reached(const TopicSurvey& topic, const PartitionSurvey& each, Offset goal) {
  if (each.verdict.state == State::kPromoted || (each.copy.note && each.copy.end >= goal))
    return {};
  if (each.verdict.state == State::kStopped) return refusal(topic, each);
  return fail(
      ErrorCode::kTimedOut,
      fmt::format("the copy of partition {} of {} is at offset {}, and has not reached {}",
                  each.partition, topic.name, each.copy.end, goal),
      "Check that mirror run is running for this topic, or allow more time with --timeout.");
}

client::Fill reset_request(const std::string& name_space, const std::string& group,
                           const std::string& path, std::vector<GroupPosition> positions) {
  return [&name_space, &group, &path,
          all = std::move(positions)](flatbuffers::FlatBufferBuilder& builder) {
    std::vector<flatbuffers::Offset<protocol::KafkaGroupPosition>> tables;
    tables.reserve(all.size());
    for (const GroupPosition& each : all)
      tables.push_back(protocol::CreateKafkaGroupPosition(builder, each.partition, each.offset,
                                                          builder.CreateString(each.metadata)));
    const protocol::Start ignored(protocol::StartKind::earliest, 0);
    return client::body_of(
        protocol::Body::KafkaGroupReset,
        protocol::CreateKafkaGroupReset(builder, builder.CreateString(name_space),
                                        builder.CreateString(group), builder.CreateString(path),
                                        &ignored, -1, false, builder.CreateVector(tables), true));
  };
}

Status call_each(Clusters& clusters, std::vector<TargetCall> calls) {
  call_all(*clusters.target, calls);
  for (const TargetCall& call : calls)
    if (!call.status && call.status.error().code != ErrorCode::kProtected) return call.status;
  return {};
}

// Once its note has the promoted end, no mirror can append to a partition.
Status store_promoted_ends(Clusters& clusters, const Surveys& topics) {
  std::vector<TargetCall> calls;
  for (const TopicSurvey& topic : topics) {
    for (const PartitionSurvey& each : topic.partitions) {
      if (each.verdict.state == State::kPromoted) continue;
      Note note = *each.copy.note;
      note.promoted_end = each.copy.end;
      calls.push_back(note_call(topic.id, each.partition, each.main, each.copy, note));
    }
  }
  return call_each(clusters, std::move(calls));
}

// Removes the topic's own setting, so that read-only on its tenant has an effect later. Only a
// topic that then inherits it gets the value false.
Status make_writable(Clusters& clusters, Surveys& topics) {
  for (const char* const value : {"", "false"}) {
    std::vector<TargetCall> calls;
    for (TopicSurvey& topic : topics) {
      if (!topic.facts.read_only) continue;
      calls.push_back(settings_call(topic.path, {{"read-only", value}}));
      calls.back().take = take_read_only(topic.facts.read_only);
    }
    ANDYX_TRY(call_each(clusters, std::move(calls)));
  }
  return {};
}

class Mover {
 public:
  Mover(Clusters& clusters, client::Client& client, const MoveOptions& options)
      : clusters_(clusters),
        client_(client),
        options_(options),
        selection_{options.groups, clusters.options.topics,
                   [&clusters](const std::string& name) { return clusters.selects_topic(name); }} {}

  Result<MoveResult> copy_groups() {
    facts_.names_groups = !options_.groups.empty();
    ANDYX_TRY(clusters_.retry([this] { return read_source_groups(); }));
    ANDYX_TRY(clusters_.retry([this] { return reach_goals(); }));
    ANDYX_TRY(write_groups());
    weigh_for_groups(result_.obstacles);
    return std::move(result_);
  }

  Result<MoveResult> promote() {
    selection_.stable = !options_.dry_run;
    ANDYX_TRY(clusters_.retry([this] { return options_.dry_run ? check(true) : end_copies(); }));
    if (options_.dry_run)
      describe_deletions();
    else if (!refuses(result_.obstacles))
      ANDYX_TRY(make_writable(clusters_, topics_));
    for (const TopicSurvey& topic : topics_) result_.topics.push_back(topic.path);
    return std::move(result_);
  }

 private:
  Status read_source_groups() {
    facts_.groups = {};
    ANDYX_TRY(clusters_.source.refresh());
    auto read = read_groups(clusters_.source, selection_);
    ANDYX_TRY(read);
    facts_.groups = std::move(*read);
    return {};
  }

  Status read_topics(bool compares_records) {
    auto surveyed = survey_all(clusters_);
    ANDYX_TRY(surveyed);
    topics_ = std::move(*surveyed);
    ANDYX_TRY(check_selection(clusters_, topics_));
    if (compares_records) compare_last_records(clusters_, topics_);
    facts_.topics.clear();
    for (const TopicSurvey& topic : topics_) {
      MovingTopic& moving =
          facts_.topics[topic.name] = {topic.path, topic.facts.read_only, topic.partitions_here,
                                       topic.source ? topic.source->partitions.size() : 0};
      for (const PartitionSurvey& each : topic.partitions) {
        ANDYX_TRY(each.status);
        moving.partitions[each.partition] = {each.copy, each.verdict,
                                             each.source ? each.source->end : 0};
      }
    }
    facts_.other_topics.clear();
    for (const auto& [name, topic] : clusters_.source.cluster().topics)
      if (!clusters_.selects_topic(name) && !is_broker_topic(name))
        facts_.other_topics.push_back(name);
    return {};
  }

  Status read_groups_here() {
    facts_.groups_here.clear();
    if (facts_.groups.selected.empty()) return {};
    auto listed = client_.groups().list(clusters_.options.name_space);
    ANDYX_TRY(listed);
    for (client::GroupInfo& group : *listed) {
      if (!facts_.groups.selected.contains(group.id)) continue;
      GroupState& here =
          facts_.groups_here[group.id] = {group.member_count > 0, group.type == "share"};
      ANDYX_TRY(client_.groups().add_lag(group));
      for (const auto& [name, moving] : facts_.topics) {
        const auto topic =
            std::ranges::find(group.topics, moving.path, &client::SubscriptionInfo::topic);
        if (topic == group.topics.end()) continue;
        for (const client::SubscriptionPartitionInfo& each : topic->partitions)
          if (each.has_position)
            here.topics[name].push_back(
                {each.partition, each.stray_offset.value_or(each.floor), {}});
      }
    }
    return {};
  }

  Status plan() {
    ANDYX_TRY(read_groups_here());
    std::set<std::string> others;
    for (const auto& [id, group] : facts_.groups.selected)
      others.insert(group.other_topics.begin(), group.other_topics.end());
    for (const TopicSurvey& topic : survey(clusters_, {others.begin(), others.end()}))
      if (topic.status && topic.facts.any_note && !topic.facts.read_only)
        facts_.promoted_earlier.insert(topic.name);
    result_ = {plan_move(facts_)};
    result_.notes = facts_.groups.notes;
    if (clusters_.source.cluster().topics.contains(std::string(kSchemasTopic)))
      result_.notes.emplace_back(kSchemasAdvice);
    result_.other_topics = facts_.other_topics;
    for (const std::string& id : facts_.groups.all_ids)
      if (!facts_.groups.selected.contains(id)) result_.other_groups.push_back(id);
    return {};
  }

  Status reach_goals() {
    ANDYX_TRY(read_topics(true));
    Status reached;
    for (const TopicSurvey& topic : topics_) {
      if (!facts_.topics[topic.name].why_not_a_copy().empty()) continue;
      for (const PartitionSurvey& each : topic.partitions) {
        const Offset goal =
            goals_.try_emplace({topic.name, each.partition}, each.source ? each.source->stable : 0)
                .first->second;
        // The offsets of a diverged partition mean other records, even if the copy has them.
        if (each.verdict.problem == Problem::kSourceDiverged) return refusal(topic, each);
        if (reached || each.verdict.state == State::kStopped) {
          if (Status checked = check_reached(topic, each, goal); !checked)
            reached = std::move(checked);
        }
      }
    }
    return reached ? plan() : reached;
  }

  // Reads both clusters, and finds all obstacles. Changes nothing.
  Status check(bool compares_records) {
    Status has_groups = read_source_groups();
    ANDYX_TRY(read_topics(compares_records));
    ANDYX_TRY(plan());
    ANDYX_TRY(check_settings());
    weigh(result_.obstacles, options_.accepted, options_.dry_run);
    if (has_groups || !refuses(result_.obstacles)) return has_groups;
    // An open transaction is the better explanation of offsets that are not stable.
    result_.notes.push_back("the groups were not checked: " + has_groups.error().message);
    return {};
  }

  Status check_settings() {
    std::vector<const TopicSurvey*> copies;
    for (TopicSurvey& topic : topics_) {
      // A value that a protected topic has refused to replace counts as one that was set here.
      for (PartitionSurvey& each : topic.partitions)
        if (has_copied_settings_ && each.copy.note) each.copy.note->settings.clear();
      const MovingTopic& moving = facts_.topics[topic.name];
      if (topic.id != 0 && !moving.is_promoted() && moving.why_not_a_copy().empty())
        copies.push_back(&topic);
    }
    settings_ = read_settings_plans(clusters_, copies);
    for (const auto& [name, planned] : settings_) {
      ANDYX_TRY(planned);
      const std::string path = clusters_.path_of(name);
      result_.settings[path] = *planned;
      if (planned->is_stricter)
        result_.obstacles.push_back({reasons::kStricterPolicy, name,
                                     "a value that was set here deletes the records of " + name +
                                         " sooner than the source does"});
    }
    return {};
  }

  // Repeats the check, and fails if it finds no obstacle, but the source has changed.
  Status check_idle() {
    const MoveFacts earlier = facts_;
    ANDYX_TRY(check(false));
    if (refuses(result_.obstacles)) return {};
    const auto end_of = [](const auto& each) { return each.second.source_end; };
    for (const auto& [name, topic] : facts_.topics) {
      const auto found = earlier.topics.find(name);
      if (found == earlier.topics.end() ||
          !std::ranges::equal(found->second.partitions, topic.partitions, {}, end_of, end_of))
        return fail(ErrorCode::kTimedOut, name + " still receives records at the source",
                    "Stop its producers.");
    }
    if (!std::ranges::equal(earlier.groups.selected, facts_.groups.selected,
                            [](const auto& was, const auto& is) {
                              return was.first == is.first && was.second.topics == is.second.topics;
                            }))
      return fail(ErrorCode::kTimedOut, "the offsets of a group still change at the source",
                  "Stop its consumers.");
    return check_complete();
  }

  Status check_complete() const {
    for (const TopicSurvey& topic : topics_)
      for (const PartitionSurvey& each : topic.partitions)
        ANDYX_TRY(check_reached(topic, each, each.source ? each.source->end : 0));
    return {};
  }

  Status end_copies() {
    has_copied_settings_ = false;
    ANDYX_TRY(check(true));
    if (refuses(result_.obstacles)) return {};
    ANDYX_TRY(check_complete());
    net::sleep_for(kIdleTime);
    if (Status idle = check_idle(); !idle || refuses(result_.obstacles)) return idle;
    const std::vector<GroupMove> planned = result_.groups;
    ANDYX_TRY(write_groups());
    if (!std::ranges::equal(planned, result_.groups, {}, &GroupMove::skipped, &GroupMove::skipped))
      return fail(ErrorCode::kTimedOut, "a group still changes here", "Stop its consumers.");
    ANDYX_TRY(complete_topics());
    // That took time, and the next step is final.
    if (Status idle = check_idle(); !idle || refuses(result_.obstacles)) return idle;
    return store_promoted_ends(clusters_, topics_);
  }

  Status write_groups() {
    std::vector<TargetCall> calls;
    std::vector<GroupMove*> moves;
    for (GroupMove& move : result_.groups) {
      if (move.positions.empty()) continue;
      const auto take = [&move](const client::ReplyFrame& reply) -> Status {
        const auto* const body = reply.frame->body_as_KafkaGroupResetReply();
        if (body == nullptr) return client::unexpected_response("a reset of a group");
        if (body->ahead()) move.skipped = reasons::kAheadHere.code;
        return {};
      };
      calls.push_back(
          {reset_request(clusters_.options.name_space, move.group, move.path, move.positions), 0,
           take});
      moves.push_back(&move);
    }
    call_all(*clusters_.target, calls);
    for (std::size_t i = 0; i < calls.size(); ++i) {
      Status& stored = calls[i].status;
      if (stored) continue;
      stored.error().message.insert(
          0, fmt::format("cannot copy the offsets of the group {}: ", moves[i]->group));
      if (stored.error().code != ErrorCode::kNotEmpty) return stored;
      moves[i]->skipped = reasons::kActiveHere.code;
    }
    return {};
  }

  // Kafka deletes whole segments, so it has records that an exact retention would delete.
  static SettingPairs::value_type retention_start() {
    return {"retention-start", std::to_string(net::wall_time_us() / 1'000)};
  }

  // Also does what mirror run may not have done yet.
  Status complete_topics() {
    std::vector<TargetCall> calls;
    for (const TopicSurvey& topic : topics_) {
      if (topic.facts.read_only && topic.facts.has_messages)
        calls.push_back(settings_call(topic.path, {retention_start()}));
      for (const PartitionSurvey& each : topic.partitions)
        if (each.start_to_follow() > 0)
          calls.push_back(purge_call(topic.path, each.partition, each.start_to_follow()));
    }
    ANDYX_TRY(call_each(clusters_, std::move(calls)));
    copy_settings(clusters_, settings_);
    has_copied_settings_ = true;
    for (const auto& [name, copied] : settings_) ANDYX_TRY(copied);
    return {};
  }

  void describe_deletions() {
    CopiedPolicies policies = policies_of(clusters_, settings_);
    for (auto& [path, policy] : policies) policy.settings.push_back(retention_start());
    result_.deletions = options_.losses(policies);
    for (const TopicSurvey& topic : topics_) {
      for (const PartitionSurvey& each : topic.partitions)
        if (each.start_to_follow() > 0)
          result_.deletions += fmt::format(
              "Unless it is protected, {}:{} loses the offsets below {}, which the source has deleted.\n",
              topic.name, each.partition, each.start_to_follow());
    }
  }

  Clusters& clusters_;
  client::Client& client_;
  const MoveOptions& options_;
  GroupSelection selection_;
  bool has_copied_settings_ = false;
  // The stable offsets that were read first after the groups include their applications' output.
  std::map<std::pair<std::string, std::uint32_t>, Offset> goals_;
  // These are from the last check.
  Surveys topics_;
  MoveFacts facts_;
  SettingsPlans settings_;
  MoveResult result_;
};

}  // namespace

Result<MoveResult> copy_groups(Clusters& clusters, client::Client& client,
                               const MoveOptions& options) {
  return Mover(clusters, client, options).copy_groups();
}

Result<MoveResult> promote(Clusters& clusters, client::Client& client, const MoveOptions& options) {
  return Mover(clusters, client, options).promote();
}

}  // namespace andyx::mirror
