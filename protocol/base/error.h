// The one error type and the one list of error codes (append-only: the numbers are on the wire).
// Values; usable from any thread.
#pragma once

#include <cstdint>
#include <expected>
#include <string>
#include <string_view>

#include "protocol/base/ids.h"

namespace andyx {

enum class ErrorCode : std::uint16_t {
  kOk = 0,
  // Frames and connections. The connection closes after these, except kUnsupportedVersion's hello
  // answer.
  kBadFrame = 1,            // fails verification, or random bytes
  kFrameTooLarge = 2,       // length prefix over the limit
  kUnknownBody = 3,         // union type unknown, or its body null
  kHelloRequired = 4,       // a request before hello
  kUnsupportedVersion = 5,  // no common protocol version
  kTooManyConnections = 6,
  kTooManyRequests = 7,  // in-flight requests or bytes over the connection's bound
  kIdleTimeout = 8,
  kWrongCluster = 9,  // the client pinned another cluster id
  kUnauthorized = 10,
  kNotEncrypted = 11,     // TLS is wanted on one side only, or its handshake has failed
  kUnknownIdentity = 12,  // no such user or token
  kIdentityExists = 13,
  // Names and metadata.
  kBadName = 20,
  kUnknownTopic = 21,
  kTopicExists = 22,
  kUnknownPartition = 23,
  kCreationNotAllowed = 24,  // automatic creation is off here
  kBadArgument = 25,         // a value out of its range: the message names it
  kUnknownSubscription = 26,
  kSubscriptionExists = 27,
  kSubscriptionConflict = 28,  // type or mode differ from those it was created with
  kSubscriptionBusy = 29,      // unique, and another consumer is attached
  kLimitReached = 30,          // a bound of limits.h; the message names it
  kUnknownScope = 31,          // no such tenant, product or component
  kScopeExists = 32,
  kNotEmpty = 33,         // it still holds something
  kTenantInactive = 34,   // deactivated: no producing, no attaching
  kProtected = 35,        // the setting `protected` forbids deleting or purging it
  kTopicReadOnly = 36,    // the setting `read-only` forbids producing to it
  kUnknownKey = 37,       // the key has no message, or its latest one is a tombstone
  kConditionFailed = 38,  // a conditional write found the key, or the end, at another offset
  // Data.
  kBadBatch = 40,  // structure, count, positions, header fields
  kBadChecksum = 41,
  kMessageTooLarge = 42,
  kDecompressionFailed =
      43,  // does not decompress, or to another size than stated, or over the limit
  kOffsetOutOfRange = 44,
  kNotMain = 45,           // another node, or another epoch, is main
  kOutOfSequence = 46,     // idempotent producer: a gap
  kProducerFenced = 47,    // a newer epoch of this producer exists
  kUnknownProducer = 48,   // never opened, or forgotten after 24 h: open again
  kDuplicateUnknown = 49,  // older than those remembered: stored, offset no longer known
  kNotInSync = 50,         // fewer in-sync copies than min-in-sync
  kProducerBusy = 51,      // single, and another one is connected
  kProducerConflict = 52,  // its instance type differs from the one it was created with
  kDuplicateMessage = 53,  // its message id was stored within the de-duplication window
  kSequenceReused = 54,    // another batch was stored under this sequence
  kAcknowledgedLost = 55,  // a failover discarded messages that this producer had seen acknowledged
  kUnknownTransaction = 56,  // no such transactional id, or it has another producer id
  kTransactionState = 57,    // the state of the transaction does not allow the request
  kTransactionBusy = 58,     // the coordinator is unavailable, or is completing a transaction
  // Subscriptions.
  kUnknownStream = 60,  // detached, or never attached
  kStaleAttach = 61,    // another attach has taken over
  kNotYours = 62,       // the offset is held by another consumer
  kCreditOverflow = 63,
  kAlreadyDue = 64,  // too late to cancel: a consumer has received the message, or will receive it
  // Object store.
  kObjectStoreUnavailable = 70,
  kReadOnly = 71,  // this cluster does not own the store
  // Schemas.
  kSchemaViolation = 75,
  kUnknownSchema = 76,
  kSchemaConflict = 77,
  // Node.
  kOverloaded = 80,  // a queue is full; try again
  kDiskFull = 81,
  kStorageFailed = 82,  // the storage shard has stopped: EIO, failed or hung fsync
  kShuttingDown = 83,
  kTimedOut = 84,
  kCorrupt = 85,   // stored data fails its checksum: never served
  kDataLoss = 86,  // less was recovered than was acknowledged
  kDataDirLocked = 87,
  kDataDirVersion = 88,
  kAddressInUse = 89,
  kConnectionLost = 90,  // client side: the answer will never come
  kUnreachable = 91,     // client side
  kIo = 92,
  // Raft peers.
  kUnknownPeer = 93,   // no peer of this group
  kPeerConflict = 94,  // another peer, or another disk, had this id before
  // Cluster.
  kNotController = 95,  // another node is the controller, or has become it meanwhile
  kNoController = 96,   // the metadata voters have no majority, or no leader yet
  kUnknownNode = 97,
  kNodeConflict = 98,  // another node, or another disk, has this node id
  kInternal = 99,
};

// What a client may believe about a produce that was answered with an error.
enum class Storedness : std::uint8_t { kNotStored = 0, kMaybeStored = 1 };

struct ErrorInfo {
  ErrorCode code;
  std::string_view name;    // stable, snake_case, for scripts: "unknown_topic"
  std::string_view text;    // what happened
  std::string_view remedy;  // what to do
  Storedness stored;
  bool retriable;
};

// Never fails: an unknown number gives the entry of kInternal.
const ErrorInfo& error_info(ErrorCode code);

// Distinguishes errors that share a code, so that no decision depends on the wording of a message.
// The list is append-only, because the numbers are on the wire.
enum class ErrorCause : std::uint8_t {
  kUnspecified = 0,
  kUnknownOutcome = 1,         // A call between nodes that must not be repeated may have run.
  kNodeRemoved = 2,            // The node was removed from the cluster.
  kAnonymousForbidden = 3,     // No anonymous client may do this, even if no user exists yet.
  kAnyPermissionSuffices = 4,  // The request needs any one permission on its resource.
  kPartitionerIsIndexed = 5,   // The partitioner cannot change while the topic has a key index.
  kClusterReplaced = 6,        // A request timed out because another cluster has the address.
  kExternalSystem = 7,         // The source of a mirror or an import rejected the credentials.
  kObjectWithheld = 8,         // An object store is throttling, or has archived the object.
  kReferenceMissing = 9,       // A schema uses a name that neither it nor its references define.
};

struct Error {
  ErrorCode code = ErrorCode::kInternal;
  std::string message;   // what happened, where, with the values
  NodeId node = 0;       // kNotMain, kNotController: the node to ask instead; 0: not known
  Offset go_on_at = 0;   // kCorrupt, of a log: the next offset that can be read; 0: not known
  bool in_vain = false;  // to try again now, though it helps with other errors of this code
  std::string specific_remedy{};  // fits this cause; if empty, the remedy of the code applies
  // kUnreachable, from connecting: the host is up, but nothing listens. kObjectStoreUnavailable: a
  // retry cannot help. Unlike `in_vain`, it does not reach clients.
  bool refused = false;
  ErrorCause cause = ErrorCause::kUnspecified;

  std::string_view name() const { return error_info(code).name; }
  // Returns what to do. The text stays valid until the process ends. A process keeps about 15,000
  // different specific remedies, within 4 MiB; for any further one, it returns the remedy of the
  // code.
  std::string_view remedy() const;
  // Returns the same without that limit. The text is valid only as long as this error is.
  std::string_view borrowed_remedy() const {
    return specific_remedy.empty() ? error_info(code).remedy : specific_remedy;
  }
  bool retriable() const { return !in_vain && error_info(code).retriable; }
};

template <typename T>
using Result = std::expected<T, Error>;
using Status = std::expected<void, Error>;

// These are cold, so that the compiler spends neither time nor space on the code that leads to
// them.
[[gnu::cold]] std::unexpected<Error> fail(ErrorCode code, std::string message);

// Returns an error whose remedy fits its cause better than the remedy of its code does.
[[gnu::cold]] std::unexpected<Error> fail(ErrorCode code, std::string message, std::string remedy);
[[gnu::cold]] std::unexpected<Error> fail(ErrorCode code, std::string message, std::string remedy,
                                          ErrorCause cause);

}  // namespace andyx
