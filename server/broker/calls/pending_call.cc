#include "server/broker/calls/pending_call.h"

#include <fmt/format.h>

#include <cassert>
#include <utility>

#include "protocol/base/try.h"
#include "server/broker/calls/broker_calls.h"
#include "server/broker/loop/mains.h"
#include "server/broker/loop/node.h"
#include "server/cluster/node_links.h"
#include "server/core/metadata/apply_commands.h"

namespace andyx::server {

std::unexpected<Error> malformed_response() {
  return fail(ErrorCode::kInternal, "its response is malformed or has an unexpected type");
}

bool has_unknown_outcome(const Error& error) { return error.cause == ErrorCause::kUnknownOutcome; }

PendingCall::LocalOutcome::LocalOutcome(std::shared_ptr<PendingCall> call)
    : call_(std::move(call)) {}

PendingCall::LocalOutcome::LocalOutcome(LocalOutcome&& other) noexcept = default;

// This yields, because the code that drops a request is not prepared for the caller's callback.
PendingCall::LocalOutcome::~LocalOutcome() {
  if (call_)
    deliver(fail(ErrorCode::kTimedOut, "the request ended before its outcome was known"), true);
}

void PendingCall::LocalOutcome::send(Status status) {
  assert(call_ != nullptr);
  deliver(std::move(status), call_->rules_.yields);
}

void PendingCall::LocalOutcome::deliver(Status status, bool yields) {
  std::shared_ptr<PendingCall> call = std::exchange(call_, nullptr);
  net::Loop& loop = call->here_.net_loop();
  if (!yields && loop.on_loop_thread()) return call->end_attempt(std::move(status));
  loop.post([pending = std::move(call), outcome = std::move(status)]() mutable {
    pending->end_attempt(std::move(outcome));
  });
}

PendingCall::PendingCall(CoreLoop& here, const CallRules& rules)
    : here_(here), rules_(rules), retry_until_ms_(here.net_loop().now_ms() + rules.retry_ms) {}

void PendingCall::start(std::unique_ptr<PendingCall> call, const CallTarget& target) {
  const std::shared_ptr<PendingCall> shared = std::move(call);
  shared->target_ = target;
  shared->attempt();
}

Result<NodeId> PendingCall::find_node() const {
  using Kind = CallTarget::Kind;
  if (target_.kind == Kind::kNode) {
    if (target_.node == 0) return fail(ErrorCode::kNotMain, "the partition currently has no main");
    return target_.node;
  }
  if (target_.kind == Kind::kController) {
    if (const NodeId leader = here_.node().controller->leader(); leader != 0) return leader;
    return fail(ErrorCode::kNoController, "the request needs a controller, but none is known");
  }
  const Image& image = here_.image();
  const PartitionRecord* record = image.find_partition(
      target_.kind == Kind::kMain ? target_.topic : image.group_topic_id, target_.partition);
  return record == nullptr || record->main == 0 ? here_.node_id() : record->main;
}

Status PendingCall::check_node(NodeId node) const {
  if (!rules_.skips_offline) return {};
  if (const auto record = here_.image().find_node(node); record && record->alive) return {};
  return fail(ErrorCode::kUnreachable, "it is offline", "Start the node, then try again.");
}

void PendingCall::attempt() {
  const Result<NodeId> node = find_node();
  if (!node) return end_attempt(std::unexpected(node.error()));
  if (*node == here_.node_id()) return serve(here_, LocalOutcome(shared_from_this()));
  if (const Status usable = check_node(*node); !usable)
    return end_remote_attempt(*node, usable.error(), false);
  send(*node, rules_.awaits_metadata ? Step::kAwaitMetadata : Step::kRequest);
}

// The link bounds the number and the size of the calls in flight.
void PendingCall::send(NodeId node, Step step) {
  NodeLinks* const links = here_.links();
  if (links == nullptr) {
    return end_remote_attempt(
        node, {ErrorCode::kUnreachable, "this node has no connections to other nodes"}, false);
  }
  const std::uint32_t timeout_ms =
      step == Step::kRequest ? rules_.timeout_ms : limits::kNodeGatherMs;
  expires_ms_ = here_.net_loop().now_ms() + timeout_ms;
  const auto fill = [this, step](flatbuffers::FlatBufferBuilder& builder) {
    if (step == Step::kRequest) return write(builder);
    return kAwaitCall.write(builder, {here_.image().position});
  };
  links->call(node, fill, timeout_ms,
              [self = shared_from_this(), node, step](const link::Reply& reply) {
                // Links also end their calls when they are destroyed, possibly on another
                // thread.
                if (!self->here_.net_loop().on_loop_thread()) return;
                if (reply) return self->receive(node, step, reply->frame);
                self->receive(node, step, std::unexpected<Error>(reply.error()));
              });
}

void PendingCall::receive(NodeId node, Step step, const Result<const protocol::Frame*>& response) {
  if (!response) {
    const ErrorCode code = response.error().code;
    // The other node rejects this incarnation. The client can succeed through another node, or
    // after this one has started again.
    if (code == ErrorCode::kNodeConflict)
      return end_remote_attempt(node, {ErrorCode::kUnreachable, response.error().message}, false);
    // An earlier kTimedOut is the node's response, so that attempt has ended.
    const bool is_lost = code == ErrorCode::kConnectionLost ||
                         (code == ErrorCode::kTimedOut && here_.net_loop().now_ms() >= expires_ms_);
    return end_remote_attempt(node, response.error(), is_lost && step == Step::kRequest);
  }
  if (step == Step::kAwaitMetadata) return send(node, Step::kRequest);
  const protocol::Frame& frame = **response;
  const bool is_expected = rules_.response == protocol::Body::NONE ||
                           (rules_.response == frame.body_type() && frame.body() != nullptr);
  const Status status = is_expected ? read(frame) : malformed_response();
  if (!status) return end_remote_attempt(node, status.error(), false);
  end_attempt({});
}

void PendingCall::end_remote_attempt(NodeId node, Error error, bool may_have_run) {
  if (rules_.names_node) error.message = fmt::format("node {}: {}", node, error.message);
  if (may_have_run && !rules_.is_repeatable) {
    error.cause = ErrorCause::kUnknownOutcome;
    error.message.insert(0, "the change may or may not take effect: ");
    error.specific_remedy =
        "Check that the node is running, and whether the change has taken effect, before you repeat it.";
  }
  end_attempt(std::unexpected(std::move(error)));
}

void PendingCall::end_attempt(Status status) {
  assert(!is_finished_);
  if (!status && rules_.retry_ms > 0 && here_.net_loop().now_ms() < retry_until_ms_ &&
      ask_again(status.error().code) && !has_unknown_outcome(status.error()))
    return here_.run_later(limits::kMainsRetryMs, [self = shared_from_this()] { self->attempt(); });
  is_finished_ = true;
  finish(std::move(status));
}

}  // namespace andyx::server
