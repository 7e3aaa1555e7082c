#include <algorithm>
#include <csignal>
#include <cstdio>

#include "protocol/base/standard_files.h"
#include "tools/bench/options.h"
#include "tools/bench/plot/plot.h"
#include "tools/bench/run.h"
#include "tools/bench/run_suite.h"
#include "tools/bench/workload/run_workload.h"
#include "tools/common/credentials.h"

namespace andyx::bench {
namespace {

constexpr const char* kProgram = "andyx-bench";
constexpr std::uint32_t kConnectTimeoutMs = 5'000;

tools::ExitStatus failed(const Error& error) {
  tools::print_error(kProgram, error);
  return tools::exit_status_of(error);
}

// Prints and saves the report of a run. `signal` is the one that interrupted the run, or 0.
tools::ExitStatus report(const Options& options, const std::string& text, const std::string& json,
                         int signal, const std::optional<Error>& error) {
  if (options.json_file != "-") std::fputs(text.c_str(), stdout);
  if (!options.json_file.empty()) {
    if (Status written = write_text(json, options.json_file); !written) {
      tools::print_error(kProgram, written.error());
      return tools::kWrongUsage;
    }
  }
  if (signal != 0) {
    // Ends as if it had not been caught, now that its topics are deleted.
    std::fflush(stdout);
    std::raise(signal);
  }
  return error ? failed(*error) : tools::kDone;
}

tools::ExitStatus finish(const Options& options, Result<RunResult> result) {
  if (!result) return failed(result.error());
  result->report.interrupted = result->signal != 0;
  return report(options, to_text(result->report), to_json(result->report), result->signal,
                result->error);
}

tools::ExitStatus finish_suite(const Options& options, const SuiteResult& result) {
  return report(options, result.report.rows.empty() ? "" : to_table(result.report),
                to_json(result.report), result.interrupted ? SIGINT : 0, result.error);
}

tools::ExitStatus finish_workload(const Options& options, const Result<WorkloadResult>& result) {
  if (!result) return failed(result.error());
  return report(options, to_text(*result), to_json(*result), result->interrupted ? SIGINT : 0,
                result->error);
}

tools::ExitStatus run(const Options& options) {
  std::signal(SIGPIPE, SIG_IGN);
  if (options.command == BenchCommand::kLimit) return finish(options, run_limit_command(options));
  if (options.command == BenchCommand::kPlot) {
    const Status drawn = run_plot(options.plot.out_file, options.plot.files);
    if (drawn) return tools::kDone;
    tools::print_error(kProgram, drawn.error());
    return tools::kWrongUsage;
  }
  Workload workload;
  if (options.command == BenchCommand::kRun) {
    auto loaded = load_workload(options.workload.file);
    if (!loaded) {
      tools::print_error(kProgram, loaded.error());
      return tools::kWrongUsage;
    }
    workload = std::move(*loaded);
  }
  client::ClientOptions client_options;
  client_options.servers = {options.server};
  client_options.tls = options.tls;
  client_options.credentials = options.credentials;
  client_options.name = kProgram;
  client_options.connect_timeout_ms = std::min(kConnectTimeoutMs, options.timeout_ms);
  client_options.request_timeout_ms = options.timeout_ms;
  Result<client::Client> control = client::Client::connect(std::move(client_options));
  if (!control) {
    tools::print_error(kProgram, control.error());
    return tools::exit_status_of_start(control.error());
  }
  switch (options.command) {
    case BenchCommand::kProduce:
      return finish(options, run_produce(options, *control));
    case BenchCommand::kConsume:
      return finish(options, run_consume(options, *control));
    case BenchCommand::kIdle:
      return finish(options, run_idle(options, *control));
    case BenchCommand::kSubscriptions:
      return finish_suite(options, run_suite(options, *control));
    case BenchCommand::kRun:
      return finish_workload(options, run_workload(options, std::move(workload), *control));
    default:
      return finish(options, run_end_to_end(options, *control));
  }
}

}  // namespace
}  // namespace andyx::bench

int main(int argc, char** argv) {
  andyx::open_standard_files();
  auto parsed = andyx::bench::parse_options(argc, argv);
  andyx::tools::hide_secrets(argc, argv);
  if (const auto* status = std::get_if<andyx::tools::ExitStatus>(&parsed)) return *status;
  auto& options = std::get<andyx::bench::Options>(parsed);
  auto credentials = andyx::tools::complete_credentials(options.credentials);
  if (!credentials) {
    andyx::tools::print_error("andyx-bench", credentials.error());
    return andyx::tools::kWrongUsage;
  }
  options.credentials = std::move(*credentials);
  return andyx::bench::run(options);
}
