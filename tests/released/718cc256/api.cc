// A program written against the C++ headers of 0.7.0, as its manual shows them. It must keep
// compiling and working unchanged. Usage: api HOST:PORT
#include <algorithm>
#include <array>
#include <chrono>
#include <cstdio>
#include <cstdlib>
#include <source_location>
#include <stop_token>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "andyx/client.h"

namespace {

using andyx::ErrorCode;
namespace client = andyx::client;

constexpr std::int64_t kHourMs = 3'600'000;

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

void use_key_histories(client::Client& connected) {
  client::Admin admin = connected.admin();
  must(admin.create_topic("settings", 1U));
  must(admin.scopes().set_settings("default/default/default/settings", {{"key-index", "true"}}));
  client::Keys keys = connected.keys("settings");
  const client::KeyWritten first = must(keys.put("mode", "a", andyx::kKeyAbsent));
  check(first.history != 0 && must(keys.get("mode")).history == first.history);

  const std::array writes{
      client::KeyWrite{.message = {.key = "mode", .payload = "b"}, .if_offset = first.offset}};
  const auto conflict = keys.write(writes, {.if_history = ~first.history});
  check(!conflict && conflict.error().code == ErrorCode::kConditionFailed);
  check(must(keys.write(writes, {.if_history = first.history})).offset == 1);
}

void read_cancelled_message(client::Client& connected) {
  client::Admin admin = connected.admin();
  must(admin.create_topic("jobs", 1U));
  const auto tomorrow = std::chrono::system_clock::now() + std::chrono::hours(24);
  const andyx::TimeUs due_us = tomorrow.time_since_epoch() / std::chrono::microseconds(1);
  client::Producer producer = must(connected.producer({.topic = "jobs"}));
  must(producer.send_and_wait({.payload = "later", .deliver_at_us = due_us}));
  must(producer.send_and_wait({.payload = "now"}));
  check(admin.cancel_message("jobs", 0, 0).has_value());

  client::ReadResult read = must(admin.read("jobs", 0, 0));
  client::Message message;
  check(read.messages.next(message) && message.cancelled);
  read = must(admin.read("jobs", 0, 0));
  read.messages.mark_cancelled({});
  check(read.messages.next(message) && !message.cancelled);
}

// Copies the message of "jobs" that is due.
void use_outputs(client::Client& connected) {
  client::Admin admin = connected.admin();
  must(admin.create_topic("results", 1U));
  client::Consumer consumer = must(connected.subscribe(
      {.topic = "jobs", .subscription = "worker", .start = client::Start::earliest()}));
  client::MessageBatch batch = must(consumer.poll(30'000));
  client::Message job;
  check(batch.next(job) && job.payload == "now" && !job.cancelled);
  const std::array outputs{client::Output{.topic = "results", .message = {.payload = job.payload}}};
  check(consumer.acknowledge_and_wait(job, outputs).has_value());
  const client::ConsumerStats stats = consumer.stats();
  check(stats.outputs_dropped == 0 && stats.outputs_in_doubt == 0);
  check(consumer.close().has_value());
  check(admin.delete_topic_and_outputs("results").has_value());
}

void run_jobs(client::Client& connected) {
  must(connected.admin().create_topic("emails", 1U));
  client::Producer producer = must(connected.producer({.topic = "emails"}));
  must(producer.send_and_wait({.payload = "tomorrow", .delay_ms = 24 * kHourMs}));
  must(producer.send_and_wait({.payload = "bob"}));

  std::stop_source shutdown;
  std::vector<std::uint32_t> deliveries;
  const auto send = [&](client::Job& job, const std::stop_token&) {
    check(job.payload == "bob");
    deliveries.push_back(job.delivery_count);
    if (job.delivery_count == 1) return client::Outcome::retry("the mail server is busy", 10);
    shutdown.request_stop();
    return client::Outcome::done();
  };
  check(connected.work({.topic = "emails", .subscription = "mailer"}, shutdown.get_token(), send)
            .has_value());
  check(deliveries == std::vector<std::uint32_t>{1, 2});
}

void use_scopes(client::Admin admin) {
  client::Scopes scopes = admin.scopes();
  check(must(scopes.set_description("default/default", "renamed")).description == "renamed");
  must(scopes.set_settings("default/default/default/jobs", {{"protected", "true"}}));
  const client::ScopeInfo changed =
      must(scopes.set_retention("default/default/default", {.hard_ms = 48 * kHourMs}));
  check(changed.protected_topic_count == 1 && changed.protected_topics.size() == 1);
}

void use_problems(client::Admin admin) {
  const auto is_muted = [&] {
    const client::ProblemListing listing = must(admin.problems());
    return std::ranges::any_of(listing.mutes, [](const client::ProblemListing::Mute& mute) {
      return mute.problem == "node_offline" && mute.until_us > 0;
    });
  };
  check(admin.mute_problem("node_offline", kHourMs).has_value());
  wait_until(is_muted);
  check(admin.mute_problem("node_offline", 0).has_value());
  wait_until([&] { return !is_muted(); });
  check(!admin.accept_loss("node_offline").has_value());

  const client::ProblemListing listing = must(admin.problems({.topic = "jobs", .brief = true}));
  check(listing.omitted == 0 && listing.waiting_dead_letters == 0 && listing.silent_nodes.empty());
  for (const client::ProblemInfo& problem : listing.problems)
    check(!problem.id.empty() && !problem.code.empty() && problem.muted_until_us == 0);
}

void administer(client::Client& connected) {
  client::Admin admin = connected.admin();
  check(!must(admin.cluster_status()).upgrade_held);
  check(admin.finish_upgrade().has_value());
  check(must(connected.groups().list_configured("default/default/default")).empty());
  const client::PartitionInfo partition = must(admin.describe_topic("settings")).partitions.at(0);
  check(partition.holds.empty() && partition.mirror.empty());
  // The server has no object store.
  const andyx::Result<client::BackupVerification> verification =
      admin.request_backup_verification();
  check(!verification && verification.error().code == ErrorCode::kBadArgument);
}

}  // namespace

int main(int argc, char** argv) {
  check(argc == 2);
  client::Client connected = must(client::Client::connect({.servers = {argv[1]}}));
  use_key_histories(connected);
  read_cancelled_message(connected);
  use_outputs(connected);
  run_jobs(connected);
  administer(connected);
  use_scopes(connected.admin());
  use_problems(connected.admin());
  std::puts("ok");
}
