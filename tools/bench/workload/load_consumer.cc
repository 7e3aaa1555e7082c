#include "tools/bench/workload/load_consumer.h"

#include <chrono>
#include <string>
#include <thread>

#include "protocol/base/try.h"
#include "protocol/net/loop.h"

namespace andyx::bench {

SubscriptionCheck::SubscriptionCheck(std::uint32_t partitions, std::uint32_t producers) {
  for (std::uint32_t i = 0; i < partitions; ++i) {
    partitions_.push_back(std::make_unique<Partition>());
    partitions_.back()->producers.resize(producers);
  }
}

SubscriptionCheck::Locked SubscriptionCheck::partition(std::uint32_t index) {
  Partition& partition = *partitions_[index];
  return {std::unique_lock(partition.mutex), partition.producers};
}

LoadConsumer::LoadConsumer(std::shared_ptr<client::Client> client, client::Consumer consumer,
                           ConsumeGoal& goal, const Setup& setup)
    : client_(std::move(client)),
      consumer_(std::move(consumer)),
      goal_(goal),
      setup_(setup),
      wall_minus_monotonic_us_(net::wall_time_us() -
                               static_cast<std::int64_t>(net::monotonic_ns() / 1000)) {}

Result<std::unique_ptr<LoadConsumer>> LoadConsumer::open(std::shared_ptr<client::Client> client,
                                                         client::ConsumerOptions options,
                                                         ConsumeGoal& goal, const Setup& setup) {
  auto consumer = client->subscribe(std::move(options));
  if (!consumer) return std::unexpected(consumer.error());
  return std::unique_ptr<LoadConsumer>(
      new LoadConsumer(std::move(client), std::move(*consumer), goal, setup));
}

void LoadConsumer::run() {
  const Status consumed = consume();
  const Status confirmed = consumer_.close();
  last_confirmed_ns_ = net::monotonic_ns();
  // Messages that moved to another consumer are redelivered, and counted as duplicates.
  if (consumed && (confirmed || confirmed.error().code == ErrorCode::kNotYours)) return;
  error_.note(consumed ? confirmed : consumed);
  goal_.stop = true;  // the others need not wait for what will not come
}

Status LoadConsumer::consume() {
  std::uint64_t progress_ns = net::monotonic_ns();
  std::uint64_t consumed_before = goal_.consumed;
  while (!goal_.reached()) {
    if (goal_.paused) {
      std::this_thread::sleep_for(std::chrono::milliseconds(1));
      continue;
    }
    Result<client::MessageBatch> batch = consumer_.poll(setup_.poll_ms);
    if (!batch) return std::unexpected(batch.error());
    if (!batch->empty()) {
      ANDYX_TRY(take(*batch));
      consumer_.acknowledge(*batch);
    } else if (goal_.consumed != consumed_before) {
      consumed_before = goal_.consumed;
      progress_ns = net::monotonic_ns();
    } else if (setup_.idle_timeout_ms &&
               (net::monotonic_ns() - progress_ns) / 1'000'000 >= *setup_.idle_timeout_ms) {
      return fail(ErrorCode::kTimedOut, "no message arrived for " +
                                            std::to_string(*setup_.idle_timeout_ms) +
                                            " ms, after " + std::to_string(consumed_before));
    }
  }
  return {};
}

Status LoadConsumer::take(client::MessageBatch& batch) {
  const std::uint64_t now_ns = net::monotonic_ns();
  const std::int64_t now_us = static_cast<std::int64_t>(now_ns / 1000) + wall_minus_monotonic_us_;
  std::optional<SubscriptionCheck::Locked> check;
  if (setup_.check != nullptr && batch.partition() < setup_.check->partitions()) {
    check.emplace(setup_.check->partition(batch.partition()));
  }
  const auto is_own = [&](const std::optional<MessageStamp>& stamp) {
    return stamp && stamp->run == *setup_.run &&
           (setup_.check == nullptr || (check && stamp->producer < check->producers.size()));
  };
  std::uint64_t own = 0, foreign = 0;
  latency_.add([&](Histogram& histogram) {
    client::Message message;
    while (batch.next(message)) {
      if (setup_.run) {
        const auto stamp = read_stamp(message.payload);
        if (!is_own(stamp)) {
          ++foreign;
          continue;
        }
        histogram.add(now_ns > stamp->due_ns ? now_ns - stamp->due_ns : 0);
        if (check) check->producers[stamp->producer].received(stamp->sequence);
      } else if (setup_.measures_message_time) {
        const std::int64_t waited_us = now_us - message.time_us;
        histogram.add(waited_us > 0 ? static_cast<std::uint64_t>(waited_us) * 1000 : 0);
      }
      bytes_ += message.payload.size();
      ++own;
    }
  });
  goal_.consumed.fetch_add(own, std::memory_order_relaxed);
  goal_.foreign.fetch_add(foreign, std::memory_order_relaxed);
  return batch.status();
}

}  // namespace andyx::bench
