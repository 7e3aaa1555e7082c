// Requests to the coordinator of a transactional id, from any node. A coordinator on this node is
// reached without the network.
//
// Thread: any core loop (`here`), where `done` is called too, possibly before the call returns.
#pragma once

#include <vector>

#include "server/core/transaction/transaction_frames.h"
#include "server/runtime/done.h"

namespace andyx::server {

class CoreLoop;

// The request that a participant sends before it stores the first write of a transaction.
struct TransactionJoin {
  TransactionKey key;
  TransactionProducer producer;
  // True for clients that implement KIP-890 (Produce 12, TxnOffsetCommit 5): the participants are
  // added. Otherwise the coordinator verifies that the client has added the first of them.
  bool adds = false;
  // The requesting participant comes first. It may be followed by the other authorized partitions
  // of the same Produce request, so that one write of the coordinator adds them all.
  std::vector<ParticipantId> participants;
};

// Returns the number of the open transaction, after the coordinator has committed that the
// participant belongs to it. A marker with that number is then certain to be sent. It can overtake
// this result, so the participant must reject a number that is not above that of its last marker.
//
// The call waits for the markers of the producer's previous transaction, so a marker must never be
// queued behind a batch that waits for this call. It retries a coordinator that is loading or
// failing over for about two seconds, and ends within about seven. The errors are:
//   kProducerFenced      the epoch is not the current one
//   kUnknownTransaction  the transactional id is unknown or has another producer id
//   kTransactionState    verification has failed: the participant is not in an open transaction
//   kLimitReached        the transaction has too many participants, or too many are open
//   kTransactionBusy     anything else; the client should retry, and the write must not be stored
void join_transaction(CoreLoop& here, TransactionJoin join, Done<TransactionNumber> done);

// Sends a request of the kind kAdd, kVerify or kForceAbort. The errors are those of
// TransactionTable::handle(), or the reason why the coordinator is unavailable.
void call_transaction_coordinator(CoreLoop& here, TransactionRequest request,
                                  Done<TransactionGrant> done);

enum class TransactionScope : std::uint8_t {
  kThisNode,  // only the coordinators on this node
  kCluster,
  kClusterLatest,  // each coordinator first proves with a write that it has not been replaced
};

// Returns the committed state of the matching ids, in the order of their keys. The list is never
// partial: it fails if a coordinator remains unavailable for about two seconds.
void collect_transactions(CoreLoop& here, TransactionQuery query, TransactionScope scope,
                          Done<std::vector<StoredTransaction>> done);

}  // namespace andyx::server
