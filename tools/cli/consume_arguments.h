// The parsed arguments of `andyx-cli consume`. Values.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "andyx/admin.h"
#include "andyx/consumer.h"
#include "clients/text/message_text.h"
#include "tools/cli/message_format.h"

namespace andyx::cli {

struct Consume {
  std::string topic;
  std::string subscription;
  std::optional<client::SubscriptionType> type;  // not given: the subscription's own, or unique
  std::optional<client::SubscriptionMode> mode;  // not given: the subscription's own, or resilient
  std::optional<client::Start> from;             // not given: latest
  std::optional<std::uint64_t> count;
  std::optional<std::uint32_t> idle_exit_ms;
  client::AnswerKind answer = client::AnswerKind::kAcknowledge;
  std::uint32_t delay_ms = 0;  // of --answer unack, or after --exec has failed
  std::string reason;          // of --answer dead
  std::string consumer;        // empty: a random name
  std::int32_t priority = 0;
  std::optional<std::uint64_t> prefetch;  // messages; not given: as the type needs
  std::uint32_t ack_timeout_ms = 0;
  std::uint32_t max_deliveries = 0;
  std::optional<std::uint32_t> max_unconfirmed_acks;
  bool key_ordered = false;  // not given: as the subscription is
  bool take_over = false;
  bool wait_for_topic = false, no_create = false;
  std::uint32_t delete_after_idle_ms = 0;
  client::DeliverySettings delivery;      // the back-off and the filter of a new subscription
  std::optional<Print> print;             // as of Read
  std::optional<MessageFormat> format;    // as of Read
  std::optional<std::string> exec;        // a shell command to run for each message
  std::optional<std::string> produce_to;  // the topic for the output of that command
  bool skip_empty_output = false;
  bool decode = false;
  std::uint32_t concurrency = 1;  // of --exec in a queue
};

}  // namespace andyx::cli
