// The table of error codes. tools/generate-reference writes docs/reference/errors.md and the tables
// of the Go and Python clients from it. Every caller sees these remedies, so they mention no
// command, flag or API; pass a remedy to fail() if a particular cause needs one.
#include "protocol/base/error.h"

#include <array>
#include <atomic>
#include <cstddef>
#include <functional>
#include <memory>

namespace andyx {
namespace {

constexpr auto kNotStored = Storedness::kNotStored;
constexpr auto kMaybeStored = Storedness::kMaybeStored;

// `stored` speaks of a produce that is answered with the code. It is kNotStored only where the
// refusal comes before anything is written. `retriable`: the same bytes may succeed later.
constexpr ErrorInfo kTable[] = {
    {ErrorCode::kOk, "ok", "no error", "No action is needed.", kMaybeStored, false},

    // Frames and connections.
    {ErrorCode::kBadFrame, "bad_frame", "the data is not a valid frame",
     "Check that the address is that of an Andy X server and that no proxy alters the traffic, "
     "then reconnect.",
     kNotStored, false},
    {ErrorCode::kFrameTooLarge, "frame_too_large", "the frame exceeds the size limit",
     "Reduce the size of the batch or request. Before the handshake, the limit is 4 KiB; the "
     "handshake response reports the later limit as max_frame_bytes.",
     kNotStored, false},
    {ErrorCode::kUnknownBody, "unknown_body", "the frame has no body, or a body of an unknown type",
     "Upgrade the server, or use only requests of the protocol version that the handshake "
     "negotiated.",
     kNotStored, false},
    {ErrorCode::kHelloRequired, "hello_required", "a request was sent before the handshake",
     "Send Hello as the first frame of each connection and wait for its response.", kNotStored,
     false},
    {ErrorCode::kUnsupportedVersion, "unsupported_version",
     "the client and the server have no protocol version in common",
     "Upgrade whichever of the client and the server is older.", kNotStored, false},
    {ErrorCode::kTooManyConnections, "too_many_connections",
     "the server has reached its connection limit",
     "Close unused connections and retry after a delay, or raise the server's max-connections "
     "option and its limit on open files.",
     kNotStored, true},
    {ErrorCode::kTooManyRequests, "too_many_requests",
     "too many requests or bytes are in flight on one connection",
     "Reconnect, and wait for responses before you send more requests.", kNotStored, true},
    {ErrorCode::kIdleTimeout, "idle_timeout", "the connection was idle for too long",
     "Reconnect. If this recurs, check for long pauses in the client process or the network; a "
     "client must send a request or a Ping within the server's idle timeout.",
     kMaybeStored, true},
    {ErrorCode::kWrongCluster, "wrong_cluster",
     "the node belongs to a different cluster than expected",
     "Check the server address and the cluster id that the client is configured to expect.",
     kNotStored, false},
    {ErrorCode::kUnauthorized, "unauthorized",
     "the credentials are missing or invalid, or lack the required permission",
     "Check the user name and password, or the token. If they are correct, ask an administrator "
     "to grant the required permission.",
     kNotStored, false},
    {ErrorCode::kNotEncrypted, "not_encrypted", "TLS is required, or the TLS handshake failed",
     "Check that both sides use TLS, that the client trusts the CA that signed the server's "
     "certificate, and that it presents a client certificate if the server requires one.",
     kNotStored, false},

    {ErrorCode::kUnknownIdentity, "unknown_identity", "the user or token does not exist",
     "Check the user name or the token's key.", kNotStored, false},
    {ErrorCode::kIdentityExists, "identity_exists", "a user or token with this name already exists",
     "Use the existing user or token, or choose another name.", kNotStored, false},

    // Names and metadata.
    {ErrorCode::kBadName, "bad_name", "the name is not valid",
     "Use 1 to 128 letters (A-Z, a-z), digits, dots, underscores or hyphens, and do not start "
     "with a dot. A topic's name may start with a dot and have up to 249 characters. "
     "Specify a topic as NAME or as andyx://TENANT/PRODUCT/COMPONENT/NAME.",
     kNotStored, false},
    {ErrorCode::kUnknownTopic, "unknown_topic", "the topic does not exist",
     "Check the topic name, or create the topic first.", kNotStored, false},
    {ErrorCode::kTopicExists, "topic_exists", "a topic with this name already exists",
     "Use the existing topic, choose another name, or delete the topic first.", kNotStored, false},
    {ErrorCode::kUnknownPartition, "unknown_partition", "the partition does not exist",
     "Check how many partitions the topic has. Partitions are numbered from 0.", kNotStored, false},
    {ErrorCode::kCreationNotAllowed, "creation_not_allowed", "automatic creation is disabled",
     "Check the name. If it is correct, create the resource explicitly or enable the "
     "corresponding auto-create setting.",
     kNotStored, false},
    {ErrorCode::kBadArgument, "bad_argument", "an argument is not valid",
     "Check the value against the documented format and range, then try again.", kNotStored, false},
    {ErrorCode::kUnknownSubscription, "unknown_subscription", "the subscription does not exist",
     "Check the names of the topic and the subscription, or create the subscription first.",
     kNotStored, false},
    {ErrorCode::kSubscriptionExists, "subscription_exists",
     "the topic already has a subscription with this name",
     "Use the existing subscription, choose another name, or delete the subscription first.",
     kNotStored, false},
    {ErrorCode::kSubscriptionConflict, "subscription_conflict",
     "the subscription was created with a different type, mode or key order",
     "Subscribe with the type, mode and key order of the existing subscription, or choose "
     "another subscription name.",
     kNotStored, false},
    {ErrorCode::kSubscriptionBusy, "subscription_busy",
     "another consumer is connected to this unique subscription, or has the same name",
     "Stop the other consumer or take over from it, or use another consumer name or "
     "subscription.",
     kNotStored, false},
    {ErrorCode::kLimitReached, "limit_reached", "a limit has been reached",
     "Stay within the limit, or release resources that are no longer needed.", kNotStored, false},
    {ErrorCode::kUnknownScope, "unknown_scope", "the tenant, product or component does not exist",
     "Check the path, or create the tenant, product or component first.", kNotStored, false},
    {ErrorCode::kScopeExists, "scope_exists",
     "a tenant, product or component with this path already exists",
     "Use the existing tenant, product or component, or choose another name.", kNotStored, false},
    {ErrorCode::kNotEmpty, "not_empty", "the resource is not empty",
     "Delete or move its contents first.", kNotStored, false},
    {ErrorCode::kTenantInactive, "tenant_inactive", "the tenant is deactivated",
     "Ask an administrator to activate the tenant before you produce or consume.", kNotStored,
     false},
    {ErrorCode::kProtected, "protected", "the topic is protected from deletion",
     "If you are sure, remove the setting protected or set it to false, and try again.", kNotStored,
     false},
    {ErrorCode::kTopicReadOnly, "topic_read_only", "the topic is read-only",
     "Produce to the cluster that is in use, or ask an administrator to set read-only to false.",
     kNotStored, false},
    {ErrorCode::kUnknownKey, "unknown_key", "the key has no value",
     "Write the key first. It can also have been deleted, or removed by retention.", kNotStored,
     false},
    {ErrorCode::kConditionFailed, "condition_failed", "the condition of the write does not hold",
     "Read the key again, and repeat the write with its present offset if it still applies.",
     kNotStored, false},

    // Data.
    {ErrorCode::kBadBatch, "bad_batch", "the record batch is malformed",
     "This is a defect in the client. It must encode batches in version 1 of the record batch "
     "format.",
     kNotStored, false},
    {ErrorCode::kBadChecksum, "bad_checksum", "the record batch does not match its checksum",
     "Send the messages again in a new batch. If this recurs, check the client's checksum code, "
     "the machine's memory and the network.",
     kNotStored, false},
    {ErrorCode::kMessageTooLarge, "message_too_large", "a message exceeds the size limit",
     "Split the message, or store its content elsewhere and send a reference. The limit is the "
     "topic's max-message-bytes setting.",
     kNotStored, false},
    {ErrorCode::kDecompressionFailed, "decompression_failed",
     "the batch does not decompress to its declared size",
     "Send the messages again in a new batch. If this recurs, check that the client writes one "
     "LZ4 block or one Zstd frame and sets body_bytes correctly.",
     kNotStored, false},
    {ErrorCode::kOffsetOutOfRange, "offset_out_of_range",
     "the offset is outside the range that the partition stores",
     "Use an offset between the partition's start offset and its committed offset, or start from "
     "earliest or latest.",
     kNotStored, false},
    {ErrorCode::kNotMain, "not_main",
     "this node is not the partition's main (leader) in the requested epoch",
     "Refresh the metadata and retry on the current main. The client libraries do this "
     "automatically.",
     kNotStored, true},
    {ErrorCode::kOutOfSequence, "out_of_sequence",
     "an earlier batch from this producer is missing from the partition",
     "Resend the missing batches unchanged and in order, followed by this one, or reopen the "
     "producer if they are no longer available. The client libraries do this automatically.",
     kNotStored, true},
    {ErrorCode::kProducerFenced, "producer_fenced",
     "a newer producer with the same name has been opened",
     "Stop this producer, because another instance has taken over. Reopen it only if it should "
     "take over again.",
     kNotStored, false},
    {ErrorCode::kUnknownProducer, "unknown_producer",
     "the producer is not known: it was never opened, or it expired after 24 hours without "
     "traffic",
     "Check the producer's name, or reopen the producer.", kNotStored, false},
    {ErrorCode::kDuplicateUnknown, "duplicate_unknown",
     "the batch is already stored, but its offset is no longer known",
     "Treat the batch as stored, and do not send it again.", kMaybeStored, false},
    {ErrorCode::kNotInSync, "not_in_sync", "fewer replicas are in sync than min-in-sync requires",
     "Retry when enough replicas are in sync. If this persists, check the cluster for nodes that "
     "are offline or slow.",
     kNotStored, true},
    {ErrorCode::kProducerBusy, "producer_busy",
     "another instance of this single-instance producer is connected",
     "Stop the other instance, or use another producer name.", kNotStored, false},
    {ErrorCode::kProducerConflict, "producer_conflict",
     "the producer was created with a different instance type",
     "Open the producer with the instance type that it was created with, or use another producer "
     "name.",
     kNotStored, false},
    {ErrorCode::kDuplicateMessage, "duplicate_message",
     "the batch contains message ids that were already stored within the deduplication window",
     "Treat the duplicate messages as stored, and send the remaining ones in a new batch.",
     kNotStored, false},
    {ErrorCode::kSequenceReused, "sequence_reused",
     "the producer has already stored a different batch with this sequence number",
     "Send these messages with the next unused sequence number. Reuse a number only for an "
     "identical batch, or if nothing was stored with it.",
     kNotStored, false},
    {ErrorCode::kAcknowledgedLost, "acknowledged_lost",
     "a failover discarded messages that had been acknowledged to this producer",
     "Send the lost messages again, followed by this batch. Produce with acks quorum so that "
     "acknowledged messages survive a failover.",
     kNotStored, false},
    {ErrorCode::kUnknownTransaction, "unknown_transaction",
     "the transactional id does not exist or has another producer id",
     "Check the id and its namespace. An idle id expires, and its producer must then be "
     "initialized again.",
     kNotStored, false},
    {ErrorCode::kTransactionState, "invalid_transaction_state",
     "the state of the transaction does not allow the request",
     "Describe the transaction to see its state. A commit that has been decided cannot be aborted.",
     kNotStored, false},
    {ErrorCode::kTransactionBusy, "transaction_busy",
     "the transaction coordinator is unavailable or is still completing a transaction",
     "Try again. If the error persists, start the nodes that are offline.", kNotStored, true},

    // Subscriptions.
    {ErrorCode::kUnknownStream, "unknown_stream", "the stream is not open on this connection",
     "Subscribe again. Messages that were not acknowledged are redelivered.", kNotStored, false},
    {ErrorCode::kStaleAttach, "stale_attach", "another consumer has taken over from this one",
     "Subscribe again if this consumer should keep running.", kNotStored, false},
    {ErrorCode::kNotYours, "not_yours", "the message is held by another consumer",
     "The message may be processed again. Acknowledge sooner or extend the ack timeout, and acknowledge only messages that this consumer received.",
     kNotStored, false},
    {ErrorCode::kCreditOverflow, "credit_overflow",
     "the consumer granted more credit than the limit allows",
     "Reduce the prefetch size. At most 256 MiB and 10,000,000 messages of credit can be "
     "outstanding.",
     kNotStored, false},
    {ErrorCode::kAlreadyDue, "already_due", "the message is due and can no longer be cancelled",
     "Assume that consumers receive the message, and compensate for it in the application.",
     kNotStored, false},

    // Object store.
    {ErrorCode::kObjectStoreUnavailable, "object_store_unavailable",
     "the object store has failed, or an object is missing or corrupt",
     "Try again. If the error persists, check the object store and the status of the backups.",
     kNotStored, true},
    {ErrorCode::kReadOnly, "read_only", "this cluster may not change the object store",
     "If no other cluster uses the store, request a backup that takes it over.", kNotStored, false},

    // Schemas.
    {ErrorCode::kSchemaViolation, "schema_violation",
     "a message does not match a schema of its topic",
     "Encode the message with a schema that is registered under TOPIC-value, and send the batch again.",
     kNotStored, false},
    {ErrorCode::kUnknownSchema, "unknown_schema", "the subject, version or schema does not exist",
     "Check the subject and the namespace.", kNotStored, false},
    {ErrorCode::kSchemaConflict, "schema_conflict",
     "the change conflicts with the registered schemas",
     "Change the schema, or check the subject's versions and settings.", kNotStored, false},

    // Node.
    {ErrorCode::kOverloaded, "overloaded", "the server is overloaded",
     "Retry after a delay. If this persists, reduce the load or add capacity.", kNotStored, true},
    {ErrorCode::kDiskFull, "disk_full",
     "the node's disk is nearly full, so new messages are rejected",
     "Free disk space on the node, for example by deleting topics or shortening retention, and "
     "then retry. The node resumes writing automatically.",
     kNotStored, true},
    {ErrorCode::kStorageFailed, "storage_failed",
     "the node's storage has stopped after a disk error",
     "Check the node's log and its disk, and restart the node if it does not recover. The "
     "message may have been stored; an idempotent producer can retry safely.",
     kMaybeStored, true},
    {ErrorCode::kShuttingDown, "shutting_down", "the node is shutting down",
     "Retry on another node, or after this node has restarted.", kNotStored, true},
    {ErrorCode::kTimedOut, "timed_out", "no response arrived within the timeout",
     "Check that the cluster is healthy and reachable, or increase the timeout. The request may "
     "have taken effect, so check before you repeat it unless it is idempotent.",
     kMaybeStored, true},
    {ErrorCode::kCorrupt, "corrupt", "stored data does not match its checksum and is not served",
     "Check the node's log and its disk, and restore the data from a replica or a backup.",
     kMaybeStored, false},
    {ErrorCode::kDataLoss, "data_loss",
     "less data was recovered from the disk than had been acknowledged",
     "Check the node's log and its disk, and restore the missing data from a replica or a "
     "backup.",
     kMaybeStored, false},
    {ErrorCode::kDataDirLocked, "data_dir_locked", "another process is using the data directory",
     "Stop the other server, or use a different data directory.", kNotStored, false},
    {ErrorCode::kDataDirVersion, "data_dir_version",
     "the data directory has a format that this version does not support",
     "Run the server version that wrote the directory, or a newer one.", kNotStored, false},
    {ErrorCode::kAddressInUse, "address_in_use", "another process is listening on the address",
     "Stop the other process, or choose a different address. Port 0 selects any free port.",
     kNotStored, false},
    {ErrorCode::kConnectionLost, "connection_lost",
     "the connection was lost before the response arrived",
     "Check that the server is running and reachable. The request may have taken effect, so "
     "check before you repeat it unless it is idempotent.",
     kMaybeStored, true},
    {ErrorCode::kUnreachable, "unreachable", "the server cannot be reached",
     "Check that the address is correct and that the server is running, then retry.", kNotStored,
     true},
    {ErrorCode::kIo, "io", "a file or socket operation failed",
     "Correct the cause that the operating system reported, such as a wrong path or missing "
     "permissions, then try again.",
     kMaybeStored, false},
    {ErrorCode::kUnknownPeer, "unknown_peer", "the peer is not a member of this Raft group",
     "Check the peer's id and address. A new peer must be added to the group before it connects.",
     kNotStored, false},
    {ErrorCode::kPeerConflict, "peer_conflict", "the peer's id is registered to a different disk",
     "If the node has lost its disk, start it with an empty data directory. If two "
     "nodes have the same id, change one of them.",
     kNotStored, false},
    // Cluster.
    {ErrorCode::kNotController, "not_controller", "this node is not the cluster's controller",
     "Retry the request. Any node forwards metadata changes to the current controller.", kNotStored,
     true},
    {ErrorCode::kNoController, "no_controller",
     "the cluster has no controller, because a majority of its metadata voters is unreachable",
     "Retry after a delay. If this persists, bring the nodes with the metadata role back online. "
     "Partitions whose in-sync replicas are all online keep working in the meantime.",
     kNotStored, true},
    {ErrorCode::kUnknownNode, "unknown_node", "the node does not exist in this cluster",
     "Check the node id against the cluster's list of nodes.", kNotStored, false},
    {ErrorCode::kNodeConflict, "node_conflict",
     "the node id is registered to a different node or disk",
     "Start the node with its original data directory, or give it a node id that has never been "
     "used.",
     kNotStored, false},
    {ErrorCode::kInternal, "internal",
     "an internal error occurred, or the error code is not known to this version",
     "Report the problem with this message and the node's log. If the server is newer than the "
     "client, upgrade the client.",
     kMaybeStored, false},
};

constexpr std::size_t kCodes = static_cast<std::size_t>(ErrorCode::kInternal) + 1;
constexpr std::size_t kInternalRow = std::size(kTable) - 1;
static_assert(kTable[kInternalRow].code == ErrorCode::kInternal);

// Code to row, in O(1); unknown numbers lead to kInternal.
constexpr auto kRows = [] {
  std::array<std::uint8_t, kCodes> rows{};
  rows.fill(static_cast<std::uint8_t>(kInternalRow));
  for (std::size_t row = 0; row < std::size(kTable); ++row) {
    rows[static_cast<std::size_t>(kTable[row].code)] = static_cast<std::uint8_t>(row);
  }
  return rows;
}();

// Returns a copy of the text that is never freed, or null if the limit is reached. Equal texts
// share one copy. It takes no lock, because the child of a fork reports errors too.
const std::string* intern_remedy(const std::string& text) {
  constexpr std::size_t kSlots = 16'384, kMaxProbes = 64, kMaxBytes = 4 << 20;
  static std::array<std::atomic<const std::string*>, kSlots> slots;
  static std::atomic<std::size_t> bytes;
  const std::size_t hash = std::hash<std::string>{}(text);
  for (std::size_t probe = 0; probe < kMaxProbes; ++probe) {
    auto& slot = slots[(hash + probe) % kSlots];
    const std::string* stored = slot.load();
    if (stored == nullptr) {
      if (bytes + text.size() > kMaxBytes) return nullptr;
      auto copy = std::make_unique<const std::string>(text);
      if (slot.compare_exchange_strong(stored, copy.get())) {
        bytes += text.size();
        return copy.release();
      }
    }
    if (*stored == text) return stored;
  }
  return nullptr;
}

}  // namespace

std::string_view Error::remedy() const {
  const std::string* interned = specific_remedy.empty() ? nullptr : intern_remedy(specific_remedy);
  return interned != nullptr ? std::string_view(*interned) : error_info(code).remedy;
}

std::unexpected<Error> fail(ErrorCode code, std::string message) {
  return std::unexpected(Error{code, std::move(message)});
}

std::unexpected<Error> fail(ErrorCode code, std::string message, std::string remedy) {
  return fail(code, std::move(message), std::move(remedy), ErrorCause::kUnspecified);
}

std::unexpected<Error> fail(ErrorCode code, std::string message, std::string remedy,
                            ErrorCause cause) {
  return std::unexpected(Error{.code = code,
                               .message = std::move(message),
                               .specific_remedy = std::move(remedy),
                               .cause = cause});
}

const ErrorInfo& error_info(ErrorCode code) {
  const auto number = static_cast<std::size_t>(code);
  return kTable[number < kCodes ? kRows[number] : kInternalRow];
}

}  // namespace andyx
