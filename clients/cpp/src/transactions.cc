#include "andyx/transactions.h"

#include <algorithm>
#include <utility>

#include "andyx/client.h"
#include "clients/cpp/src/ask.h"
#include "protocol/base/names.h"

namespace andyx::client {
namespace {

TransactionInfo transaction_info(const protocol::TransactionInfo& in) {
  return {.name_space = flatbuffers::GetString(in.name_space()),
          .id = flatbuffers::GetString(in.id()),
          .state = flatbuffers::GetString(in.state()),
          .producer_id = in.producer_id(),
          .producer_epoch = in.producer_epoch(),
          .timeout_ms = in.timeout_ms(),
          .started_us = in.started_us(),
          .updated_us = in.updated_us(),
          .coordinator = in.coordinator(),
          .partition_count = in.partition_count(),
          .partitions = values(in.partitions(), [](const protocol::TransactionPartition& each) {
            return TransactionPartition{flatbuffers::GetString(each.topic()), each.partition()};
          })};
}

// The server would take an empty id to mean all ids.
Status check_transaction_name(const std::string& name_space, const std::string& id) {
  if (!id.empty()) return check_namespace(name_space);
  return fail(ErrorCode::kBadName, "the transactional id is empty",
              "Specify the producer's transactional.id.");
}

Result<TransactionListing> ask_transactions(ClientImpl& client, const TransactionFilter& filter,
                                            const std::string& id) {
  return ask<TransactionListing>(
      client, 0, request(protocol::CreateTransactionList, filter.name_space, id, filter.all),
      Repeat::kYes, [](const ReplyFrame& reply) -> Result<TransactionListing> {
        const auto* body = reply.frame->body_as_TransactionReply();
        if (body == nullptr) return unexpected_response("a request for transactions");
        return transaction_listing(*body);
      });
}

}  // namespace

Status check_namespace(const std::string& name_space) {
  if (std::ranges::count(name_space, '/') == 2 && TopicName::parse(name_space + "/t")) return {};
  return fail(ErrorCode::kBadName, "the namespace " + name_space + " is not a component",
              "Specify it as TENANT/PRODUCT/COMPONENT.");
}

TransactionListing transaction_listing(const protocol::TransactionReply& in) {
  return {values(in.transactions(), transaction_info), in.omitted()};
}

Transactions Client::transactions() { return Transactions(impl_); }

Result<TransactionListing> Transactions::list(const TransactionFilter& filter) {
  if (!filter.name_space.empty()) {
    if (auto valid = check_namespace(filter.name_space); !valid)
      return std::unexpected(valid.error());
  }
  return ask_transactions(*impl_, filter, {});
}

Result<TransactionInfo> Transactions::describe(const std::string& name_space,
                                               const std::string& id) {
  if (auto valid = check_transaction_name(name_space, id); !valid)
    return std::unexpected(valid.error());
  auto found = ask_transactions(*impl_, {name_space, true}, id);
  if (!found) return std::unexpected(found.error());
  if (found->transactions.empty())
    return fail(ErrorCode::kUnknownTransaction, name_space + " has no such transactional id");
  return std::move(found->transactions.front());
}

Status Transactions::abort(const std::string& name_space, const std::string& id) {
  if (auto valid = check_transaction_name(name_space, id); !valid) return valid;
  return ask_done(*impl_, request(protocol::CreateTransactionAbort, name_space, id), Repeat::kNo);
}

}  // namespace andyx::client
