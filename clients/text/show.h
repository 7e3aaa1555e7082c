// Topics, subscriptions, the node's and the cluster's status as tables and as the JSON that
// docs/reference/command-line.md describes. Any thread.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "andyx/admin.h"
#include "clients/text/show_text.h"

namespace andyx::cli {

// Each text ends with LF. Tables fit 100 letters unless they are `wide`.
std::string topic_table(const client::TopicInfo& topic, bool wide);
Json topic_json(const client::TopicInfo& topic);
std::string topics_table(const std::vector<client::TopicInfo>& topics);
Json topics_json(const std::vector<client::TopicInfo>& topics);
std::string topic_names(const std::vector<client::TopicInfo>& topics);  // one a line

// Estimates the size of the messages that are only in the object store. `remote_bytes` also
// includes the backup of those on the disks.
std::uint64_t tiered_bytes(const client::PartitionInfo& partition);

struct TopicStats {
  client::TopicInfo topic;     // as described
  std::optional<double> rate;  // messages per second; nothing: not known
};
std::string topic_stats_table(const std::vector<TopicStats>& topics, bool rates);
Json topic_stats_json(const std::vector<TopicStats>& topics);

std::string compaction_table(const client::CompactionStatus& status, bool wide);
Json compaction_json(const client::CompactionStatus& status);

// Returns the progress of the node's unfinished pass, from 0 to 99.
std::uint64_t erasure_percent(const client::NodeErasure& node);
std::string erasure_table(const client::ErasureStatus& status, bool wide);
Json erasure_json(const client::ErasureStatus& status);

// Returns false if the partition's main could not report its counts, which are then all 0.
bool is_reported(const client::SubscriptionPartitionInfo& partition);
std::string subscription_table(const client::SubscriptionInfo& subscription, bool wide);
Json subscription_json(const client::SubscriptionInfo& subscription);
// As described; with a column for the topic where they are not all of one.
std::string subscriptions_table(const std::vector<client::SubscriptionInfo>& subscriptions,
                                bool topics, bool wide);
Json subscriptions_json(const std::vector<client::SubscriptionInfo>& subscriptions);
std::string subscription_names(const std::vector<client::SubscriptionInfo>& subscriptions);

std::string producer_table(const client::ProducerInfo& producer);
Json producer_json(const client::ProducerInfo& producer);
std::string producers_table(const std::vector<client::ProducerInfo>& producers);
Json producers_json(const std::vector<client::ProducerInfo>& producers);

std::string node_table(const client::NodeStatus& node, bool wide);
Json node_json(const client::NodeStatus& node);

std::string cluster_table(const client::ClusterStatus& cluster);
Json cluster_json(const client::ClusterStatus& cluster);
std::string cluster_nodes_table(const client::ClusterStatus& cluster, bool wide);
Json cluster_nodes_json(const client::ClusterStatus& cluster);
// "balancing is on, 2 copies are moving"; without LF.
std::string balance_text(const client::ClusterStatus& cluster);
std::string balance_report(const client::ClusterStatus& cluster);
Json balance_json(const client::ClusterStatus& cluster);

}  // namespace andyx::cli
