// A read verifies, moves and packs batches in one pass, and reuses RocksDB's iterators.
#include <doctest/doctest.h>

#include <bit>
#include <filesystem>
#include <random>

#include "protocol/batch/checksum.h"
#include "tests/seed.h"
#include "tests/storage/support/interleaved.h"

namespace andyx::storage::test::run_reader_test {
namespace {

constexpr std::size_t kRecordCountAt = 41;  // in the fields of a Kafka batch

std::string text_of(const SharedBytes& bytes) { return {bytes.span().begin(), bytes.span().end()}; }

template <typename T>
std::string big_endian(T value) {
  const auto bytes = std::bit_cast<std::array<char, sizeof value>>(std::byteswap(value));
  return {bytes.begin(), bytes.end()};
}

// Storage does not look at the records, so any text stands for them.
SharedBytes kafka_batch_at(LogId log, Offset base, std::size_t record_bytes) {
  const std::string body = std::string(kRecordCountAt, '\2') + big_endian(Interleaved::kPerBatch) +
                           payload_at(log, base, record_bytes);
  const std::string all = std::string(batch::kHeaderBytes, '\0') + body;
  SharedBytes stored = SharedBytes::allocate(all.size());
  std::uint8_t* const out = stored.mutable_data();
  std::ranges::copy(all, out);
  out[batch::at::kVersion] = batch::kVersionWithKind;
  out[batch::at::kKind] = std::to_underlying(batch::Kind::kKafka);
  batch::store(out + batch::at::kSize, static_cast<std::uint32_t>(all.size()));
  batch::store(out + batch::at::kCount, Interleaved::kPerBatch);
  batch::store(out + batch::at::kBodyBytes, static_cast<std::uint32_t>(record_bytes));
  batch::store(out + batch::at::kChecksum,
               batch::checksum64(stored.span().subspan(batch::kChecksumFrom)));
  batch::patch_server_fields(out, 7, base, 1'000);
  return stored;
}

std::string packed_text_of(const SharedBytes& stored) {
  if (!batch::read_header(stored.span())->is_kafka()) return text_of(stored);
  const std::string body = text_of(stored).substr(batch::kHeaderBytes);
  return big_endian(batch::base_offset_of(stored)) +
         big_endian(static_cast<std::uint32_t>(4 + body.size())) + big_endian(7U) + body;
}

// Its logs have Kafka and native batches, most of them small.
struct MixedLogs : Interleaved {
  static constexpr LogId kLog = 3;

  std::mt19937 random{andyx::test::printed_seed()};
  std::vector<SharedBytes> model;  // of kLog

  void append_mixed(int rounds) {
    for (int round = 0; round < rounds; ++round, end += kPerBatch) {
      WriteGroup group;
      for (LogId log = 1; log <= 6; ++log) {
        const std::size_t bytes = 30 + (random() % (random() % 60 == 0 ? 70'000 : 2'000));
        const SharedBytes stored =
            random() % 10 == 0 ? batch_at(log, end) : kafka_batch_at(log, end, bytes);
        if (log == kLog) model.push_back(stored);
        group.appends.push_back({log, stored});
      }
      REQUIRE(write(*shard, std::move(group)) == ErrorCode::kOk);
    }
  }

  // Compares both forms of a read with the model, of which the batches from `limit` on are lost.
  void check_read(Offset from, std::size_t max_bytes, std::size_t limit = SIZE_MAX) const {
    CAPTURE(from);
    CAPTURE(max_bytes);
    std::string stored, packed;
    for (std::size_t at = from / kPerBatch; at < std::min(limit, model.size()); ++at) {
      if (!stored.empty() && stored.size() + model[at].size() > max_bytes) break;
      stored += text_of(model[at]);
      packed += packed_text_of(model[at]);
    }
    const auto joined = [](batch::Runs runs) {
      std::string all;
      for (const SharedBytes& piece : std::move(runs).pieces()) all += text_of(piece);
      return all;
    };
    const batch::Runs runs =
        shard->read_for_consumer(kLog, from, max_bytes, batch::Form::kPacked).value();
    CHECK(runs.stored_bytes() == stored.size());
    CHECK(runs.records() == runs.size() * kPerBatch);
    CHECK((joined(runs) == packed));
    CHECK((joined(shard->read(kLog, from, max_bytes).value()) == stored));
  }
};

TEST_CASE_FIXTURE(MixedLogs, "a read returns the same batches in both forms, sorted or not") {
  SUBCASE("sorted") {}
  SUBCASE("unsorted") { options.sorts_generations = false; }
  open();
  for (int step = 0; step < 6; ++step) {
    append_mixed(100);
    wait_until_sorted(*shard);
    for (int read = 0; read < 25; ++read)
      check_read(random() % end, random() % (read % 2 == 0 ? 5'000 : 900'000));
  }
  CHECK((shard->status().sorted_bytes > 0) == options.sorts_generations);
  CHECK(shard->lost().empty());
}

TEST_CASE_FIXTURE(MixedLogs, "a packed read ends before a corrupt batch, and continues after it") {
  options.generation_bytes = 20'000'000;
  open();
  append_mixed(200);
  SUBCASE("sorted") {
    open();
    wait_until_sorted(*shard);
  }
  SUBCASE("unsorted") {}
  // A text that a header of the WAL divides would not be found.
  const std::string wal = read_file(files_in(options.directory + "/db", ".log").back());
  std::size_t corrupt = 1 + (random() % 150);
  while (!wal.contains(payload_at(kLog, corrupt * kPerBatch, 0))) ++corrupt;
  flip_in("/db", kLog, corrupt * kPerBatch);
  check_read(0, 8 << 20, corrupt);
  const auto failed =
      shard->read_for_consumer(kLog, corrupt * kPerBatch, 8 << 20, batch::Form::kPacked);
  REQUIRE_FALSE(failed);
  CHECK(failed.error().code == ErrorCode::kCorrupt);
  CHECK(failed.error().go_on_at == (corrupt + 1) * kPerBatch);
  check_read(failed.error().go_on_at, 8 << 20);
}

TEST_CASE_FIXTURE(Interleaved, "a corrupt batch before a corrupt block of rows is the only loss") {
  constexpr Offset kCorrupt = 20;
  options.sorts_generations = false;
  options.generation_bytes = 20'000'000;
  open();
  append_rounds(400);
  open();
  open();
  const auto tables = files_in(options.directory + "/db", ".sst");
  const auto size_of = [](const std::string& file) { return std::filesystem::file_size(file); };
  flip_bit(std::ranges::max(tables, {}, size_of), 6'000, 3);  // in the second block of log 1
  flip_in("/segments", 1, kCorrupt);
  REQUIRE(shard->read(1, 2, 1).value().size() == 1);  // leaves an iterator in the first block
  CHECK(shard->read(1, kCorrupt, 1 << 20).error().go_on_at == kCorrupt + kPerBatch);
  REQUIRE(shard->lost().size() == 1);
  CHECK(shard->lost()[0].from == kCorrupt);
  CHECK(read_all(*shard, 1, kCorrupt + kPerBatch, kWidePayload) == end);
}

TEST_CASE_FIXTURE(Interleaved, "the iterators of earlier reads keep no deleted table") {
  const auto table_bytes = [&] {
    std::uintmax_t bytes = 0;
    std::error_code deleted;
    for (const std::string& file : files_in(options.directory + "/db", ".sst")) {
      const std::uintmax_t size = std::filesystem::file_size(file, deleted);
      if (!deleted) bytes += size;
    }
    return bytes;
  };
  options.sorts_generations = false;
  open();
  append_rounds(600);
  open();
  const std::uintmax_t before = table_bytes();
  check_intact();
  for (LogId log = 1; log <= kWideLogs; ++log) REQUIRE(shard->advance_start(log, end));
  CHECK(andyx::test::wait_until([&] { return table_bytes() < before / 2; }));
}

}  // namespace
}  // namespace andyx::storage::test::run_reader_test
