// Administration of the transactions of Kafka producers. A transactional id belongs to a namespace,
// which is the path of a component. Blocking calls, thread-safe.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "andyx/types.h"

namespace andyx::client {

class ClientImpl;

struct TransactionPartition {
  std::string topic;  // its path; empty for a partition that stores the offsets of Kafka groups
  std::uint32_t partition = 0;
};

// A transactional id and its latest transaction.
struct TransactionInfo {
  std::string name_space;
  std::string id;  // any bytes
  // Empty, Ongoing, PrepareCommit, PrepareAbort, CompleteCommit or CompleteAbort.
  std::string state;
  ProducerId producer_id = 0;
  std::uint32_t producer_epoch = 0;
  std::uint32_t timeout_ms = 0;
  TimeUs started_us = 0;  // 0: it has had no transaction
  TimeUs updated_us = 0;
  NodeId coordinator = 0;
  std::uint32_t partition_count = 0;
  std::vector<TransactionPartition> partitions;  // only from describe(), and only visible topics

  // Returns true while the transaction holds back the readers of its partitions.
  bool is_open() const { return state == "Ongoing" || state.starts_with("Prepare"); }
};

struct TransactionFilter {
  std::string name_space{};  // empty: all
  bool all = false;          // includes the ids that have no open transaction
};

struct TransactionListing {
  std::vector<TransactionInfo> transactions;  // the open ones first, beginning with the oldest
  std::uint32_t omitted = 0;                  // a response has at most 5,000
};

class Transactions {
 public:
  Result<TransactionListing> list(const TransactionFilter& filter = {});
  // Fails with kUnknownTransaction if the id does not exist or is not visible to this user.
  Result<TransactionInfo> describe(const std::string& name_space, const std::string& id);
  // Aborts the open transaction and fences its producer. Fails with kTransactionState if the
  // transaction has been committed, or if the id has had none.
  Status abort(const std::string& name_space, const std::string& id);

 private:
  friend class Client;
  explicit Transactions(std::shared_ptr<ClientImpl> impl) : impl_(std::move(impl)) {}
  std::shared_ptr<ClientImpl> impl_;
};

}  // namespace andyx::client
