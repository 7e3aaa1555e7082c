#include "server/core/subscription/key_order.h"

#include <algorithm>
#include <cassert>
#include <iterator>

namespace andyx::server {

namespace {

constexpr std::size_t kMostCareful = 10'000;  // keys; then all are as usual again

// SplitMix64's finalizer.
std::uint64_t mix(std::uint64_t x) {
  x = (x ^ (x >> 30)) * 0xBF58476D1CE4E5B9ull;
  x = (x ^ (x >> 27)) * 0x94D049BB133111EBull;
  return x ^ (x >> 31);
}

std::uint64_t weight_of(StreamId stream, std::uint32_t key) { return mix(mix(stream) + key); }

}  // namespace

void KeyOrder::set_streams(std::vector<StreamId> streams) {
  std::vector<StreamId> added, removed;
  std::set_difference(streams.begin(), streams.end(), streams_.begin(), streams_.end(),
                      std::back_inserter(added));
  std::set_difference(streams_.begin(), streams_.end(), streams.begin(), streams.end(),
                      std::back_inserter(removed));
  if (added.empty() && removed.empty()) return;
  const bool first_ones = streams_.empty();
  streams_ = std::move(streams);
  std::uint32_t last = 0;
  for (auto at = pending_.begin(); at != pending_.end();
       at = pending_.upper_bound({last, kNoOffset})) {
    last = at->first;
    const Key& key = *keys_.find(last);
    if (first_ones || moves(last, key, added, removed)) refresh(last);
  }
}

// Its head has another target now. Looks at the streams that changed only: there may be many.
bool KeyOrder::moves(std::uint32_t hash, const Key& key, std::span<const StreamId> added,
                     std::span<const StreamId> removed) const {
  if (key.head == kNoOffset || key.held > 0) return false;
  if (std::binary_search(removed.begin(), removed.end(), key.head_target)) return true;
  const std::uint64_t weight = weight_of(key.head_target, hash);
  return std::any_of(added.begin(), added.end(), [&](StreamId stream) {
    return weight_of(stream, hash) >= weight;  // equal: refresh() decides
  });
}

bool KeyOrder::blocked(std::uint32_t key) const {
  const Key* found = keys_.find(key);
  return found != nullptr && found->pending + found->due > 0;
}

// Thaler, Ravishankar: Using name-based mappings to increase hit rates (1998).
std::optional<StreamId> KeyOrder::rendezvous(std::uint32_t key) const {
  std::optional<StreamId> best;
  std::uint64_t best_weight = 0;
  for (const StreamId stream : streams_) {
    const std::uint64_t weight = weight_of(stream, key);
    if (best && weight <= best_weight) continue;
    best = stream;
    best_weight = weight;
  }
  return best;
}

std::optional<StreamId> KeyOrder::target(std::uint32_t hash, const Key& key) const {
  if (key.pins > 0) return std::nullopt;
  if (key.held == 0) return mode_ == Mode::kSticky ? rendezvous(hash) : std::optional(kAnybody);
  if (key.is_exclusive) return std::nullopt;
  if (careful_.size() > 0) {
    const std::uint32_t* most = careful_.find(hash);
    if (most != nullptr && key.held >= *most) return std::nullopt;
  }
  return key.holder;
}

std::optional<StreamId> KeyOrder::target(std::uint32_t key) const {
  const Key* found = keys_.find(key);
  return found != nullptr ? target(key, *found) : target(key, {});
}

// Returns nothing if the key has no pending message, or if a deferred one has to go first.
std::optional<Offset> KeyOrder::first_pending(std::uint32_t hash, const Key& key) const {
  if (key.started != kNoOffset) return key.started;
  Offset first = key.pending > 0 ? key.oldest->second : kNoOffset;
  if (key.due > 0) first = std::min(first, std::get<2>(*due_.lower_bound({hash, 0, 0})));
  if (first == kNoOffset || deferred_.precedes(hash, first)) return std::nullopt;
  return first;
}

bool KeyOrder::is_head(Offset offset, std::uint32_t key) const {
  const Key* found = keys_.find(key);
  return found != nullptr && first_pending(key, *found) == offset;
}

void KeyOrder::hold(Offset offset, std::uint32_t key, Holder holder) {
  parked_.cut(offset, offset);
  taken_back_.cut(offset, offset);
  if (key == 0) {
    heads_.erase({kAnybody, offset});
    return;
  }
  Message& message = messages_.at(offset);
  Key& state = keys_.at(key);
  assert(state.held == 0 || state.holder == holder.stream);
  const bool was_pending = message.pending;
  if (was_pending) unpend(offset, message, state);
  message = {
      .key = key, .before = state.last_held, .delivery = ++deliveries_, .due_us = message.due_us};
  if (state.last_held != kNoOffset) messages_.find(state.last_held)->behind = offset;
  state.last_held = offset;
  state.holder = holder.stream;
  state.is_exclusive = mode_ == Mode::kExclusive || holder.is_worker;
  ++state.held;
  if (was_pending || state.pending + state.due > 0) refresh(key);
}

void KeyOrder::park(Offset offset, std::uint32_t key, bool has_started) {
  parked_.insert(offset, offset);
  set_pending(offset, key, {.has_started = has_started});
}

void KeyOrder::learn(Offset offset, std::uint32_t key, Waiting waiting) {
  heads_.erase({kAnybody, offset});
  set_pending(offset, key, waiting);
}

StreamId KeyOrder::holder(std::uint32_t key) const {
  const Key* const found = keys_.find(key);
  return found != nullptr && found->held > 0 ? found->holder : 0;
}

Offset KeyOrder::held_before(Offset offset) const {
  const Message* const message = messages_.find(offset);
  return message == nullptr ? kNoOffset : message->before;
}

void KeyOrder::pin(std::uint32_t key) {
  assert(mode_ != Mode::kSticky && key != 0);
  ++keys_.at(key).pins;
  refresh(key);
}

void KeyOrder::unpin(std::uint32_t key) {
  Key& state = keys_.at(key);
  assert(state.pins > 0);
  --state.pins;
  refresh(key);
}

void KeyOrder::add_unread(Offset first, Offset last) {
  if (mode_ != Mode::kSticky) unread_.insert(first, last);
}

void KeyOrder::read(Offset offset, std::uint32_t key, Waiting waiting) {
  unread_.cut(offset, offset);
  if (key != 0) learn(offset, key, waiting);
}

void KeyOrder::set_pending(Offset offset, std::uint32_t key, Waiting waiting) {
  Message& message = messages_.at(offset);
  message = {.key = key,
             .pending = true,
             .ready = waiting.ready,
             .delivery = message.delivery,
             .due_us = waiting.due_us};
  Key& state = keys_.at(key);
  if (waiting.has_started && mode_ != Mode::kSticky &&
      (state.started == kNoOffset || message.delivery < messages_.find(state.started)->delivery))
    state.started = offset;
  if (waiting.due_us != 0) {
    if (due_.insert({key, waiting.due_us, offset}).second) ++state.due;
    return refresh(key);
  }
  const bool is_only = state.pending == 0;
  const std::size_t before = pending_.size();
  const auto added = pending_.insert(is_only ? pending_.end() : state.newest, {key, offset});
  if (pending_.size() > before) ++state.pending;
  if (is_only || offset < state.oldest->second) state.oldest = added;
  if (is_only || offset > state.newest->second) state.newest = added;
  refresh(key);
}

void KeyOrder::pend(Offset offset, bool ready) {
  Message* message = messages_.find(offset);
  if (message == nullptr) {
    if (ready)
      heads_.insert({kAnybody, offset});
    else
      heads_.erase({kAnybody, offset});
    return;
  }
  const std::uint32_t key = message->key;
  if (message->pending) {
    message->ready = ready;
    refresh(key);
    return;
  }
  unhold(*message, keys_.at(key));
  set_pending(offset, key, {.ready = ready, .has_started = true, .due_us = message->due_us});
}

std::vector<Offset> KeyOrder::held_behind(std::span<const Offset> returned) const {
  assert(!returned.empty() && std::ranges::is_sorted(returned));
  std::vector<Offset> held;
  for (Offset at = keys_.find(key_of(returned.front()))->last_held; at != kNoOffset;
       at = messages_.find(at)->before)
    held.push_back(at);
  std::ranges::sort(held);

  std::vector<Offset> behind;
  std::uint64_t earliest = deliveries_;  // among the returned messages with a lower offset
  auto lower = returned.begin();
  for (const Offset offset : held) {
    for (; lower != returned.end() && (*lower < offset || mode_ != Mode::kSticky); ++lower)
      earliest = std::min(earliest, messages_.find(*lower)->delivery);
    if (messages_.find(offset)->delivery > earliest) behind.push_back(offset);
  }
  return behind;
}

void KeyOrder::take_back(Offset offset, StreamId from) {
  taken_back_.cut(offset, offset);
  taken_back_.insert(offset, offset, from);
}

void KeyOrder::be_careful(Offset offset) {
  const Message* message = messages_.find(offset);
  if (message == nullptr) return;
  if (careful_.size() >= kMostCareful) careful_.clear();
  careful_.at(message->key) = 1;
  refresh(message->key);
}

bool KeyOrder::alone(Offset offset) const {
  const Message* message = messages_.find(offset);
  return message == nullptr ||
         (is_head(offset, message->key) && keys_.find(message->key)->held == 0);
}

void KeyOrder::unhold(const Message& message, Key& key) {
  --key.held;
  if (message.before != kNoOffset) messages_.find(message.before)->behind = message.behind;
  if (message.behind != kNoOffset)
    messages_.find(message.behind)->before = message.before;
  else
    key.last_held = message.before;
}

void KeyOrder::unpend(Offset offset, const Message& message, Key& key) {
  if (key.started == offset) key.started = kNoOffset;
  if (message.due_us != 0) {
    due_.erase({message.key, message.due_us, offset});
    --key.due;
    return;
  }
  const auto found =
      key.oldest->second == offset ? key.oldest : pending_.find({message.key, offset});
  assert(found != pending_.end());
  if (--key.pending > 0) {
    if (found == key.oldest) ++key.oldest;
    if (found == key.newest) --key.newest;
  }
  pending_.erase(found);
}

void KeyOrder::forget(Offset offset) {
  parked_.cut(offset, offset);
  taken_back_.cut(offset, offset);
  const Message* found = messages_.find(offset);
  if (found == nullptr) {
    unread_.cut(offset, offset);
    if (!heads_.empty()) heads_.erase({kAnybody, offset});
    return;
  }
  const Message message = *found;
  messages_.erase(offset);
  Key& key = keys_.at(message.key);
  if (message.pending)
    unpend(offset, message, key);
  else
    unhold(message, key);
  if (careful_.size() > 0)
    if (std::uint32_t* most = careful_.find(message.key)) ++*most;
  refresh(message.key);
}

void KeyOrder::refresh(std::uint32_t hash) {
  Key& key = keys_.at(hash);
  Offset head = kNoOffset;
  StreamId head_target = 0;
  const auto first = first_pending(hash, key);
  if (first) {
    const auto to = target(hash, key);
    if (to && messages_.find(*first)->ready) {
      head = *first;
      head_target = *to;
    }
  }
  const bool waits = waits_for_retry(hash, key, first);
  if (deferred_.contains(hash))
    deferred_.set_released(hash, !waits && !is_stocked(hash, key, first));
  if (waits && key.pending > (is_due(first) ? 0U : 1U))
    backlogged_.insert(hash);
  else if (!backlogged_.empty())
    backlogged_.erase(hash);
  if (head != key.head || head_target != key.head_target) {
    if (key.head != kNoOffset) heads_.erase({key.head_target, key.head});
    if (head != kNoOffset) heads_.insert({head_target, head});
    key.head = head;
    key.head_target = head_target;
  }
  if (key.held + key.pending + key.due + key.pins == 0) keys_.erase(hash);
}

// A key without a message that can be delivered or acknowledged never waits: nothing would release
// it.
bool KeyOrder::waits_for_retry(std::uint32_t hash, const Key& key,
                               std::optional<Offset> first) const {
  if (first && !messages_.find(*first)->ready) return true;
  const std::uint32_t* most = careful_.find(hash);
  return most != nullptr && *most == 1 && (first || key.held > 0);
}

bool KeyOrder::is_due(std::optional<Offset> pending) const {
  return pending && !due_.empty() && messages_.find(*pending)->due_us != 0;
}

// Returns how many jobs a busy key keeps in the look-ahead. The other half is for finding new keys.
std::size_t KeyOrder::share() const {
  return look_ahead_ / 2 / std::max<std::size_t>(keys_.size(), 1);
}

// Returns true if a deferred key needs no refill. One starts when half of its share is left.
bool KeyOrder::is_stocked(std::uint32_t hash, const Key& key, std::optional<Offset> first) const {
  if (mode_ == Mode::kSticky) return false;
  if (share() == 0 && (key.held + key.pins > 0 || is_due(first))) return true;
  if (!first) return false;
  return deferred_.released(hash) ? key.pending >= std::max<std::size_t>(share(), 1)
                                  : key.pending > share() / 2;
}

std::vector<Offset> KeyOrder::find_busy_backlog() const {
  std::vector<Offset> backlog;
  for (auto at = pending_.begin(); at != pending_.end();) {
    const Key& key = *keys_.find(at->first);
    const bool has_other = key.held + key.pins > 0 || is_due(first_pending(at->first, key));
    const std::size_t kept = std::max<std::size_t>(share(), has_other ? 0 : 1);
    for (std::size_t index = 0; index < key.pending; ++index, ++at)
      if (index >= kept) backlog.push_back(at->second);
  }
  return backlog;
}

// The first pending message stays, so deferring the others never releases the key.
std::vector<Offset> KeyOrder::take_backlog() {
  std::vector<Offset> backlog;
  for (const std::uint32_t key : std::exchange(backlogged_, {})) {
    const auto end = pending_.upper_bound({key, kNoOffset});
    const int kept = is_due(first_pending(key, *keys_.find(key))) ? 0 : 1;
    for (auto at = std::next(pending_.lower_bound({key, 0}), kept); at != end; ++at)
      backlog.push_back(at->second);
  }
  return backlog;
}

void KeyOrder::defer(Offset offset, std::uint32_t key) {
  deferred_.add(offset, key);
  const Message* message = messages_.find(offset);
  if (message == nullptr) return;
  unpend(offset, *message, keys_.at(key));
  messages_.erase(offset);
  parked_.cut(offset, offset);
  refresh(key);
}

void KeyOrder::reread(std::uint32_t key) {
  const Offset offset = *deferred_.next();
  if (deferred_.advance(key)) park(offset, key);
  finish_released();
}

void KeyOrder::drop_deferred(Offset first, Offset last) {
  if (deferred_.ranges().empty()) return;
  deferred_.drop(first, last);
  taken_back_.cut(first, last);
}

void KeyOrder::finish_released() {
  while (const auto key = deferred_.pop_finished()) refresh(*key);
}

void KeyOrder::clear() {
  backlogged_.clear();
  deferred_ = {};
  messages_.clear();
  keys_.clear();
  pending_.clear();
  due_.clear();
  heads_.clear();
  parked_.clear();
  unread_.clear();
  taken_back_.clear();
  careful_.clear();
}

std::optional<Offset> KeyOrder::next_for(StreamId stream, Offset from) const {
  const auto next = heads_.lower_bound({stream, from});
  if (next == heads_.end() || next->first != stream) return std::nullopt;
  return next->second;
}

}  // namespace andyx::server
