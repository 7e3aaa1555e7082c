// Checks every ListOffsets and Fetch response against what was known to be committed when its
// request was sent. The knowledge is shared by all clients of a run, and has one entry for each
// partition.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <string>
#include <utility>

#include "kafka_client_generated.h"

namespace andyx::simulation::kafka {

namespace wire = server::kafka::wire;
namespace api = wire::client;
using Code = wire::ErrorCode;

using TopicPartition = std::pair<std::string, std::int32_t>;

struct KnownOffsets {
  std::int64_t deleted_below = 0;  // a client has requested this, so it may have taken effect
  std::int64_t committed = 0;      // acknowledged with acks=all, or reported by a broker

  void note_committed(std::int64_t end);
};

// Only an accepted loss, a deletion of the topic or a restore may lower an offset here.
std::map<TopicPartition, KnownOffsets>& known_offsets();

// Belongs to one connection, which passes it all requests and responses in order.
class OffsetChecker {
 public:
  explicit OffsetChecker(std::string host) : host_(std::move(host)) {}

  void sent(const api::ListOffsetsRequest& request);
  void sent(const api::FetchRequest& request);
  static void sent(const api::DeleteRecordsRequest& request);
  static void sent(const auto& /*other*/) {}

  // Fail the run if the response is stale.
  void received(const api::ListOffsetsResponse& response);
  void received(const api::FetchResponse& response);
  static void received(const auto& /*other*/) {}

 private:
  using Offsets = std::map<TopicPartition, std::int64_t>;
  struct InFlight {
    Offsets committed{}, fetched_from{};
  };

  InFlight take_oldest();
  Offsets& offsets_of_session(std::int32_t id) const;

  const std::string host_;  // of the broker
  std::deque<InFlight> in_flight_;
};

}  // namespace andyx::simulation::kafka
