#include "server/broker/calls/over_mains.h"

#include <utility>

#include "frame_generated.h"
#include "server/broker/calls/ask_mains.h"
#include "server/broker/calls/broker_calls.h"
#include "server/broker/loop/across_loops.h"

namespace andyx::server {

void call_node(CoreLoop& here, NodeId to, const NodeLinks::Fill& fill, std::uint32_t timeout_ms,
               NodeLinks::Done done) {
  if (NodeLinks* links = here.links()) return links->call(to, fill, timeout_ms, std::move(done));
  done(fail(ErrorCode::kUnreachable, "cannot reach node " + std::to_string(to) +
                                         ": this node has no connections to other nodes"));
}

frame::OutFrame renumbered(const NodeFrame& answer, std::uint64_t correlation_id) {
  frame::OutFrame out;
  out.head = SharedBytes::copy_of(answer.bytes.span());
  auto* root = flatbuffers::GetMutableSizePrefixedRoot<flatbuffers::Table>(out.head.mutable_data());
  // Its link has numbered it from 1 on, so the field is there.
  root->SetField<std::uint64_t>(protocol::Frame::VT_CORRELATION_ID, correlation_id, 0);
  return out;
}

void after_image(CoreLoop& here, Position version, StatusDone done) {
  const std::size_t loops = here.node().loops.size();
  auto reached = std::make_shared<std::atomic<std::size_t>>(0);
  auto all = std::make_shared<OnLastRelease>(
      here, [reached, loops, version, done = std::move(done)]() mutable {
        if (reached->load() == loops) return done({});
        done(fail(ErrorCode::kTimedOut,
                  "this node has not yet received version " + std::to_string(version) +
                      " of the metadata",
                  "Try again. If the error persists, check this node's connection to the "
                  "controller."));
      });
  for (auto& loop : here.node().loops) {
    auto wait = [owner = loop.get(), version, reached, all] {
      owner->when_image(version, owner->net_loop().now_ms() + limits::kNodeAwaitMs,
                        [reached, all](bool yes) { *reached += yes ? 1 : 0; });
    };
    if (loop.get() == &here)
      wait();
    else
      loop->net_loop().post(std::move(wait));
  }
}

void await_mains(CoreLoop& here, TopicId topic, std::uint32_t within_ms, StatusDone done) {
  ask_mains(here, kAwaitCall, {.topic = topic, .once = false, .within_ms = within_ms},
            AwaitRequest{}, std::move(done));
}

}  // namespace andyx::server
