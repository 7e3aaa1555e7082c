#include "tools/cli/mirror/commands.h"

#include <unistd.h>

#include <cerrno>
#include <cstdio>
#include <cstring>
#include <utility>

#include "clients/text/progress.h"
#include "clients/text/table.h"
#include "clients/text/time_text.h"
#include "protocol/net/threads.h"
#include "tools/cli/mirror/export.h"
#include "tools/cli/mirror/move_commands.h"
#include "tools/cli/mirror/status.h"
#include "tools/cli/print_result.h"
#include "tools/common/stop_signal.h"

namespace andyx::cli {
namespace {

void log_mirror_line(const std::string& line) {
  std::fprintf(stderr, "%s %s\n", tools::format_time_s(net::wall_time_us()).c_str(),
               escape_field(line).c_str());
}

Result<mirror::SourceConfig> read_source_config(const std::string& path) {
  if (path.empty()) return mirror::SourceConfig{};
  std::string text(std::size_t{1} << 16, '\0');
  std::FILE* const file = std::fopen(path.c_str(), "rb");
  const std::size_t size = file != nullptr ? std::fread(text.data(), 1, text.size(), file) : 0;
  const int problem = file == nullptr || std::ferror(file) != 0 ? errno : 0;
  if (file != nullptr) std::fclose(file);
  if (problem != 0 || size == text.size()) {
    return fail(ErrorCode::kBadArgument,
                "cannot read the file of --source-config: " +
                    std::string(std::strerror(problem != 0 ? problem : EFBIG)),
                "Specify a readable file with librdkafka's properties.");
  }
  auto config = mirror::parse_source_config(std::string_view(text).substr(0, size));
  if (!config) config.error().message = path + ": " + config.error().message;
  return config;
}

// Shows the progress in place on a terminal, and otherwise as an occasional line.
class MirrorDisplay {
 public:
  void log(const std::string& line) {
    line_.clear();
    log_mirror_line(line);
  }

  void update(const mirror::Progress& progress) {
    const net::Instant now = net::steady_now();
    if (const std::chrono::duration<double> elapsed = now - sampled_; elapsed.count() >= 1) {
      const double rate =
          static_cast<double>(progress.copied_bytes - sampled_bytes_) / elapsed.count();
      // A quota lets the records through in bursts, so this averages over up to a minute.
      samples_ = progress.remaining_offsets == 0 ? 1 : std::min(samples_ + 1, 60.0);
      bytes_per_s_ += (rate - bytes_per_s_) / samples_;
      sampled_ = now;
      sampled_bytes_ = progress.copied_bytes;
    }
    if (is_terminal_) return line_.update([&] { return describe(progress); });
    if (now - logged_ < std::chrono::seconds(was_behind_ ? 10 : 60)) return;
    was_behind_ = progress.remaining_offsets > 0 || progress.waiting > 0;
    logged_ = now;
    if (std::string text = describe(progress); text != last_text_)
      log(last_text_ = std::move(text));
  }

 private:
  std::string describe(const mirror::Progress& progress) const {
    if (!progress.has_source) return "waiting for a cluster";
    std::string text = "copying " + counted(progress.copying, "partition");
    if (progress.waiting > 0) text += ", " + number(progress.waiting) + " waiting";
    if (progress.stopped > 0) text += ", " + number(progress.stopped) + " stopped";
    if (progress.is_throttled) text += ", throttled by a quota of the source";
    text += ": " + tools::short_bytes(static_cast<double>(progress.copied_bytes)) + " copied";
    if (progress.remaining_offsets == 0)
      return progress.copying > 0 && progress.waiting == 0 ? text + ", no lag" : text;
    if (progress.remaining_bytes == 0)
      return text + ", " + counted(progress.remaining_offsets, "offset") + " remaining";
    const auto remaining = static_cast<double>(progress.remaining_bytes);
    text += ", about " + tools::short_bytes(remaining) + " remaining";
    if (bytes_per_s_ < 1) return text;
    const auto seconds = static_cast<std::uint64_t>(std::min(remaining / bytes_per_s_, 1e9)) + 1;
    return text + ", " + tools::short_bytes(bytes_per_s_) + "/s, " +
           tools::format_duration_ms(seconds * 1000) + " left";
  }

