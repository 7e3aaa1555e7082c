// What was sent to one partition, and what its log is known to contain. Every outcome of a send and
// every message that a client receives is checked against it immediately.
#pragma once

#include <deque>
#include <functional>
#include <map>
#include <string>
#include <vector>

#include "andyx/message_batch.h"
#include "andyx/producer.h"
#include "tests/sim/cluster/runtime/scheduler.h"

namespace andyx::simulation::native {

enum class Fate : std::uint8_t { kPending, kAcknowledged, kNotStored, kMaybeStored };

struct SentMessage {
  std::uint64_t producer = 0;  // identifies one client::Producer
  std::string key{}, payload{};
  TimeUs deliver_at_us = 0;
  bool may_be_lost = false;  // even if it is acknowledged
  bool is_resent = false;    // by the application, with its message id

  // The ledger sets the rest.
  std::uint64_t number = 0;  // in the order of sending; the payload starts with it
  Time sent_at = 0;
  TimeUs sent_us = 0, append_time_us = 0;
  Offset purged_below = 0;  // as confirmed before it was sent
  Fate fate = Fate::kPending;
  Offset acknowledged_offset = kNoOffset, committed_offset = kNoOffset;
  bool is_reported_lost = false;
};

class Ledger {
 public:
  explicit Ledger(std::string name) : name_(std::move(name)) {}

  const std::string& name() const { return name_; }
  const std::deque<SentMessage>& messages() const { return messages_; }
  // These return the highest start and the highest committed offset that are known.
  Offset start() const { return start_; }
  Offset end() const { return log_.size(); }
  // Returns null if the message at `offset` is not known yet.
  const SentMessage* at(Offset offset) const { return offset < end() ? log_[offset] : nullptr; }
  // Returns a time such that a reader has since seen the effect of everything confirmed before it.
  Time verified_until() const { return verified_until_; }

  SentMessage& add(SentMessage message);
  void completed(SentMessage& message, const client::SendOutcome& outcome);
  const SentMessage& received(const client::Message& message);
  // Checks the content of a message or of its dead letter, and returns its number.
  std::uint64_t identify(const client::Message& message) const;
  void saw_bounds(Offset start, Offset committed);
  void purged(Offset below) { purged_below_ = below; }
  // Checks the outcomes after the whole log has been read, and returns the number of lost messages
  // that the cluster must have counted.
  std::uint64_t finish(Offset committed, bool have_all_mains_returned) const;

  // Returns whether retention or a purge is allowed to have deleted an offset by now.
  std::function<bool(Offset)> may_be_deleted = [](Offset) { return false; };

 private:
  void commit(SentMessage& message, Offset offset);
  void check_order(const SentMessage& message);
  void check_outcome(const SentMessage& message) const;
  void loss_reported(std::uint64_t producer, const std::string& text);

  std::string name_;
  std::deque<SentMessage> messages_;
  std::vector<const SentMessage*> log_;
  std::map<std::uint64_t, std::map<std::uint64_t, Offset>> offsets_;  // by producer and number
  Offset start_ = 0, purged_below_ = 0;
  Time verified_until_ = 0;
};

}  // namespace andyx::simulation::native
