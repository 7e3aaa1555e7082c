#include "server/broker/transaction/transaction_calls.h"

#include <algorithm>
#include <cassert>
#include <iterator>
#include <memory>
#include <optional>
#include <utility>

#include "server/broker/group/group_coordinator.h"
#include "server/broker/transaction/coordinator_frames.h"

namespace andyx::server {
namespace {

// Sends one request to the main of a partition of the group topic, and repeats it while that
// partition fails over. The pending request or timer keeps this object alive.
template <typename Body, typename Request, typename Value>
class CoordinatorCall : public std::enable_shared_from_this<CoordinatorCall<Body, Request, Value>> {
 public:
  using Local = void (*)(CoreLoop&, Request, Done<Value>);

  CoordinatorCall(CoreLoop& here, std::uint32_t partition, Request request, Local local,
                  Done<Value> done)
      : here_(here),
        partition_(partition),
        request_(std::move(request)),
        local_(local),
        done_(std::move(done)),
        retry_until_ms_(here.net_loop().now_ms() + limits::kNodeGatherMs) {}

  void send() {
    Done<Value> then = [self = this->shared_from_this()](Result<Value> result) {
      self->here_.run_or_post(
          [self, result = std::move(result)]() mutable { self->receive(std::move(result)); });
    };
    const Image& image = here_.image();
    const PartitionRecord* record = image.find_partition(image.group_topic_id, partition_);
    if (record == nullptr || record->main == 0 || record->main == here_.node().config.node_id)
      return local_(here_, request_, std::move(then));
    call_with_value<Body>(here_, record->main, request_, std::move(then));
  }

 private:
  void receive(Result<Value> result) {
    const std::uint64_t now_ms = here_.net_loop().now_ms();
    if (result || !ask_again(result.error().code) || now_ms >= retry_until_ms_)
      return done_(std::move(result));
    alive_ = std::make_shared<bool>(true);
    here_.deadlines().add(now_ms + limits::kMainsRetryMs, alive_,
                          [self = this->shared_from_this()] { self->send(); });
  }

  CoreLoop& here_;
  const std::uint32_t partition_;
  const Request request_;
  const Local local_;
  Done<Value> done_;
  const std::uint64_t retry_until_ms_;
  std::shared_ptr<bool> alive_;
};

// Reads some partitions of the group topic concurrently, page by page.
struct TransactionCollection : std::enable_shared_from_this<TransactionCollection> {
  static constexpr std::size_t kMaxListed = 500'000;

  TransactionCollection(CoreLoop& loop, Done<std::vector<StoredTransaction>> then)
      : here(loop), done(std::move(then)) {}

  void read(const TransactionPageRequest& request) {
    using Call =
        CoordinatorCall<protocol::CoordinatorList, TransactionPageRequest, TransactionPage>;
    ++unfinished;
    std::make_shared<Call>(here, request.partition, request, read_transaction_page,
                           [self = shared_from_this(), request](Result<TransactionPage> page) {
                             self->receive(request, std::move(page));
                           })
        ->send();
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
    std::ranges::sort(found, {}, &StoredTransaction::key);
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
  using Call = CoordinatorCall<protocol::CoordinatorRequest, TransactionRequest, TransactionGrant>;
  const std::uint32_t partition = transaction_partition(request.key, kGroupPartitions);
  std::make_shared<Call>(here, partition, std::move(request), call_local_coordinator,
                         std::move(done))
      ->send();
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

void call_local_coordinator(CoreLoop& here, TransactionRequest request,
                            Done<TransactionGrant> done) {
  const std::uint32_t partition = transaction_partition(request.key, kGroupPartitions);
  with_group_coordinator(here, partition, GroupUse::kWrite,
                         [request = std::move(request),
                          done = std::move(done)](Result<GroupCoordinator*> found) mutable {
                           if (!found) return done(std::unexpected(std::move(found.error())));
                           (*found)->transact(std::move(request), std::move(done));
                         });
}

void read_transaction_page(CoreLoop& here, TransactionPageRequest request,
                           Done<TransactionPage> done) {
  const std::uint32_t partition = request.partition;
  const GroupUse use = request.latest ? GroupUse::kReadLatest : GroupUse::kRead;
  with_group_coordinator(here, partition, use,
                         [use, request = std::move(request),
                          done = std::move(done)](Result<GroupCoordinator*> found) mutable {
                           if (!found) return done(std::unexpected(std::move(found.error())));
                           GroupCoordinator& coordinator = **found;
                           coordinator.respond(
                               use, coordinator.transactions().list(request.query, request.after),
                               std::move(done));
                         });
}

}  // namespace andyx::server
