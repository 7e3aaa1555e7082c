// Decides which offsets a move copies, and whether a consumer would notice it. Pure; any thread.
#pragma once

#include <map>
#include <set>

#include "tools/mirror/core/obstacles.h"

namespace andyx::mirror {

struct GroupPosition {
  std::uint32_t partition = 0;
  Offset offset = 0;
  std::string metadata;
  bool operator==(const GroupPosition&) const = default;
};

struct GroupState {
  bool has_members = false, is_share = false;
  std::map<std::string, std::vector<GroupPosition>> topics{};  // by the source's names; sorted
  std::set<std::string> other_topics{};  // on which it has offsets, but which are not selected
};
using GroupStates = std::map<std::string, GroupState>;

struct SourceGroups {
  GroupStates selected;           // those that consume the selected topics
  std::set<std::string> all_ids;  // including those that are not selected
  Obstacles obstacles;            // why groups or topics may be missing
  std::vector<std::string> notes;

  // Returns the selected Kafka Streams application whose internal topic this is, or "".
  std::string application_of(const std::string& topic) const;
};

struct MovingPartition {
  CopyState copy;
  Verdict verdict;
  Offset source_end = 0;
};

struct MovingTopic {
  std::string path;
  bool read_only = true;
  std::size_t partitions_here = 0, partitions_at_source = 0;
  std::map<std::uint32_t, MovingPartition> partitions{};

  bool is_promoted() const;
  // Returns the code of the problem for which the topic here is not a copy of the source's, or "".
  std::string_view why_not_a_copy() const;
};

struct MoveFacts {
  std::map<std::string, MovingTopic> topics;
  std::vector<std::string> other_topics;   // of the source, which are not selected
  std::set<std::string> promoted_earlier;  // among the groups' other topics
  SourceGroups groups;
  GroupStates groups_here;
  bool names_groups = false;  // as mirror groups --groups does, also for a group that moves late
};

struct GroupMove {
  std::string group, path;
  std::vector<GroupPosition> positions;  // to store here
  std::string_view skipped;              // why some or all of the source's are left out, or ""
};

struct MovePlan {
  std::vector<GroupMove> groups;
  Obstacles obstacles;
};
MovePlan plan_move(const MoveFacts& facts);

}  // namespace andyx::mirror
