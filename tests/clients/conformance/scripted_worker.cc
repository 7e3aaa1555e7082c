#include "tests/clients/conformance/scripted_worker.h"

#include <stdexcept>

namespace andyx::test::conformance {
namespace {

WorkOptions work_options_of(const Json& from) {
  WorkOptions to{.topic = from.at("topic"), .subscription = from.at("subscription")};
  take(from, "concurrency", to.concurrency);
  take(from, "key_ordered", to.key_ordered);
  take(from, "time_limit_ms", to.time_limit_ms);
  take(from, "shutdown_timeout_ms", to.shutdown_timeout_ms);
  take(from, "name", to.name);
  take(from, "ack_timeout_ms", to.ack_timeout_ms);
  take(from, "max_deliveries", to.max_deliveries);
  return to;
}

JobOutput job_output_of(const Json& from) {
  const Outgoing owner(from);
  const OutMessage message = owner.out();
  JobOutput output{.topic = from.at("topic"),
                   .key = std::optional<std::string>(message.key),
                   .payload = std::string(message.payload),
                   .time_us = message.time_us,
                   .deliver_at_us = message.deliver_at_us,
                   .partition = message.partition,
                   .ttl_ms = message.ttl_ms,
                   .delay_ms = message.delay_ms,
                   .null_payload = is_null(message.payload)};
  for (const Header& header : message.headers)
    output.headers.push_back({std::string(header.name), std::string(header.value)});
  return output;
}

Json show_job(const Job& job) {
  std::vector<Header> headers;
  headers.reserve(job.headers.size());
  for (const JobHeader& header : job.headers) headers.push_back({header.name, header.value});
  return conformance::show(
      Message{.partition = job.partition,
              .offset = job.offset,
              .time_us = job.time_us,
              .append_time_us = job.append_time_us,
              .key = std::optional<std::string_view>(job.key),
              .payload = job.null_payload ? kNull : std::string_view(job.payload),
              .headers = headers,
              .delivery_count = job.delivery_count,
              .first_delivered_us = job.first_delivered_us});
}

}  // namespace

ScriptedWorker::ScriptedWorker(Client& client, const Json& options)
    : thread_([this, &client, parsed = work_options_of(options)](const std::stop_token& shutdown) {
        result_ = client.work(parsed, shutdown, [this](Job& job, std::stop_token cancelled) {
          return handle(job, std::move(cancelled));
        });
      }) {}

ScriptedWorker::~ScriptedWorker() {
  stop();
  const std::lock_guard lock(mutex_);
  abandoned_ = true;
  changed_.notify_all();
}

Outcome ScriptedWorker::handle(Job& job, std::stop_token cancelled) {
  Call call{job, std::move(cancelled)};
  std::unique_lock lock(mutex_);
  ++started_;
  const auto listed = running_.emplace(std::pair(job.partition, job.offset), &call);
  changed_.wait(lock, [&] { return call.outcome || abandoned_; });
  if (!call.outcome) running_.erase(listed);
  if (call.throws) throw std::runtime_error(call.outcome->text);
  return call.outcome.value_or(Outcome::retry("the driver is exiting"));
}

Json ScriptedWorker::status() {
  const std::lock_guard lock(mutex_);
  Json running = Json::array();
  for (const auto& [position, call] : running_) {
    running.push_back(show_job(call->job));
    running.back()["cancelled"] = call->cancelled.stop_requested();
  }
  return {{"started", started_}, {"running", std::move(running)}};
}

Status ScriptedWorker::finish(const Json& request) {
  const std::lock_guard lock(mutex_);
  const auto found =
      running_.find({request.value("partition", 0U), request.at("offset").get<Offset>()});
  if (found == running_.end()) return fail(ErrorCode::kBadArgument, "the job is not running");
  Call& call = *running_.extract(found).mapped();
  for (const Json& output : request.value("outputs", Json::array()))
    call.job.outputs.push_back(job_output_of(output));
  const std::string outcome = request.at("outcome"), text = request.value("text", "");
  call.throws = outcome == "fail";
  call.outcome = outcome == "succeed"  ? Outcome::done()
                 : outcome == "reject" ? Outcome::reject(text)
                                       : Outcome::retry(text, request.value("delay_ms", 0U));
  changed_.notify_all();
  return {};
}

Status ScriptedWorker::wait() {
  if (thread_.joinable()) thread_.join();
  return result_;
}

}  // namespace andyx::test::conformance
