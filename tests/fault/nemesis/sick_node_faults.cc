// Faults of one node that keeps sending heartbeats.
#include "tests/fault/nemesis/faults.h"

#include <doctest/doctest.h>

namespace andyx::test::fault {

std::optional<ActiveFault> Faults::begin_sickness(FaultKind kind) {
  using enum FaultKind;
  constexpr Millis kDemoteWithin{30'000};
  constexpr std::uint32_t kSlowSyncMs = 400;
  if (kind != kSlowNode && kind != kFirewall && kind != kStaleAddress) return std::nullopt;
  const std::optional<Place> place = main_place();
  if (!place) return std::nullopt;
  const NodeId node = cluster_.node_at(*place);
  const std::vector<NodeId> others = others_of(node);
  ActiveFault fault{.text = "node " + std::to_string(node),
                    .hold_ms = between(2'000, 6'000),
                    .places = {*place},
                    .end =
                        [this, kind, place, others, node] {
                          if (kind == kSlowNode) cluster_.disk(*place).repair();
                          for (const NodeId other : others) cluster_.proxy().set(other, node, {});
                        },
                    .stays_writable = true,
                    .abandoned = node};
  if (kind == kSlowNode) {
    fault.text += " has a slow disk";
    cluster_.disk(*place).delay(file_calls::kSync, kSlowSyncMs);
  } else {
    fault.text +=
        kind == kFirewall ? " is behind a firewall" : " is not reached at its new address";
    if (kind == kStaleAddress) {
      cluster_.terminate(*place);
      cluster_.change_address(*place);
    }
    for (const NodeId other : others)
      cluster_.proxy().set(other, node, {.flow = Flow::kHeld, .is_firewall = true});
    if (kind == kStaleAddress) cluster_.start(*place);
  }
  CHECK_MESSAGE(wait_until([&] { return look().demoted == std::vector{node}; }, kDemoteWithin),
                fault.text, ", but is not the only demoted node");
  return fault;
}

}  // namespace andyx::test::fault
