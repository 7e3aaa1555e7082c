#include "server/core/cluster/findings.h"

#include <fmt/format.h>

#include <algorithm>
#include <set>
#include <utility>

#include "server/core/cluster/problem_kinds.h"

namespace andyx::server {
namespace {

const ProblemKind& kind_of_verdict(NodeVerdict verdict) {
  if (verdict == NodeVerdict::kSlow) return problems::kNodeSlow;
  return verdict == NodeVerdict::kUnstable ? problems::kNodeUnstable : problems::kNodeUnreachable;
}

}  // namespace

Findings stored_findings(const Image& image) {
  Findings findings;
  for (const NodeRecord& node : image.nodes) {
    if (node.verdict == NodeVerdict::kHealthy) continue;
    findings[node.id] = {.verdict = node.verdict,
                         .evidence = fmt::format("was demoted as {}", verdict_name(node.verdict)),
                         .is_in_effect = true};
  }
  return findings;
}

Problems problems_of(const Findings& findings) {
  Problems all;
  const auto add = [&all](const ProblemKind& kind, std::string text, std::vector<NodeId> nodes) {
    Problem& found = all.emplace_back(kind, std::move(text));
    found.subject = fmt::to_string(nodes.front());
    if (nodes.size() > 1) found.subject += fmt::format(":{}", nodes.back());
    found.nodes = std::move(nodes);
  };
  for (const auto& [node, finding] : findings) {
    if (finding.is_sick()) {
      add(kind_of_verdict(finding.verdict), fmt::format("node {} {}", node, finding.evidence),
          {node});
      continue;
    }
    if (!finding.connect_error.empty()) {
      add(problems::kConnectionsFailing,
          fmt::format("node {} accepts no new connection: {}", node, finding.connect_error),
          {node});
    }
    for (const NodeId observer : finding.unreachable_from) {
      if (const auto other = findings.find(observer);
          other != findings.end() && other->second.is_sick())
        continue;
      const bool is_raft = std::ranges::count(finding.lacks_raft_from, observer) > 0;
      add(problems::kLinkFailing,
          fmt::format("node {} cannot reach node {}{}", observer, node,
                      is_raft ? " on its Raft port" : ""),
          {observer, node});
    }
  }
  return all;
}

}  // namespace andyx::server
