// What the commands' apply() have in common. Each validates against `image` first, then changes it;
// after a refusal the image is as it was. Pure. For apply_*.cc only.
#pragma once

#include "server/core/metadata/apply.h"
#include "server/core/metadata/command.h"

namespace andyx::server {

inline Outcome refused(ErrorCode code, std::string message, std::string remedy = {}) {
  return {.status = fail(code, std::move(message), std::move(remedy))};
}
inline Outcome unknown_topic(TopicId id) {
  return refused(ErrorCode::kUnknownTopic, "there is no topic with id " + std::to_string(id));
}

// Puts the topic into both indexes, in place of its earlier state, and counts its copies.
void put_topic(Image& image, Topic topic);
// The same for any number of topics that are there already.
void put_topics(Image& image, std::vector<std::shared_ptr<const Topic>> topics);

// Gives an existing topic these effective settings, and its partitions the min-in-sync among them.
void set_effective(const Image& image, Topic& topic, const EffectiveSettings& effective);

// Returns kUnknownNode, or kBadArgument if the node has another incarnation by now.
Result<std::shared_ptr<const NodeRecord>> find_incarnation(const Image& image, NodeId id,
                                                           std::uint64_t incarnation);

// Whether the levels of a new topic are there or may be made (kCreationNotAllowed names what
// refuses, kTenantInactive); and makes them.
Status check_levels(const Image& image, const TopicName& topic, bool automatic);
void make_levels(Image& image, const TopicName& topic, TimeUs time_us);

// Takes back what users and tokens may do there, and tokens that may do nothing else.
void forget_grants(Image& image, const LevelPath& gone);
// Deletes the ACLs that allow something there. Those that deny something remain.
void forget_acls(Image& image, const LevelPath& gone);
// Deletes the configurations of the Kafka groups there.
void forget_group_configs(Image& image, const LevelPath& gone);
// Removes the soft-deleted schemas there, so that a later tenant of that name cannot read them.
// Returns kNotEmpty if there are others.
Status forget_schemas(Image& image, const LevelPath& gone);

// Returns the own settings of the topic `name`, which need not exist yet, after `change`.
Result<OwnSettings> configured(const Image& image, const TopicName& name, OwnSettings own,
                               const TopicConfigChange& change);

// Replaces what the cluster's scope holds, without updating the topics.
void put_cluster_settings(Image& image, OwnSettings own);

// Returns the first of `count` unused producer ids.
ProducerId allocate_producer_ids(Image& image, std::uint32_t count, TimeUs time_us);

}  // namespace andyx::server
