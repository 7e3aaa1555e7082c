#include "server/core/transaction/transaction_table.h"

#include <doctest/doctest.h>

#include <string>

namespace andyx::server::transaction_table_test {
namespace {

using Kind = TransactionRequest::Kind;
using State = TransactionState;

constexpr ParticipantId kFirst{2, 0}, kSecond{2, 1};
constexpr ErrorCode kWaits = ErrorCode::kInternal;

struct Fixture {
  explicit Fixture(const TransactionOptions& options = {}) : table(options) {}

  // Returns the outcome of the last request that has finished since the previous call, or kWaits.
  ErrorCode collect() {
    while (has_ids && table.wants_producer_id()) table.supply_producer_id(next_id++, now);
    TransactionResults results = table.take_results();
    for (const TransactionDecision& decision : results.decisions) markers = decision.markers;
    if (results.replies.empty()) return kWaits;
    const TransactionReply& reply = results.replies.back();
    needs_proof = reply.needs_proof;
    if (!reply.result) return reply.result.error().code;
    granted = reply.result->producer;
    return ErrorCode::kOk;
  }

  ErrorCode send(TransactionRequest request) {
    request.key = key;
    if (request.timeout_ms == 0) request.timeout_ms = 10'000;
    table.handle({}, std::move(request), now);
    return collect();
  }
  ErrorCode send(Kind kind, TransactionProducer from, bool raises_epoch = false) {
    return send(
        {.kind = kind, .producer = from, .participants = {kFirst}, .raises_epoch = raises_epoch});
  }

  // Returns a producer with an open transaction.
  TransactionProducer begin() {
    REQUIRE(send(Kind::kInit, {}) == ErrorCode::kOk);
    REQUIRE(send(Kind::kAdd, granted) == ErrorCode::kOk);
    return granted;
  }
  ErrorCode complete() {
    table.markers_written(key, markers.marker.number, now);
    return collect();
  }
  ErrorCode pass(std::int64_t ms) {
    now.steady_ms += static_cast<std::uint64_t>(ms);
    now.wall_us += ms * 1'000;
    table.expire_waiters(now);
    table.tick(now);
    return collect();
  }
  State state() const {
    const auto page = table.list({.name_space = key.name_space, .id = key.id}, {});
    return page.transactions.empty() ? State::kDead : page.transactions.front().state;
  }

