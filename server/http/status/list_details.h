// Completes the lists of all topics and all subscriptions with what the mains of the partitions
// know, if the request specifies details=true.
//
// Thread: the HTTP loop.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "clients/text/show_text.h"
#include "server/broker/activity/activity_report.h"
#include "server/http/admin_call.h"
#include "server/http/input.h"

namespace andyx::server {
class GroupsByTopic;
}

namespace andyx::server::http {

struct TopicOrder {
  enum class Key : std::uint8_t { kName, kMessages, kSize, kRate, kLag, kPartitions, kRetention };
  Key key = Key::kName;
  bool descending = false;

  static TopicOrder of(Input& query);
  // Returns true for the only order in which a list has pages.
  bool is_by_name() const { return key == Key::kName && !descending; }
};

struct ListedRow {
  cli::Json json;
  TopicId topic = 0;
  ReaderId reader = kWholeTopic;
  std::size_t partitions = 0;
  std::uint64_t retention_ms = ~std::uint64_t{0};  // the shorter time limit, for sorting
  bool is_monitored = true, is_charted = true;     // see GroupsByTopic
};

struct Listing {
  std::vector<ListedRow> rows{};  // ordered by name
  std::string next{};
  std::string note{};  // why Kafka groups may be missing
  bool details = false;
  // For topics. In an order that has no pages, `rows` has all matching topics.
  TopicOrder order{};
  std::size_t limit = 0, total = 0;
};
using SharedListing = std::shared_ptr<Listing>;

// Add the details that the metadata and the Kafka groups provide.
void add_topic_details(ListedRow& row, Session& session, const Topic& topic);
void add_subscription_details(ListedRow& row, const Topic& topic, std::string_view name,
                              const GroupsByTopic& groups);

// Respond with the list. If it has details, they first query all nodes.
void respond_with_topics(AdminCall& call, const SharedListing& listing);
void respond_with_subscriptions(AdminCall& call, const SharedListing& listing);
void respond_with_producers(AdminCall& call, const SharedListing& listing);

// Returns a measurement with at most three decimals.
cli::Json rounded_json(double value);

}  // namespace andyx::server::http
