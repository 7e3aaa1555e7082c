// A consumer of the subscription `s` that is read message by message. One thread.
#pragma once

#include <doctest/doctest.h>

#include <optional>
#include <string>
#include <utility>

#include "andyx/client.h"
#include "tests/integration/support/wait_until.h"

namespace andyx::test {

struct Got {
  std::string payload;
  Offset offset = 0;
  TimeUs append_time_us = 0;
  std::uint32_t delivery_count = 0;
};

class MessageReader {
 public:
  MessageReader(client::Client& client, client::ConsumerOptions options)
      : consumer_(attach(client, std::move(options))) {}
  client::Consumer* operator->() { return &consumer_; }

  std::optional<Got> next(Millis deadline = kGenerous) {
    client::Message message;
    const bool found = wait_until(
        [&] {
          if (rest_.next(message)) return true;
          auto batch = consumer_.poll(20);
          REQUIRE_MESSAGE(batch.has_value(), batch.error().message);
          rest_ = std::move(*batch);
          return rest_.next(message);
        },
        deadline);
    if (!found) return std::nullopt;
    return Got{std::string(message.payload), message.offset, message.append_time_us,
               message.delivery_count};
  }
  void answer(client::AnswerKind kind, const Got& got, std::uint32_t delay_ms = 0) {
    consumer_.answer(kind, 0, {got.offset, got.offset}, delay_ms);
  }

 private:
  static client::Consumer attach(client::Client& client, client::ConsumerOptions options) {
    options.subscription = "s";
    options.start = client::Start::earliest();
    auto consumer = client.subscribe(std::move(options));
    REQUIRE_MESSAGE(consumer.has_value(), consumer.error().message);
    return std::move(*consumer);
  }

  client::Consumer consumer_;
  client::MessageBatch rest_;
};

}  // namespace andyx::test