  TransactionTable table;
  TransactionKey key{"a/b/c", "t"};
  TransactionTime now{1, 1'000'000};
  ProducerId next_id = 100;
  bool has_ids = true, needs_proof = false;
  TransactionProducer granted;
  MarkerRequest markers;
};

TEST_CASE_FIXTURE(Fixture,
                  "a repeated end gets the same result, and the opposite one is rejected") {
  bool raises_epoch = false;
  SUBCASE("with KIP-890") { raises_epoch = true; }
  SUBCASE("without KIP-890") {}
  const TransactionProducer producer = begin();
  CHECK(producer == TransactionProducer{100, 0});
  const TransactionProducer next{100, raises_epoch ? 1U : 0U};
  CHECK(send(Kind::kCommit, producer, raises_epoch) == ErrorCode::kOk);
  CHECK(markers.marker == TransactionMarker{100, next.epoch, 1, true});
  for (const State expected : {State::kPrepareCommit, State::kCompleteCommit}) {
    CHECK(state() == expected);
    CHECK(send(Kind::kCommit, producer) == ErrorCode::kOk);
    CHECK(granted == next);
    CHECK(needs_proof);
    CHECK(send(Kind::kAbort, producer, raises_epoch) == ErrorCode::kTransactionState);
    CHECK(send(Kind::kForceAbort, {}) == ErrorCode::kTransactionState);
    complete();
  }
}

TEST_CASE_FIXTURE(Fixture, "the next transaction waits for the markers, but not forever") {
  const TransactionProducer producer = begin();
  send(Kind::kCommit, producer);
  CHECK(send(Kind::kAdd, producer) == kWaits);
  CHECK(pass(limits::kTransactionWaitMs) == ErrorCode::kTransactionBusy);
  CHECK(send(Kind::kAdd, producer) == kWaits);
  CHECK(complete() == ErrorCode::kOk);
  CHECK(state() == State::kOngoing);
}

TEST_CASE_FIXTURE(Fixture, "a completion causes no write of its own for a second") {
  send(Kind::kCommit, begin());
  table.take_changes();
  complete();
  pass(999);
  CHECK_FALSE(table.has_changes());
  pass(1);
  REQUIRE(table.has_changes());
  CHECK(table.take_changes().at(0).state == State::kCompleteCommit);
}

TEST_CASE_FIXTURE(Fixture, "only a participant of the open transaction is verified") {
  const TransactionProducer producer = begin();
  CHECK(send(Kind::kVerify, producer) == ErrorCode::kOk);
  CHECK(send({.producer = producer, .participants = {kSecond}}) == ErrorCode::kTransactionState);
  CHECK(send(Kind::kVerify, {7, 0}) == ErrorCode::kUnknownTransaction);
  send(Kind::kAbort, producer);
  CHECK(send(Kind::kVerify, producer) == ErrorCode::kTransactionState);
}

TEST_CASE_FIXTURE(Fixture, "a new producer aborts the open transaction and fences the old one") {
  const TransactionProducer old = begin();
  CHECK(send(Kind::kInit, {}) == kWaits);
  CHECK(markers.marker == TransactionMarker{100, 1, 1, false});
  CHECK(complete() == ErrorCode::kOk);
  for (const Kind kind : {Kind::kInit, Kind::kAdd, Kind::kVerify, Kind::kCommit, Kind::kAbort})
    CHECK(send(kind, old) == ErrorCode::kProducerFenced);
}

TEST_CASE_FIXTURE(Fixture, "after a timeout, a producer cannot commit but can recover") {
  const TransactionProducer producer = begin();
  pass(9'999);
  CHECK(state() == State::kOngoing);
  pass(1);
  complete();
  CHECK(send(Kind::kAdd, producer) == ErrorCode::kProducerFenced);
  CHECK(send(Kind::kCommit, producer) == ErrorCode::kProducerFenced);
  CHECK(send(Kind::kAbort, producer) == ErrorCode::kOk);
  CHECK(send(Kind::kInit, producer) == ErrorCode::kOk);
  CHECK(granted == TransactionProducer{100, 1});
}

TEST_CASE_FIXTURE(Fixture, "a new coordinator continues the timeout and checks connections") {
  const TransactionProducer producer = begin();
  Fixture next({.first_connection = 9});
  next.now = {500, now.wall_us + 6'000'000};
  for (const StoredTransaction& stored : table.snapshot()) {
    const std::string bytes = encode_transaction_value(stored);
    const ByteSpan span(reinterpret_cast<const std::uint8_t*>(bytes.data()), bytes.size());
    CHECK_FALSE(decode_transaction_value<StoredTransaction>(span.first(span.size() / 2)));
    next.table.restore(decode_transaction_value<StoredTransaction>(span).value());
  }
  CHECK(next.table.snapshot() == table.snapshot());
  next.table.start(next.now);
  CHECK(next.send({.kind = Kind::kCommit, .producer = producer, .connection = 8}) ==
        ErrorCode::kConnectionLost);
  next.pass(3'999);
  CHECK(next.state() == State::kOngoing);
  next.pass(1);
  CHECK(next.state() == State::kPrepareAbort);
}

TEST_CASE("an exhausted epoch gets a new producer id, and the marker keeps the old one") {
  Fixture test;
  test.table.restore({.key = test.key, .producer = {7, 32'766}, .timeout_ms = 10'000});
  test.has_ids = false;
  test.send(Kind::kAdd, {7, 32'766});
  CHECK(test.send(Kind::kCommit, {7, 32'766}, true) == kWaits);
  test.has_ids = true;
  CHECK(test.collect() == ErrorCode::kOk);
  CHECK(test.markers.marker == TransactionMarker{7, 32'767, 1, true});
  CHECK(test.send(Kind::kCommit, {7, 32'766}, true) == ErrorCode::kOk);
  CHECK(test.granted == TransactionProducer{100, 0});
}

TEST_CASE_FIXTURE(Fixture, "invalid ids and timeouts are rejected") {
  CHECK(send({.kind = Kind::kInit, .timeout_ms = 3'600'000}) == ErrorCode::kOk);
  CHECK(send({.kind = Kind::kInit, .timeout_ms = 3'600'001}) == ErrorCode::kBadArgument);
  CHECK(send({.kind = Kind::kInit, .timeout_ms = -1}) == ErrorCode::kBadArgument);
  CHECK(send(Kind::kCommit, {}) != ErrorCode::kOk);
  key.id.assign(limits::kMaxTransactionalIdBytes + 1, 'x');
  CHECK(send(Kind::kInit, {}) == ErrorCode::kBadName);
}

TEST_CASE("an idle id expires, but not one whose markers are outstanding") {
  Fixture test({.expiration_us = 60'000'000});
  test.send(Kind::kCommit, test.begin());
  test.pass(100'000);
  CHECK(test.state() == State::kPrepareCommit);
  test.complete();
  test.pass(60'000);
  CHECK(test.table.take_changes().at(0).state == State::kDead);
  CHECK(test.table.bytes() == 0);
}

TEST_CASE("a full table gives up its oldest idle id, but no recent one") {
  Fixture test({.max_bytes = 500, .min_idle_us = 60'000'000});
  for (const char* id : {"y", "x", "z"}) {
    test.key.id = id;
    CHECK(test.send(Kind::kInit, {}) == (*id == 'z' ? ErrorCode::kLimitReached : ErrorCode::kOk));
    test.pass(1'000);
  }
  test.pass(60'000);
  CHECK(test.send(Kind::kInit, {}) == ErrorCode::kOk);
  const TransactionPage page = test.table.list({}, {});
  REQUIRE(page.transactions.size() == 2);
  CHECK(page.transactions[0].key.id == "x");
}

TEST_CASE("a tenant at its limit neither expires nor excludes the ids of another") {
  Fixture test({.max_bytes = 20'000, .min_idle_us = 1'000'000, .max_open = 8});
  const TransactionKey own = test.key;
  test.send(Kind::kInit, {});
  const TransactionProducer idle = test.granted;
  for (int i = 0; i < 500; ++i) {
    test.key = {"noisy/app/jobs", std::to_string(i)};
    REQUIRE(test.send(Kind::kInit, {}) == ErrorCode::kOk);
    test.send(Kind::kAdd, test.granted);
    test.pass(100);
  }
  CHECK(test.table.bytes() <= 20'000 + TransactionalIds::bytes_of(own));
  test.key = own;
  CHECK(test.send(Kind::kAdd, idle) == ErrorCode::kOk);
  test.key.id = "new";
  CHECK(test.send(Kind::kInit, {}) == ErrorCode::kOk);
}

TEST_CASE(
    "an id with a future time expires after the idle time, but not when the clock catches up") {
  constexpr TimeUs kDayUs = 86'400'000'000;
  TransactionalIds ids(1'000);
  ids.put({.stored = {.key = {"t/p/c", "x"}, .updated_us = 100 * kDayUs}});
  for (const TimeUs day : {70, 100, 80, 86})
    CHECK(ids.expire({}, day * kDayUs, 7 * kDayUs, 1).empty());
  CHECK(ids.expire({}, 87 * kDayUs, 7 * kDayUs, 1).size() == 1);
}

TEST_CASE("open transactions and their participants are bounded") {
  Fixture test({.max_open = 1});
  TransactionRequest many{.kind = Kind::kAdd, .producer = test.begin()};
  for (std::uint32_t i = 0; i < limits::kMaxTransactionParticipants; ++i)
    many.participants.push_back({3, i});
  CHECK(test.send(many) == ErrorCode::kLimitReached);
  test.key.id = "other";
  test.send(Kind::kInit, {});
  CHECK(test.send(Kind::kAdd, test.granted) == ErrorCode::kTransactionBusy);
}

TEST_CASE_FIXTURE(Fixture, "the pages of a list contain every id once") {
  constexpr std::size_t kIds = 1'000;
  for (std::size_t i = 0; i < kIds; ++i)
    table.restore({.key = {"n", std::string(1'000, 'x') + std::to_string(i)}});
  std::size_t listed = 0, pages = 0;
  TransactionKey after;
  for (bool more = true; more; ++pages) {
    const TransactionPage page = table.list({}, after);
    listed += page.transactions.size();
    after = page.transactions.back().key;
    more = page.more;
  }
  CHECK(listed == kIds);
  CHECK(pages > 1);
}

}  // namespace
}  // namespace andyx::server::transaction_table_test
