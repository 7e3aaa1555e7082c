#include "server/broker/calls/follow.h"

#include <algorithm>
#include <memory>

#include "server/broker/calls/broker_calls.h"
#include "server/broker/loop/across_loops.h"
#include "server/broker/loop/core_loop.h"

namespace andyx::server {
namespace {

constexpr std::uint32_t kConfirmMs = 1'000;
constexpr std::uint32_t kKnownWithinMs = 500;

void await_other_nodes(CoreLoop& here, Position version, std::uint32_t within_ms,
                       EachDone<void> done) {
  std::vector<NodeId> others;
  for (const NodeRecord& node : here.image().nodes) {
    if (node.id != here.node_id()) others.push_back(node.id);
  }
  auto call = kAwaitCall;
  call.rules = {.timeout_ms = within_ms, .skips_offline = true};
  ask_each(here, call, others, {version}, std::move(done));
}

}  // namespace

void confirm_metadata(CoreLoop& here, Position version, EachDone<void> done) {
  await_other_nodes(here, version, kConfirmMs, std::move(done));
}

void when_all_know(CoreLoop& here, net::Task done) {
  after_all_loops(here.node(), here, [&here, done = std::move(done)]() mutable {
    await_other_nodes(here, here.image().position, kKnownWithinMs,
                      [done = std::move(done)](const Responses<void>&) mutable { done(); });
  });
}

StatusDone when_all_know(CoreLoop& here, StatusDone done) {
  return [&here, done = std::move(done)](Status changed) mutable {
    if (!changed) return done(std::move(changed));
    when_all_know(here, [done = std::move(done)]() mutable { done({}); });
  };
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
