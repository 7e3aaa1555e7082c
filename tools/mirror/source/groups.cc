#include "tools/mirror/source/groups.h"

#include <fmt/core.h>
#include <fnmatch.h>

#include <algorithm>
#include <deque>

#include "protocol/base/names.h"
#include "protocol/base/try.h"

namespace andyx::mirror {
namespace {

bool matches_name(const std::string& pattern, const std::string& id) {
  return pattern == id || ::fnmatch(pattern.c_str(), id.c_str(), 0) == 0;
}

// Returns a topic's name that matches the pattern.
std::string example_of(std::string_view pattern) {
  constexpr std::string_view kCharacters =
      "xyz0123456789abcdefghijklmnopqrstuvwABCDEFGHIJKLMNOPQRSTUVWXYZ._-";
  std::string name;
  for (pattern.remove_prefix(pattern.rfind('/') + 1); !pattern.empty();) {
    const std::string part(
        pattern.substr(0, pattern[0] == '[' && pattern.contains(']') ? pattern.find(']') + 1 : 1));
    pattern.remove_prefix(part.size());
    const auto* const found = std::ranges::find_if(
        kCharacters, [&](char each) { return matches_name(part, std::string(1, each)); });
    if (found != kCharacters.end()) name += *found;
  }
  return name;
}

class GroupReader {
 public:
  GroupReader(Source& source, const GroupSelection& selection)
      : source_(source), selection_(selection) {}

  Result<SourceGroups> read() {
    for (const auto& [broker, address] : source_.cluster().brokers) ANDYX_TRY(read_listed(address));
    for (const std::string& id : selection_.groups)
      if (!has_wildcard(id) && !found_.all_ids.contains(id)) ANDYX_TRY(read_unlisted(id));
    std::erase_if(found_.selected, [](const auto& each) { return each.second.topics.empty(); });
    for (auto& [id, group] : found_.selected)
      for (auto& [name, positions] : group.topics)
        std::ranges::sort(positions, {}, &GroupPosition::partition);
    for (const std::string& pattern : selection_.groups) {
      if (pattern != "*" && !unreadable_.contains(pattern) &&
          std::ranges::none_of(found_.selected,
                               [&](const auto& each) { return matches_name(pattern, each.first); }))
        add(reasons::kGroupNotFound, pattern,
            "no group with offsets on the topics matches " + pattern);
    }
    note_missing_protocols();
    ANDYX_TRY(find_hidden());
    return std::move(found_);
  }

 private:
  using Ids = std::span<const std::string>;
  static constexpr std::size_t kGroupsPerStep = Source::kLinksPerBroker * Source::kRequestsPerLink;

  void add(const Reason& reason, const std::string& subject, std::string detail) {
    found_.obstacles.push_back({reason, subject, std::move(detail)});
  }

  Status check(KafkaError code, const std::string& id) {
    if (code == KafkaError::kNone || code == KafkaError::kGroupIdNotFound) return {};
    Error error = source_error(code, "the group " + id);
    const bool is_offline = code == KafkaError::kCoordinatorNotAvailable;
    if (!is_offline && error.code != ErrorCode::kUnauthorized)
      return std::unexpected(std::move(error));
    if (unreadable_.insert(id).second)
      add(is_offline ? reasons::kCoordinatorOffline : reasons::kGroupUnreadable, id, error.message);
    return {};
  }

