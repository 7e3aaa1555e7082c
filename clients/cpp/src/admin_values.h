// The values of what administration is answered. Pure.
#pragma once

#include <vector>

#include "andyx/acls.h"
#include "andyx/admin.h"
#include "andyx/groups.h"
#include "andyx/scopes.h"
#include "andyx/transactions.h"
#include "frame_generated.h"

namespace andyx::client {

// Empty where there is no list.
template <typename T>
std::vector<T> values(const flatbuffers::Vector<T>* in) {
  return in == nullptr ? std::vector<T>() : std::vector<T>(in->begin(), in->end());
}
template <typename Entries, typename Convert>
auto values(const Entries* in, Convert convert) {
  std::vector<decltype(convert(*in->Get(0)))> out;
  if (in != nullptr)
    for (const auto* entry : *in) out.push_back(convert(*entry));
  return out;
}

TopicInfo topic_info(const protocol::TopicInfo& in);
CompactionStatus compaction_status_of(const protocol::CompactionReply& in);
DeliverySettings delivery_settings(const protocol::DeliverySettings* in);
SubscriptionInfo subscription_info(const protocol::SubscriptionInfo& in);
ProducerInfo producer_info(const protocol::ProducerInfo& in);
NodeStatus node_status_of(const protocol::NodeStatusReply& in);
ClusterStatus cluster_status_of(const protocol::ClusterStatusReply& in);
BackupStatus backup_status_of(const protocol::BackupReply& in);
std::vector<BackupInfo> backups_of(const protocol::BackupReply& in);
ErasureStatus erasure_status_of(const protocol::ErasureReply& in);
ProblemListing problem_listing(const protocol::ProblemReply& in);
TransactionListing transaction_listing(const protocol::TransactionReply& in);
GroupInfo group_info(const protocol::KafkaGroupInfo& in);
Acl acl_info(const protocol::AclInfo& in);
Status check_namespace(const std::string& name_space);
ScopeInfo scope_info(const protocol::ScopeInfo& in);
protocol::Start start_of(const Start& start);

}  // namespace andyx::client
