#include "server/base/log.h"

#include <spdlog/sinks/base_sink.h>
#include <spdlog/spdlog.h>
#include <unistd.h>

#include <mutex>
#include <utility>

#include "protocol/base/escaped_text.h"
#include "protocol/base/secret_text.h"
#include "protocol/text/json_string.h"
#include "server/base/log_output.h"
#include "server/base/log_upkeep.h"

namespace andyx::server::log {
namespace {

bool json_format = false;

class StderrSink final : public spdlog::sinks::base_sink<std::mutex> {
 public:
  ~StderrSink() override { output_.flush(kExitWaitMs); }

  std::uint64_t dropped_lines() {
    const std::lock_guard lock(mutex_);
    return output_.dropped_lines();
  }
  // Returns the number of lines dropped since the last report, once the reader has caught up.
  std::uint64_t catch_up() {
    const std::lock_guard lock(mutex_);
    if (!output_.flush()) return 0;
    return output_.dropped_lines() - std::exchange(reported_, output_.dropped_lines());
  }

 private:
  static constexpr int kExitWaitMs = 1'000;

  void sink_it_(const spdlog::details::log_msg& message) override {
    spdlog::memory_buf_t line;
    formatter_->format(message, line);
    output_.write({line.data(), line.size()});
  }
  void flush_() override {}

  LogOutput output_{STDERR_FILENO};
  std::uint64_t reported_ = 0;
};

std::shared_ptr<StderrSink> stderr_sink;

void append_quoted(std::string& out, std::string_view text) {
  append_json_string(out, text, JsonStyle::kLog);
}

bool plain(std::string_view text) {
  return !text.empty() && text.find_first_of(" \"=\\\n\r\t") == std::string_view::npos &&
         escape_field(text) == text;
}

void write(spdlog::level::level_enum level, std::string_view event,
           std::initializer_list<Field> fields) {
  if (!spdlog::should_log(level)) return;
  std::string line;
  if (json_format)
    append_quoted(line, event);
  else
    line = event;
  for (const Field& field : fields) {
    if (json_format) {
      line += ',';
      append_quoted(line, field.name);
      line += ':';
      append_quoted(line, field.value);
    } else {
      line += ' ';
      line += field.name;
      line += '=';
      if (plain(field.value))
        line += field.value;
      else
        append_quoted(line, field.value);
    }
  }
  line = mask_tokens(line);  // a client may send a token in place of a name
  line = json_format ? escape_json_line(line) : escape_field(line);
  spdlog::log(level, spdlog::string_view_t(line.data(), line.size()));
}

}  // namespace

void setup(const std::string& level, const std::string& format) {
  json_format = format == "json";
  stderr_sink = std::make_shared<StderrSink>();
  spdlog::set_default_logger(std::make_shared<spdlog::logger>("andyx", stderr_sink));
  spdlog::set_level(spdlog::level::from_str(level));
  spdlog::set_pattern(json_format ? R"({"time":"%Y-%m-%dT%H:%M:%S.%fZ","level":"%l","event":%v})"
                                  : "%Y-%m-%dT%H:%M:%S.%fZ %l %v",
                      spdlog::pattern_time_type::utc);
}

void catch_up() {
  if (const std::uint64_t lines = stderr_sink ? stderr_sink->catch_up() : 0; lines > 0)
    warn("log lines were dropped because standard error did not accept them", {{"lines", lines}});
}

std::uint64_t dropped_lines() { return stderr_sink ? stderr_sink->dropped_lines() : 0; }

void debug(std::string_view event, std::initializer_list<Field> fields) {
  write(spdlog::level::debug, event, fields);
}
void info(std::string_view event, std::initializer_list<Field> fields) {
  write(spdlog::level::info, event, fields);
}
void warn(std::string_view event, std::initializer_list<Field> fields) {
  write(spdlog::level::warn, event, fields);
}
void error(std::string_view event, std::initializer_list<Field> fields) {
  write(spdlog::level::err, event, fields);
}

}  // namespace andyx::server::log
