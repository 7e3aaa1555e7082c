#include "tools/bench/options.h"

#include <algorithm>
#include <cstdio>
#include <fstream>
#include <string_view>

#include "protocol/base/limits.h"
#include "protocol/base/size_text.h"
#include "protocol/base/version.h"
#include "tools/bench/workload/payloads.h"
#include "tools/common/options.h"

namespace andyx::bench {
namespace {

using tools::add_choice;
using tools::add_number;

constexpr std::uint32_t kMaxWorkers = 1'000;
constexpr std::uint32_t kMaxIdle = 1'000'000;
constexpr std::uint32_t kMaxPlots = 8;  // that a plot still tells apart

CLI::App& add_command(CLI::App& app, Options& options, const std::string& name,
                      const std::string& what, BenchCommand command) {
  CLI::App* added = app.add_subcommand(name, what);
  added->callback([&options, command] { options.command = command; });
  return *added;
}

// Converts a duration with units, such as 1m30s, to seconds. Any other text is left as it is.
std::string in_seconds(const std::string& text) {
  const Result<std::int64_t> duration_ms = parse_duration_ms(text);
  if (!duration_ms || text.back() <= '9') return text;
  return std::to_string(static_cast<double>(*duration_ms) / 1'000);
}

void add_amount(CLI::App& app, Options& options) {
  add_number<std::uint64_t>(app, "--messages", options.messages, "N", "Stop after N messages", 1);
  app.add_option("--seconds", options.seconds,
                 "Stop after S seconds (default 10 unless --messages is given). With both limits, "
                 "the first one reached ends the run")
      ->type_name("S")
      ->transform(&in_seconds)
      ->check(CLI::Range(0.01, 86'400.0));
}

// Also with a unit, as 1KiB.
void add_bytes(CLI::App& app, const std::string& name, std::uint64_t& target,
               const std::string& what, std::int64_t least, std::int64_t most) {
  const auto set = [&target, name, least, most](const CLI::results_t& words) {
    const Result<std::int64_t> bytes = parse_bytes(words.back());
    if (!bytes) throw CLI::ValidationError(name, bytes.error().message);
    if (*bytes < least || *bytes > most) {
      throw CLI::ValidationError(name, "'" + words.back() + "' is outside the range from " +
                                           std::to_string(least) + " to " + std::to_string(most) +
                                           " bytes");
    }
    target = static_cast<std::uint64_t>(*bytes);
    return true;
  };
  app.add_option(name, set, what)->type_name("SIZE")->expected(1);
}

void add_size(CLI::App& app, Options& options, std::int64_t least) {
  add_bytes(app, "--size", options.size_bytes, "Payload size (default 100)", least,
            limits::kMaxMessageBytes);
}

void add_payload_file(CLI::App& app, Options& options) {
  const auto read = [&options](const std::string& path) {
    options.payload.resize(limits::kMaxMessageBytes + 1);
    std::ifstream file(path, std::ios::binary);
    options.size_bytes = file.read(options.payload.data(), std::ssize(options.payload)).gcount();
    if (options.size_bytes == 0 || options.size_bytes > limits::kMaxMessageBytes)
      throw CLI::ValidationError("--payload-file", "must be a readable file of 1 byte to 8 MiB");
    options.payload.resize(options.size_bytes);
  };
  app.add_option_function<std::string>("--payload-file", read, "Send this file as each payload")
      ->type_name("FILE")
      ->excludes("--size");
}

void add_batch(CLI::App& app, Options& options) {
  add_bytes(app, "--batch", options.batch_bytes, "Batch size (default 65536)", 1,
            limits::kMaxBatchBytes);
}

void add_json(CLI::App& app, Options& options) {
  app.add_option("--json", options.json_file,
                 "Write a JSON report to this file; - means standard output")
      ->type_name("FILE");
}

void add_replication_factor(CLI::App& app, std::uint32_t& target) {
  add_number<std::uint32_t>(
      app, "--replication-factor", target, "N",
      "Replicas per partition for topics that the run creates (default: the server's default)", 1,
      limits::kMaxReplicationFactor);
}

void add_connection(CLI::App& app, Options& options) {
  app.add_option("TOPIC", options.topic, "NAME or andyx://tenant/product/component/NAME")
      ->required()
      ->type_name("");
  add_number<std::uint32_t>(app, "--partitions", options.partitions, "N",
                            "Number of partitions if the topic has to be created (default 4)", 1,
                            limits::kMaxPartitionsPerTopic);
  add_replication_factor(app, options.replication_factor);
}

// How messages are sent, whatever decides their number.
void add_sending(CLI::App& app, Options& options) {
  add_choice(app, "--acks", options.acks, tools::acks_choices(),
             "Acknowledgement level (default quorum)");
  add_choice(app, "--compression", options.compression, tools::compression_choices(),
             "Compression of batches (default none)");
  add_batch(app, options);
  tools::add_duration<std::uint32_t>(
      app, "--linger", options.linger_ms,
      "How long a batch waits for more messages (default: up to 2ms, "
      "and only while other batches are in flight; with run, always 2ms)",
      0, 60'000)
      ->each([&options](const std::string&) { options.linger_given = true; });
  add_bytes(app, "--buffer", options.buffer_bytes,
            "Limit on unacknowledged data per producer (default 32MiB)", 1, 1u << 30);
}

CLI::Option* add_rate(CLI::App& app, Options& options, const std::string& what) {
  return add_number<std::uint64_t>(app, "--rate", options.rate, "N", what + " (default: unlimited)",
                                   1);
}

void add_producing(CLI::App& app, Options& options) {
  add_number<std::uint32_t>(app, "--producers", options.producers, "N",
                            "Number of clients, each with its own connection (default 1)", 1,
                            kMaxWorkers);
  add_rate(app, options, "Total messages per second across all producers");
  add_sending(app, options);
  add_number<std::uint64_t>(app, "--burst", options.burst, "N",
                            "Send messages in bursts of N per producer (default 1)", 1)
      ->needs("--rate");
}

void add_consuming(CLI::App& app, Options& options) {
  add_number<std::uint32_t>(app, "--consumers", options.consumers, "N",
                            "Number of clients, each with its own connection (default 1)", 1,
                            kMaxWorkers);
  app.add_option("--subscription", options.subscription,
                 "Name of the subscription (default: a temporary one that is deleted at the end)")
      ->type_name("NAME");
  add_choice(app, "--type", options.type, tools::type_choices(),
             "Subscription type (default unique)");
  add_choice(app, "--mode", options.mode, tools::mode_choices(),
             "Delivery mode (default nonresilient)");
}

void add_write_factor(CLI::App& app, Options& options, const std::string& what) {
  app.add_option("--write-factor", options.write_factor, what)
      ->type_name("F")
      ->check(CLI::Range(1.0, 100.0));
}

void add_limit_share(CLI::App& app, Options& options) {
  CLI::Option* file = app.add_option("--limit-file", options.limit_file,
                                     "Compare the throughput with this report from limit --json")
                          ->type_name("FILE");
  app.add_option("--with-limit", options.limit_directory,
                 "Run limit in this directory before and after the load, and compare the "
                 "throughput (with --rate, the latency). Use a directory on the server's disk")
      ->type_name("DIRECTORY")
      ->excludes(file);
  add_write_factor(app, options,
                   "With --with-limit, also compare with a limit run that writes F bytes per "
                   "payload byte. With --rate, this is the only comparison");
}

void add_limit(CLI::App& app, Options& options) {
  CLI::App& limit =
      add_command(app, options, "limit",
                  "Measure this machine's limit: loopback TCP, file append and fdatasync",
                  BenchCommand::kLimit);
  add_amount(limit, options);
  add_size(limit, options, 1);
  add_batch(limit, options);
  add_bytes(limit, "--window", options.window_bytes,
            "Limit on unacknowledged data (default: 40 batches)", 1, 1u << 30);
  limit
      .add_option("--directory", options.directory,
                  "Directory for the test file. Use one on the server's disk")
      ->capture_default_str()
      ->type_name("DIRECTORY");
  add_write_factor(limit, options, "Bytes to write to disk per payload byte (default 1)");
  CLI::Option* rate = add_rate(
      limit, options, "Messages per second. Latency counts from each message's scheduled time");
  limit
      .add_flag("--one-at-a-time", options.one_at_a_time,
                "Wait for each acknowledgement before sending the next message")
      ->excludes(rate);
  limit.add_flag("--loopback-only", options.loopback_only,
                 "Measure loopback TCP only, without writing to disk");
  add_json(limit, options);
}

const tools::Choices<SuitePart>& part_choices() {
  static const tools::Choices<SuitePart> kChoices{
      {{"shared", SuitePart::kShared},
       {"many-subscriptions", SuitePart::kManySubscriptions},
       {"many-partitions", SuitePart::kManyPartitions},
       {"backlog", SuitePart::kBacklog}}};
  return kChoices;
}

// "shared,backlog": run in this order, each once.
std::vector<SuitePart> parse_parts(std::string_view text) {
  std::vector<SuitePart> parts;
  while (true) {
    const std::size_t comma = text.find(',');
    const std::string word(text.substr(0, comma));
    const auto part = part_choices().value_of(word);
    if (!part) {
      throw CLI::ValidationError("--parts",
                                 "'" + word + "' is not one of " + part_choices().words());
    }
    if (std::ranges::find(parts, *part) == parts.end()) parts.push_back(*part);
    if (comma == std::string_view::npos) return parts;
    text.remove_prefix(comma + 1);
  }
}

void add_suite(CLI::App& app, Options& options) {
  CLI::App& suite = add_command(app, options, "subscriptions",
                                "Measure the cost of subscriptions, using temporary topics",
                                BenchCommand::kSubscriptions);
  SuiteOptions& target = options.suite;
  add_number<std::uint64_t>(suite, "--messages", target.messages, "N",
                            "Messages per run (default 2000000)", 1);
  add_size(suite, options, 1);
  add_number<std::uint32_t>(suite, "--subscriptions", target.subscriptions, "N",
                            "Idle subscriptions in the many-subscriptions part (default 1000)", 1,
                            limits::kMaxSubscriptionsPerTopic);
  add_number<std::uint32_t>(suite, "--partitions", target.partitions, "N",
                            "Partitions in the many-partitions part (default 10000)", 1,
                            limits::kMaxPartitionsPerTopic);
  const auto set_parts = [&target](const CLI::results_t& words) {
    target.parts = parse_parts(words.back());
    return true;
  };
  suite
      .add_option("--parts", set_parts,
                  "Comma-separated parts to run (default: all): " + part_choices().words())
      ->type_name("PART,…")
      ->expected(1);
  add_bytes(suite, "--backlog-bytes", target.backlog_bytes,
            "Payload bytes in the backlog part (default 1GiB)", 1, limits::kMaxRetentionBytes);
  add_json(suite, options);
}

void add_workload_times(CLI::App& run, Options& options) {
  WorkloadOptions& target = options.workload;
  run.add_option("--seconds", options.seconds, "Seconds to measure; overrides testDurationMinutes")
      ->type_name("S")
      ->transform(&in_seconds)
      ->check(CLI::Range(0.1, 604'800.0));
  run.add_option("--warm-up", target.warmup_s,
                 "Seconds to warm up; overrides warmupDurationMinutes")
      ->type_name("S")
      ->transform(&in_seconds)
      ->check(CLI::Range(0.0, 604'800.0));
  CLI::Option* rate = run.add_option("--rate", target.rate,
                                     "Total messages per second; overrides producerRate. 0 "
                                     "searches for the highest sustained rate")
                          ->type_name("N")
                          ->check(CLI::Range(0.0, 1e9));
  run.add_flag("--closed-loop", target.closed_loop,
               "Send as fast as the client accepts messages, without a target rate")
      ->excludes(rate);
  run.add_option("--search-seconds", target.search_seconds,
                 "Seconds to try each rate during the search (default 5)")
      ->type_name("S")
      ->transform(&in_seconds)
      ->check(CLI::Range(0.1, 3'600.0));
}

void add_workload(CLI::App& app, Options& options) {
  CLI::App& run = add_command(app, options, "run",
                              "Run an OpenMessaging Benchmark workload on temporary topics",
                              BenchCommand::kRun);
  WorkloadOptions& target = options.workload;
  run.add_option("FILE", target.file, "Workload file in YAML")->required()->type_name("");
  add_workload_times(run, options);
  add_sending(run, options);
  add_replication_factor(run, options.replication_factor);
  add_choice(run, "--type", target.type, tools::type_choices(),
             "Subscription type (default unique, or failover if there are several consumers)");
  add_choice(run, "--mode", options.mode, tools::mode_choices(),
             "Delivery mode (default nonresilient)");
  add_number<std::uint32_t>(
      run, "--connections", target.connections, "N",
      "Number of producer connections, and of consumer connections (default: up to 8)", 1,
      kMaxWorkers);
  add_number<std::uint32_t>(run, "--threads", target.threads, "N",
                            "Number of sending threads (default: one per core)", 1, kMaxWorkers);
  run.add_option("--server-pid", target.server_pids,
                 "Server processes whose CPU, memory and writes are read from /proc (default: the "
                 "local processes that listen on the nodes' ports)")
      ->type_name("PID,…")
      ->delimiter(',')
      ->check(CLI::PositiveNumber);
  add_json(run, options);
}

void add_idle(CLI::App& app, Options& options) {
  CLI::App& idle = add_command(app, options, "idle", "Measure what idle connections cost a node",
                               BenchCommand::kIdle);
  add_number<std::uint32_t>(idle, "--connections", options.connections, "N",
                            "Number of connections (default 10000)", 1, kMaxIdle);
  idle.add_option("--seconds", options.seconds, "Seconds to keep the connections open (default 10)")
      ->type_name("S")
      ->transform(&in_seconds)
      ->check(CLI::Range(0.01, 86'400.0));
  add_json(idle, options);
}

void add_plot(CLI::App& app, Options& options) {
  CLI::App& plot = add_command(app, options, "plot",
                               "Plot latency percentiles and throughput from run --json reports",
                               BenchCommand::kPlot);
  plot.add_option("OUT", options.plot.out_file, "SVG file to write; - means standard output")
      ->required()
      ->type_name("");
  plot.add_option("FILE", options.plot.files, "Up to 8 reports, each drawn in its own color")
      ->required()
      ->expected(1, static_cast<int>(kMaxPlots))
      ->type_name("");
}

// What no single option can check.
void check(const Options& options) {
  const bool unique = options.type == client::SubscriptionType::kUnique;
  const bool consuming =
      options.command == BenchCommand::kConsume || options.command == BenchCommand::kEndToEnd;
  if (consuming && unique && options.consumers > 1) {
    throw CLI::ValidationError(
        "--consumers", "a unique subscription allows only one consumer; pass --type shared");
  }
  if (options.one_at_a_time && options.rate != 0)
    std::fputs("--rate has no effect with --one-at-a-time\n", stderr);
  if (options.write_factor && options.command != BenchCommand::kLimit &&
      options.limit_directory.empty())
    std::fputs("--write-factor has no effect without --with-limit\n", stderr);
}

}  // namespace

std::variant<Options, tools::ExitStatus> parse_options(int argc, const char* const* argv) {
  CLI::App app(
      "Generates load on an Andy X cluster and measures it. See docs/reference/bench.md.\n"
      "Exit status: 0 success, 1 usage error, 2 server unreachable, 3 request rejected, 4 timeout",
      "andyx-bench");
  app.formatter(std::make_shared<tools::WrappingFormatter>());
  app.require_subcommand(1);
  app.fallthrough();  // --server and --timeout may follow the command
  Options options;
  options.server = tools::kDefaultServer;
  app.set_version_flag("--version", version_line("andyx-bench"));
  app.add_option("--server", options.server, "Addresses of one or more nodes of the cluster")
      ->envname("ANDYX_SERVER")
      ->capture_default_str()
      ->type_name("HOST:PORT,…");
  tools::add_tls_options(app, options.tls);
  tools::add_credential_options(app, options.credentials);
  tools::add_duration<std::uint32_t>(
      app, "--timeout", options.timeout_ms,
      "Exit with status 4 after this long without progress (default 30s)", 1, 86'400'000);
  add_limit(app, options);
  add_suite(app, options);
  add_workload(app, options);
  add_idle(app, options);
  add_plot(app, options);

  CLI::App& produce =
      add_command(app, options, "produce", "Measure producing", BenchCommand::kProduce);
  CLI::App& consume =
      add_command(app, options, "consume",
                  "Measure consuming; by default, until the stored messages are consumed",
                  BenchCommand::kConsume);
  CLI::App& end_to_end = add_command(
      app, options, "end-to-end",
      "Produce and consume concurrently, and measure end-to-end latency", BenchCommand::kEndToEnd);
  for (CLI::App* command : {&produce, &consume, &end_to_end}) {
    add_connection(*command, options);
    add_amount(*command, options);
  }
  add_size(produce, options, 0);
  add_payload_file(produce, options);
  add_size(end_to_end, options, kShortStampBytes);
  for (CLI::App* command : {&produce, &end_to_end}) add_producing(*command, options);
  produce.add_flag("--one-at-a-time", options.one_at_a_time,
                   "Wait for each acknowledgement before sending the next message, without linger");
  for (CLI::App* command : {&consume, &end_to_end}) add_consuming(*command, options);
  for (CLI::App* command : {&produce, &consume, &end_to_end}) {
    if (command != &consume) add_limit_share(*command, options);
    add_json(*command, options);
  }
  app.callback([&options] { check(options); });

  if (const auto status = tools::run_parser(app, argc, argv)) return *status;
  return options;
}

}  // namespace andyx::bench