  Status read_listed(const net::Address& broker) {
    ExchangeOf<kafka::ListGroupsRequest> list;
    ANDYX_TRY(source_.send(broker, list));
    if (list.response.error_code != KafkaError::kNone)
      return std::unexpected(source_error(list.response.error_code, "the list of groups"));
    std::vector<std::string> ids;
    bool has_states = true;  // since Kafka 2.6
    for (const auto& listed : list.response.groups) {
      found_.all_ids.insert(listed.group_id);
      if (!selection_.selects_group(listed.group_id)) continue;
      const std::string& state = listed.group_state;
      has_states = has_states && !state.empty();
      const bool is_share = listed.protocol_type == "share" || listed.group_type == "share";
      found_.selected[listed.group_id] = {state != "Empty" && state != "Dead", is_share};
      const std::string& type = listed.group_type;
      if (!is_share && !type.empty() && type != "classic" && type != "consumer")
        missing_protocols_[listed.group_id] = type;
      if (is_share)
        ANDYX_TRY(read_share_starts(broker, listed.group_id));
      else
        ids.push_back(listed.group_id);
    }
    for (Ids rest = ids; !rest.empty();) {
      const Ids step = rest.first(std::min(kGroupsPerStep, rest.size()));
      rest = rest.subspan(step.size());
      // The members come first, because a member commits its last offsets before it leaves.
      if (!has_states) ANDYX_TRY(find_members(broker, step));
      ANDYX_TRY(read_positions(broker, step));
    }
    // A consumer need not have committed an offset.
    for (const auto& listed : list.response.groups) {
      const auto group = found_.selected.find(listed.group_id);
      if (group == found_.selected.end() || !group->second.has_members ||
          !group->second.topics.empty() || listed.protocol_type != "consumer")
        continue;
      ANDYX_TRY(listed.group_type == "consumer" ? find_assignments(broker, listed.group_id)
                                                : find_members(broker, {&listed.group_id, 1}));
    }
    return {};
  }

  // Some services list no stopped groups, but have their offsets.
  Status read_unlisted(const std::string& id) {
    ExchangeOf<kafka::FindCoordinatorRequest> find;
    find.request.key = id;
    ANDYX_TRY(source_.send(source_.responsive_broker(), find));
    if (find.response.error_code != KafkaError::kNone) return check(find.response.error_code, id);
    const auto broker = source_.cluster().brokers.find(find.response.node_id);
    if (broker == source_.cluster().brokers.end()) return check(KafkaError::kNotCoordinator, id);
    found_.all_ids.insert(id);
    found_.selected[id] = {};
    ANDYX_TRY(find_members(broker->second, {&id, 1}));
    return read_positions(broker->second, {&id, 1});
  }

  Status find_members(const net::Address& coordinator, Ids ids) {
    ExchangeOf<kafka::DescribeGroupsRequest> describe;
    describe.request.groups.assign(ids.begin(), ids.end());
    ANDYX_TRY(source_.send(coordinator, describe));
    for (const auto& described : describe.response.groups) {
      ANDYX_TRY(check(described.error_code, described.group_id));
      found_.selected[described.group_id].has_members = !described.members.empty();
      if (described.protocol_type != "consumer") continue;
      for (const auto& member : described.members) {
        const SharedBytes bytes = SharedBytes::copy_of(
            {reinterpret_cast<const std::uint8_t*>(member.member_metadata.data()),
             member.member_metadata.size()});
        wire::Reader subscription(bytes);
        std::int16_t version = 0;
        std::vector<std::string_view> names;
        subscription.fixed(version);
        subscription.array(names, [&](std::string_view& name) { subscription.string(name); });
        for (const std::string_view name : names)
          add_consumed(described.group_id, std::string(name));
      }
    }
    return {};
  }

  Status find_assignments(const net::Address& coordinator, const std::string& id) {
    ExchangeOf<kafka::ConsumerGroupDescribeRequest> describe;
    describe.request.group_ids = {id};
    ANDYX_TRY(source_.send(coordinator, describe));
    for (const auto& group : describe.response.groups) {
      ANDYX_TRY(check(group.error_code, id));
      for (const auto& member : group.members)
        for (const auto& topic : member.target_assignment.topic_partitions)
          add_consumed(id, topic.topic_name);
    }
    return {};
  }

  void add_consumed(const std::string& id, const std::string& topic) {
    if (source_.cluster().topics.contains(topic) && selection_.selects_topic(topic))
      found_.selected[id].topics.try_emplace(topic);
  }

  Status read_positions(const net::Address& coordinator, Ids ids) {
    std::deque<ExchangeOf<kafka::OffsetFetchRequest>> exchanges;
    Source::Requests requests;
    for (const std::string& id : ids) {
      kafka::OffsetFetchRequest& request = exchanges.emplace_back().request;
      request.group_id = id;
      request.topics.reset();
      request.require_stable = selection_.stable && !found_.selected[id].has_members;
      requests.emplace_back(coordinator, &exchanges.back());
    }
    source_.send_all(requests);
    for (std::size_t i = 0; i < ids.size(); ++i) {
      GroupState& group = found_.selected[ids[i]];
      ANDYX_TRY(exchanges[i].status);
      ANDYX_TRY(check(exchanges[i].response.error_code, ids[i]));
      for (const auto& topic : exchanges[i].response.topics) {
        const bool is_selected = selection_.selects_topic(topic.name);
        for (const auto& each : topic.partitions) {
          if (!is_selected && each.committed_offset >= 0) group.other_topics.insert(topic.name);
          if (!is_selected) continue;
          ANDYX_TRY(check(each.error_code, ids[i]));
          if (each.committed_offset < 0) continue;
          group.topics[topic.name].push_back({static_cast<std::uint32_t>(each.partition_index),
                                              static_cast<Offset>(each.committed_offset),
                                              each.metadata.value_or("")});
        }
      }
    }
    return {};
  }

