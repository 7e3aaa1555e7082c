// The producers of the simulation, which decide what the main appends next.
#pragma once

#include <array>
#include <string>
#include <utility>

#include "protocol/batch/batch_builder.h"
#include "server/core/batch/gaps_and_markers.h"
#include "tests/server/core/batch/kafka_samples.h"
#include "tests/server/core/compaction/simulation_copy.h"
#include "tests/sim/kit/rng.h"

namespace andyx::server::compaction_test {

class SimProducers {
 public:
  // Producer 1 is idempotent. The others are transactional, and write only with `transactions`.
  static constexpr ProducerId kCount = 3;

  SimProducers(andyx::sim::Rng& rng, bool transactions, std::uint64_t keys)
      : rng_(rng), transactions_(transactions), keys_(keys) {}

  SharedBytes next_batch(const SimCopy& leader) {
    const ProducerId id = rng_.below(transactions_ ? kCount : 1) + 1;
    std::uint64_t& sequence = sequences_[id - 1];
    const bool is_open = leader.producers.transactions().is_open(id);
    if (is_open && rng_.one_in(3)) return marker(leader, id, rng_.one_in(2));
    andyx::test::KafkaMessages messages(rng_.between(1, 3));
    for (andyx::test::KafkaMessage& message : messages) {
      // Keys fall out of use, so that no later value hides one that has come back.
      message.key = "k" + std::to_string(leader.copy.end / 8 + rng_.below(keys_));
      if (rng_.one_in(2)) message.value.reset();
    }
    if (id == 1) {
      batch::BatchBuilder builder;
      for (const andyx::test::KafkaMessage& message : messages)
        REQUIRE(builder.add({.key = *message.key, .payload = message.value ? "v" : batch::kNull}));
      // A rare producer's last batches are remembered long after their records are gone.
      return builder.build({rng_.one_in(20) ? ProducerId{9} : id, 0, sequence++});
    }
    const std::string bytes =
        andyx::test::kafka_batch(messages, {.producer_id = static_cast<std::int64_t>(id),
                                            .producer_epoch = 0,
                                            .sequence = static_cast<std::int32_t>(sequence),
                                            .attributes = 16});
    sequence += messages.size();
    auto wrapped =
        batch::wrap_kafka_batch(andyx::test::span_of(bytes), {.allow_transactional = true});
    REQUIRE(wrapped);
    batch::stamp_transaction(wrapped->bytes, wrapped->header,
                             is_open ? open_number(leader, id) : ++last_number_);
    return std::move(wrapped->bytes);
  }

  // Returns the marker that ends the producer's open transaction.
  static SharedBytes marker(const SimCopy& leader, ProducerId id, bool aborted) {
    return batch::make_marker(
        {.producer_id = id, .transaction_number = open_number(leader, id), .aborted = aborted});
  }

 private:
  // A transaction continues if a failover has discarded its marker.
  static std::uint32_t open_number(const SimCopy& leader, ProducerId id) {
    return static_cast<std::uint32_t>(
        leader.producers.transactions().find(id)->open->transaction.number);
  }

  andyx::sim::Rng& rng_;
  const bool transactions_;
  const std::uint64_t keys_;
  std::array<std::uint64_t, kCount> sequences_{};
  std::uint32_t last_number_ = 0;  // of any transaction
};

}  // namespace andyx::server::compaction_test
