// The released calls that server/api sends. The *_frames.cc files have their rules and frames, and
// the file of each subject has the function that serves them. New calls are in shared_calls.cc.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "server/api/applied_deletions.h"
#include "server/api/at_position.h"
#include "server/api/compaction.h"
#include "server/api/dead_letters.h"
#include "server/api/erasure.h"
#include "server/api/group_changes.h"
#include "server/api/lagging.h"
#include "server/api/named_producers.h"
#include "server/api/read.h"
#include "server/api/subscriptions.h"
#include "server/api/topics.h"
#include "server/broker/activity/activity_report.h"
#include "server/broker/calls/call_type.h"
#include "server/cluster/node_links.h"
#include "server/core/cluster/cluster_problems.h"
#include "server/core/cluster/safe_to_stop.h"

namespace andyx::server {

// ---- node_frames.cc ----

extern const CallType<ActivityQuery, ActivityReport> kActivityCall;

void lagging_here(CoreLoop& here, const LaggingQuery& query, Done<Lagging> done);
extern const CallType<LaggingQuery, Lagging> kLaggingCall;

struct CompactionRequest {
  TopicId topic = 0;
  std::int32_t partition = -1;
  bool start = false;
  Position version = 0;  // of the metadata that the receiving node waits for first
};
void compaction_here(CoreLoop& here, const CompactionRequest& request,
                     Done<TopicCompactionState> done);
extern const CallType<CompactionRequest, TopicCompactionState> kCompactionCall;

// Returns the state of a node, after starting a pass if the request is true.
NodeErasureState erasure_here(const Node& node, bool start);
extern const CallType<bool, NodeErasureState> kErasureCall;
extern const CallType<Nothing, AppliedDeletions> kDeletionsCall;

// This is not a typed call, because a client gets the controller's frame as it is, with any fields
// that this version does not know.
void ask_cluster_status(CoreLoop& here, NodeId controller, NodeLinks::Done done);
ClusterCondition read_cluster_condition(const NodeFrame& response);

void advise_stop_here(CoreLoop& here, const NodeId& node, Done<SafeToStop> done);
extern const CallType<NodeId, SafeToStop> kSafeToStopCall;

// ---- topic_frames.cc ----

// The response of a main is stored in the entries of `into` for its partitions.
template <typename Description>
struct DescribeRequest {
  std::shared_ptr<Description> into;
  std::vector<std::uint32_t> partitions{};
  Position version = 0;
};
void describe_partitions_here(CoreLoop& here, const DescribeRequest<TopicDescription>& request,
                              StatusDone done);
extern const CallType<DescribeRequest<TopicDescription>, void> kTopicDescribeCall;

extern const CallType<AtPosition, void> kPurgeCall;

struct LookupRequest {
  TopicId topic = 0;
  std::uint32_t partition = 0;
  protocol::Start at;
};
void look_up_here(CoreLoop& here, const LookupRequest& request, Done<FoundOffset> done);
extern const CallType<LookupRequest, FoundOffset> kLookupCall;

// These are served by the main of the topic's first partition.
struct ProducerRequest {
  std::string topic;
  std::string name;  // a list starts after it
  protocol::ProducerInstance instance{};
};
void create_producer_here(CoreLoop& here, const ProducerRequest& request,
                          Done<NamedProducers> done);
void delete_producer_here(CoreLoop& here, const ProducerRequest& request, StatusDone done);
void list_producers_here(CoreLoop& here, const ProducerRequest& request, Done<NamedProducers> done);
extern const CallType<ProducerRequest, NamedProducers> kProducerCreateCall, kProducerListCall;
extern const CallType<ProducerRequest, void> kProducerDeleteCall;

// ---- subscription_frames.cc ----

void describe_progress_here(CoreLoop& here, const DescribeRequest<SubscriptionDescription>& request,
                            StatusDone done);
extern const CallType<DescribeRequest<SubscriptionDescription>, void> kSubscriptionDescribeCall;

extern const CallType<AtPosition, void> kResetCall;

struct ResolveRequest {
  std::shared_ptr<const Topic> source, dead;
  DeadLetterRequest letters;
};
void resolve_here(CoreLoop& here, const ResolveRequest& request, Done<DeadLettersResolved> done);
extern const CallType<ResolveRequest, DeadLettersResolved> kResolveCall;

void edit_group_here(CoreLoop& here, const GroupEdit& edit, StatusDone done);
extern const CallType<GroupEdit, void> kGroupEditCall;

inline constexpr std::uint32_t kForwardedCallMs = 10'000;

// Returns the rules of a client's request that is passed on to another node.
constexpr CallRules forwarding_rules(protocol::Body response, bool is_repeatable) {
  return {.response = response,
          .timeout_ms = kForwardedCallMs,
          .is_repeatable = is_repeatable,
          .awaits_metadata = true};
}

}  // namespace andyx::server
