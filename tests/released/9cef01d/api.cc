// A program written against the C++ headers of 0.2.0. It must keep compiling and working unchanged.
// It covers what that version added; 2251891/api.cc covers the rest. Usage: api HOST:PORT
#include <cstdio>
#include <cstdlib>
#include <source_location>
#include <string>
#include <utility>

#include "andyx/client.h"

namespace {

using namespace andyx::client;
using andyx::ErrorCode;

constexpr const char* kTopic = "shop/orders/web/api";
constexpr std::uint64_t kMessages = 100;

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

// Designated initializers fail to compile if a field is renamed, removed or reordered.
andyx::Result<Client> connect_as(const std::string& server, Credentials credentials) {
  return Client::connect({.servers = {server},
                          .name = "released",
                          .front_door = false,
                          .tls = {.enabled = false,
                                  .ca_file = "",
                                  .certificate_file = "",
                                  .key_file = "",
                                  .verify = true},
                          .credentials = std::move(credentials),
                          .on_slowed = [](const Slowed& slowed) {
                            std::printf("%s %s %u\n", slowed.node.c_str(), slowed.by.c_str(),
                                        slowed.for_ms);
                          }});
}

// Creates the user alice, and returns a token that may consume.
std::string create_users(Users users) {
  const Grant produce{.place = "shop", .administer = false, .produce = true, .consume = false};
  const UserChange created = must(users.create({.name = "alice",
                                                .password = "first",
                                                .grants = {produce, {.place = "lab"}},
                                                .description = "a producer",
                                                .expires_us = 0,
                                                .quotas = {}}));
  check(created.user.has_secret && !created.user.token && created.unconfirmed.empty());
  const UserChange altered = must(users.alter("alice", {.password = "second", .remove = {"lab"}}));
  check(altered.user.grants.size() == 1 && altered.user.grants[0].produce);
  must(users.create({.name = "bob"}));
  must(users.remove("bob"));
  check(must(users.list()).size() == 1);
  const MadeToken made = must(
      users.create_token({.grant = {.place = kTopic, .consume = true}, .subscription = "billing"}));
  check(must(users.list_tokens()).at(0).name == made.change.user.name);
  return made.token;
}

void produce(Client client) {
  Producer producer = must(client.producer({.topic = kTopic}));
  for (std::uint64_t i = 0; i < kMessages; ++i)
    check(producer.send({.payload = std::to_string(i)}).has_value());
  check(producer.close().has_value() && producer.stats().messages_acked == kMessages);
}

void consume(Client client) {
  Consumer consumer = must(client.subscribe({.topic = kTopic,
                                             .subscription = "billing",
                                             .start = Start::earliest(),
                                             .max_deliveries = 1,
                                             .on_received = [] {}}));
  // A message that is given back is redelivered without counting as a failed delivery.
  consumer.answer(AnswerKind::kGiveBack, must(consumer.poll(30'000)));
  for (std::uint64_t next = 0; next < kMessages;) {
    MessageBatch batch = must(consumer.poll(30'000));
    check(!batch.empty());
    for (Message message; batch.next(message);) check(message.payload == std::to_string(next++));
    consumer.acknowledge(batch);
  }
  check(consumer.flush_answers().has_value() && consumer.close().has_value());
}

void inspect(Admin admin) {
  const SubscriptionPartitionInfo read =
      must(admin.describe_subscription(kTopic, "billing")).partitions.at(0);
  check(read.floor == kMessages && read.lost + read.expired + read.dead_lettered == 0);
  check(admin.purge_topic(kTopic, Start::offset(40), 0).has_value());
  const PartitionInfo partition = must(admin.describe_topic(kTopic)).partitions.at(0);
  check(partition.start_offset == 40 && partition.lost == 0 && partition.lost_ranges.empty() &&
        partition.damaged.empty());
  check(must(admin.node_status()).storage.at(0).problem.empty());
  check(must(admin.cluster_status()).nodes.size() == 1);

  const andyx::Error error = admin.describe_topic("missing").error();
  check(error.code == ErrorCode::kUnknownTopic && error.name() == "unknown_topic");
  check(!error.remedy().empty() && !error.retriable());
}

void parse_type(SubscriptionType& type) { type = SubscriptionType::kUnique; }

// The type and the mode of a consumer are plain enums in this release.
void use_options_as_enums(Client& client) {
  ConsumerOptions options{.topic = kTopic, .subscription = "workers"};
  check(std::to_underlying(options.type) == 0 && std::to_underlying(options.mode) == 0);
  must(client.admin().create_subscription(kTopic, "workers", {.type = SubscriptionType::kShared}));
  parse_type(options.type);
  const auto rejected = client.subscribe(options);
  check(!rejected && rejected.error().code == ErrorCode::kSubscriptionConflict);

  SubscriptionType other = decltype(options.type)::kShared;
  std::swap(other, options.type);
  check(other == SubscriptionType::kUnique && options.type == SubscriptionType::kShared);
  SubscriptionMode& mode = options.mode;
  mode = decltype(options.mode)::kResilient;
  must(client.subscribe(options));
}

// A remedy outlives its error.
void keep_remedy(const std::string& server) {
  const auto failure = [&] {
    return connect_as(server, {.user = "alice", .password = "wrong"}).error();
  };
  const auto remedy = failure().remedy();
  const std::string kept(remedy);
  check(kept == failure().remedy());
}

}  // namespace

int main(int argc, char** argv) {
  check(argc == 2);
  Client client = must(connect_as(argv[1], {}));
  must(client.admin().create_topic(kTopic));
  const std::string token = create_users(client.admin().users());
  check(connect_as(argv[1], {.user = "alice", .password = "first"}).error().code ==
        ErrorCode::kUnauthorized);
  produce(must(connect_as(argv[1], {.user = "alice", .password = "second"})));
  consume(must(connect_as(argv[1], {.token = token})));
  inspect(client.admin());
  use_options_as_enums(client);
  keep_remedy(argv[1]);
  std::puts("ok");
}
