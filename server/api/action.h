// Everything that a client or a node can ask for, in any protocol, with the rules that admit()
// applies to it. Constants.
#pragma once

#include <array>
#include <cstdint>
#include <string_view>

#include "server/broker/session/access.h"

namespace andyx::server {

enum class Action : std::uint8_t {
  kPing,
  kAuthenticate,
  kFindTopics,
  kProducerOpen,
  kProduce,
  kProducerClose,
  kProducerCreate,
  kProducerDelete,
  kProducerList,
  kRead,
  kKeyRead,
  kOffsetLookup,
  kSubscribe,
  kUnsubscribe,
  kStreamOpen,
  kStreamClose,
  kCredit,
  kAnswer,
  kTopicCreate,
  kTopicAlter,
  kTopicPurge,
  kTopicCancel,
  kMirrorAppend,
  kTopicDelete,
  kTopicList,
  kTopicDescribe,
  kSubscriptionCreate,
  kSubscriptionDelete,
  kSubscriptionReset,
  kSubscriptionAlter,
  kSubscriptionList,
  kSubscriptionDescribe,
  kDeadLetterResolve,
  kLevelCreate,
  kLevelDelete,
  kLevelList,
  kLevelDescribe,
  kTenantActivate,
  kSettingsShow,
  kSettingsSet,
  kRetentionShow,
  kRetentionSet,
  kRetentionDelete,
  kUserCreate,
  kUserAlter,
  kUserDelete,
  kUserList,
  kNodeStatus,
  kClusterStatus,
  kSafeToStop,
  kClusterRemove,
  kClusterDrain,
  kClusterDemote,
  kClusterReplace,
  kUpgradeFinish,
  kClusterBalance,
  kPartitionMove,
  kPartitionElect,
  kMetadataBackup,
  kDiagnostics,
  kOverview,
  kMetrics,
  kFetch,
  kOffsetList,
  kProducerIdCreate,
  kGroupConsume,
  kGroupDescribe,
  kGroupDelete,
  kGroupList,
  kAclCreate,
  kAclDelete,
  kAclList,
  kTopicCompact,
  kCompactionStatus,
  kGroupConfigShow,
  kGroupConfigSet,
  kTransactionWrite,
  kTransactionDescribe,
  kTransactionAbort,
  kTransactionList,
  kClusterErase,
  kErasureStatus,
  kDiskCommand,
  kProblemMute,
  kBackupCreate,
  kBackupList,
  kBackupStatus,
  kBackupRestoreTopic,
  kSchemaRead,
  kSchemaRegister,
  kSchemaDelete,
  kSchemaConfigure,
  kNodeRequest,
};

// What the resource of an action is, and therefore where its permission is checked.
enum class Target : std::uint8_t {
  kNothing,
  kCluster,
  kLevel,
  kTopic,
  kUser,
  kGroup,
  kNamespace,
  kTransaction,
  kSubject
};

struct ActionRule {
  Action action{};
  std::string_view name;  // as the audit log and the metrics show it
  Right right{};
  Target target{};
  // False if a throttled client may still send it. A consumer whose acknowledgements were held
  // back would only receive its messages again.
  bool waits = true;
};

// In the order of Action.
inline constexpr auto kActionRules = std::to_array<ActionRule>({
    {Action::kPing, "ping", Right::kNone, Target::kNothing, false},
    {Action::kAuthenticate, "authenticate", Right::kNone, Target::kNothing, false},
    {Action::kFindTopics, "metadata", Right::kDescribe, Target::kNothing},
    {Action::kProducerOpen, "producer open", Right::kProduce, Target::kTopic},
    {Action::kProduce, "produce", Right::kProduce, Target::kTopic},
    {Action::kProducerClose, "producer close", Right::kOwn, Target::kNothing},
    {Action::kProducerCreate, "producer create", Right::kAdminister, Target::kTopic},
    {Action::kProducerDelete, "producer delete", Right::kAdminister, Target::kTopic},
    {Action::kProducerList, "producer list", Right::kDescribe, Target::kTopic},
    {Action::kRead, "read", Right::kConsume, Target::kTopic},
    {Action::kKeyRead, "key read", Right::kConsume, Target::kTopic},
    {Action::kOffsetLookup, "offset lookup", Right::kConsume, Target::kTopic},
    {Action::kSubscribe, "subscribe", Right::kConsume, Target::kTopic, false},
    {Action::kUnsubscribe, "unsubscribe", Right::kOwn, Target::kNothing, false},
    {Action::kStreamOpen, "stream open", Right::kConsume, Target::kTopic, false},
    {Action::kStreamClose, "stream close", Right::kOwn, Target::kNothing, false},
    {Action::kCredit, "credit", Right::kOwn, Target::kNothing, false},
    {Action::kAnswer, "answer", Right::kOwn, Target::kNothing, false},
    {Action::kTopicCreate, "topic create", Right::kAdminister, Target::kTopic},
    {Action::kTopicAlter, "topic alter", Right::kAdminister, Target::kTopic},
    {Action::kTopicPurge, "topic purge", Right::kAdminister, Target::kTopic},
    {Action::kTopicCancel, "topic cancel", Right::kProduce, Target::kTopic},
    {Action::kMirrorAppend, "mirror append", Right::kAdminister, Target::kTopic},
    {Action::kTopicDelete, "topic delete", Right::kAdminister, Target::kTopic},
    {Action::kTopicList, "topic list", Right::kDescribe, Target::kNothing},
    {Action::kTopicDescribe, "topic describe", Right::kDescribe, Target::kTopic},
    {Action::kSubscriptionCreate, "subscription create", Right::kAdminister, Target::kTopic},
    {Action::kSubscriptionDelete, "subscription delete", Right::kAdminister, Target::kTopic},
    {Action::kSubscriptionReset, "subscription reset", Right::kAdminister, Target::kTopic},
    {Action::kSubscriptionAlter, "subscription alter", Right::kAdminister, Target::kTopic},
    {Action::kSubscriptionList, "subscription list", Right::kDescribe, Target::kTopic},
    {Action::kSubscriptionDescribe, "subscription describe", Right::kDescribe, Target::kTopic},
    {Action::kDeadLetterResolve, "dead letters", Right::kConsume, Target::kTopic},
    {Action::kLevelCreate, "level create", Right::kAdminister, Target::kLevel},
    {Action::kLevelDelete, "level delete", Right::kAdminister, Target::kLevel},
    {Action::kLevelList, "level list", Right::kDescribe, Target::kNothing},
    {Action::kLevelDescribe, "level describe", Right::kDescribe, Target::kLevel},
    {Action::kTenantActivate, "tenant activate", Right::kAdminister, Target::kLevel},
    {Action::kSettingsShow, "settings show", Right::kDescribe, Target::kLevel},
    {Action::kSettingsSet, "settings set", Right::kAdminister, Target::kLevel},
    {Action::kRetentionShow, "retention show", Right::kDescribe, Target::kLevel},
    {Action::kRetentionSet, "retention set", Right::kAdminister, Target::kLevel},
    {Action::kRetentionDelete, "retention delete", Right::kAdminister, Target::kLevel},
    {Action::kUserCreate, "user create", Right::kAdminister, Target::kUser},
    {Action::kUserAlter, "user alter", Right::kAdminister, Target::kUser},
    {Action::kUserDelete, "user delete", Right::kAdminister, Target::kUser},
    {Action::kUserList, "user list", Right::kDescribe, Target::kNothing},
    {Action::kNodeStatus, "node status", Right::kDescribe, Target::kNothing},
    {Action::kClusterStatus, "cluster status", Right::kDescribe, Target::kNothing},
    {Action::kSafeToStop, "cluster safe-to-stop", Right::kDescribe, Target::kNothing},
    {Action::kClusterRemove, "cluster remove", Right::kOperate, Target::kCluster},
    {Action::kClusterDrain, "cluster drain", Right::kOperate, Target::kCluster},
    {Action::kClusterDemote, "cluster demote", Right::kOperate, Target::kCluster},
    {Action::kClusterReplace, "cluster replace", Right::kOperate, Target::kCluster},
    {Action::kUpgradeFinish, "cluster upgrade finish", Right::kOperate, Target::kCluster},
    {Action::kClusterBalance, "cluster balance", Right::kOperate, Target::kCluster},
    {Action::kPartitionMove, "partition move", Right::kOperate, Target::kCluster},
    {Action::kPartitionElect, "partition elect", Right::kOperate, Target::kCluster},
    {Action::kMetadataBackup, "metadata backup", Right::kOperate, Target::kCluster},
    {Action::kDiagnostics, "support bundle", Right::kOperate, Target::kCluster},
    {Action::kOverview, "overview", Right::kDescribe, Target::kNothing},
    {Action::kMetrics, "metrics", Right::kDescribe, Target::kNothing, false},
    {Action::kFetch, "fetch", Right::kConsume, Target::kTopic},
    {Action::kOffsetList, "offset list", Right::kDescribe, Target::kTopic},
    {Action::kProducerIdCreate, "producer id create", Right::kProduce, Target::kNothing},
    {Action::kGroupConsume, "group consume", Right::kConsume, Target::kGroup, false},
    {Action::kGroupDescribe, "group describe", Right::kDescribe, Target::kGroup},
    {Action::kGroupDelete, "group delete", Right::kAdminister, Target::kGroup},
    {Action::kGroupList, "group list", Right::kDescribe, Target::kNothing},
    {Action::kAclCreate, "acl create", Right::kAdminister, Target::kNamespace},
    {Action::kAclDelete, "acl delete", Right::kAdminister, Target::kNamespace},
    {Action::kAclList, "acl list", Right::kAdminister, Target::kNamespace},
    {Action::kTopicCompact, "topic compact", Right::kAdminister, Target::kTopic},
    {Action::kCompactionStatus, "compaction status", Right::kDescribe, Target::kTopic},
    {Action::kGroupConfigShow, "group config show", Right::kDescribe, Target::kGroup},
    {Action::kGroupConfigSet, "group config set", Right::kAdminister, Target::kGroup},
    {Action::kTransactionWrite, "transaction write", Right::kProduce, Target::kTransaction},
    {Action::kTransactionDescribe, "transaction describe", Right::kDescribe, Target::kTransaction},
    {Action::kTransactionAbort, "transaction abort", Right::kAdminister, Target::kTransaction},
    {Action::kTransactionList, "transaction list", Right::kDescribe, Target::kNothing},
    {Action::kClusterErase, "cluster erase", Right::kOperate, Target::kCluster},
    {Action::kErasureStatus, "erasure status", Right::kDescribe, Target::kNothing},
    {Action::kDiskCommand, "cluster disk", Right::kOperate, Target::kCluster},
    {Action::kProblemMute, "problem mute", Right::kOperate, Target::kCluster},
    {Action::kBackupCreate, "backup create", Right::kOperate, Target::kCluster},
    {Action::kBackupList, "backup list", Right::kOperate, Target::kCluster},
    {Action::kBackupStatus, "backup status", Right::kOperate, Target::kCluster},
    {Action::kBackupRestoreTopic, "backup restore-topic", Right::kOperate, Target::kCluster},
    {Action::kSchemaRead, "schema read", Right::kDescribe, Target::kSubject},
    {Action::kSchemaRegister, "schema register", Right::kProduce, Target::kSubject},
    {Action::kSchemaDelete, "schema delete", Right::kAdminister, Target::kSubject},
    {Action::kSchemaConfigure, "schema configure", Right::kAdminister, Target::kSubject},
    {Action::kNodeRequest, "node request", Right::kNode, Target::kNothing, false},
});

constexpr const ActionRule& rule_of(Action action) {
  return kActionRules[static_cast<std::size_t>(action)];
}

// Returns what a grant or an ACL must allow for the action.
constexpr Permission permission_for(Action action) {
  const Right right = rule_of(action).right;
  switch (action) {
    case Action::kTopicCreate:
      return {right, AclOperation::kCreate};
    case Action::kTopicAlter:
    case Action::kTopicCompact:
    case Action::kAclCreate:
    case Action::kAclDelete:
      return {right, AclOperation::kAlter};
    case Action::kTopicPurge:
    case Action::kTopicDelete:
    case Action::kGroupDelete:
      return {right, AclOperation::kDelete};
    case Action::kSettingsShow:
    case Action::kRetentionShow:
    case Action::kGroupConfigShow:
      return {right, AclOperation::kDescribeConfigs};
    case Action::kSettingsSet:
    case Action::kRetentionSet:
    case Action::kRetentionDelete:
    case Action::kGroupConfigSet:
      return {right, AclOperation::kAlterConfigs};
    case Action::kAclList:
      return {right, AclOperation::kDescribe};
    default:
      return right;
  }
}

}  // namespace andyx::server
