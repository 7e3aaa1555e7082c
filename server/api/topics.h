// Topics: created, changed, described, emptied, deleted. What their partitions say is asked of
// their mains, on whatever node.
//
// Called on the session's loop, which is also where `done` runs unless the controller refuses.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "common_generated.h"
#include "server/api/admission.h"
#include "server/core/base/range_map.h"
#include "server/core/metadata/image.h"
#include "server/core/metadata/proposal.h"
#include "server/core/metadata/setting_keys.h"
#include "server/runtime/done.h"

namespace andyx::server {

struct PartitionDescription {
  Offset start = 0, committed = 0;
  std::uint64_t bytes = 0;
  std::string note =
      "the partition is not open on its main";  // why it is not described; empty: it is
  std::vector<Offset> replica_offsets;          // how far each copy is durable
  std::uint64_t lost = 0;                       // messages
  std::vector<OffsetRange> lost_ranges;
  std::vector<NodeId> damaged;
  std::uint64_t expired_dead_letters = 0;
  std::string held_back_by{};
  std::uint64_t remote_offsets = 0, uploaded_offset = 0, remote_bytes = 0;
  std::int64_t indexed_offset = -1;  // -1: the topic has no key index
  std::vector<std::string> holds{};
  std::string mirror{};
  std::uint64_t skipped_offsets = 0;
};

struct TopicDescription {
  std::shared_ptr<const Topic> topic;
  std::vector<PartitionDescription> partitions;  // all of them
};

// The name in `topic` or `change` is taken from the token.
// `done` when every node that has a main of the topic knows it.
void create_topic(Admitted<Action::kTopicCreate> admitted, TopicProposal topic,
                  Done<TopicDescription> done);
// Returns the configuration of a topic that is compacted from the start, or none.
inline TopicConfigChange compaction_config(bool compacted) {
  if (!compacted) return {};
  return {.settings = {{std::string(setting::kCleanupPolicy), "compact"}}};
}
// `done` when its subscriptions have their start on every new partition.
void alter_topic(Admitted<Action::kTopicAlter> admitted, TopicAlteration change,
                 Done<TopicDescription> done);
// The token may name the topic by its id. Without `drop_outputs`, pending outputs from or to the
// topic cause kNotEmpty.
void delete_topic(Admitted<Action::kTopicDelete> admitted, bool drop_outputs, StatusDone done);
// Changes the settings and the retention of a topic together.
void configure_topic(Admitted<Action::kSettingsSet> admitted, TopicConfigChange change,
                     StatusDone done);
void describe_topic(Admitted<Action::kTopicDescribe> admitted, Done<TopicDescription> done);

// Passes the topic's id to `done` if all its mains report that it has never had a message, and
// otherwise 0. Any thread; `done` is called on `here`.
void find_unused_topic(CoreLoop& here, const std::string& path,
                       std::move_only_function<void(TopicId)> done);

// Topics by the names that a client has for them. Where it is to produce to them, missing ones are
// created if that is allowed.
struct WantedTopic {
  std::string name;
  Result<std::shared_ptr<const Topic>> topic;
};
using WantedTopics = std::vector<WantedTopic>;
void find_topics(Admitted<Action::kFindTopics> admitted, const std::vector<std::string>& names,
                 bool for_produce, std::move_only_function<void(const WantedTopics&)> done);

// Returns whether the node's options, the settings and the session's permissions all allow a
// missing topic to be created automatically.
bool may_auto_create(const Admitted<Action::kFindTopics>& admitted, const TopicName& name);
// Creates it, unless may_auto_create() is false (kCreationNotAllowed) or it exists by now.
void auto_create_topic(const Admitted<Action::kFindTopics>& admitted, const TopicName& name,
                       TopicConfigChange config, StatusDone done);

// Returns up to `most` topics that the session may see, in order, starting after the topic `after`
// if that is not empty. The pointers are valid until control returns to the loop.
Result<std::vector<const Topic*>> list_topics(Admitted<Action::kTopicList> admitted,
                                              std::string_view prefix, std::string_view after,
                                              std::size_t most);

// Deletes the messages below a position, of one partition or (-1) of all.
void purge_topic(Admitted<Action::kTopicPurge> admitted, const protocol::Start& before,
                 std::int32_t partition, StatusDone done);

// ---- What another node asks for these: of partitions that have their main here. The first waits
// until this node knows the metadata up to `version`.
void describe_topic_here(FromNode admitted, std::string name, Position version,
                         Done<TopicDescription> done);
void purge_topic_here(FromNode admitted, std::string_view name, const protocol::Start& before,
                      std::vector<std::uint32_t> partitions, StatusDone done);

}  // namespace andyx::server
