// The deltas of a producer table.
#include <doctest/doctest.h>

#include <map>
#include <random>
#include <vector>

#include "protocol/base/limits.h"
#include "server/core/partition/producer_table.h"
#include "tests/seed.h"

namespace andyx::server {
namespace {

// A table, and a second one that receives only its deltas.
struct MirroredProducers {
  ProducerTable table, mirror;
  Offset end = 0;
  TimeUs now_us = 1'800'000'000'000'000;

  void append(batch::Header header) {
    header.base_offset = end;
    header.append_time_us = now_us += 1'000;
    table.record(header);
    end = header.end_offset();
  }
  void append_first(ProducerId id) {
    append({.count = 1, .kind = batch::Kind::kKafka, .producer_id = id});
  }
  // Returns the size of the delta.
  std::size_t sync() {
    if (!table.tracks_changes()) mirror = {};
    const auto delta = table.take_delta(end);
    REQUIRE(mirror.apply_delta(delta, end));
    return delta.size();
  }
  // Returns the encoded sequences. Transactions have no defined order, so they are left out.
  std::vector<std::uint8_t> sequences(const ProducerTable& of) const {
    std::vector<std::uint8_t> bytes = of.encode(end), transactions;
    of.transactions().encode(end, transactions);
    bytes.resize(bytes.size() - transactions.size());
    return bytes;
  }
  void require_equal() {
    REQUIRE(sequences(mirror) == sequences(table));
    table.transactions().require_confirmation();
    REQUIRE(mirror.transactions().producers() == table.transactions().producers());
    REQUIRE(mirror.transactions().open_transactions() == table.transactions().open_transactions());
  }
};

// Returns the next batch of a producer, which is native, Kafka or transactional depending on its
// id.
batch::Header random_producer_batch(std::mt19937& random, batch::Header& next) {
  if (random() % 40 == 0) {
    ++next.producer_epoch;
    next.sequence = 0;
  }
  batch::Header header = next;
  header.count = 1 + random() % 3;
  header.checksum = random();
  if (next.producer_id % 3 != 0) header.kind = batch::Kind::kKafka;
  if (next.producer_id % 3 == 2) header.flags = batch::kFlagTransactional;
  if (header.is_transactional() && random() % 3 == 0) {
    header.kind = batch::Kind::kMarker;
    header.sequence = next.transaction++;
  } else {
    // A native sequence repeats in a split batch, and an internal producer can leave gaps.
    next.sequence += header.is_kafka() ? header.count : random() % 3;
  }
  return header;
}

TEST_CASE("deltas reproduce a producer table across epochs, transactions and rollbacks") {
  std::mt19937 random(andyx::test::printed_seed());
  MirroredProducers producers;
  std::map<ProducerId, batch::Header> next;
  std::vector<Offset> undurable;
  for (int step = 0; step < 20'000; ++step) {
    const ProducerId id = random() % (random() % 4 == 0 ? 30 : 4);
    next[id].producer_id = id;
    const batch::Header header = random_producer_batch(random, next[id]);
    // The parts of a split batch are never rolled back separately.
    if (header.kind != batch::Kind::kNative) undurable.push_back(producers.end);
    producers.append(header);
    if (random() % 30 == 0 && !undurable.empty()) {
      const std::size_t kept = random() % undurable.size();
      producers.end = undurable[kept];
      undurable.resize(kept);
      REQUIRE(producers.table.rollback(producers.end));
    }
    if (random() % 4 == 0) {
      undurable.clear();
      producers.table.durable(producers.end);
      producers.table.transactions().committed(producers.end);
    }
    if (random() % 20 != 0) continue;
    producers.sync();
    producers.require_equal();
  }
}

TEST_CASE("a delta has few bytes per new producer, and none per idle one") {
  MirroredProducers producers;
  ProducerId id = 1;
  while (id <= limits::kMaxProducersPerPartition) producers.append_first(id++);
  CHECK(producers.sync() < 9 * limits::kMaxProducersPerPartition);
  producers.append_first(id);  // evicts the first one
  CHECK(producers.sync() < 40);
  producers.require_equal();
}

TEST_CASE("a forgotten producer does not return with an outdated sequence or transaction") {
  MirroredProducers producers;
  batch::Header header{.count = 1,
                       .flags = batch::kFlagTransactional,
                       .kind = batch::Kind::kKafka,
                       .producer_id = 7};
  producers.append(header);
  producers.sync();
  header.kind = batch::Kind::kMarker;
  producers.append(header);
  producers.table.transactions().committed(producers.end);
  REQUIRE(producers.table.evict_idle(producers.now_us + TimeUs{limits::kProducerIdleMs} * 1'000) ==
          1);
  producers.sync();
  producers.require_equal();
}

TEST_CASE("a truncated delta is rejected") {
  MirroredProducers producers;
  producers.append_first(7);
  const auto delta = producers.table.take_delta(1);
  for (std::size_t size = 0; size < delta.size(); ++size)
    CHECK_FALSE(ProducerTable().apply_delta({delta.data(), size}, 1));
}

}  // namespace
}  // namespace andyx::server
