// Kafka transactions. If a token's action concerns one transactional id, its resource names it:
// `path` is the namespace, and `name` the id.
//
// Called on the session's loop, where `done` is called too unless a comment says otherwise.
#pragma once

#include <vector>

#include "server/api/admission.h"
#include "server/broker/calls/transaction_calls.h"

namespace andyx::server {

// Returns the node that coordinates the id, and creates the group topic on first use.
void find_transaction_coordinator(Admitted<Action::kTransactionDescribe> admitted,
                                  Done<NodeId> done);

// Handles a producer's request, whose key comes from the token. The caller has authorized the
// participants. This node must be the coordinator, and `done` is called on any loop. See
// call_local_coordinator() for the errors.
void transact(Admitted<Action::kTransactionWrite> admitted, TransactionRequest request,
              Done<TransactionGrant> done);

// Returns the id or kUnknownTransaction. This node must be the coordinator, and `done` is called on
// any loop.
void describe_transaction(Admitted<Action::kTransactionDescribe> admitted,
                          Done<StoredTransaction> done);

// Returns the matching ids that the session may describe.
void list_transactions(Admitted<Action::kTransactionList> admitted, TransactionQuery query,
                       TransactionScope scope, Done<std::vector<StoredTransaction>> done);

// Aborts the open transaction from any node, and fences its producer. If `owner` is not empty, the
// transaction must be that producer's. The error is kTransactionState if it has been committed.
void abort_transaction(Admitted<Action::kTransactionAbort> admitted, TransactionProducer owner,
                       StatusDone done);

}  // namespace andyx::server
