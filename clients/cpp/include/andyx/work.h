// The types of Client::work(), which runs a handler for each job of a queue. Values, so you can
// construct them to test a handler without a server.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <stop_token>
#include <string>
#include <utility>
#include <vector>

#include "andyx/types.h"

namespace andyx::client {

struct WorkOptions {
  std::string topic;
  std::string subscription;       // A missing one is created as a queue that starts at earliest.
  std::uint32_t concurrency = 1;  // the number of handlers that can run at a time, up to 10,000
  // Creates the queue with key order, or requires it. If it is false, an existing queue keeps its
  // setting.
  bool key_ordered = false;
  // After this long, a job is no longer extended, and its handler is cancelled. At least 1.
  std::uint32_t time_limit_ms = 3'600'000;
  // A shutdown waits this long for the running handlers before it cancels them.
  std::uint32_t shutdown_timeout_ms = 25'000;
  std::string name{};  // of the consumer, unique among those attached; empty: a random one
  // These two override the queue's DeliverySettings for this worker, unless they are 0.
  std::uint32_t ack_timeout_ms = 0;
  std::uint32_t max_deliveries = 0;
};

struct JobHeader {
  std::string name{};
  std::string value{};
  bool null_value = false;  // If it is set, `value` is empty or ignored.
};

// A message that is written exactly once, together with the job's acknowledgement. The fields are
// those of Output and OutMessage.
struct JobOutput {
  std::string topic{};
  std::optional<std::string> key{};
  std::string payload{};
  std::vector<JobHeader> headers{};
  TimeUs time_us = 0;
  TimeUs deliver_at_us = 0;
  std::optional<std::uint32_t> partition{};
  std::uint64_t ttl_ms = 0;
  std::uint64_t delay_ms = 0;
  bool null_payload = false;  // If it is set, `payload` is ignored.
};

// A copy of a Message, with the outputs that its handler adds.
struct Job {
  std::uint32_t partition = 0;
  Offset offset = 0;
  TimeUs time_us = 0;
  TimeUs append_time_us = 0;
  TimeUs deliver_at_us = 0;
  std::optional<std::string> key{};
  std::string payload{};
  std::vector<JobHeader> headers{};
  std::uint32_t delivery_count = 1;
  TimeUs first_delivered_us = 0;
  bool null_payload = false;
  std::vector<JobOutput> outputs{};  // up to 1 MiB; written only after Outcome::done()
};

// What a handler returns.
struct Outcome {
  enum class Kind : std::uint8_t { kDone, kRetry, kReject };
  Kind kind = Kind::kDone;
  std::string text{};
  std::uint32_t delay_ms = 0;

  // Acknowledges the job.
  static Outcome done() { return {}; }
  // Counts a failure. The job is redelivered after `after_ms` (at most 7 days), or after the
  // queue's back-off if that is 0. At the delivery limit, it becomes a dead letter with the text
  // `error`.
  static Outcome retry(std::string error, std::uint32_t after_ms = 0) {
    return {.kind = Kind::kRetry, .text = std::move(error), .delay_ms = after_ms};
  }
  // Makes the job a dead letter without further retries.
  static Outcome reject(std::string reason) {
    return {.kind = Kind::kReject, .text = std::move(reason)};
  }
};

// Runs on one of the worker's threads, and may block. An exception counts as Outcome::retry(). The
// token asks the handler to stop. Its callbacks can run on the client's thread, and must not block.
using JobHandler = std::function<Outcome(Job&, std::stop_token)>;

}  // namespace andyx::client
