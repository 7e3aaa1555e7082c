// The bits of HelloReply::abilities. A new call between nodes needs no bit, because it requires a
// feature level instead. Constants; usable from any thread.
#pragma once

#include <cstdint>

namespace andyx {

inline constexpr std::uint64_t kTakesSecret = 1U << 2U;  // proofs of the cluster's secret
// NodeProbe. A node of 0.7.0 probes a node that is starting only if it sends this bit.
inline constexpr std::uint64_t kAnswersProbes = 1U << 5U;

// Bits 0 to 16, which the clients and nodes of 0.7.0 test before they use a feature. kTakesSecret
// is excluded, because it depends on the configuration.
inline constexpr std::uint64_t kCurrentAbilities = ((1U << 17U) - 1) & ~kTakesSecret;

}  // namespace andyx
