#include <doctest/doctest.h>

#include "server/core/metadata/protection.h"
#include "server/metadata/snapshot.h"
#include "tests/server/core/metadata/metadata_commands.h"

namespace andyx::server::test {
namespace {

// The topic shop/eu/web/orders.
struct GuardedShop {
  History history = History::with_node();
  TopicId id = 0;

  explicit GuardedShop(FeatureLevel level = kOldestServedLevel) {
    REQUIRE(history.apply(RaiseFeatureLevelCommand{level, {{1, 1}}}).status);
    REQUIRE(history.apply(CreateTopicCommand{{"shop", "eu", "web", "orders"}, 1, 1, {1}}).status);
    id = history.image().find_topic(TopicName{"shop", "eu", "web", "orders"})->id;
  }

  void change(const std::string& at, const std::string& key, const std::string& value) {
    REQUIRE(history.apply(SetSettingsCommand{at, {{key, value}}}).status);
  }
  const Topic& orders() const { return *history.image().find_topic(id); }
};

TEST_CASE("a protected topic is not deleted until the setting is removed") {
  for (const std::string at : {"shop", "shop/eu", "shop/eu/web", "shop/eu/web/orders"}) {
    CAPTURE(at);
    GuardedShop shop;
    shop.change(at, "protected", "true");
    const Outcome rejected = shop.history.apply(DeleteTopicCommand{shop.id});
    REQUIRE(code_of(rejected) == ErrorCode::kProtected);
    CHECK(rejected.status.error().specific_remedy.contains(at + " --set protected=false"));
    CHECK(shop.history.image().partition_count == 1);
    shop.change(at, "protected", "");
    CHECK(shop.history.apply(DeleteTopicCommand{shop.id}).status);
  }
}

TEST_CASE("a scope reports a protected topic at any depth, but not one in another scope") {
  GuardedShop shop;
  shop.change("shop/eu/web/orders", "protected", "true");
  for (const char* scope : {"shop", "shop/eu", "shop/eu/web"})
    CHECK(code_of(shop.history.apply(DeleteScopeCommand{scope})) == ErrorCode::kProtected);
  REQUIRE(shop.history.apply(CreateScopeCommand{"shop/e", ""}).status);
  shop.change("shop/e", "protected", "true");
  CHECK(shop.history.apply(DeleteScopeCommand{"shop/e"}).status);
}

TEST_CASE("a topic can override the protection of its tenant") {
  GuardedShop shop;
  shop.change("shop", "protected", "true");
  shop.change("shop/eu/web/orders", "protected", "false");
  CHECK(code_of(shop.history.apply(DeleteScopeCommand{"shop"})) == ErrorCode::kNotEmpty);
  CHECK(shop.history.apply(DeleteTopicCommand{shop.id}).status);
}

TEST_CASE("dead letters get only the protection of their source, also from a snapshot") {
  GuardedShop shop;
  shop.change("shop", "protect-dead-letters", "true");
  REQUIRE(shop.history.apply(SetRetentionCommand{"shop/eu/web/orders", RetentionPolicy{10, 20, 30}})
              .status);
  shop.change("shop/eu/web/orders", "protected", "true");
  const TopicName name{"shop", "eu", "web", "orders.dead"};
  REQUIRE(shop.history.apply(CreateTopicCommand{name, 1, 1, {1}}).status);
  shop.change("shop/eu/web/orders", "read-only", "true");
  const EffectiveSettings dead = shop.history.image().find_topic(name)->effective;
  CHECK(dead.is_protected);
  CHECK_FALSE(dead.read_only);
  CHECK(dead.retention == RetentionPolicy{});
  const auto decoded = decode_snapshot(encode_snapshot(shop.history.image()));
  REQUIRE(decoded);
  CHECK((*decoded)->find_topic(name)->effective == dead);

  shop.change("shop/eu/web/orders.dead", "protected", "false");
  CHECK(shop.history.apply(DeleteTopicCommand{shop.history.image().find_topic(name)->id}).status);
}

TEST_CASE("a source that is created as protected also protects its existing dead letters") {
  GuardedShop shop;
  const TopicName dead{"shop", "eu", "web", "refunds.dead"};
  REQUIRE(shop.history.apply(CreateTopicCommand{dead, 1, 1, {1}}).status);
  CreateTopicCommand source{{"shop", "eu", "web", "refunds"}, 1, 1, {1}};
  source.config.settings = {{"protected", "true"}, {"protect-dead-letters", "true"}};
  REQUIRE(shop.history.apply(source).status);
  CHECK(shop.history.image().find_topic(dead)->effective.is_protected);
}

TEST_CASE("read-only suspends retention, and protected does not") {
  GuardedShop shop;
  const RetentionPolicy policy{10, 20, 30};
  REQUIRE(shop.history.apply(SetRetentionCommand{"shop", policy}).status);
  shop.change("shop", "protected", "true");
  CHECK(shop.orders().effective.retention == policy);
  CHECK(check_writable(shop.history.image(), shop.orders()));
  shop.change("shop/eu", "read-only", "true");
  CHECK(shop.orders().effective.retention == RetentionPolicy{});
  CHECK(code_of(check_writable(shop.history.image(), shop.orders())) == ErrorCode::kTopicReadOnly);
  shop.change("shop/eu", "read-only", "");
  CHECK(shop.orders().effective.retention == policy);
}

TEST_CASE("an entry below feature level 4 still shortens the retention of a protected topic") {
  GuardedShop shop(FeatureLevel{3});
  shop.change("shop", "protected", "true");
  const auto limit = [&](const char* at, std::int64_t hard_ms) {
    return code_of(
        shop.history.apply(SetRetentionCommand{at, RetentionPolicy{.hard_ms = hard_ms}}));
  };
  CHECK(limit("shop", 30) == ErrorCode::kOk);
  CHECK(shop.orders().effective.retention.hard_ms == 30);
  CHECK(limit("shop/eu/web/orders", 20) == ErrorCode::kOk);
  REQUIRE(shop.history.apply(RaiseFeatureLevelCommand{FeatureLevel{4}, {{1, 1}}}).status);
  CHECK(limit("shop/eu/web/orders", 10) == ErrorCode::kProtected);
}

TEST_CASE("key-index fixes the partition count, and the partitioner of a topic's scopes") {
  const std::vector<std::string> paths{"shop", "shop/eu", "shop/eu/web", "shop/eu/web/orders"};
  for (const std::string& index_at : paths) {
    for (const std::string& at : paths) {
      CAPTURE(index_at);
      CAPTURE(at);
      GuardedShop shop;
      shop.change(at, "partitioner", "murmur2");
      shop.change(index_at, "key-index", "true");
      const AlterTopicCommand grow{.topic_id = shop.id, .replication_factor = 1, .placement = {1}};
      std::vector<Command> commands{grow};
      for (const char* partitioner : {"crc32", ""}) {
        if (at == paths.back())
          shop.change(at, "partitioner", partitioner);
        else
          commands.emplace_back(SetSettingsCommand{at, {{"partitioner", partitioner}}});
      }
      for (const Command& command : commands) {
        const Outcome rejected = shop.history.apply(command);
        REQUIRE(code_of(rejected) == ErrorCode::kBadArgument);
        CHECK(
            rejected.status.error().specific_remedy.contains(index_at + " --set key-index=false"));
      }
      shop.change("shop/eu/web/orders", "partitioner", "murmur2");
      if (at != paths.back()) shop.change(at, "partitioner", "crc32");
      shop.change(index_at, "key-index", "");
      CHECK(shop.history.apply(grow).status);
    }
  }
}

TEST_CASE("one command can set the partitioner and turn key-index on") {
  GuardedShop shop;
  CHECK(shop.history
            .apply(SetSettingsCommand{"shop", {{"key-index", "true"}, {"partitioner", "crc32"}}})
            .status);
  CHECK(shop.orders().effective.key_index);
}

TEST_CASE("a dead-letter topic has no key index, and can grow") {
  GuardedShop shop;
  shop.change("shop", "key-index", "true");
  const TopicName name{"shop", "eu", "web", "orders.dead"};
  REQUIRE(shop.history.apply(CreateTopicCommand{name, 1, 1, {1}}).status);
  const auto dead = shop.history.image().find_topic(name);
  CHECK_FALSE(dead->effective.key_index);
  CHECK(code_of(shop.history.apply(SetSettingsCommand{name.path(), {{"key-index", "true"}}})) ==
        ErrorCode::kBadArgument);
  const AlterTopicCommand grow{.topic_id = dead->id, .replication_factor = 1, .placement = {1}};
  CHECK(shop.history.apply(grow).status);
}

}  // namespace
}  // namespace andyx::server::test
