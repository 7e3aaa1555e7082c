// A program written against the C++ headers of 0.5.0. It must keep compiling and working unchanged.
// It covers what that version added; the earlier programs cover the rest. Usage: api HOST:PORT
#include <array>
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

using andyx::ErrorCode;
namespace client = andyx::client;

constexpr std::uint64_t kHourMs = 3'600'000;

void check(bool condition, std::source_location at = std::source_location::current()) {
  if (condition) return;
  std::printf("failed at line %u\n", at.line());
  std::exit(1);
}

template <typename Outcome>
auto must(Outcome outcome, std::source_location at = std::source_location::current()) {
  check(outcome.has_value(), at);
  return *std::move(outcome);
}

void wait_until(const auto& condition, std::source_location at = std::source_location::current()) {
  for (int attempt = 0; !condition(); ++attempt) {
    check(attempt < 3'000, at);
    std::this_thread::sleep_for(std::chrono::milliseconds(20));
  }
}

void use_keys(client::Client& connected) {
  client::Admin admin = connected.admin();
  must(admin.create_topic("settings", 1U));
  must(admin.scopes().set_settings("default/default/default/settings", {{"key-index", "true"}}));
  client::Keys keys = connected.keys("settings");
  client::KeyWatch watch = keys.watch("mode");
  check(!must(watch.next(30'000)).value().exists());
  check(keys.get("mode").error().code == ErrorCode::kUnknownKey);

  const client::KeyWritten first = must(keys.put("mode", "a", andyx::kKeyAbsent));
  check(first.offset == 0 && first.topic_id != 0);
  const client::KeyWriteError conflict = keys.put("mode", "b", andyx::kKeyAbsent).error();
  check(conflict.code == ErrorCode::kConditionFailed && conflict.offset == 0 &&
        conflict.index == 0U);
  must(keys.update("mode", [](const client::KeyEntry& current) {
    return andyx::Result<std::optional<std::string>>(std::string(current.value()) + "b");
  }));
  const client::KeyEntry entry = must(keys.get("mode"));
  check(entry.value() == "ab" && entry.offset() == 1 && entry.topic_id == first.topic_id);
  check(must(watch.next(30'000)).value().value() == "ab");

  const std::array writes{client::KeyWrite{.message = {.key = "mode", .payload = "c"},
                                           .if_offset = andyx::kKeyPresent}};
  must(keys.write(writes, {.partition = 0, .if_end = 2, .if_topic_id = first.topic_id}));
  must(keys.erase("mode", 2));
  std::vector<bool> existed;
  const auto collect = [&](const client::KeyEntry& each) {
    existed.push_back(each.exists());
    return true;
  };
  check(keys.history("mode", collect, 1).has_value());
  check(existed == std::vector{true, true, false});
  check(must(admin.describe_topic("settings")).partitions.at(0).indexed_offset.has_value());
}

void use_controls(client::Client& connected) {
  client::Admin admin = connected.admin();
  must(admin.create_topic("jobs", 1U));
  const client::DeliverySettings delivery =
      must(admin.create_subscription("jobs", "worker",
                                     {.start = client::Start::earliest(),
                                      .delivery = {.max_unconfirmed_acks = 10'000,
                                                   .max_rate = 1'000,
                                                   .max_age_ms = kHourMs,
                                                   .dead_letter_expired = true}}))
          .delivery;
  check(delivery.max_unconfirmed_acks == 10'000U && delivery.max_rate == 1'000U &&
        delivery.max_age_ms == kHourMs && delivery.dead_letter_expired == true);
  const client::SubscriptionInfo paused = must(admin.pause_subscription("jobs", "worker", kHourMs));
  check(paused.paused && paused.paused_until_us > 0);
  check(!must(admin.resume_subscription("jobs", "worker")).paused);

  const auto tomorrow = std::chrono::system_clock::now() + std::chrono::hours(24);
  const andyx::TimeUs due_us = tomorrow.time_since_epoch() / std::chrono::microseconds(1);
  client::Producer producer = must(connected.producer({.topic = "jobs"}));
  must(producer.send_and_wait({.payload = "now", .ttl_ms = kHourMs}));
  must(producer.send_and_wait({.payload = "later", .deliver_at_us = due_us}));
  must(producer.send_and_wait({.payload = "next"}));
  check(admin.cancel_message("jobs", 0, 1).has_value());
  check(admin.cancel_message("jobs", 0, 0).error().code == ErrorCode::kAlreadyDue);

  std::string note;
  check(must(admin.list_subscriptions("jobs", note)).size() == 1 && note.empty());
  check(must(connected.groups().list("default/default/default", note)).empty());
}

// Copies the two messages of "jobs" that are due.
void use_outputs(client::Client& connected) {
  client::Admin admin = connected.admin();
  must(admin.create_topic("results", 1U));
  client::Consumer consumer =
      must(connected.subscribe({.topic = "jobs", .subscription = "worker"}));
  for (int copied = 0; copied < 2;) {
    client::MessageBatch batch = must(consumer.poll(30'000));
    client::Message job;
    check(batch.next(job));
    do {
      const std::array outputs{
          client::Output{.topic = "results", .message = {.payload = job.payload}}};
      bool queued = false;
      if (copied++ == 0)
        check(consumer.acknowledge(job, outputs).has_value());
      else
        check(consumer.acknowledge_and_wait(job, outputs, &queued).has_value() && queued);
    } while (batch.next(job));
  }
  check(consumer.close().has_value());
  wait_until(
      [&] { return must(admin.describe_topic("results")).partitions.at(0).committed_offset == 2; });
  const client::SubscriptionPartitionInfo partition =
      must(admin.describe_subscription("jobs", "worker")).partitions.at(0);
  check(partition.ttl_expired == 0 && partition.cancelled <= 1);
}

void administer(client::Admin admin) {
  const client::DiskResult copies =
      must(admin.disk_command(1, {.action = client::DiskCommand::Action::kListCopies}));
  check(copies.partitions.empty() && copies.unlisted == 0);
  // The server has no object store.
  check(admin.restore_topic("jobs", "restored", 0, true).error().code == ErrorCode::kBadArgument);
}

}  // namespace

int main(int argc, char** argv) {
  check(argc == 2);
  client::Client connected = must(client::Client::connect({.servers = {argv[1]}}));
  wait_until([&] { return must(connected.admin().cluster_status()).feature_level >= 3; });
  use_keys(connected);
  use_controls(connected);
  use_outputs(connected);
  administer(connected.admin());
  std::puts("ok");
}
