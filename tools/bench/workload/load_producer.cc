#include "tools/bench/workload/load_producer.h"

#include <algorithm>
#include <cstring>

#include "protocol/batch/key_hash.h"
#include "protocol/net/loop.h"

namespace andyx::bench {
namespace {

// A pool of payloads is shared; only so many are copied to be stamped, for each producer.
constexpr std::size_t kMaxCopies = 64;

std::uint64_t xorshift(std::uint64_t& state) {
  state ^= state << 13;
  state ^= state >> 7;
  state ^= state << 17;
  return state;
}

}  // namespace

LoadProducer::LoadProducer(const Payloads& payloads, Setup setup)
    : setup_(std::move(setup)),
      keys_(payloads.keys),
      random_(0x9E3779B97F4A7C15ull ^ (std::uint64_t{setup_.producer_index} << 20) ^
              setup_.run.value_or(0)),
      wall_minus_monotonic_us_(net::wall_time_us() -
                               static_cast<std::int64_t>(net::monotonic_ns() / 1000)) {
  // Each producer begins elsewhere in the pool.
  const std::size_t copies = std::min(kMaxCopies, payloads.pool.size());
  for (std::size_t i = 0; i < copies; ++i) {
    payloads_.push_back(
        payloads.pool[(setup_.producer_index * kMaxCopies + i) % payloads.pool.size()]);
  }
  message_.payload = payloads_.front();
}

Result<std::unique_ptr<LoadProducer>> LoadProducer::open(std::shared_ptr<client::Client> client,
                                                         const Options& options,
                                                         const Payloads& payloads, Setup setup) {
  std::unique_ptr<LoadProducer> made(new LoadProducer(payloads, std::move(setup)));
  made->one_at_a_time_ = options.one_at_a_time;
  made->client_ = std::move(client);
  client::ProducerOptions wanted;
  wanted.topic = made->setup_.topic;
  wanted.acks = options.acks;
  wanted.compression = options.compression;
  if (options.linger_given || made->setup_.is_tracked) wanted.linger_ms = options.linger_ms;
  if (options.one_at_a_time) wanted.linger_ms = 0;
  wanted.batch_bytes = options.batch_bytes;
  wanted.buffer_bytes = options.buffer_bytes;
  wanted.delivery_timeout_ms = options.timeout_ms;
  wanted.on_batch = [raw = made.get()](const client::BatchOutcome& outcome) {
    raw->on_batch(outcome);
  };
  auto producer = made->client_->producer(std::move(wanted));
  if (!producer) return std::unexpected(producer.error());
  for (std::uint32_t i = 0; made->setup_.is_tracked && i < producer->partitions(); ++i) {
    made->tracked_.push_back(std::make_unique<TrackedPartition>());
  }
  made->producer_.emplace(std::move(*producer));
  return made;
}

const client::OutMessage& LoadProducer::next_message(std::uint64_t due_ns) {
  message_.time_us = static_cast<std::int64_t>(due_ns / 1000) + wall_minus_monotonic_us_;
  if (setup_.is_tracked) {
    track_next_message(due_ns);
  } else if (setup_.run) {
    const MessageStamp stamp{.due_ns = due_ns, .run = *setup_.run};
    std::memcpy(payloads_.front().data(), &stamp, kShortStampBytes);
  }
  return message_;
}

// Selects the partition here, because the queue of due times is the partition's. If the client then
// rejects the message, the run ends, and that queue is no longer used.
void LoadProducer::track_next_message(std::uint64_t due_ns) {
  const auto count = static_cast<std::uint32_t>(tracked_.size());
  auto partition = static_cast<std::uint32_t>((index_ + setup_.producer_index) % count);
  if (setup_.key_distributor != KeyDistributor::kNoKey) {
    const bool is_random = setup_.key_distributor == KeyDistributor::kRandom;
    const std::string& key = keys_[(is_random ? xorshift(random_) : index_) % keys_.size()];
    message_.key = key;
    partition = batch::partition_of_key(key, count);
  }
  TrackedPartition& tracked = *tracked_[partition];
  std::string& payload = payloads_[index_++ % payloads_.size()];
  if (setup_.run) {
    const MessageStamp stamp{.due_ns = due_ns,
                             .run = *setup_.run,
                             .producer = setup_.producer_index,
                             .sequence = tracked.next_sequence++};
    std::memcpy(payload.data(), &stamp, sizeof stamp);
  }
  message_.payload = payload;
  message_.partition = partition;
  tracked.due.push(due_ns);
}

void LoadProducer::on_batch(const client::BatchOutcome& outcome) {
  TrackedPartition* tracked = setup_.is_tracked ? tracked_[outcome.partition].get() : nullptr;
  if (outcome.error != nullptr) {
    for (std::uint32_t i = 0; tracked != nullptr && i < outcome.count; ++i) tracked->due.pop();
    error_.note(std::unexpected(*outcome.error));
    failed_.fetch_add(outcome.count, std::memory_order_relaxed);
    return;
  }
  const std::uint64_t now_ns = net::monotonic_ns();
  last_ack_ns_ = now_ns;
  if (tracked != nullptr) {
    latency_.add([&](Histogram& histogram) {
      for (std::uint32_t i = 0; i < outcome.count; ++i) {
        const std::uint64_t due_ns = tracked->due.pop();
        histogram.add(now_ns > due_ns ? now_ns - due_ns : 0);
      }
    });
    tracked->acked += outcome.count;
  } else if (!one_at_a_time_) {
    const auto now_us = static_cast<std::int64_t>(now_ns / 1000) + wall_minus_monotonic_us_;
    const std::int64_t waited_us = std::max<std::int64_t>(0, now_us - outcome.first_time_us);
    latency_.add(
        [&](Histogram& histogram) { histogram.add(static_cast<std::uint64_t>(waited_us) * 1000); });
  }
  acked_.fetch_add(outcome.count, std::memory_order_relaxed);
}

}  // namespace andyx::bench
