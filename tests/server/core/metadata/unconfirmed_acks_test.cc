// A subscription's limit of unconfirmed acknowledgements in the metadata.
#include "protocol/base/unconfirmed_acks.h"

#include <doctest/doctest.h>

#include "server/core/metadata/subscription_rules.h"
#include "server/metadata/snapshot.h"
#include "tests/server/core/cluster/running_core.h"

namespace andyx::server::test::unconfirmed_acks_test {
namespace {

TEST_CASE("a limit of unconfirmed acks is part of a snapshot") {
  Cluster cluster(2);
  const auto topic = static_cast<TopicId>(cluster.create("orders", 1, 1).result);
  const CreateSubscriptionCommand create{
      .topic_id = topic, .spec = {.name = "s"}, .delivery = {.max_unconfirmed_acks = 9}};
  REQUIRE(cluster.apply(create).status);
  const auto decoded = decode_snapshot(encode_snapshot(cluster.image()));
  REQUIRE(decoded);
  const auto record = (*decoded)->find_topic(topic)->subscriptions.find(std::string_view("s"));
  CHECK(record->delivery.max_unconfirmed_acks == 9);
  CHECK((*decoded)->hash() == cluster.image().hash());
}

TEST_CASE("the limit of unconfirmed acks of a subscription has a maximum") {
  CHECK(changed_policy({}, {.max_unconfirmed_acks = limits::kMaxUnconfirmedAcks}).has_value());
  CHECK(
      changed_policy({}, {.max_unconfirmed_acks = limits::kMaxUnconfirmedAcks + 1}).error().code ==
      ErrorCode::kBadArgument);
}

}  // namespace
}  // namespace andyx::server::test::unconfirmed_acks_test
