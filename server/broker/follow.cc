#include "server/broker/follow.h"

#include <algorithm>
#include <memory>
#include <string>

#include "frame_generated.h"
#include "server/broker/core_loop.h"
#include "server/broker/over_mains.h"
#include "server/broker/routing.h"

namespace andyx::server {
namespace {

constexpr std::uint32_t kConfirmMs = 1'000;
constexpr std::uint32_t kKnownWithinMs = 500;

Status check_versions(const Silent& silent) {
  for (const auto& [node, error] : silent) {
    if (error.code != ErrorCode::kUnsupportedVersion) continue;
    return fail(ErrorCode::kUnsupportedVersion,
                "node " + std::to_string(node) +
                    " runs an older version that does not support this operation",
                "Upgrade all nodes of the cluster, then try again.");
  }
  return {};
}

void ask_nodes(CoreLoop& here, Position version, std::uint32_t within_ms,
               std::move_only_function<void(Silent)> done) {
  auto silent = std::make_shared<Silent>();
  auto all = std::make_shared<OnLastRelease>(
      here, [silent, done = std::move(done)]() mutable { done(std::move(*silent)); });
  for (const NodeRecord& node : here.image().nodes) {
    if (node.id == here.node().config.node_id) continue;
    if (!node.alive || here.links() == nullptr) {
      silent->emplace_back(node.id, Error{ErrorCode::kUnreachable, "the node is offline"});
      continue;
    }
    const auto fill = [version](flatbuffers::FlatBufferBuilder& builder) {
      return node_body(protocol::Body::NodeAwait, protocol::CreateNodeAwait(builder, version));
    };
    here.links()->call_able(node.id, kKnowsIdentities, fill, within_ms,
                            [silent, all, id = node.id](const Result<NodeFrame>& answer) {
                              if (!answer) silent->emplace_back(id, answer.error());
                            });
  }
}

}  // namespace

void ask_nodes(CoreLoop& here, Position version, std::move_only_function<void(Silent)> done) {
  ask_nodes(here, version, kConfirmMs, std::move(done));
}

void when_all_know(CoreLoop& here, net::Task done) {
  after_all_loops(here.node(), here, [&here, done = std::move(done)]() mutable {
    ask_nodes(here, here.image().position, kKnownWithinMs,
              [done = std::move(done)](const Silent&) mutable { done(); });
  });
}

StatusDone when_all_know(CoreLoop& here, StatusDone done) {
  return [&here, done = std::move(done)](Status changed) mutable {
    if (!changed) return done(std::move(changed));
    when_all_know(here, [done = std::move(done)]() mutable { done({}); });
  };
}

void propose_to_current(CoreLoop& here, Wish wish, StatusDone done) {
  ask_nodes(here, 0,
            [&here, wish = std::move(wish), done = std::move(done)](const Silent& silent) mutable {
              if (auto good = check_versions(silent); !good) return done(good);
              here.node().controller->propose(std::move(wish), when_known(here, std::move(done)));
            });
}

void propose(CoreLoop& here, Wish wish, StatusDone done) {
  here.node().controller->propose(std::move(wish), when_all_know(here, std::move(done)));
}

namespace {

struct ProposedBatch {
  std::vector<Proposed> changes;
  std::vector<Status> outcomes;
};

void propose_from(CoreLoop& here, const std::shared_ptr<ProposedBatch>& batch, std::size_t first) {
  constexpr std::size_t kProposedAtOnce = 256;
  const std::size_t end = std::min(first + kProposedAtOnce, batch->changes.size());
  if (first == end) {
    return when_all_know(here, net::Task([batch] {
                           for (std::size_t i = 0; i < batch->changes.size(); ++i)
                             batch->changes[i].done(std::move(batch->outcomes[i]));
                         }));
  }
  const auto pending = std::make_shared<OnLastRelease>(here, [&here, batch, end] {
    here.net_loop().post([&here, batch, end] { propose_from(here, batch, end); });
  });
  for (std::size_t i = first; i < end; ++i) {
    here.node().controller->propose(std::move(batch->changes[i].wish),
                                    StatusDone([batch, pending, i](Status outcome) {
                                      batch->outcomes[i] = std::move(outcome);
                                    }));
  }
}

}  // namespace

void propose_all(CoreLoop& here, std::vector<Proposed> changes) {
  if (changes.empty()) return;
  std::vector<Status> outcomes(changes.size(),
                               fail(ErrorCode::kTimedOut, "the controller did not respond"));
  propose_from(
      here, std::make_shared<ProposedBatch>(ProposedBatch{std::move(changes), std::move(outcomes)}),
      0);
}

}  // namespace andyx::server
