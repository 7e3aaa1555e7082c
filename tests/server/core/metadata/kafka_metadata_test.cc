// What the metadata holds for Kafka clients: listeners, namespaces, topic names and configurations.
#include "protocol/base/limits.h"
#include "server/core/metadata/proposal.h"
#include "server/metadata/snapshot.h"
#include "tests/server/core/metadata/metadata_commands.h"

namespace andyx::server::test::kafka_metadata_test {
namespace {

const RaiseFeatureLevelCommand kRaise{kOldestServedLevel, {{1, 1}}};
const std::vector<KafkaListener> kListeners{{"inner", "localhost", 9092}, {"outer", "::1", 9093}};

CreateTopicCommand topic_with(TopicName name, TopicConfigChange config = {}) {
  CreateTopicCommand command{std::move(name), 1, 1, {1}};
  command.config = std::move(config);
  return command;
}

struct WithTopic : History {
  WithTopic() : History(History::with_node()) { REQUIRE(create_topic("t").status); }
  Outcome configure(TopicConfigChange config) {
    return apply(ConfigureTopicCommand{1, std::move(config)});
  }
  const Topic& topic() const { return *image().find_topic(TopicId{1}); }
};

TEST_CASE_FIXTURE(WithTopic, "everything for Kafka is in a snapshot") {
  const Acl acl{"a/b/c", "User:ann", AclResource::kGroup, AclPattern::kPrefixed,
                "g",     "*",        AclOperation::kRead, AclPermission::kAllow};
  REQUIRE(apply(CreateIdentityCommand{{.name = "old"}}).status);
  const std::uint64_t seen = hash_content(*image().identities.find(std::string_view("old")));
  const std::vector<Command> commands{
      SetKafkaListenersCommand{1, 1, kListeners},
      CreateAclsCommand{{acl}},
      DeleteAclsCommand{},
      CreateIdentityCommand{{.name = "ann", .kafka_namespace = "a/b/c"}},
      CreateIdentityCommand{{.name = "bob", .grants = {{"a/b/c/.d*", role::kConsume}}}},
      AlterIdentityCommand{.name = "old", .seen = seen, .quotas = {{"kafka-namespace", "d/e/f"}}},
      SetSettingsCommand{"default", {{"partitioner", "crc32"}}},
      SetSettingsCommand{"default", {{"cleanup-policy", "compact,delete"}}},
      ConfigureTopicCommand{1, {.settings = {{"kafka.segment.ms", "5"}}, .hard_ms = kNotSet}},
      topic_with(topic_name("configured"), {.settings = {{"timestamp-type", "append"}}}),
      topic_with(topic_name(".dot")),
      topic_with(topic_name(std::string(limits::kMaxTopicNameBytes, 'x'))),
      topic_with(group_topic_name())};
  REQUIRE(apply(kRaise).status);
  for (const Command& command : commands) CHECK(apply(command).status);

  const auto decoded = decode_snapshot(encode_snapshot(image()));
  REQUIRE(decoded);
  const Image& restored = **decoded;
  CHECK(restored.find_node(1)->kafka_listeners == kListeners);
  CHECK(restored.acls.find(acl));
  CHECK(restored.identities.find(std::string_view("ann"))->spec.kafka_namespace == "a/b/c");
  CHECK(restored.identities.find(std::string_view("old"))->spec.kafka_namespace == "d/e/f");
  CHECK(restored.find_topic(TopicId{1})->own == topic().own);
  CHECK(restored.find_topic(TopicId{1})->effective.partitioner == 2);
  CHECK(restored.find_topic(TopicId{1})->effective.compaction.enabled());
  CHECK(restored.find_topic(topic_name("configured"))->effective.log_append_time);
  REQUIRE(restored.group_topic());
  CHECK(restored.group_topic()->name == group_topic_name());
  CHECK_FALSE(restored.group_topic()->effective.compaction.enabled());
}

TEST_CASE("the content hash covers listeners, namespaces and ACLs") {
  CHECK(hash_content(NodeRecord{.kafka_listeners = kListeners}) != hash_content(NodeRecord{}));
  CHECK(hash_content(Identity{.spec = {.kafka_namespace = "a/b/c"}}) != hash_content(Identity{}));
  Image allowed, denied;
  allowed.acls.put(std::make_shared<const Acl>(Acl{.permission = AclPermission::kAllow}));
  denied.acls.put(std::make_shared<const Acl>(Acl{.permission = AclPermission::kDeny}));
  CHECK(allowed.hash() != denied.hash());
}

TEST_CASE_FIXTURE(WithTopic, "a restarted node loses its listeners until it announces them") {
  REQUIRE(apply(kRaise).status);
  REQUIRE(apply(SetKafkaListenersCommand{1, 1, kListeners}).status);
  RegisterNodeCommand again{1, {1, 1}, 1, "localhost", 6540};
  again.feature_level = kOldestServedLevel;
  REQUIRE(apply(again).status);
  CHECK(image().find_node(1)->kafka_listeners == kListeners);
  again.incarnation = 2;
  REQUIRE(apply(again).status);
  CHECK(image().find_node(1)->kafka_listeners.empty());
  CHECK(code_of(apply(SetKafkaListenersCommand{1, 1, kListeners})) == ErrorCode::kBadArgument);
  CHECK(code_of(apply(SetKafkaListenersCommand{1, 2, {{"a", "host", 0}}})) ==
        ErrorCode::kBadArgument);
}

TEST_CASE_FIXTURE(WithTopic, "a topic replaces single retention limits and can keep everything") {
  REQUIRE(apply(kRaise).status);
  REQUIRE(apply(SetRetentionCommand{"default", RetentionPolicy{kNotSet, 100, 200}}).status);
  REQUIRE(configure({.hard_ms = kNotSet}).status);
  CHECK(topic().effective.retention == RetentionPolicy{kNotSet, kNotSet, 200});
  REQUIRE(configure({.size_bytes = kNotSet, .prefer_inherited = true}).status);
  CHECK(topic().effective.retention == RetentionPolicy{});
  REQUIRE(configure({.hard_ms = 100, .size_bytes = 200, .prefer_inherited = true}).status);
  CHECK_FALSE(topic().own.retention);
}

TEST_CASE_FIXTURE(WithTopic, "compaction lags cannot overflow, and the minimum wins") {
  REQUIRE(apply(kRaise).status);
  const std::string forever = "9223372036854775807";
  REQUIRE(apply(SetSettingsCommand{"default", {{"min-compaction-lag-ms", "50"}}}).status);
  REQUIRE(configure({.settings = {{"max-compaction-lag-ms", "10"}}}).status);
  CHECK(topic().effective.compaction.max_lag_ms == 50);
  REQUIRE(configure({.settings = {{"max-compaction-lag-ms", forever},
                                  {"tombstone-retention-ms", forever}}})
              .status);
  CHECK(topic().effective.compaction.max_lag_ms == kNotSet);
  CHECK(topic().effective.compaction.tombstone_retention_ms == limits::kMaxRetentionMs);
}

TEST_CASE_FIXTURE(WithTopic, "an invalid configuration changes and creates nothing") {
  REQUIRE(apply(kRaise).status);
  TopicConfigChange config{.settings = {{"kafka.segment.ms", "5"}}, .size_bytes = 7};
  SUBCASE("a setting") { config.settings.emplace_back("partitioner", "md5"); }
  SUBCASE("a setting of a component") { config.settings.emplace_back("authorization", "false"); }
  SUBCASE("a long value") {
    config.settings.emplace_back("kafka.x", std::string(limits::kMaxKafkaConfigBytes, 'x'));
  }
  SUBCASE("a retention limit") { config.hard_ms = limits::kMaxRetentionMs + 1; }
  CHECK(code_of(configure(config)) == ErrorCode::kBadArgument);
  CHECK(topic().own == OwnSettings{});
  CHECK(code_of(apply(topic_with({"a", "b", "c", "d"}, config))) == ErrorCode::kBadArgument);
  CHECK(image().topics.size() == 1);
  CHECK_FALSE(image().scopes.find(LevelPath{Level::kTenant, "a"}));
}

TEST_CASE_FIXTURE(WithTopic, "a deletion by id spares a newer topic of the same name") {
  REQUIRE(apply(DeleteTopicCommand{1}).status);
  REQUIRE(create_topic("t").status);
  CHECK(code_of(try_out(image(), TopicDeletion{topic_name("t"), 1})) == ErrorCode::kUnknownTopic);
  CHECK(try_out(image(), TopicDeletion{topic_name("t"), 2}).value().topics.empty());
}

TEST_CASE_FIXTURE(WithTopic, "the group topic has no scopes and cannot be named or deleted") {
  REQUIRE(apply(kRaise).status);
  const std::size_t scopes = image().scopes.size();
  REQUIRE(apply(topic_with(group_topic_name())).status);
  CHECK(image().scopes.size() == scopes);
  CHECK(code_of(image().topic_named(group_topic_name().path())) == ErrorCode::kBadName);
  CHECK(code_of(apply(DeleteTopicCommand{image().group_topic_id})) == ErrorCode::kBadArgument);
  TopicName other = group_topic_name();
  other.topic = "other";
  CHECK(code_of(apply(topic_with(other))) == ErrorCode::kBadName);
}

TEST_CASE_FIXTURE(WithTopic, "the default retention spares the group topic") {
  const RetentionPolicy policy{.hard_ms = 1};
  REQUIRE(apply(kRaise).status);
  REQUIRE(apply(topic_with(group_topic_name())).status);
  REQUIRE(apply(SetRetentionCommand{"*", policy}).status);
  CHECK(topic().effective.retention == policy);
  CHECK(image().group_topic()->effective.retention == RetentionPolicy{});
  REQUIRE(apply(SetRetentionCommand{"*", std::nullopt}).status);
  CHECK(topic().effective.retention == RetentionPolicy{});
}

}  // namespace
}  // namespace andyx::server::test::kafka_metadata_test
