// Subscriptions with unanswered messages, those with the oldest first: what an operator looks at to
// see whether consumers keep up.
//
// Called on the session's loop, where `done` is called, too.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "server/api/admission.h"
#include "server/core/cluster/problem.h"
#include "server/core/metadata/image.h"

namespace andyx::server {

struct LaggingSubscription {
  std::shared_ptr<const Topic> topic;
  std::string name;
  std::uint64_t lag_messages = 0;
  std::uint64_t lag_ms = 0;  // age of the oldest unanswered message; 0: not known
  std::uint64_t in_flight = 0;
  std::string blocked;  // why nothing is delivered, on one of its partitions at least
  // Where a Kafka group commits without advancing. Other nodes receive this as a problem.
  std::vector<std::uint32_t> stuck_partitions{};
};

struct Lagging {
  std::vector<LaggingSubscription> subscriptions;
  std::vector<NodeId> silent;  // nodes that are offline or did not respond
  Problems problems{};
  Problems recorded{};  // by the controller; only their start times are reliable
  std::uint64_t omitted_problems = 0;
};

struct LaggingQuery {
  std::shared_ptr<const Image> image{};  // in which the topics of the response are looked up
  bool problems_only = false;
  std::string topic{};  // if set, the nodes leave out the problems of everything else
};

inline constexpr std::size_t kMostLagging = 500;  // that a node tells

// Returns the setting tolerated-lag-ms of the topic or of a scope above it, if there is one.
std::optional<std::uint64_t> configured_lag_ms(const Image& image, const Topic& topic);
// Returns that, or else the default.
std::uint64_t tolerated_lag_ms(const Image& image, const Topic& topic);

// Returns a problem of the subscription, whose summary ends with `state`.
Problem lag_problem(const ProblemKind& kind, const LaggingSubscription& one, std::string_view state,
                    std::string_view remedy = {});

// Moves the first entry of each topic to the front, then the second of each, and so on.
void alternate_topics(std::vector<LaggingSubscription>& all);

using LaggingDone = std::move_only_function<void(Lagging)>;
void lagging_everywhere(Admitted<Action::kOverview> admitted, LaggingDone done);
// Does the same for the server itself.
void collect_lagging(CoreLoop& here, LaggingQuery query, LaggingDone done);

}  // namespace andyx::server
