// Administration of Kafka's consumer groups and share groups. A group belongs to a namespace, which
// is the path of a component. Blocking calls, thread-safe. They fail with kUnknownSubscription if
// the group does not exist.
#pragma once

#include <map>
#include <memory>
#include <string>
#include <vector>

#include "andyx/admin.h"

namespace andyx::client {

struct GroupMember {
  std::string member_id, instance_id, client_id, host;
  std::uint32_t partition_count = 0;
};

struct GroupInfo {
  std::string name_space;
  std::string id;     // any bytes
  std::string type;   // classic, consumer or share
  std::string state;  // such as Stable or Empty
  std::uint32_t member_count = 0;
  std::vector<GroupMember> members;  // only from describe()
  // The group on each of its topics. Until add_lag(), only `topic` and `name` are set.
  std::vector<SubscriptionInfo> topics;
  std::map<std::string, std::string> configs;  // only from describe() and list_configured()
};

struct GroupReset {
  std::string topic;
  Start to;
  std::int32_t partition = -1;  // -1: all
  bool dry_run = false;
};

class Groups {
 public:
  // Returns the groups of one namespace, or of all, in the order of their namespaces and ids.
  Result<std::vector<GroupInfo>> list(const std::string& name_space = {});
  // Does not fail if a coordinator is unavailable, but returns the other groups and sets `note`.
  Result<std::vector<GroupInfo>> list(const std::string& name_space, std::string& note);
  // Returns `name_space`, `id` and `configs` for each id that has configurations, even if its group
  // does not exist.
  Result<std::vector<GroupInfo>> list_configured(const std::string& name_space = {});
  Result<GroupInfo> describe(const std::string& name_space, const std::string& id);
  // Describes the group on each of its topics, which takes one request for each.
  Status add_lag(GroupInfo& group);
  // Moves the group on one topic, and returns the new offset of each partition. A group that does
  // not exist becomes a consumer group. This and remove() fail with kNotEmpty if it has members.
  Result<std::map<std::uint32_t, Offset>> reset(const std::string& name_space,
                                                const std::string& id, const GroupReset& reset);
  Status remove(const std::string& name_space, const std::string& id);
  // Sets Kafka's group configurations, even before the group exists. An empty value restores the
  // default.
  Status alter(const std::string& name_space, const std::string& id,
               const std::map<std::string, std::string>& configs);

 private:
  friend class Client;
  explicit Groups(std::shared_ptr<ClientImpl> impl) : impl_(std::move(impl)) {}
  std::shared_ptr<ClientImpl> impl_;
};

}  // namespace andyx::client
