// Encodes what the operations in server/api describe as tables of the wire protocol. The native
// frontend sends these tables. The HTTP frontend converts them to JSON in the same way as
// andyx-cli, so that each field is mapped only once. Any thread.
#pragma once

#include <cstdint>
#include <vector>

#include "frame_generated.h"
#include "server/api/backups.h"
#include "server/api/levels.h"

namespace andyx::server {

struct ClusterErasureState;
struct ClusterOverview;
struct GroupDescription;
struct NodeOverview;
struct Problem;
struct ProblemReport;
struct StoredTransaction;
struct SubscriptionDescription;
struct TopicCompactionState;
struct TopicDescription;

template <typename Table>
using Made = flatbuffers::Offset<Table>;

// Settings and retention as far as the level has them and `shown` says.
struct Shown {
  bool settings = true, retention = true;
};
Made<protocol::ScopeInfo> make_info(flatbuffers::FlatBufferBuilder& builder,
                                    const LevelDescription& level, Shown shown = {});
Made<protocol::IdentityInfo> make_info(flatbuffers::FlatBufferBuilder& builder,
                                       const Identity& identity);
Made<protocol::ClusterStatusReply> make_info(flatbuffers::FlatBufferBuilder& builder,
                                             const ClusterOverview& view);
Made<protocol::NodeStatusReply> make_info(flatbuffers::FlatBufferBuilder& builder,
                                          const NodeOverview& view);
Made<protocol::CompactionReply> make_info(flatbuffers::FlatBufferBuilder& builder,
                                          const TopicCompactionState& state);
Made<protocol::BackupReply> make_info(flatbuffers::FlatBufferBuilder& builder,
                                      const BackupState& state);
Made<protocol::ErasureReply> make_info(flatbuffers::FlatBufferBuilder& builder,
                                       const ClusterErasureState& state);
Made<protocol::ProblemReply> make_info(flatbuffers::FlatBufferBuilder& builder,
                                       const ProblemReport& report);
std::vector<Made<protocol::ProblemInfo>> make_infos(flatbuffers::FlatBufferBuilder& builder,
                                                    const std::vector<Problem>& all);

// These encode all partitions, or `only` some.
Made<protocol::TopicInfo> make_info(flatbuffers::FlatBufferBuilder& builder,
                                    const TopicDescription& topic,
                                    const std::vector<std::uint32_t>* only = nullptr);
Made<protocol::SubscriptionInfo> make_info(flatbuffers::FlatBufferBuilder& builder,
                                           const SubscriptionDescription& from,
                                           const std::vector<std::uint32_t>* only = nullptr);

// These encode only what the metadata contains, for lists.
Made<protocol::TopicInfo> make_info(flatbuffers::FlatBufferBuilder& builder, const Topic& topic);
Made<protocol::SubscriptionInfo> make_info(flatbuffers::FlatBufferBuilder& builder,
                                           const Topic& topic, const SubscriptionRecord& record);

// `session` is null if the partitions are not wanted. It sees only the topics that it may describe.
Made<protocol::TransactionReply> make_info(flatbuffers::FlatBufferBuilder& builder,
                                           const Image& image,
                                           const std::vector<StoredTransaction>& found,
                                           const Session* session);
Made<protocol::KafkaGroupInfo> make_info(flatbuffers::FlatBufferBuilder& builder,
                                         const GroupDescription& group);
Made<protocol::AclInfo> make_info(flatbuffers::FlatBufferBuilder& builder, const Acl& acl);
Made<flatbuffers::Vector<Made<protocol::AclInfo>>> make_infos(
    flatbuffers::FlatBufferBuilder& builder, const std::vector<Acl>& acls);
// Decodes an ACL without its namespace, and fills in the defaults of absent fields. Returns
// kBadArgument if a word is unknown.
Result<Acl> read_acl_info(const protocol::AclInfo& info);

}  // namespace andyx::server