  Status read_share_starts(const net::Address& coordinator, const std::string& id) {
    ExchangeOf<kafka::DescribeShareGroupOffsetsRequest> describe;
    describe.request.groups.push_back({id, std::nullopt});
    if (Status sent = source_.send(coordinator, describe); !sent) {
      if (sent.error().code != ErrorCode::kUnsupportedVersion) return sent;
      add(reasons::kShareGroup, id,
          "the source does not report the offsets of the share group " + id);
    }
    for (const auto& group : describe.response.groups) {
      ANDYX_TRY(check(group.error_code, id));
      for (const auto& topic : group.topics) {
        if (!selection_.selects_topic(topic.topic_name)) continue;
        auto& starts = found_.selected[id].topics[topic.topic_name];
        for (const auto& each : topic.partitions) {
          ANDYX_TRY(check(each.error_code, id));
          if (each.start_offset >= 0)
            starts.push_back({static_cast<std::uint32_t>(each.partition_index),
                              static_cast<Offset>(each.start_offset),
                              {}});
        }
      }
    }
    return {};
  }

  void note_missing_protocols() {
    for (const auto& [id, protocol] : missing_protocols_) {
      if (!found_.selected.contains(id)) continue;
      found_.notes.push_back(fmt::format(
          "the group {} uses group.protocol={}, which this cluster lacks. Its offsets are copied, but its application needs group.protocol=classic here.",
          note_text(id), note_text(protocol)));
    }
  }

  // Kafka Streams stores its stream time in the metadata of each offset.
  bool may_have_changelogs(const std::string& id, const GroupState& group) const {
    const auto has_metadata = [](const auto& topic) {
      return topic.second.empty() || std::ranges::any_of(topic.second, [](const auto& position) {
               return !position.metadata.empty();
             });
    };
    return missing_protocols_.contains(id) || std::ranges::any_of(group.topics, has_metadata);
  }

  // Looks up the coordinators of made-up groups, and returns the first error. The hashes of their
  // names are consecutive, so they cover all partitions of __consumer_offsets.
  Result<KafkaError> probe_coordinators() {
    constexpr int kProbes = 260, kHashFactor = 31;
    std::deque<ExchangeOf<kafka::FindCoordinatorRequest>> exchanges;
    Source::Requests requests;
    for (int number = 0; number < kProbes; ++number) {
      exchanges.emplace_back().request.key =
          fmt::format("andyx-probe-{:c}{:c}", static_cast<char>('a' + (number / kHashFactor)),
                      static_cast<char>('A' + (number % kHashFactor)));
      requests.emplace_back(source_.responsive_broker(), &exchanges.back());
    }
    source_.send_all(requests);
    for (const auto& each : exchanges) {
      ANDYX_TRY(each.status);
      if (each.response.error_code != KafkaError::kNone) return each.response.error_code;
    }
    return KafkaError::kNone;
  }

  // A user that may describe all groups needs no further permission to prove that the list is
  // complete.
  Status check_list_without(std::string_view permission) {
    const auto code = probe_coordinators();
    ANDYX_TRY(code);
    if (*code == KafkaError::kCoordinatorNotAvailable)
      add(reasons::kCoordinatorOffline, "",
          "a coordinator is offline, so its groups are not listed");
    else if (*code != KafkaError::kNone)
      add(reasons::kGroupsHidden, "",
          fmt::format("neither {} nor all groups can be described, so groups may be missing",
                      permission));
    return {};
  }

