// Answers of one partition on their way to the server: neighbours are joined, order between kinds
// is kept, what was sent and not confirmed can be put back. Pure; the consumer's mutex guards it.
#pragma once

#include <cstdint>
#include <deque>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "andyx/consumer.h"
#include "clients/cpp/src/held_ranges.h"
#include "clients/cpp/src/outputs.h"

namespace andyx::client {

// The client gives this answer itself, and only on the stream that delivered the message.
inline constexpr AnswerKind kExpiredAnswer{6};
inline bool is_expiry(AnswerKind kind) { return kind == kExpiredAnswer; }
// Returns true if this answer is about messages that the application has not worked on.
inline bool is_for_unseen(AnswerKind kind) {
  return kind == AnswerKind::kGiveBack || is_expiry(kind);
}
// Whether the message is done with after this answer.
inline bool settles(AnswerKind kind) {
  return kind == AnswerKind::kAcknowledge || kind == AnswerKind::kSkip ||
         kind == AnswerKind::kDeadLetter;
}
// Whether this answer makes the server deliver the message again.
inline bool redelivers(AnswerKind kind) {
  return kind == AnswerKind::kUnacknowledge || kind == AnswerKind::kGiveBack;
}

// What an answer says about its messages.
struct Verdict {
  AnswerKind kind = AnswerKind::kAcknowledge;
  std::uint32_t delay_ms = 0;          // of kUnacknowledge
  std::string_view reason{};           // of kDeadLetter, or of a worker's kUnacknowledge
  std::shared_ptr<Outputs> outputs{};  // of kAcknowledge, for one message
};

class AnswerQueue {
 public:
  struct Group {
    AnswerKind kind = AnswerKind::kAcknowledge;
    std::uint32_t delay_ms = 0;
    std::vector<OffsetRange> ranges;  // ascending and apart
    std::uint64_t given = 0;          // messages answered, counted as often as they were
    std::string reason{};
    std::shared_ptr<Outputs> outputs{};  // If there are any, the group has one message.
  };

  void add(AnswerKind kind, OffsetRange range, std::uint32_t delay_ms = 0,
           std::string_view reason = {}, std::shared_ptr<Outputs> outputs = {});
  // The next request: one kind, delay and reason, at most `max_ranges`. Not when empty().
  Group take(std::size_t max_ranges);
  void put_back(Group group);  // in front of everything, but outputs keep their order
  // In two, in front of everything: the server refuses all of a request for one message in it that
  // is not ours. False: it is about one message, and not put back.
  bool put_back_halves(Group& group);
  HeldRanges settled() const;  // what is acknowledged or skipped by them
  std::uint64_t clear();       // how many messages' answers were dropped, as `given` counts
  using Kinds = bool (*)(AnswerKind);
  std::uint64_t remove(Kinds kinds);  // like clear(), for answers of these kinds only
  bool contains(Kinds kinds) const;
  bool has_outputs() const;
  const std::deque<Group>& groups() const { return groups_; }
  bool empty() const { return groups_.empty(); }

 private:
  std::deque<Group>
      groups_;  // ranges in the order of arrival, joined with the last one where possible
};

}  // namespace andyx::client
