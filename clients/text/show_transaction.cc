#include "clients/text/show_transaction.h"

#include <map>

#include "clients/text/show_text.h"
#include "clients/text/time_text.h"
#include "protocol/net/loop.h"

namespace andyx::cli {
namespace {

Json transaction_json(const client::TransactionInfo& info) {
  return {{"transactional_id", info.id},
          {"namespace", info.name_space},
          {"state", info.state},
          {"producer_id", info.producer_id},
          {"producer_epoch", info.producer_epoch},
          {"timeout_ms", info.timeout_ms},
          {"started", info.is_open() ? Json(tools::format_time(info.started_us)) : Json(nullptr)},
          {"age_ms", info.is_open()
                         ? Json(std::max<TimeUs>(net::wall_time_us() - info.started_us, 0) / 1'000)
                         : Json()},
          {"updated", tools::format_time(info.updated_us)},
          {"coordinator", info.coordinator},
          {"partition_count", info.partition_count}};
}

}  // namespace

Json transactions_json(const client::TransactionListing& listing) {
  Json json{{"transactions", Json::array()}, {"omitted", listing.omitted}};
  for (const client::TransactionInfo& info : listing.transactions)
    json["transactions"].push_back(transaction_json(info));
  return json;
}

Json described_transaction_json(const client::TransactionInfo& info) {
  std::map<std::string, std::vector<std::uint32_t>> topics;
  for (const auto& [topic, partition] : info.partitions) topics[topic].push_back(partition);
  Json json = transaction_json(info);
  json["commits_offsets"] = topics.erase("") > 0;
  json["topics"] = Json::array();
  for (const auto& [topic, partitions] : topics)
    json["topics"].push_back({{"topic", topic_url(topic)}, {"partitions", partitions}});
  return json;
}

}  // namespace andyx::cli
