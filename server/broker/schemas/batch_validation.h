// Validates the batches that clients send to topics with `schema-validation`. It keeps the order of
// each connection's batches for a topic.
//
// Thread: the loop of the connections. Owned by LoopSchemas.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include "server/broker/log/append_request.h"
#include "server/broker/schemas/tenant_lanes.h"
#include "server/core/metadata/image.h"
#include "server/runtime/done.h"

namespace andyx::server {

struct Node;

// Counts messages that a frontend has rejected without a batch. Any thread.
void count_schema_rejections(const Node& node, const std::string& topic, std::size_t messages);

class BatchValidation {
 public:
  // Receives the request again, or its rejection.
  using Validated = std::move_only_function<void(std::expected<AppendRequest, AppendRefusal>)>;

  BatchValidation(CoreLoop& loop, ReadPool& workers) : loop_(loop), queue_(loop, workers) {}

  // Returns true if a cheap check proves that the batch can be appended now. Otherwise, call add().
  bool passes_immediately(std::uint64_t session, const Topic& topic, const AppendRequest& request);
  void add(std::uint64_t session, std::shared_ptr<const Topic> topic, AppendRequest request,
           Validated done);

 private:
  using Stream = std::pair<std::uint64_t, TopicId>;
  struct Pending {
    std::shared_ptr<const Topic> topic;
    AppendRequest request;
    Validated done;
    std::uint32_t next_record = 0;
    Status status{};                    // of that record
    std::optional<Status> caught_up{};  // the outcome of a catch-up that began after its arrival
  };

  void run(Stream stream);
  void advance(Stream stream);
  void catch_up(Stream stream);
  void log_rejection(const Topic& topic, const Error& error);

  CoreLoop& loop_;
  TenantLanes queue_;
  std::uint64_t next_log_ms_ = 0;
  // The write window bounds the batches. Each stream has one job or one catch-up in flight.
  std::map<Stream, std::deque<Pending>> streams_;
};

}  // namespace andyx::server
