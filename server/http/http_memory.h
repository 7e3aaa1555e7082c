// The memory that HTTP requests hold outside of their connections, and when they must wait for it.
// Thread-safe. It must outlive its charges.
#pragma once

#include <cstddef>

#include "server/base/memory_budget.h"
#include "server/broker/memory/memory_governor.h"

namespace andyx::server::http {

class HttpMemory {
 public:
  HttpMemory(MemoryBudget& node, MemoryGovernor& governor)
      : node_(node), send_gate_(governor.gate(Share::kSend)) {}

  // ---- Requests that have been received, and are queued or being produced

  struct RequestCharge {
    MemoryCharge of_node, of_requests;
  };
  RequestCharge charge_request(std::size_t bytes) {
    return {node_.charge(MemoryKind::kHttp, bytes), requests_.charge(MemoryKind::kHttp, bytes)};
  }
  // Returns whether large bodies must wait before they are received.
  bool limits_bodies() const { return requests_.used_bytes() >= node_.capacity_bytes() / 4; }
  // Returns whether requests that a quota may hold up must leave the rest to others, if they have
  // `own_bytes` already.
  bool limits_throttled_bodies(std::size_t own_bytes) const {
    return requests_.used_bytes() >= node_.capacity_bytes() / 8 + own_bytes;
  }

  // ---- Messages for clients

  MemoryCharge charge(MemoryKind kind, std::size_t bytes = 0) { return node_.charge(kind, bytes); }
  // Returns whether no more messages may be turned into responses.
  bool limits_responses() const { return send_gate_.used_bytes() >= send_gate_.limit_bytes(); }
  // Returns whether a consumer that holds `own_bytes` must not decompress another batch.
  bool limits_decompression(std::size_t own_bytes) const {
    return node_.used_bytes(MemoryKind::kDecompressed) >= node_.capacity_bytes() / 8 + own_bytes;
  }
  bool limits_new_consumers() const { return node_.under_pressure(); }

 private:
  MemoryBudget& node_;
  const MemoryGate& send_gate_;
  MemoryBudget requests_;  // the part of MemoryKind::kHttp that is not for consumers
};

}  // namespace andyx::server::http
