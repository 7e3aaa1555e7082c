// Client::work(): waits until a Worker can attach, and translates between its jobs and the
// application's handler.
#include "andyx/work.h"

#include <chrono>
#include <exception>
#include <utility>

#include "clients/cpp/src/client_impl.h"
#include "clients/cpp/src/worker.h"
#include "protocol/base/escaped_text.h"

namespace andyx::client {
namespace {

constexpr std::chrono::milliseconds kAttachRetry{250};

Job job_of(const Message& message) {
  Job job{.partition = message.partition,
          .offset = message.offset,
          .time_us = message.time_us,
          .append_time_us = message.append_time_us,
          .deliver_at_us = message.deliver_at_us,
          .key = std::optional<std::string>(message.key),
          .payload = std::string(message.payload),
          .delivery_count = message.delivery_count,
          .first_delivered_us = message.first_delivered_us,
          .null_payload = is_null(message.payload)};
  job.headers.reserve(message.headers.size());
  for (const Header& header : message.headers)
    job.headers.push_back(
        {std::string(header.name), std::string(header.value), is_null(header.value)});
  return job;
}

Status acknowledge(RunningJob& running, const std::vector<JobOutput>& owned) {
  std::vector<std::vector<Header>> headers;
  std::vector<Output> outputs;
  headers.reserve(owned.size());
  for (const JobOutput& output : owned) {
    std::vector<Header>& views = headers.emplace_back();
    for (const JobHeader& header : output.headers)
      views.push_back({header.name, header.null_value ? kNull : std::string_view(header.value)});
    outputs.push_back({output.topic,
                       {.key = std::optional<std::string_view>(output.key),
                        .payload = output.null_payload ? kNull : std::string_view(output.payload),
                        .headers = views,
                        .time_us = output.time_us,
                        .deliver_at_us = output.deliver_at_us,
                        .partition = output.partition,
                        .ttl_ms = output.ttl_ms,
                        .delay_ms = output.delay_ms}});
  }
  return running.acknowledge(outputs);
}

Outcome call_handler(const JobHandler& handler, Job& job, std::stop_token cancelled) {
  try {
    return handler(job, std::move(cancelled));
  } catch (const std::exception& exception) {
    return Outcome::retry(exception.what());
  } catch (...) {
    return Outcome::retry("the handler threw an exception that is not a std::exception");
  }
}

void run_job(const JobHandler& handler, RunningJob& running) {
  Job job = job_of(running.message());
  Outcome outcome = call_handler(handler, job, running.cancelled());
  if (outcome.kind == Outcome::Kind::kDone) {
    const Status acknowledged = acknowledge(running, job.outputs);
    if (acknowledged) return;
    outcome = Outcome::retry("cannot write the outputs: " + acknowledged.error().message);
  }
  const bool rejects = outcome.kind == Outcome::Kind::kReject;
  if (rejects ? running.reject(outcome.text) : running.retry(outcome.text, outcome.delay_ms)) {
    running.warn("job_failed", std::string(rejects ? "the job was rejected" : "the job failed") +
                                   " on delivery " +
                                   std::to_string(running.message().delivery_count) + ": " +
                                   escape_field(outcome.text));
  }
}

bool is_worth_retrying(const Error& error) {
  return error.retriable() || error.code == ErrorCode::kUnknownTopic ||
         error.code == ErrorCode::kTimedOut || error.code == ErrorCode::kConnectionLost ||
         error.code == ErrorCode::kUnreachable;
}

void pause_unless_stopped(std::chrono::milliseconds duration, const std::stop_token& shutdown) {
  const net::Promise<> stopped;
  const std::stop_callback interrupt(shutdown, [&stopped] { stopped.set(); });
  stopped.wait_for(duration);
}

}  // namespace

// The call can run for as long as the program, so it owns its arguments.
// NOLINTNEXTLINE(performance-unnecessary-value-param)
Status Client::work(WorkOptions options, std::stop_token shutdown, JobHandler handler) {
  if (!handler)
    return fail(ErrorCode::kBadArgument, "the handler is empty",
                "Pass a function that runs a job.");
  const std::shared_ptr<ClientImpl> client = impl_;
  std::optional<ErrorCode> reported;
  for (;;) {
    const auto worker = Worker::open(client, options, Worker::consumer_options(options), shutdown);
    if (worker) return (*worker)->run(shutdown, [&](RunningJob& job) { run_job(handler, job); });
    const Error& error = worker.error();
    if (error.code == ErrorCode::kShuttingDown && shutdown.stop_requested()) return {};
    if (client->is_closing() || !is_worth_retrying(error)) return std::unexpected(error);
    if (std::exchange(reported, error.code) != error.code) {
      client->post([impl = client.get(),
                    warning = Warning{.code = std::string(error.name()),
                                      .topic = options.topic,
                                      .message = "the worker is waiting to start: " +
                                                 error.message}] { impl->warn(warning); });
    }
    pause_unless_stopped(kAttachRetry, shutdown);
    if (shutdown.stop_requested()) return {};
  }
}

}  // namespace andyx::client