  const bool is_terminal_ = ::isatty(STDERR_FILENO) == 1;
  tools::Progress line_;
  net::Instant sampled_ = net::steady_now(), logged_ = sampled_;
  std::uint64_t sampled_bytes_ = 0;
  double bytes_per_s_ = 0, samples_ = 0;
  std::string last_text_;
  bool was_behind_ = true;
};

Outcome run_mirror(mirror::Clusters& clusters, const tools::StopSignal& signal,
                   const std::function<bool()>& has_new_config) {
  MirrorDisplay display;
  bool is_outdated = false;
  const Status ended = mirror::run(
      clusters, {[&display](const std::string& line) { display.log(line); },
                 [&](const mirror::Progress& progress) {
                   display.update(progress);
                   is_outdated = is_outdated || (progress.was_unauthorized && has_new_config());
                   return !is_outdated && !signal.stopped();
                 }});
  if (!ended) return std::unexpected(ended.error());
  if (is_outdated) {
    return fail(ErrorCode::kUnauthorized,
                "the source rejects the mirror, and the file of --source-config has changed",
                "Start mirror run again. A service manager does that automatically.",
                ErrorCause::kExternalSystem);
  }
  display.log("stopped");
  return tools::kDone;
}

Outcome show_mirror_differences(Session& session, mirror::Clusters& clusters) {
  const auto result = mirror::verify(clusters, session.client.admin().browsing());
  if (!result) return std::unexpected(result.error());
  Json rows = Json::array();
  tools::Table table({"TOPIC", ">PARTITION", ">OFFSET", "REASON"});
  for (const mirror::RecordDifference& each : result->differences) {
    rows.push_back({{"topic", topic_url(each.topic)},
                    {"partition", each.partition},
                    {"offset", each.offset},
                    {"reason", each.reason}});
    table.add(
        {session.short_name(each.topic), number(each.partition), number(each.offset), each.reason});
  }
  const std::string text = rows.empty()
                               ? "no differences in " + counted(result->records, "record") + '\n'
                               : table.text();
  if (result->uncopied_offsets > 0)
    print_note("not copied yet, and therefore not compared: " +
               counted(result->uncopied_offsets, "offset"));
  const Outcome printed = print(session.json() ? json_line({{"differences", rows}}) : text);
  return printed && !rows.empty() ? tools::kRefused : printed;
}

}  // namespace

Result<client::Client> connect_patiently(const client::ClientOptions& options) {
  const tools::StopSignal signal;
  for (bool is_first = true;; is_first = false) {
    auto connected = client::Client::connect(options);
    if (signal.stopped()) std::_Exit(tools::kDone);
    if (connected || tools::exit_status_of_start(connected.error()) != tools::kNotReachable)
      return connected;
    if (is_first) log_mirror_line("waiting for this cluster: " + connected.error().message);
    net::sleep_for(std::chrono::milliseconds(200));
  }
}

Outcome run_mirror_command(Session& session, MirrorAction action,
                           const MirrorArguments& arguments) {
  const auto failed_start = [](const Error& error) {
    tools::print_error("andyx-cli", error);
    return tools::exit_status_of_start(error);
  };
  auto config = read_source_config(arguments.config_file);
  if (!config) return failed_start(config.error());
  for (const std::string& warning : config->warnings)
    print_note((arguments.config_file + ": ").append(warning));
  for (const std::string& name : arguments.options.topics)
    if (mirror::is_broker_topic(name))
      print_note(name + " is internal to Kafka, and is not copied");
  const auto has_new_config = [&] {
    const auto current = read_source_config(arguments.config_file);
    return current && *current != *config;
  };
  mirror::Options options = arguments.options;
  options.source_config = *config;
  options.target = session.connected_with;
  options.name_space = session.kafka_namespace();
  options.before_policies = [admin = session.client.admin(), action, shown = std::string()](
                                const mirror::CopiedPolicies& policies) mutable {
    const std::string text = mirror_losses(admin, policies, action == MirrorAction::kPromote);
    if (text.empty() || text == std::exchange(shown, text)) return;
    std::fprintf(stderr, "andyx-cli: warning: applying the source's settings. %s",
                 escape_lines(text).c_str());
  };
  std::optional<tools::StopSignal> signal;
  if (action == MirrorAction::kRun) signal.emplace();
  const auto opened = mirror::open_clusters(options, action == MirrorAction::kRun);
  if (!opened && action == MirrorAction::kStatus && !options.source.empty()) {
    // The copy's side matters most while the source is lost. The exit status remains an error.
    options.source.clear();
    if (const auto alone = mirror::open_clusters(options, false))
      static_cast<void>(show_mirror_status(session, **alone, false));
  }
  if (!opened) return failed_start(opened.error());
  mirror::Clusters& clusters = **opened;
  // Unlike a renaming, an exclusion is not applied again, or promote could leave a topic behind.
  for (const std::string& pattern : mirror::dropped_exclusions(clusters))
    print_note("this command lacks --exclude '" + pattern +
               "', which mirror run had, so it also selects those topics");
  if (action == MirrorAction::kRun) return run_mirror(clusters, *signal, has_new_config);
  if (action == MirrorAction::kStatus)
    return show_mirror_status(session, clusters, arguments.check);
  if (action == MirrorAction::kExport) return export_source(session, clusters);
  if (action == MirrorAction::kVerify) return show_mirror_differences(session, clusters);
  if (action == MirrorAction::kAppendLate)
    return run_mirror_append(session, clusters, arguments.move);
  return run_mirror_move(session, clusters, arguments.move, action == MirrorAction::kPromote);
}

}  // namespace andyx::cli
