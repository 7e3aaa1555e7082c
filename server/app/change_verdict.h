// Decides whether a rollout keeps a running cluster available. Pure; any thread.
//
// A rollout restarts the nodes from the highest id down, and waits until each node that it has
// passed is in sync. It does not wait for the nodes that it has yet to reach.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "protocol/base/ids.h"
#include "server/core/cluster/safe_to_stop.h"

namespace andyx::server {

// The options of a node that matter during a rollout.
struct RolloutOptions {
  std::string rollout_id;  // empty: unknown
  bool has_certificate = false, uses_tls = false, requires_tls = false;
  bool can_authenticate = false, requires_auth = false;

  // Reads the text that --print-config prints.
  static RolloutOptions parse(std::string_view configuration);
};

struct PlannedChange {
  RolloutOptions options;
  std::optional<NodeId> nodes;   // the highest id that remains; 0: all nodes stop
  bool expects_running = false;  // A firewall or DNS can make running nodes look absent.
  bool must_stay_alone = false;  // see server/base/join_list.h
};

// What a node with the new configuration finds at an address.
struct SurveyedNode {
  enum class State : std::uint8_t {
    kAbsent,     // Nothing runs there, or the node is still starting.
    kSilent,     // The connection has timed out, so a node may run there.
    kRejecting,  // A node serves there, but not with this TLS or authentication.
    kServing
  };
  State state = State::kAbsent;
  NodeId id = 0;             // 0: unknown
  std::string error{};       // unless it is serving
  RolloutOptions options{};  // if it is serving
};

struct SurveyedMember {
  std::string address;
  bool is_alive = false;
  std::string status;  // as in andyx-cli cluster status
  bool is_sick = false;
  bool has_every_partition = false;
};

struct ClusterSurvey {
  std::map<std::string, SurveyedNode> nodes;  // by address
  std::map<NodeId, SurveyedMember> members;   // empty if no node has responded
  NodeId controller = 0;                      // 0: none
  bool is_from_controller = false;
  std::uint32_t under_replicated = 0;
};

struct ChangeRefusal {
  std::string_view code;
  std::string reason, remedy;
};

struct ChangeVerdict {
  std::optional<ChangeRefusal> refusal{};
  std::vector<std::string> warnings{};
  // How many waiting periods to spend on further surveys before this verdict counts.
  std::uint32_t patience = 0;
};

using AskSafeToStop = std::function<SafeToStop(NodeId)>;

// Calls `ask` at most once for each member, and only if the survey is from the controller.
ChangeVerdict judge_change(const PlannedChange& change, const ClusterSurvey& survey,
                           const AskSafeToStop& ask);

}  // namespace andyx::server
