// Something that needs attention, and the rules for lists of such problems. Pure; any thread.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "protocol/base/ids.h"
#include "protocol/base/work_progress.h"

namespace andyx::server {

struct Image;
struct Topic;

enum class ProblemOrigin : std::uint8_t {
  kNode,     // The affected node raises it.
  kCluster,  // It follows from the cluster status.
  kSurvey    // Finding it takes requests to all nodes, and can take reads from their disks.
};

struct ProblemKind {
  std::string_view code, meaning, remedy;
  ProblemOrigin origin = ProblemOrigin::kNode;
  bool is_error = false;
  bool is_loss = false;   // It remains until an operator accepts it.
  bool is_logged = true;  // False if it is routine, or if the node logs its cause in another way.
  WorkLimits limits{};    // only for stalled work
  // It describes the state of one node, whose details only operators may see.
  bool describes_node = false;
  bool concerns_only_operators =
      false;  // It changes nothing for clients, so tenants do not see it.
};
// Returns a default for a code of a later version.
const ProblemKind& problem_kind(std::string_view code);

// The tenant of a problem that only those may see who monitor the whole cluster.
inline constexpr std::string_view kOperatorsOnly = "*";

struct Problem {
  std::string code{};
  bool is_error = false;
  std::string summary{};  // includes the cause
  std::string remedy{};
  std::vector<std::string> effects{};
  std::vector<NodeId> nodes{};
  std::string topic{}, subscription{};
  std::string subject{};  // distinguishes problems that agree in the code, topic and subscription
  std::string tenant{};   // empty if everyone may see it
  TopicId topic_id = 0;   // if set, only those may see it who may describe this topic
  std::uint64_t messages = 0;               // that are lost, or are dead letters
  std::vector<std::uint32_t> partitions{};  // ascending; merge_problems() keeps the first 100
  TimeUs since_us = 0;                      // 0: unknown
  TimeUs muted_until_us = 0;

  Problem() = default;
  // An empty `specific_remedy` selects that of the kind.
  Problem(const ProblemKind& kind, std::string text, std::string_view specific_remedy = {});

  void set_topic(const Topic& affected);
  std::string id() const;
  // Returns a number that changes if the same id stands for new trouble, or 0 if it never does.
  std::uint64_t fingerprint() const;
  // Returns what accepting this loss stores. It is never 0, even if the messages cannot be counted.
  std::uint64_t accepted_messages() const { return messages == 0 ? 1 : messages; }
};
using Problems = std::vector<Problem>;

// Returns a problem for operators whose summary is "node N `note`". `detail` distinguishes the
// problems of one kind on the same node.
Problem node_problem(const ProblemKind& kind, NodeId node, std::string_view note,
                     std::string_view detail = {});
// Joins the summaries of results of node_problem(), to be read after the name of their node.
std::string note_of_node(const Problems& all);

// Capitalizes the text, and ends it with a period.
std::string as_sentence(std::string text);
// Returns the path of a topic without the default namespace.
std::string_view short_topic_name(std::string_view path);

// Combines problems with the same id. The first one keeps its position and its summary.
void merge_problems(Problems& all);
// Marks the problems that are muted, and removes the losses that have been accepted.
void apply_mutes(Problems& all, const Image& image, TimeUs now_us);
// Puts errors first and muted problems last. If there are more than `max`, each tenant keeps an
// equal share, and so does each code of a tenant. Returns the number of removed problems.
std::size_t limit_problems(Problems& all, std::size_t max);

}  // namespace andyx::server
