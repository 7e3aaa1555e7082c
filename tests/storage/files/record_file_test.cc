// Which records of a file in RocksDB's log format are whole, and what lies between them.
#include "storage/files/record_file.h"

#include <doctest/doctest.h>
#include <rocksdb/file_system.h>

#include <random>

#include "tests/integration/support/temp_dir.h"
#include "tests/storage/files/support/log_format.h"

namespace andyx::files::record_file_test {

using namespace andyx::files::test;
using namespace andyx::test;

namespace {

struct Seen {
  Stretch place;
  std::string data;
  bool searched = false;
  bool operator==(const Seen&) const = default;
};

struct Log {
  std::string bytes;
  std::vector<Seen> records;

  void add(const std::string& data) {
    const std::size_t left = kBlockBytes - bytes.size() % kBlockBytes;
    const std::uint64_t begin = left < kHeadBytes ? bytes.size() + left : bytes.size();
    add_record(bytes, data);
    records.push_back({{begin, bytes.size()}, data});
  }
};

// Small and large records, over several blocks and pieces.
Log long_log() {
  std::mt19937_64 random(7);
  Log log;
  while (log.bytes.size() < 3'000'000) {
    const std::size_t size = random() % 10 == 0 ? random() % 200'000 : random() % 900;
    std::string data(size, '\0');
    for (char& byte : data) byte = static_cast<char>(random());
    log.add(data);
  }
  return log;
}

std::vector<Seen> seen_in(std::string_view file, Walked* walked = nullptr) {
  std::vector<Seen> seen;
  const Walked result = walk_records(
      file,
      {.fragment = {}, .record = [&](const Record& record) {
         seen.push_back({{record.begin, record.end}, std::string(record.data), record.searched});
       }});
  if (walked != nullptr) *walked = result;
  return seen;
}

}  // namespace

TEST_CASE("all records of a whole file are seen with their places, from a file as from memory") {
  const Log log = long_log();
  Walked walked;
  CHECK(seen_in(log.bytes, &walked) == log.records);
  CHECK(walked.whole_bytes == log.bytes.size());
  CHECK(walked.records_end == log.bytes.size());
  CHECK_FALSE(walked.damaged());
  CHECK_FALSE(walked.torn());

  const TempDir folder;
  write_file(folder.file("log"), log.bytes);
  std::size_t records = 0, fragment_bytes = 0;
  const RecordVisits visits{
      .fragment = [&](const Fragment& fragment) { fragment_bytes += fragment.data.size(); },
      .record = [&](const Record& record) { records += record.data == log.records[records].data; }};
  const auto from_file = walk_records(*rocksdb::FileSystem::Default(), folder.file("log"), visits);
  REQUIRE(from_file);
  CHECK(from_file->records == log.records.size());
  CHECK(records == log.records.size());
  std::size_t data_bytes = 0;
  for (const Seen& record : log.records) data_bytes += record.data.size();
  CHECK(fragment_bytes == data_bytes);
  CHECK_FALSE(walk_records(*rocksdb::FileSystem::Default(), folder.file("none")));
}

TEST_CASE("damage costs the records that it touches, and no other") {
  const Log log = long_log();
  std::mt19937_64 random(11);
  for (int i = 0; i < 60; ++i) {
    const std::size_t at = random() % (log.records.back().place.begin / 512) * 512;
    CAPTURE(at);
    std::string damaged = log.bytes;
    Stretch hit{at, at + 512};
    if (i % 3 == 0) {
      damaged[at] = static_cast<char>(damaged[at] ^ 4);
      hit.end = at + 1;
    } else {
      damaged.replace(at, 512, 512, i % 3 == 1 ? '\0' : '\xff');
    }
    std::vector<Seen> expected;
    for (const Seen& record : log.records) {
      if (record.place.end <= hit.begin || record.place.begin >= hit.end)
        expected.push_back(record);
    }
    Walked walked;
    std::vector<Seen> seen = seen_in(damaged, &walked);
    for (Seen& record : seen) record.searched = false;
    CHECK(seen == expected);
    if (expected.size() == log.records.size()) continue;  // it hit padding
    REQUIRE(walked.damages.size() == 1);
    CHECK(walked.damages[0].begin <= hit.begin);
    CHECK(walked.damages[0].end >= hit.end);
    CHECK(walked.whole_bytes == walked.damages[0].begin);
    CHECK(walked.records_end == log.bytes.size());
  }
}

TEST_CASE("a type that our options never write is damage, not an end") {
  Log log;
  for (int i = 0; i < 5; ++i) log.add(std::string(100, 'a'));
  for (const char type : {0, 5, 6, 8, 9}) {
    std::string damaged = log.bytes;
    damaged[log.records[2].place.begin + 6] = type;
    Walked walked;
    CHECK(seen_in(damaged, &walked).size() == 4);
    CHECK(walked.damages == std::vector{log.records[2].place});
  }
}

TEST_CASE("a message that looks like records is told from records, unless its own head is lost") {
  Log inner;
  for (int i = 0; i < 3; ++i) inner.add("forged");
  Log log;
  log.add("first");
  log.add("x" + inner.bytes);
  log.add("last");
  CHECK(seen_in(log.bytes) == log.records);
  std::string damaged = log.bytes;
  damaged[log.records[1].place.begin + 4] = '\x7f';
  std::size_t certain = 0;
  for (const Seen& record : seen_in(damaged)) certain += !record.searched;
  CHECK(certain == 1);
}

TEST_CASE("zeros behind the last record are its end; anything else there is a torn one") {
  Log log;
  for (int i = 0; i < 5; ++i) log.add(std::string(9'000, 'a'));
  Walked walked;
  seen_in(log.bytes + std::string(300'000, '\0'), &walked);
  CHECK(walked.records_end == log.bytes.size());
  CHECK_FALSE(walked.torn());
  CHECK_FALSE(walked.damaged());
  seen_in(log.bytes.substr(0, log.bytes.size() - 1), &walked);
  CHECK(walked.records_end == log.records[3].place.end);
  CHECK(walked.torn());
  CHECK_FALSE(walked.damaged());
}

TEST_CASE(
    "only a last record that ends in zeros, or is cut short, can be what a power failure leaves") {
  const auto end_of = [](const std::string& manifest) {
    const Walked walked = walk_records(manifest);
    const bool cut = !walked.damaged() && ends_like_power_failure(walked);
    return cut ? walked.records_end : walked.file_bytes;
  };
  const std::string whole = fragment(1, std::string(400, 'r')) + fragment(1, std::string(50, 'r'));
  CHECK(end_of(whole) == whole.size());
  CHECK(end_of(whole + std::string(300, '\0')) == whole.size());
  CHECK(end_of(whole + "not zeros") == whole.size() + 9);
  const std::string more = whole + fragment(1, std::string(900, 'r'));
  CHECK(end_of(more) == more.size());
  std::string flipped = more;
  flipped[200] = 'x';
  CHECK(end_of(flipped) == flipped.size());
  for (const std::size_t at : {512u, 1'024u}) {
    CHECK(end_of(zeroed_from(more, at)) == whole.size());
    CHECK(end_of(zeroed_from(more, at) + "x") == more.size() + 1);
  }
  const std::string long_one = whole + fragment(2, std::string(32'768 - whole.size() - 7, 'r')) +
                               fragment(4, std::string(500, 'r'));
  for (const std::size_t at : {1'024u, 32'768u}) {
    CHECK(end_of(zeroed_from(long_one, at)) == whole.size());
  }
}

}  // namespace andyx::files::record_file_test