  // Kafka checks the permission for a name before its existence. So this asks for a made-up name
  // below each prefix that the move needs, and for each needed name that has its own ACL.
  Status find_hidden() {
    constexpr std::int8_t kAny = 1, kTopic = 2, kPrefixed = 4;
    const std::string offsets_topic = "__consumer_offsets", made_up = "probe-changelog";
    const bool needs_list =
        selection_.groups.empty() || std::ranges::any_of(selection_.groups, has_wildcard);
    ExchangeOf<kafka::DescribeAclsRequest> acls;
    acls.request = {kTopic, std::nullopt, kAny, std::nullopt, std::nullopt, kAny, kAny};
    const Status sent = source_.send(source_.responsive_broker(), acls);
    if (!sent && sent.error().code != ErrorCode::kUnsupportedVersion)
      return std::unexpected(sent.error());
    // This request needs Describe on the cluster, with which ListGroups omits nothing.
    const KafkaError code = acls.response.error_code;
    if (needs_list && !sent)
      add(reasons::kGroupsHidden, "",
          "the cluster cannot be described, so its list of groups may be incomplete");
    const bool lacks_cluster =
        needs_list && sent && code != KafkaError::kNone && code != KafkaError::kSecurityDisabled;
    if (lacks_cluster) {
      ANDYX_TRY(check_list_without("the cluster"));
      found_.notes.emplace_back(
          "the cluster cannot be described, so a group or topic that an ACL denies to the mirror's user would not be noticed");
    }

    std::map<std::string, std::string> patterns;  // by the name that stands for each
    const auto ask = [&](const std::string& name, const std::string& pattern) {
      if (check_topic_name(name, "topic") && !source_.cluster().topics.contains(name) &&
          (selection_.selects_topic(name) || !found_.application_of(name).empty()))
        patterns.emplace(name, pattern);
    };
    for (const std::string& pattern : selection_.topics) ask(example_of(pattern), pattern);
    for (const auto& [id, group] : found_.selected)
      if (may_have_changelogs(id, group)) ask(fmt::format("{}-{}", id, made_up), id + "-*");
    for (const auto& acl : acls.response.resources) {
      const std::string& name = acl.resource_name;
      ask(name, name);
      if (acl.pattern_type != kPrefixed) continue;
      ask(name + made_up, name + '*');
      for (const std::string& pattern : selection_.topics) {
        const std::string example = example_of(pattern);
        for (std::size_t at = 0; at < example.size(); ++at)
          ask(name + example.substr(at), name + '*');
      }
    }
    ExchangeOf<kafka::MetadataRequest> metadata;
    metadata.request.allow_auto_topic_creation = false;
    for (const auto& [name, pattern] : patterns) metadata.request.topics->push_back({{}, name});
    if (needs_list) metadata.request.topics->push_back({{}, offsets_topic});
    ANDYX_TRY(source_.send(source_.responsive_broker(), metadata));
    const auto is_offline = [this](const auto& each) {
      return !source_.cluster().brokers.contains(each.leader_id);
    };
    std::set<std::string> hidden;
    for (const auto& topic : metadata.response.topics) {
      const bool is_hidden = topic.error_code == KafkaError::kTopicAuthorizationFailed;
      if (topic.name != offsets_topic) {
        if (is_hidden) hidden.insert(patterns[topic.name.value_or("")]);
      } else if (is_hidden) {
        if (!lacks_cluster) ANDYX_TRY(check_list_without(offsets_topic));
      } else if (std::ranges::any_of(topic.partitions, is_offline)) {
        add(reasons::kCoordinatorOffline, "",
            "a partition of " + offsets_topic + " has no leader, so its groups are not listed");
      }
    }
    for (const std::string& pattern : hidden)
      add(reasons::kTopicsHidden, pattern,
          pattern + " cannot be described, so a selected topic or a changelog may be missing");
    return {};
  }

  Source& source_;
  const GroupSelection& selection_;
  SourceGroups found_;
  std::set<std::string> unreadable_;
  std::map<std::string, std::string> missing_protocols_;  // by the group's id
};

}  // namespace

bool GroupSelection::selects_group(const std::string& id) const {
  return groups.empty() || std::ranges::any_of(groups, [&id](const std::string& pattern) {
           return matches_name(pattern, id);
         });
}

Result<SourceGroups> read_groups(Source& source, const GroupSelection& selection) {
  return GroupReader(source, selection).read();
}

}  // namespace andyx::mirror
