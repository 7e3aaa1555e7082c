// A program written against the C++ headers of 0.4.0. It must keep compiling and working unchanged.
// It covers what that version added; the earlier programs cover the rest. Usage: api HOST:PORT
#include <chrono>
#include <cstdio>
#include <cstdlib>
#include <source_location>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "andyx/client.h"

namespace {

using namespace andyx::client;
using andyx::ErrorCode;

constexpr const char* kNamespace = "default/default/default";

void check(bool condition, std::source_location at = std::source_location::current()) {
  if (condition) return;
  std::printf("failed at line %u\n", at.line());
  std::exit(1);
}

template <typename T>
T must(andyx::Result<T> result, std::source_location at = std::source_location::current()) {
  if (!result) std::printf("%s\n", result.error().message.c_str());
  check(result.has_value(), at);
  return *std::move(result);
}

bool fails_with(const auto& result, ErrorCode code) {
  return !result && result.error().code == code;
}

void wait_until(const auto& condition, std::source_location at = std::source_location::current()) {
  for (int attempt = 0; !condition(); ++attempt) {
    check(attempt < 3'000, at);
    std::this_thread::sleep_for(std::chrono::milliseconds(20));
  }
}

// The type and the mode can be used like plain enums.
void change_options() {
  ConsumerOptions options;
  SubscriptionType other = decltype(options.type)::kShared;
  std::swap(options.type, other);
  check(options.type.is_set() && std::to_underlying(options.type) == 2);
  check(other == SubscriptionType::kUnique);
  SubscriptionMode& mode = options.mode;
  mode = SubscriptionMode::kNonresilient;
  check(options.mode.is_set() && options.mode == SubscriptionMode::kNonresilient);
}

// Leaves three messages in "orders", of which the filter passes the last one.
void use_filter(Client& client) {
  Admin admin = client.admin();
  must(admin.create_topic("orders", 1U));
  const SubscriptionInfo created = must(admin.create_subscription(
      "orders", "large",
      {.start = Start::earliest(),
       .delivery = {.where = "total > 100", .key = "ann", .delete_after_idle_ms = 3'600'000}}));
  check(created.delivery.where == "total > 100" && created.delivery.key == "ann" &&
        created.delivery.delete_after_idle_ms == 3'600'000U);
  Producer producer = must(client.producer({.topic = "orders"}));
  check(producer.send_and_wait({.key = "ann", .payload = R"({"total":5})"}).has_value());
  check(producer.send_and_wait({.key = "bob", .payload = R"({"total":500})"}).has_value());
  check(producer.send_and_wait({.key = "ann", .payload = R"({"total":500})"}).has_value());

  Consumer consumer = must(client.subscribe({.topic = "orders", .subscription = "large"}));
  MessageBatch batch = must(consumer.poll(30'000));
  Message order;
  check(batch.next(order) && order.offset == 2);
  consumer.acknowledge(order);
  check(consumer.close().has_value());
  const SubscriptionPartitionInfo partition =
      must(admin.describe_subscription("orders", "large")).partitions.at(0);
  check(partition.filtered == 2 && partition.has_position && !partition.stray_offset);

  consumer = must(client.subscribe({.topic = "orders",
                                    .subscription = "temporary",
                                    .delete_after_idle_ms = 3'600'000,
                                    .wait_for_topic_ms = 1'000}));
  check(must(admin.describe_subscription("orders", "temporary")).delivery.delete_after_idle_ms ==
        3'600'000U);
  check(consumer.close().has_value());
}

void use_groups(Groups groups) {
  const GroupReset reset{.topic = "orders", .to = Start::earliest(), .partition = 0};
  check(must(groups.reset(kNamespace, "billing", reset)).at(0) == 0);
  check(
      groups.alter(kNamespace, "billing", {{"consumer.session.timeout.ms", "50000"}}).has_value());
  GroupInfo group = must(groups.describe(kNamespace, "billing"));
  check(group.state == "Empty" && group.member_count == 0 && group.members.empty());
  check(group.configs.at("consumer.session.timeout.ms") == "50000");
  check(groups.add_lag(group).has_value());
  check(group.topics.at(0).partitions.at(0).committed_offset == 3);
  check(must(groups.list(kNamespace)).at(0).id == "billing");
  check(groups.remove(kNamespace, "billing").has_value());
  check(fails_with(groups.describe(kNamespace, "missing"), ErrorCode::kUnknownSubscription));
}

void use_acls(Acls acls) {
  const std::vector<Acl> wanted{{.principal = "User:alice",
                                 .permission = "deny",
                                 .operation = "read",
                                 .resource_type = "topic",
                                 .pattern_type = "prefixed",
                                 .resource_name = "ord"}};
  const AclChange created = must(acls.create(kNamespace, wanted));
  check(created.acls.size() == 1 && !created.is_enforced);
  const Acl listed = must(acls.list(kNamespace)).at(0);
  check(listed.principal == "User:alice" && listed.host == "*" && listed.name_space == kNamespace);
  check(must(acls.own()).empty());
  check(must(acls.remove(kNamespace, wanted)).acls.size() == 1);
}

void use_registry(Admin admin) {
  const RegistryResponse registered = must(admin.registry_request(
      kNamespace, "POST", "/subjects/totals-value/versions", R"({"schema":"\"int\""})"));
  check(registered.status == 200);
  check(must(admin.registry_request("", "GET", "/subjects")).content.contains("totals-value"));
  check(must(admin.registry_request("", "GET", "/subjects/missing/versions")).status == 404);
}

void administer(Admin admin) {
  andyx::ProducerId blocking_producer = 1;
  const OffsetInfo end =
      must(admin.browsing().lookup_readable("orders", 0, Start::latest(), blocking_producer));
  check(end.offset == 3 && blocking_producer == 0);
  const PartitionInfo partition = must(admin.describe_topic("orders")).partitions.at(0);
  check(partition.held_back_by.empty() &&
        partition.local_start_offset + partition.uploaded_offset + partition.remote_bytes == 0);
  const StorageStatus disk = must(admin.node_status()).storage.at(0);
  check(!disk.directory.empty() && disk.replicas > 0);

  check(admin.set_move_rate(10'000'000).has_value());
  const ClusterStatus status = must(admin.cluster_status());
  check(status.move_rate == 10'000'000 &&
        status.replicas_to_move + status.seconds_to_move + status.bytes_to_move == 0);

  const NodeErasure requested = must(admin.erase_deleted()).nodes.at(0);
  check(requested.requested_pass > 0);
  wait_until([&] {
    return must(admin.erasure_status()).nodes.at(0).ended_passes >= requested.requested_pass;
  });

  // The server has no object store.
  check(fails_with(admin.request_backup(false), ErrorCode::kBadArgument));
  check(fails_with(admin.backup_status(), ErrorCode::kBadArgument));
  check(fails_with(admin.list_backups(), ErrorCode::kBadArgument));
  check(fails_with(admin.restore_topic("orders", "restored", 0), ErrorCode::kBadArgument));
}

}  // namespace

int main(int argc, char** argv) {
  check(argc == 2);
  change_options();
  Client client = must(Client::connect({.servers = {argv[1]}}));
  wait_until([&] { return must(client.admin().cluster_status()).feature_level >= 2; });
  use_filter(client);
  use_groups(client.groups());
  use_acls(client.acls());
  use_registry(client.admin());
  administer(client.admin());
  std::puts("ok");
}
