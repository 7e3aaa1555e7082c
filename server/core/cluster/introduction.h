// What nodes tell each other about themselves in NodeProbe and NodeProbeReply. These structs are
// encoded by struct_table.h, so members are added only at the end, and never to Endpoint. Values;
// usable from any thread.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "protocol/base/shared_bytes.h"
#include "server/core/metadata/image.h"

namespace andyx::server {

// Where one incarnation of a node can be reached.
struct Endpoint {
  NodeId node = 0;  // 0: none
  std::uint64_t incarnation = 0;
  std::string host;
  std::uint16_t port = 0;
  std::uint16_t peer_port = 0;
  std::uint32_t peer_life = 0;

  bool operator==(const Endpoint&) const = default;
};

Endpoint endpoint_of(const NodeRecord& record);
std::string address_of(const Endpoint& endpoint);  // HOST:PORT
bool same_address(const Endpoint& a, const Endpoint& b);

// How a node's copy of the metadata compares with the database that stores the metadata.
struct StoreReport {
  Position version = 0;          // the newest one that the node has seen
  std::uint64_t chain_hash = 0;  // at that version; 0: unknown
  ControllerEpoch epoch = 0;
  bool sees_store = false;  // the next two describe the database as the node has last read it
  std::string store_token{};
  Position store_version = 0;
  bool wants_repair = false;
  bool can_repair = false;  // its copy reaches `version`, and continues the history in the database

  bool operator==(const StoreReport&) const = default;
};

struct NodeCard {
  Endpoint endpoint;
  std::uint8_t roles = kAllRoles;
  Uuid cluster_id;  // zero: it belongs to no cluster
  // The newest metadata that it has.
  std::uint64_t group = 0;
  Position position = 0;
  std::vector<Relocation> relocations;
  std::uint64_t registered = 0;  // its own incarnation in that metadata
  Uuid last_command;             // the newest command in that metadata
  Position last_command_position = 0;
  bool admitted = false;  // it has passed the checks of its start, so others may connect to it
  bool has_controller = false;
  std::string join;  // its join list, sorted
  Uuid fork_of;      // the cluster that its data directory was copied from, until it has a new one
  StoreReport store{};
  bool lacks_wal = false;  // it cannot open its data directory without giving up some of that
};

struct Probe {
  bool listed = false;   // the receiver's address is in the caller's join list
  bool promise = false;  // asks the receiver to promise to join the cluster that the caller founds
  // The member of the caller's cluster that the caller expects here, if any.
  NodeId expected_node = 0;
  std::string expected_address;
  NodeCard caller;
};

struct ProbeAnswer {
  bool promised = false;
  bool same_history = true;  // as far as the receiver can tell
  // What the receiver's metadata says about the caller's node id.
  Endpoint recorded;
  Uuid recorded_disk;  // Without `recorded`, it belongs to a node that was removed.
  bool recorded_alive = false;
  std::vector<Endpoint> others;  // other members whose addresses the receiver vouches for
  NodeCard card;
  // The caller lacks a part of its WAL, but each of its partitions has another in-sync replica.
  bool is_replaceable = false;
  std::vector<NodeId> awaited{}, given_up{};  // see VoterWait
};

// An address to probe, and the result.
struct Sighting {
  std::string address;
  bool listed = false;
  NodeId expected_node = 0;
  std::optional<ProbeAnswer> answer{};  // empty: no response
  std::string problem{};                // why there is no answer, or an incomplete one
  std::string server_version{};         // empty: it has not responded to the hello
  bool refused = false;                 // nothing listens at the address
  std::string remedy{};                 // set if the node has rejected this one as unauthorized
};

std::vector<std::uint8_t> encode(const Probe& probe);
std::vector<std::uint8_t> encode(const ProbeAnswer& answer);
// These return nothing for malformed bytes.
std::optional<Probe> decode_probe(ByteSpan bytes);
std::optional<ProbeAnswer> decode_probe_answer(ByteSpan bytes);

}  // namespace andyx::server
