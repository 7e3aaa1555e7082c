#include "server/broker/calls/transaction_calls.h"

#include <algorithm>
#include <cassert>
#include <iterator>
#include <memory>
#include <optional>
#include <utility>

#include "server/broker/calls/ask.h"
#include "server/broker/calls/broker_calls.h"
#include "server/broker/loop/core_loop.h"
#include "server/core/transaction/transaction_table.h"

namespace andyx::server {
namespace {

// Reads some partitions of the group topic concurrently, page by page.
struct TransactionCollection : std::enable_shared_from_this<TransactionCollection> {
  static constexpr std::size_t kMaxListed = 500'000;

  TransactionCollection(CoreLoop& loop, Done<std::vector<StoredTransaction>> then)
      : here(loop), done(std::move(then)) {}

  void read(const TransactionPageRequest& request) {
    ++unfinished;
    ask_coordinator(here, kTransactionPageCall, request.partition, request,
                    [self = shared_from_this(), request](Result<TransactionPage> page) {
                      self->receive(request, std::move(page));
                    });
  }

  void receive(TransactionPageRequest request, Result<TransactionPage> page) {
    if (!page) {
      error = std::move(page.error());
      error->message = "cannot list the transactions: " + error->message;
    } else if (found.size() + page->transactions.size() > kMaxListed) {
      error =
          Error{.code = ErrorCode::kLimitReached,
                .message = "more than " + std::to_string(kMaxListed) + " transactional ids match",
                .specific_remedy = "List only open transactions, or describe single ids."};
    } else if (!page->transactions.empty()) {
      request.after = page->transactions.back().key;
      std::ranges::move(page->transactions, std::back_inserter(found));
      if (page->more) read(request);
    }
    finish_one();
  }

  void finish_one() {
    assert(unfinished > 0);
    if (--unfinished > 0) return;
    if (error) return done(std::unexpected(std::move(*error)));
    std::ranges::stable_sort(found, {}, &StoredTransaction::key);
    done(std::move(found));
  }

  CoreLoop& here;
  Done<std::vector<StoredTransaction>> done;
  std::size_t unfinished = 1;  // the pages, and the call that has started them
  std::vector<StoredTransaction> found;
  std::optional<Error> error;
};

bool is_final_for_participant(ErrorCode code) {
  return code == ErrorCode::kProducerFenced || code == ErrorCode::kUnknownTransaction ||
         code == ErrorCode::kTransactionState || code == ErrorCode::kLimitReached;
}

}  // namespace

void join_transaction(CoreLoop& here, TransactionJoin join, Done<TransactionNumber> done) {
  using Kind = TransactionRequest::Kind;
  if (!join.adds && join.participants.size() > 1) join.participants.resize(1);
  call_transaction_coordinator(
      here,
      {.kind = join.adds ? Kind::kAdd : Kind::kVerify,
       .key = std::move(join.key),
       .producer = join.producer,
       .participants = std::move(join.participants)},
      [done = std::move(done)](Result<TransactionGrant> grant) mutable {
        if (grant) return done(grant->number);
        Error& error = grant.error();
        if (error.code == ErrorCode::kBadName) error.code = ErrorCode::kUnknownTransaction;
        if (is_final_for_participant(error.code)) return done(std::unexpected(std::move(error)));
        done(fail(ErrorCode::kTransactionBusy, "cannot join the transaction: " + error.message));
      });
}

void call_transaction_coordinator(CoreLoop& here, TransactionRequest request,
                                  Done<TransactionGrant> done) {
  const std::uint32_t partition = transaction_partition(request.key, kGroupPartitions);
  ask_coordinator(here, kTransactionCall, partition, std::move(request), std::move(done));
}

void collect_transactions(CoreLoop& here, TransactionQuery query, TransactionScope scope,
                          Done<std::vector<StoredTransaction>> done) {
  const auto collection = std::make_shared<TransactionCollection>(here, std::move(done));
  TransactionPageRequest request{.latest = scope == TransactionScope::kClusterLatest,
                                 .query = std::move(query)};
  const TransactionKey only{request.query.name_space, request.query.id};
  if (const auto topic = here.image().group_topic()) {
    for (const PartitionRecord& record : topic->partitions()) {
      if ((scope == TransactionScope::kThisNode && record.main != here.node().config.node_id) ||
          (!only.id.empty() && record.index != transaction_partition(only, kGroupPartitions)))
        continue;
      request.partition = record.index;
      collection->read(request);
    }
  }
  collection->finish_one();
}

}  // namespace andyx::server
