// The reasons why a subscription delivers nothing on a partition. The field `blocked` carries the
// released text; this table gives each text a stable code and a description for people.
// Constants; usable from any thread.
#pragma once

#include <string_view>

namespace andyx {

struct BlockedReason {
  std::string_view text;         // the value of `blocked`; it never changes
  std::string_view code;         // the value of `blocked_code` in JSON
  std::string_view description;  // what the CLI and the console show
  bool healthy = false;          // true if this state is part of normal operation
};

inline constexpr BlockedReason kBlockedReasons[] = {
    {"", "delivering", "delivering", true},
    {"nothing to deliver", "caught_up", "caught up", true},
    {"waiting for the answer to the message in flight", "awaiting_ack",
     "waiting for the message in flight to be acknowledged", true},
    {"waiting for the delay of an unacknowledged message", "retry_delay",
     "waiting for a retry delay to end", true},
    {"waiting for the consumers that have the keys of what is left", "keys_in_use",
     "waiting for earlier messages with the same keys", true},
    {"the consumer has given no credit", "no_credit", "the consumer's prefetch buffer is full",
     true},
    {"the partition changes its consumer", "reassigning",
     "the partition is moving to another consumer", true},
    {"waiting for the workers to claim their jobs", "awaiting_workers",
     "waiting for the workers to reconnect and claim their running jobs", true},
    {"waiting for an open transaction", "open_transaction",
     "waiting for an open transaction (see andyx-cli transaction list)", true},
    {"the rate limit is reached", "rate_limited", "throttled by the subscription's rate limit",
     true},
    {"the rate limit is reduced, because a node is unreachable", "rate_reduced",
     "throttled to a part of the subscription's rate limit, because a node is unreachable"},
    {"the subscription is paused", "paused", "paused (see andyx-cli subscription resume)"},
    {"no consumer is attached", "no_consumer", "no consumer is connected"},
    {"waiting for the dead-letter topic", "awaiting_dead_letter_topic",
     "waiting for the dead-letter topic to accept a message"},
    {"waiting for outputs to be written", "awaiting_outputs",
     "waiting for a topic to accept the outputs of acknowledgements (see the server's log)"},
    {"a message over which consumers have ended is delivered alone", "isolating_message",
     "delivering a possible poison message separately"},
    {"the connection of the consumer is congested, or over a quota", "throttled",
     "the consumer's connection is congested or throttled by a quota"},
    {"look-ahead for key order is full", "key_order_full",
     "too many messages are waiting for earlier messages with the same keys"},
    {"too many unanswered messages: the set of answers above them is full", "too_many_ack_ranges",
     "too many gaps between acknowledged messages"},
    {"too many due jobs are unfinished", "too_many_due_jobs",
     "too many delayed jobs are due and unfinished"},
    {"waiting for damaged messages to be fetched from another copy", "repairing",
     "waiting for corrupt messages to be restored from another replica"},
    {"waiting for the clock to be confirmed", "awaiting_clock",
     "waiting for another node to confirm the time before messages expire"},
    {"waiting for the object store", "awaiting_object_store",
     "waiting for tiered messages that cannot be downloaded (see andyx-cli backup status)"},
    {"waiting for enough in-sync replicas", "awaiting_replicas",
     "waiting for enough in-sync replicas to confirm acknowledgements"},
    {"it is not open at its main", "not_open", "the partition's main has not opened it yet"},
};

// Returns the entry for a value of `blocked`. Any other text reports why the partition's main could
// not be queried; the result then refers to `text` and is valid as long as `text` is.
constexpr BlockedReason blocked_reason(std::string_view text) {
  for (const BlockedReason& reason : kBlockedReasons) {
    if (reason.text == text) return reason;
  }
  return {text, "unavailable", text};
}

}  // namespace andyx
