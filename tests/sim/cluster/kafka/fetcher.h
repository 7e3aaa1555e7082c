// Reads one partition. It belongs to its client's fiber.
#pragma once

#include "tests/sim/cluster/kafka/client.h"
#include "tests/sim/cluster/kafka/records.h"

namespace andyx::simulation::kafka {

struct Fetched {
  std::int64_t from = 0, next = 0;  // the range of offsets that the records cover
  Records records;
  std::int64_t log_start = 0, high_watermark = 0;
};

class Fetcher {
 public:
  struct Options {
    bool read_committed = false;
    bool sends_epoch = true;  // false for clients from before KIP-320
    std::int32_t max_wait_ms = 500;
    bool is_nearby = false;  // it uses a fetch session, and the replica in a random rack
  };

  Fetcher(Client& client, const std::string& topic, std::int32_t partition, Options options)
      : client_(client),
        leader_(client, Channel::Role::kLeader, topic, partition),
        options_(options) {}

  Channel& leader() { return leader_; }
  // Makes one attempt, and returns nothing after a retriable error.
  std::optional<Fetched> try_fetch(std::int64_t offset);
  // These retry until they succeed.
  Fetched fetch(std::int64_t offset);
  std::int64_t high_watermark();

 private:
  Reply<api::FetchRequest> call_nearby(api::FetchRequest request);

  Client& client_;
  Channel leader_;
  Options options_;
  net::Address rack_;
  std::optional<Connection> follower_;
  std::int32_t session_id_ = 0, session_epoch_ = 0;
  std::int64_t session_offset_ = 0;
};

}  // namespace andyx::simulation::kafka
