#include "tools/cli/transaction_commands.h"

#include <algorithm>
#include <map>
#include <utility>
#include <vector>

#include "clients/text/show_text.h"
#include "clients/text/show_transaction.h"
#include "clients/text/table.h"
#include "clients/text/time_text.h"
#include "protocol/net/loop.h"
#include "tools/cli/confirmation.h"
#include "tools/cli/print_result.h"

namespace andyx::cli {
namespace {

// An id can consist of any bytes, which must not control the terminal.
std::string shown_id(const std::string& id) {
  const bool is_plain = std::ranges::all_of(id, [](char c) { return c > ' ' && c < '\x7f'; });
  return is_plain ? id : Json(id).dump(-1, ' ', true, Json::error_handler_t::replace);
}

std::string transactions_table(const std::vector<client::TransactionInfo>& all, bool wide) {
  tools::Table table({"TRANSACTIONAL-ID", "?NAMESPACE", "STATE", ">AGE", ">TIMEOUT", ">PARTITIONS",
                      "+>PRODUCER", "+>EPOCH", "+>COORDINATOR"},
                     wide);
  const TimeUs now_us = net::wall_time_us();
  const bool only_default = std::ranges::all_of(
      all, [](const auto& info) { return info.name_space == TransactionName().name_space; });
  for (const client::TransactionInfo& info : all) {
    const auto age_ms =
        static_cast<std::uint64_t>(std::max<TimeUs>(now_us - info.started_us, 0)) / 1'000;
    table.add({shown_id(info.id), only_default && !wide ? "" : info.name_space, info.state,
               info.is_open() ? tools::short_duration_ms(age_ms) : "-",
               tools::short_duration_ms(info.timeout_ms), number(info.partition_count),
               number(info.producer_id), number(info.producer_epoch), number(info.coordinator)});
  }
  return table.text();
}

// A listing has no partitions, so this describes each open transaction.
Result<client::TransactionListing> list_on_topic(Session& session,
                                                 const TransactionListOptions& options) {
  const auto topic = session.client.admin().describe_topic(session.full_name(options.topic));
  if (!topic) return std::unexpected(topic.error());
  auto listing = session.client.transactions().list({.name_space = options.filter.name_space});
  if (!listing) return listing;
  const auto is_on_topic = [&topic](const client::TransactionPartition& partition) {
    return partition.topic == topic->topic;
  };
  for (const client::TransactionInfo& listed : std::exchange(listing->transactions, {})) {
    auto info = session.client.transactions().describe(listed.name_space, listed.id);
    if (!info) return std::unexpected(info.error());
    if (std::ranges::any_of(info->partitions, is_on_topic))
      listing->transactions.push_back(std::move(*info));
  }
  return listing;
}

}  // namespace

Outcome list_transactions(Session& session, const TransactionListOptions& options) {
  const auto listing = options.topic.empty() ? session.client.transactions().list(options.filter)
                                             : list_on_topic(session, options);
  if (!listing) return std::unexpected(listing.error());
  if (!session.json()) {
    if (listing->omitted > 0)
      print_note("the list omits " + counted(listing->omitted, "transactional id"));
    return print(transactions_table(listing->transactions, session.options.wide));
  }
  return print(json_line(transactions_json(*listing)));
}

Outcome describe_transaction(Session& session, const TransactionName& name) {
  const auto info = session.client.transactions().describe(name.name_space, name.id);
  if (!info) return std::unexpected(info.error());
  if (session.json()) return print(json_line(described_transaction_json(*info)));
  std::map<std::string, std::vector<std::uint32_t>> topics;
  for (const auto& [topic, partition] : info->partitions) topics[topic].push_back(partition);
  const bool has_offsets = topics.erase("") > 0;
  tools::Table table({"TOPIC", "PARTITIONS"});
  for (const auto& [topic, partitions] : topics)
    table.add({session.short_name(topic), ranges_text(partitions)});
  return print(transactions_table({*info}, true) + (topics.empty() ? "" : '\n' + table.text()) +
               (has_offsets ? "\nThe transaction includes offsets of a consumer group.\n" : ""));
}

Outcome abort_transaction(Session& session, const TransactionName& name) {
  const std::string consequences = "This aborts the open transaction of " + shown_id(name.id) +
                                   " in " + name.name_space +
                                   ". Its messages are discarded, and its producer is fenced.\n";
  return run_confirmed(session, consequences, [&]() -> Outcome {
    // If the id cannot be described, the abort reports why.
    const auto before = session.client.transactions().describe(name.name_space, name.id);
    const bool was_aborted = before && before->state.ends_with("Abort");
    if (!was_aborted) {
      const Status aborted = session.client.transactions().abort(name.name_space, name.id);
      if (!aborted) return std::unexpected(aborted.error());
    }
    if (session.json())
      return print(json_line({{"aborted", name.id}, {"namespace", name.name_space}}));
    return print(was_aborted ? "the transaction of " + shown_id(name.id) + " was already aborted\n"
                             : "aborted the transaction of " + shown_id(name.id) + '\n');
  });
}

void note_open_transactions(Session& session, const BlockedPartitions& blocked) {
  if (blocked.empty()) return;
  const auto open =
      session.client.transactions().list().value_or(client::TransactionListing{}).transactions;
  for (const auto& [key, partitions] : blocked) {
    const auto& [topic, producer] = key;
    const auto found = std::ranges::find(open, producer, &client::TransactionInfo::producer_id);
    const std::string owner = found == open.end() ? "the producer " + number(producer)
                                                  : "the transactional id " + shown_id(found->id);
    print_note("later messages in " + partitions_text(partitions) + " of " + topic_url(topic) +
               " were not read, because " + owner + " has an open transaction");
  }
}

}  // namespace andyx::cli
