// The dead letters of one topic: messages that failed too often, or that a consumer rejected. A
// dead letter is pending until it is redriven or discarded. Blocking calls, thread-safe.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "andyx/message_batch.h"
#include "andyx/types.h"

namespace andyx::client {

class ClientImpl;

// The position of a dead letter in the dead-letter topic.
struct DeadLetterId {
  std::uint32_t partition = 0;
  Offset offset = 0;
  auto operator<=>(const DeadLetterId&) const = default;
};

// Views that are valid during the callback of DeadLetters::list(). If a message was too large to
// gain the headers that describe its failure, `subscription` is empty and the numbers are 0.
struct DeadLetter {
  DeadLetterId id;
  Message message;
  std::string_view subscription;  // in which it failed
  std::string_view reason;        // the consumer's, or "max-deliveries"
  std::uint32_t source_partition = 0;
  Offset source_offset = 0;
  std::uint32_t deliveries = 0;
};

// Selects the pending dead letters that match every member that is set.
struct DeadLetterFilter {
  std::optional<std::string> subscription{};  // in which they failed
  std::optional<std::vector<DeadLetterId>> ids{};
  std::optional<std::uint64_t> count{};  // the maximum number
};

struct RedriveOptions {
  // Delivers each message only to the subscription in which it failed, instead of all of them.
  bool only_failed_subscription = false;
};

struct DeadLetterOutcome {
  std::uint64_t count = 0;  // dead letters that were redriven or discarded, even if `status` fails
  Status status{};
};

class DeadLetters {
 public:
  // Calls `visit` for each selected dead letter, partition by partition, until it returns false.
  // If some are corrupt, it visits the others and then fails with kCorrupt.
  Status list(const DeadLetterFilter& filter, const std::function<bool(const DeadLetter&)>& visit);

  // Appends the selected dead letters to their topic again. If the call is interrupted, a later one
  // can append a message a second time. Fails with kSubscriptionBusy while another redrive or
  // discard is working on the same partition. If one of `filter.ids` is not a pending dead letter,
  // it handles the others and then fails with kOffsetOutOfRange.
  DeadLetterOutcome redrive(const DeadLetterFilter& filter = {},
                            const RedriveOptions& options = {});

  // Marks these dead letters as handled without redelivering them. Fails as redrive() does.
  DeadLetterOutcome discard(const std::vector<DeadLetterId>& ids);

 private:
  friend class Client;
  DeadLetters(std::shared_ptr<ClientImpl> impl, std::string topic)
      : impl_(std::move(impl)), topic_(std::move(topic)) {}
  std::shared_ptr<ClientImpl> impl_;
  std::string topic_;
};

}  // namespace andyx::client
