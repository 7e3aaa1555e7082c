#include "server/api/transactions.h"

#include <string>
#include <utility>

#include "server/base/log.h"
#include "server/broker/assembly/coordinator_routing.h"
#include "server/broker/calls/markers.h"
#include "server/broker/loop/core_loop.h"
#include "server/broker/session/session.h"

namespace andyx::server {
namespace {

TransactionKey transaction_key_of(const Admission& admitted) {
  return {std::string(admitted.resource().path), std::string(admitted.resource().name)};
}

std::unexpected<Error> no_such_transaction() {
  return fail(ErrorCode::kUnknownTransaction, "the transactional id does not exist");
}

}  // namespace

void find_transaction_coordinator(Admitted<Action::kTransactionDescribe> admitted,
                                  Done<NodeId> done) {
  locate_coordinator(admitted.loop(),
                     transaction_partition(transaction_key_of(admitted), kGroupPartitions),
                     std::move(done));
}

void transact(Admitted<Action::kTransactionWrite> admitted, TransactionRequest request,
              Done<TransactionGrant> done) {
  request.key = transaction_key_of(admitted);
  call_local_coordinator(admitted.loop(), request, std::move(done));
}

void describe_transaction(Admitted<Action::kTransactionDescribe> admitted,
                          Done<StoredTransaction> done) {
  const TransactionKey key = transaction_key_of(admitted);
  if (key.id.empty()) return done(no_such_transaction());
  read_transaction_page(admitted.loop(),
                        {.partition = transaction_partition(key, kGroupPartitions),
                         .query = {.name_space = key.name_space, .id = key.id}},
                        [done = std::move(done)](Result<TransactionPage> page) mutable {
                          if (!page) return done(std::unexpected(std::move(page.error())));
                          if (page->transactions.empty()) return done(no_such_transaction());
                          done(std::move(page->transactions.front()));
                        });
}

void list_transactions(Admitted<Action::kTransactionList> admitted, TransactionQuery query,
                       TransactionScope scope, Done<std::vector<StoredTransaction>> done) {
  collect_transactions(
      admitted.loop(), std::move(query), scope,
      [&here = admitted.loop(), id = admitted.session().id(),
       done = std::move(done)](Result<std::vector<StoredTransaction>> found) mutable {
        Session* session = here.find_session(id);
        if (session == nullptr)
          return done(fail(ErrorCode::kConnectionLost, "the session has ended"));
        if (found && session->access().checks()) {
          std::erase_if(*found, [&](const StoredTransaction& each) {
            return !session->access().permits(
                *session, Right::kDescribe,
                Place::of_transaction(each.key.name_space, each.key.id));
          });
        }
        done(std::move(found));
      });
}

void abort_transaction(Admitted<Action::kTransactionAbort> admitted, TransactionProducer owner,
                       StatusDone done) {
  if (admitted.image().group_topic_id == 0) return done(no_such_transaction());
  const TransactionKey key = transaction_key_of(admitted);
  auto finish = [key, peer = std::string(admitted.session().peer()),
                 done = std::move(done)](Result<TransactionGrant> aborted) mutable {
    if (!aborted) return done(std::unexpected(std::move(aborted.error())));
    // The producer's error (fenced) wrongly suggests a second producer.
    log::info("aborted a transaction at the request of an administrator",
              {{"namespace", key.name_space}, {"transactional_id", key.id}, {"peer", peer}});
    done({});
  };
  call_transaction_coordinator(
      admitted.loop(),
      {.kind = TransactionRequest::Kind::kForceAbort, .key = key, .producer = owner},
      std::move(finish));
}

}  // namespace andyx::server
