package andyx

// blockedCodes has the stable code for each value of Blocked, as in protocol/base/blocked_reason.h.
var blockedCodes = map[string]string{
	"":                   "delivering",
	"nothing to deliver": "caught_up",
	"waiting for the answer to the message in flight":                     "awaiting_ack",
	"waiting for the delay of an unacknowledged message":                  "retry_delay",
	"waiting for the consumers that have the keys of what is left":        "keys_in_use",
	"the consumer has given no credit":                                    "no_credit",
	"the partition changes its consumer":                                  "reassigning",
	"waiting for the workers to claim their jobs":                         "awaiting_workers",
	"waiting for an open transaction":                                     "open_transaction",
	"the rate limit is reached":                                           "rate_limited",
	"the rate limit is reduced, because a node is unreachable":            "rate_reduced",
	"the subscription is paused":                                          "paused",
	"no consumer is attached":                                             "no_consumer",
	"waiting for the dead-letter topic":                                   "awaiting_dead_letter_topic",
	"waiting for outputs to be written":                                   "awaiting_outputs",
	"a message over which consumers have ended is delivered alone":        "isolating_message",
	"the connection of the consumer is congested, or over a quota":        "throttled",
	"look-ahead for key order is full":                                    "key_order_full",
	"too many unanswered messages: the set of answers above them is full": "too_many_ack_ranges",
	"too many due jobs are unfinished":                                    "too_many_due_jobs",
	"waiting for damaged messages to be fetched from another copy":        "repairing",
	"waiting for the clock to be confirmed":                               "awaiting_clock",
	"waiting for the object store":                                        "awaiting_object_store",
	"waiting for enough in-sync replicas":                                 "awaiting_replicas",
	"it is not open at its main":                                          "not_open",
}

// blockedCode returns the code for a value of Blocked. An unlisted text reports why the partition's main
// could not be queried.
func blockedCode(blocked string) string { return orDefault(blockedCodes[blocked], "unavailable") }
