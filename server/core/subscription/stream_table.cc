#include "server/core/subscription/stream_table.h"

#include <algorithm>
#include <cassert>
#include <string>
#include <utility>

#include "protocol/base/injected_fault.h"
#include "protocol/base/limits.h"
#include "protocol/base/try.h"
#include "server/core/subscription/credit.h"

namespace andyx::server {
namespace {

Status check_credit(std::uint64_t bytes, std::uint64_t messages) {
  if (bytes > limits::kMaxCreditBytes || messages > limits::kMaxCreditMessages)
    return fail(ErrorCode::kCreditOverflow,
                "the consumer's credit (bytes: " + std::to_string(bytes) +
                    ", messages: " + std::to_string(messages) + ") exceeds the limit of " +
                    std::to_string(limits::kMaxCreditBytes) + " bytes and " +
                    std::to_string(limits::kMaxCreditMessages) + " messages");
  return {};
}

std::uint32_t unconfirmed_acks_of(const DeliveryPolicy& policy) {
  return policy.max_unconfirmed_acks == 0 ? limits::kDefaultUnconfirmedAcks
                                          : policy.max_unconfirmed_acks;
}

}  // namespace

StreamTable::Stream* StreamTable::find(StreamId id) {
  const auto found = std::ranges::lower_bound(streams_, id, {}, &Stream::id);
  return found == streams_.end() || found->id != id ? nullptr : &*found;
}

StreamTable::Stream* StreamTable::find_session(std::uint64_t session) {
  assert(session != 0);
  const auto found = std::ranges::find(streams_, session, &Stream::session);
  return found == streams_.end() ? nullptr : &*found;
}

// ---- Attaching and ending ----

// A stream with a session outlasts its coordinator, because its jobs have to stay locked.
Status StreamTable::check(const Options& options) const {
  const bool superseded = options.attach_epoch < attach_epoch_ && options.session == 0 &&
                          !injected(InjectedFault::kStaleAttachAccepted);
  if (superseded || (options.attach_epoch <= retired_epoch_ && retired_epoch_ > 0))
    return fail(ErrorCode::kStaleAttach,
                "the partition has been reassigned: the consumer's attach epoch " +
                    std::to_string(options.attach_epoch) + " is no longer valid");
  return check_credit(options.credit_bytes, options.credit_messages);
}

StreamTable::Stream& StreamTable::add(StreamId id, const Options& options,
                                      const DeliveryPolicy& policy) {
  assert(id != 0 && find(id) == nullptr);
  assert(options.attach_epoch >= attach_epoch_ || options.session != 0);
  attach_epoch_ = std::max(attach_epoch_, options.attach_epoch);
  Stream& added = *streams_.insert(
      std::ranges::lower_bound(streams_, id, {}, &Stream::id),
      Stream{.id = id,
             .attach_epoch = options.attach_epoch,
             .credit_bytes = static_cast<std::int64_t>(options.credit_bytes),
             .credit_messages = options.credit_messages,
             .ack_timeout_us = options.ack_timeout_us,
             .max_deliveries = options.max_deliveries,
             .draining = revoked_epoch_ > 0 && options.attach_epoch <= revoked_epoch_});
  added.session = options.session;
  added.is_worker = options.worker;
  added.inherits_backoff = options.inherit;
  added.inherits_timeout = options.inherit && options.ack_timeout_us == 0;
  added.inherits_limit = options.inherit && options.max_deliveries == 0;
  if (added.inherits_timeout) added.ack_timeout_us = std::uint64_t{policy.ack_timeout_ms} * 1'000;
  if (added.inherits_limit) added.max_deliveries = policy.max_deliveries;
  if (options.pipelined) {
    const std::uint32_t own = options.max_unconfirmed_acks;
    added.ack_limit = {.acks = own > 0 ? own : unconfirmed_acks_of(policy), .is_own = own > 0};
    added.pipeline.emplace(added.ack_limit.acks);
  } else if (options.adaptive) {
    added.prefetch.emplace();
    has_adaptive_ = true;
  }
  able_ += added.able() ? 1 : 0;
  return added;
}

void StreamTable::remove(StreamId id) {
  const auto found = std::ranges::lower_bound(streams_, id, {}, &Stream::id);
  assert(found != streams_.end() && found->id == id && found->held == 0);
  if (id == tester_) tester_ = 0;
  able_ -= found->able() ? 1 : 0;
  suspended_ -= found->suspended_until_us != 0 ? 1 : 0;
  streams_.erase(found);
}

std::vector<StreamId> StreamTable::clear() {
  std::vector<StreamId> ids;
  ids.reserve(streams_.size());
  for (const Stream& stream : std::exchange(streams_, {})) ids.push_back(stream.id);
  able_ = suspended_ = 0;
  tester_ = 0;
  return ids;
}

void StreamTable::follow_policy(const DeliveryPolicy& before, const DeliveryPolicy& policy) {
  const bool new_timeout = policy.ack_timeout_ms != before.ack_timeout_ms;
  for (Stream& stream : streams_) {
    if (stream.inherits_limit) stream.max_deliveries = policy.max_deliveries;
    const bool new_ack_limit = stream.pipeline && !stream.ack_limit.is_own &&
                               stream.ack_limit.acks != unconfirmed_acks_of(policy);
    const bool is_outdated = new_ack_limit || (new_timeout && stream.inherits_timeout);
    if (is_outdated) outdate(stream);
  }
}

void StreamTable::outdate(Stream& stream) {
  if (!stream.live()) return;
  change(stream, [&] { stream.draining = stream.outdated = true; });
  has_outdated_ = true;
}

std::vector<StreamId> StreamTable::find_outdated() {
  std::vector<StreamId> found;
  if (!has_outdated_) return found;
  for (const Stream& stream : streams_)
    if (stream.outdated && (stream.held == 0 || stream.is_worker) && !stream.retired &&
        stream.suspended_until_us == 0)
      found.push_back(stream.id);
  has_outdated_ = std::ranges::any_of(streams_, &Stream::outdated);
  return found;
}

void StreamTable::suspend(Stream& stream, TimeUs until_us) {
  assert(stream.session != 0 && stream.suspended_until_us == 0);
  change(stream, [&] { stream.suspended_until_us = until_us; });
  ++suspended_;
}

const StreamTable::Stream* StreamTable::first_suspended() const {
  if (suspended_ == 0) return nullptr;
  const Stream* first = nullptr;
  for (const Stream& stream : streams_) {
    if (stream.suspended_until_us == 0) continue;
    if (first == nullptr || stream.suspended_until_us < first->suspended_until_us) first = &stream;
  }
  return first;
}

void StreamTable::revoke(std::uint64_t attach_epoch) {
  revoked_epoch_ = std::max(revoked_epoch_, attach_epoch);
  for (Stream& stream : streams_)
    if (stream.attach_epoch <= attach_epoch) change(stream, [&] { stream.draining = true; });
}

bool StreamTable::is_drained(std::uint64_t attach_epoch) const {
  return std::ranges::none_of(streams_, [&](const Stream& stream) {
    return stream.attach_epoch <= attach_epoch && stream.held > 0;
  });
}

void StreamTable::retire_epoch(std::uint64_t attach_epoch) {
  retired_epoch_ = std::max(retired_epoch_, attach_epoch);
}

std::vector<StreamId> StreamTable::remove_retired() {
  std::size_t owing = 0;
  for (const Stream& stream : streams_) owing += stream.retired && stream.owes;
  std::vector<StreamId> ended;
  std::erase_if(streams_, [&](const Stream& stream) {
    if (!stream.retired || (stream.owes && owing <= limits::kMaxRetiredStreams)) return false;
    owing -= stream.owes;
    ended.push_back(stream.id);
    return true;
  });
  return ended;
}

// ---- Credit ----

Status StreamTable::add_credit(StreamId id, std::uint64_t bytes, std::uint64_t messages,
                               TimeUs now_us) {
  Stream* const found = find(id);
  if (found == nullptr)
    return fail(ErrorCode::kUnknownStream, "cannot add credit because the stream is not open");
  ANDYX_TRY(check_credit(bytes, messages));
  const std::int64_t sum = found->credit_bytes + static_cast<std::int64_t>(bytes);
  ANDYX_TRY(check_credit(static_cast<std::uint64_t>(std::max<std::int64_t>(sum, 0)),
                         found->credit_messages + messages));
  change(*found, [&] {
    found->credit_bytes = sum;
    found->credit_messages += messages;
    if (found->prefetch) found->prefetch->taken(messages, now_us);
  });
  return {};
}

void StreamTable::set_credit(Stream& stream, std::uint64_t messages) {
  change(stream, [&] {
    stream.credit_messages = std::min(messages, limits::kMaxCreditMessages);
    stream.credit_bytes = messages == 0 ? 0 : static_cast<std::int64_t>(limits::kMaxCreditBytes);
  });
}

void StreamTable::advance_prefetch(TimeUs now_us) {
  if (!has_adaptive_) return;
  for (Stream& stream : streams_)
    if (auto& prefetch = stream.prefetch) change(stream, [&] { prefetch->advance(now_us); });
}

// ---- Dividing a batch ----

std::uint64_t StreamTable::room(Stream& stream, const Offer& offer) {
  if (stream.offer != offer.id) {
    stream.offer = offer.id;
    stream.taken = stream.allowed = 0;
    if (!stream.able()) return 0;
    const auto by_bytes =
        static_cast<std::uint64_t>(stream.credit_bytes) * offer.count / offer.size_bytes;
    stream.allowed = std::min(stream.credit_messages, std::max<std::uint64_t>(by_bytes, 1));
    if (stream.prefetch) stream.allowed = std::min(stream.allowed, stream.prefetch->room());
    if (stream.pipeline)
      stream.allowed = std::min(
          stream.allowed, stream.pipeline->size() - std::min(stream.pipeline->size(), stream.held));
  }
  return stream.allowed - stream.taken;
}

// An adaptive stream that holds messages
// belongs to a busy worker, so the other streams go first.
StreamTable::Stream* StreamTable::next(const Offer& offer, StreamId avoid) {
  if (able_ == 0) return nullptr;
  Stream* last_choice = nullptr;
  std::optional<std::size_t> busy;
  for (std::size_t i = 0; i < streams_.size(); ++i) {
    turn_ = (turn_ + 1) % streams_.size();
    Stream& stream = streams_[turn_];
    if (room(stream, offer) == 0) continue;
    if (stream.id == avoid)
      last_choice = &stream;
    else if (!stream.prefetch || stream.held == 0)
      return &stream;
    else if (!busy)
      busy = turn_;
  }
  if (!busy) return last_choice;
  turn_ = *busy;
  return &streams_[turn_];
}

void StreamTable::deliver(Stream& stream, const Offer& offer, std::uint64_t messages,
                          TimeUs now_us) {
  assert(messages <= stream.credit_messages);
  const auto charge = [&] {
    return static_cast<std::int64_t>(credit_charge(offer.size_bytes, offer.count, stream.taken));
  };
  stream.held += messages;
  change(stream, [&] {
    stream.credit_bytes += charge();
    stream.taken += messages;
    stream.credit_bytes -= charge();
    stream.credit_messages -= messages;
    if (stream.prefetch) stream.prefetch->delivered(messages, now_us);
  });
}

// ---- The tester ----

StreamTable::Stream* StreamTable::choose_tester() {
  assert(tester_ == 0);
  Stream* chosen = nullptr;
  for (Stream& stream : streams_)
    if (stream.able() && (chosen == nullptr || stream.held < chosen->held)) chosen = &stream;
  if (chosen == nullptr) return nullptr;
  tester_ = chosen->id;
  change(*chosen, [&] { chosen->tests = true; });
  return chosen;
}

void StreamTable::end_test() {
  if (Stream* const ended = find(std::exchange(tester_, 0)))
    change(*ended, [&] { ended->tests = false; });
}

}  // namespace andyx::server
