// A client for Andy X that is as light as redis-benchmark: one thread serves many connections, and
// each connection has one message in flight. Like XADD, it is not idempotent and does not retry.
#pragma once

#include <cstdint>

#include "protocol/base/ids.h"
#include "tools/measure/compare_load/publish.h"

namespace andyx::compare {

// Publishes to partition 0 of an existing topic, whose main listens on `port`, with acks quorum.
// Ignores the window and the rate of `options`. The first error ends the run.
Result<Published> call_andyx(std::uint16_t port, TopicId topic, const PublishOptions& options);

}  // namespace andyx::compare
