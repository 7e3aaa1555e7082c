// Consuming by a subscription: a consumer attaches at the subscription's coordinator, opens a
// stream for each partition that it is given, and answers what is delivered there. What comes
// unasked goes to the session's events.
//
// Called on the session's loop. `done` on any.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "common_generated.h"
#include "server/api/admission.h"
#include "server/broker/subscription/claims.h"
#include "server/broker/subscription/stream_opened.h"
#include "server/core/subscription/coordinator_core.h"
#include "server/core/subscription/output_rules.h"
#include "server/core/subscription/subscription_core.h"
#include "server/metadata/controller.h"
#include "server/runtime/done.h"
#include "subscription_generated.h"

namespace andyx::server {

struct ConsumerRequest {
  SubscriptionSpec subscription;  // its name is taken from the token
  bool create = false;            // the subscription, where it is not there
  std::string name;               // of the consumer; empty: the address of its connection
  std::uint64_t session = 0;      // the client's: the same one takes over its former attachment
  std::int32_t priority = 0;
  bool take_over = false;
  bool queue = false;
  bool adopt_type = false, adopt_mode = false;  // accept those of an existing subscription
  std::uint32_t delete_after_idle_ms = 0;       // if the subscription is created
};

struct ConsumerAttached {
  TopicId topic = 0;
  SubscriptionId subscription = 0;
  std::uint64_t attach_epoch = 0;
  std::vector<PartitionGrant> grants;
  std::shared_ptr<const SubscriptionRecord> record;
};

// kNotMain, with the node that coordinates the subscription, where that is another one.
// Success is told on the session's loop, and not at all where the session has ended meanwhile; an
// error on any loop, perhaps after the session's end.
void attach_consumer(Admitted<Action::kSubscribe> admitted, ConsumerRequest request,
                     Done<ConsumerAttached> done);
// Idempotent.
void detach_consumer(Admitted<Action::kUnsubscribe> admitted, SubscriptionId subscription,
                     std::uint64_t attach_epoch, StatusDone done);

struct StreamRequest {
  std::uint32_t stream = 0;  // the session's number for it; one that is open under it ends
  std::uint32_t partition = 0;
  SubscriptionCore::StreamOptions options;
  std::shared_ptr<Claims> claims = std::make_shared<Claims>();
  bool takes_lock_limit = false;
  bool leaves = false;  // No stream opens, and the worker's session leaves the queue instead.
};
void open_stream(Admitted<Action::kStreamOpen> admitted, const StreamRequest& asked,
                 Done<StreamOpened> done);
// Idempotent. `in_hand`: what the application got, where that is known.
void close_stream(Admitted<Action::kStreamClose> admitted, std::uint32_t stream,
                  std::optional<std::vector<OffsetRange>> in_hand, StatusDone done);
// The consumer takes so much more. `paused` reports that it has reached its limit of unconfirmed
// acknowledgements.
void add_credit(Admitted<Action::kCredit> admitted, std::uint32_t stream, std::uint64_t bytes,
                std::uint64_t messages, bool paused = false);

struct ConsumerAnswer {
  std::uint32_t stream = 0;
  protocol::AnswerKind kind{};
  std::vector<OffsetRange> ranges;
  std::uint64_t delay_ms = 0;     // of what is given back, until it comes again
  std::string reason{};           // of dead letters and nacks; a long one is truncated
  std::vector<Output> outputs{};  // of the acknowledgement of one message; not verified yet
  // Required with outputs. It is set before `done` if they were not all written, because the
  // message had been answered or a target was deleted.
  std::shared_ptr<bool> is_dropped{};
};
// `done` when it is durable, and its outputs are committed. If these are rejected, the delivery of
// the message counts as failed.
void answer_messages(Admitted<Action::kAnswer> admitted, ConsumerAnswer answer, StatusDone done);

}  // namespace andyx::server
