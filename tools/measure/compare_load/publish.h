// Publishing to a peer with a window of unacknowledged messages, and what came of it.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>

#include "tools/bench/histogram.h"
#include "tools/measure/compare_load/peer.h"

namespace andyx::compare {

struct PublishOptions {
  std::uint64_t messages = 0;
  double seconds = 0;  // nothing more is sent after them; 0: until `messages` are
  std::size_t message_bytes = 100;
  std::uint64_t window = 10'000;  // sent and not acknowledged; 1: one at a time
  std::uint32_t connections = 1;  // each with a thread, and a part of messages, window and rate
  double rate = 0;                // messages/s; 0: as fast as the window allows
};

struct Published {
  std::uint64_t messages = 0;  // acknowledged
  double elapsed_s = 0;        // first send to last acknowledgement
  // Send to acknowledgement; with a rate, from when the message was due.
  bench::Histogram latency;
};

using OpenPeer = std::function<Result<std::unique_ptr<Peer>>()>;

// To a stream that is there. The first error ends one connection, and is what comes of it all.
Result<Published> publish(const OpenPeer& open, const PublishOptions& options);

}  // namespace andyx::compare
