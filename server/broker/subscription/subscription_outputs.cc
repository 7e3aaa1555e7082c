// Acknowledgements with outputs. They wait for their validation and for room in the outbox, and the
// later answers of their stream wait with them.
#include <algorithm>
#include <utility>

#include "protocol/base/try_done.h"
#include "server/broker/memory/waiting_memory.h"
#include "server/broker/subscription/partition_outputs.h"
#include "server/broker/subscription/queued_answer.h"
#include "server/broker/subscription/subscribed_log.h"
#include "server/broker/subscription/subscription.h"
#include "subscription_generated.h"

namespace andyx::server {

bool Subscription::has_full_outbox() const {
  PartitionOutputs* const outputs = partition_.outputs_if_used();
  if (outputs == nullptr) return false;
  // A subscription that has no outputs continues, even if others have filled the outbox.
  if (outputs->core().pending_bytes(record_->id) == 0)
    return !queued_.empty() && outputs->core().is_full(record_->id);
  return outputs->core().is_full(record_->id) ||
         is_waiting_memory_low(partition_.loop().node().memory);
}

// The next message may read a key that these outputs write, and may go to another consumer.
bool Subscription::awaits_key_outputs() const {
  PartitionOutputs* const outputs = partition_.outputs_if_used();
  if (outputs == nullptr || record_->mode != protocol::SubscriptionMode::resilient) return false;
  return outputs->core().has_pending(record_->id, [this](const OutputTarget& target) {
    const auto topic = partition_.loop().image().find_topic(target.topic);
    return topic && topic->effective.key_index;
  });
}

bool Subscription::has_queued_answer(StreamId id) const {
  return std::ranges::any_of(queued_, [id](const auto& each) { return each->stream == id; });
}

void Subscription::queue_answer(StreamKey key, std::shared_ptr<QueuedAnswer> queued) {
  queued->stream = find_stream(key);
  if (queued->stream == 0) return queued->done(stream_not_open());
  queued_.push_back(std::move(queued));
}

void Subscription::apply_queued_answers() {
  // A response can lead to another call, and to further answers at the end of the queue.
  if (std::exchange(applies_queued_, true)) return pump_later();
  std::vector<StreamId> waiting;
  for (std::size_t index = 0; index < queued_.size(); ++index) {  // NOLINT(modernize-loop-convert)
    QueuedAnswer& queued = *queued_[index];
    const StreamId id = queued.stream;
    if (!streams_.contains(id)) {
      queued.done(stream_not_open());
    } else if (std::ranges::find(waiting, id) != waiting.end()) {
      continue;
    } else if (!queued.verdict || !try_answer(queued)) {
      waiting.push_back(id);
      continue;
    }
    queued.stream = 0;
  }
  std::erase_if(queued_, [](const auto& each) { return each->stream == 0; });
  applies_queued_ = false;
}

// Returns false if the answer has to wait for room in the outbox.
bool Subscription::try_answer(QueuedAnswer& queued) {
  if (queued.outputs.empty()) {
    apply_answer(queued.stream, queued.kind, queued.ranges, queued.delay_ms, std::move(queued.done),
                 queued.reason);
    return true;
  }
  const Offset offset = queued.ranges.front().first;
  const Result<bool> is_first = core().check_outputs(queued.stream, offset);
  if (!is_first) {
    queued.done(std::unexpected(is_first.error()));
    return true;
  }
  *queued.is_dropped = !*is_first;
  // The verdict must not apply to a repeated request, whose outputs were accepted earlier.
  if (*is_first) {
    if (!*queued.verdict) {
      reject_outputs(queued);
      return true;
    }
    Outbox& outbox = partition_.outputs().core();
    const bool has_room = outbox.has_room(record_->id, queued.outputs);
    if (is_waiting_memory_full(partition_.loop().node().memory) &&
        (!has_room || outbox.is_blocked(record_->id))) {
      queued.verdict = fail(ErrorCode::kOverloaded, "too many outputs are pending on this node");
      reject_outputs(queued);
      return true;
    }
    if (!has_room) return false;
    outbox.add(record_->id, offset, queued.outputs);
  }
  apply_answer(queued.stream, queued.kind, queued.ranges, 0,
               [&partition = partition_, id = record_->id, offset, is_dropped = queued.is_dropped,
                done = std::move(queued.done)](const Status& durable) mutable {
                 ANDYX_TRY_DONE(done, durable);
                 if (!partition.serving()) return done(std::unexpected(partition.not_main()));
                 partition.outputs().await({id, offset, std::move(done), is_dropped});
               },
               {});
  return true;
}

void Subscription::reject_outputs(QueuedAnswer& queued) {
  const Error& error = queued.verdict->error();
  if (!error.retriable()) {
    // The server fails the message itself, or the answers in transit would overtake a nack.
    return apply_answer(
        queued.stream, protocol::AnswerKind::unacknowledge, queued.ranges, 0,
        [error, done = std::move(queued.done)](const Status&) mutable {
          done(std::unexpected(error));
        },
        error.message);
  }
  // The consumer repeats its unconfirmed answers on a new stream, which keeps their order.
  restart_stream(queued.stream, "cannot accept outputs at present: " + error.message);
  queued.done(stream_not_open());
  note_changes();
  pump_later();
}

}  // namespace andyx::server
