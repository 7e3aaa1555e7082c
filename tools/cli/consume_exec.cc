#include "tools/cli/consume_exec.h"

#include <unistd.h>

#include <algorithm>
#include <cctype>
#include <chrono>
#include <cstdio>
#include <cstdlib>
#include <map>
#include <thread>

#include "clients/text/show_text.h"
#include "clients/text/time_text.h"
#include "protocol/base/escaped_text.h"
#include "protocol/base/key_limits.h"
#include "protocol/base/limits.h"
#include "protocol/base/try.h"
#include "protocol/text/encodings.h"
#include "tools/cli/consume_process.h"

namespace andyx::cli {
namespace {

constexpr std::string_view kVariablePrefix = "ANDYX_MESSAGE_";
// Linux starts no program with a variable of 128 KiB, and can limit all of them to that size.
constexpr std::size_t kMaxVariablesBytes = 96 * limits::kKiB;
constexpr std::size_t kMaxTrackedFailures = 100'000;
constexpr std::uint32_t kFirstRetryMs = 1'000, kLongestRetryMs = 60'000;
// The shell's exit statuses for a command that is not executable or does not exist.
constexpr int kNotExecutable = 126, kCommandNotFound = 127;

// Omits secrets, because the command handles other people's data and may log its environment.
std::vector<std::string> inherited_environment() {
  // Without its password, the user name would make a nested andyx-cli read one from the message.
  const bool has_password = std::getenv("ANDYX_PASSWORD") != nullptr;
  std::vector<std::string> kept;
  for (char** entry = environ; *entry != nullptr; ++entry) {
    const std::string_view variable = *entry;
    if (variable.starts_with(kVariablePrefix) || variable.starts_with("ANDYX_PASSWORD=") ||
        variable.starts_with("ANDYX_TOKEN=") ||
        (has_password && variable.starts_with("ANDYX_USER=")))
      continue;
    kept.emplace_back(variable);
  }
  return kept;
}

std::string header_variable(std::string_view header) {
  std::string name = "HEADER_";
  for (const unsigned char c : header)
    name += std::isalnum(c) != 0 ? static_cast<char>(std::toupper(c)) : '_';
  return name;
}

void report_on_message(const client::Message& message, const std::string& what) {
  const std::string line = "andyx-cli: partition " + number(message.partition) + ", offset " +
                           number(message.offset) + ": " + what + '\n';
  std::fputs(line.c_str(), stderr);
}

// Returns true if the topic can accept other outputs than the one that caused this error.
bool concerns_only_the_output(ErrorCode code) {
  return code == ErrorCode::kMessageTooLarge || code == ErrorCode::kBadArgument ||
         code == ErrorCode::kBadBatch || code == ErrorCode::kSchemaViolation;
}

}  // namespace

Status check_shell_syntax(const std::string& script) {
  const Result<ShellExit> exit = run_shell({"-n", "-c", "--", script}, {}, "", [] {});
  if (!exit) return std::unexpected(exit.error());
  if (exit->status == 0) return {};
  return fail(ErrorCode::kIo, "the command of --exec has a syntax error",
              "Correct the command, which must be valid for /bin/sh.");
}

void report_waiting_for_command() {
  std::fputs("andyx-cli: waiting for the command to finish; a second signal exits immediately\n",
             stderr);
}

MessageExecutor::MessageExecutor(Session& session, const Consume& command, bool has_backoff)
    : session_(session),
      command_(command),
      has_backoff_(has_backoff),
      inherited_(inherited_environment()),
      printer_(session, command),
      label_(printer_.label(command.topic)),
      decoder_(session.client.admin(), decoding_if(command.decode)) {}

Result<MessageExecutor::Input> MessageExecutor::input_for(const client::Message& message) {
  const std::lock_guard lock(input_mutex_);
  ANDYX_TRY(decoder_.decode(command_.topic, message));
  Input input{.text = {}, .decoded_key = std::optional<std::string>(decoder_.shown_key())};
  if (command_.print || command_.format || session_.json())
    printer_.append(input.text, label_, message, decoder_);
  else
    input.text = decoder_.printable(message).payload;
  return input;
}

Status MessageExecutor::run(HeldMessage& held) {
  const client::Message& message = held.message();
  const Result<Input> input = input_for(message);
  if (!input) {
    held.give_back();
    return std::unexpected(input.error());
  }
  const Result<ShellExit> exit = run_shell(
      {"-c", "--", *command_.exec}, environment_for(message, input->decoded_key), input->text,
      [&held] { held.while_running(); }, command_.produce_to ? limits::kMaxOutputBytes : 0,
      held.cancelled());
  if (exit && exit->output.size() > limits::kMaxOutputBytes) {
    retry_later(held, "printed more than " + number(limits::kMaxOutputBytes) + " bytes");
    return {};
  }
  if (exit && exit->status == 0 && exit->signal == 0) {
    const bool is_filtered =
        command_.skip_empty_output && exit->output.empty() && !client::is_null(message.payload);
    if (command_.produce_to && !is_filtered) return acknowledge_with_output(held, exit->output);
    held.acknowledge();
    count_success(message);
    return {};
  }
  const bool started = exit && exit->status != kNotExecutable && exit->status != kCommandNotFound;
  if (started && !held.is_interrupted()) {
    retry_later(held, exit->signal != 0 ? "was ended by signal " + std::to_string(exit->signal)
                                        : "exited with status " + std::to_string(exit->status));
    return {};
  }
  // The message is not at fault, so this must not count toward its delivery limit.
  held.give_back();
  if (started) return {};
  if (!exit) return std::unexpected(exit.error());
  return fail(
      ErrorCode::kIo,
      std::string("the command of --exec ") +
          (exit->status == kCommandNotFound ? "was not found" : "is not executable") +
          " (exit status " + std::to_string(exit->status) + ")",
      "Check its path and permissions, and start the consumer again. The message will be redelivered.");
}

Status MessageExecutor::acknowledge_with_output(HeldMessage& held, std::string_view payload) {
  const client::Message& message = held.message();
  // An empty output for a tombstone passes the deletion on.
  if (payload.empty() && client::is_null(message.payload)) payload = client::kNull;
  const client::Output output{*command_.produce_to, {.key = message.key, .payload = payload}};
  const auto [confirmed, is_answered, dropped] = held.acknowledge(output);
  if (confirmed) {
    if (dropped)
      report_on_message(
          message,
          "the output was not stored, because the message had already been answered or the target topic was deleted");
    count_success(message);
    return {};
  }
  const Error& error = confirmed.error();
  if (concerns_only_the_output(error.code)) {
    const std::string why = "printed an output that was rejected (" + std::string(error.name()) +
                            ": " + escape_field(error.message) + ')';
    if (!is_answered) {
      retry_later(held, why);
      return {};
    }
    count_failure(message, why);
    // The message is already being redelivered, so only a pause prevents a busy loop.
    if (!has_backoff_) std::this_thread::sleep_for(std::chrono::milliseconds(kFirstRetryMs));
    return {};
  }
  if (!is_answered) held.give_back();
  report_on_message(message,
                    "the acknowledgement was not confirmed; the message is redelivered "
                    "unless its output has been stored");
  // After any other error, the next message would fail too.
  return error.code == ErrorCode::kNotYours ? Status{} : confirmed;
}

void MessageExecutor::count_success(const client::Message& message) {
  const std::lock_guard lock(counts_mutex_);
  failing_.erase({message.partition, message.offset});
  ++succeeded_;
}

void MessageExecutor::retry_later(HeldMessage& held, const std::string& why) {
  const client::Message& message = held.message();
  std::uint32_t delay_ms = command_.delay_ms;
  if (delay_ms == 0 && !has_backoff_) {
    const std::uint32_t doublings = std::clamp<std::uint32_t>(message.delivery_count, 1, 16) - 1;
    delay_ms = std::min(kFirstRetryMs << doublings, kLongestRetryMs);
  }
  if (held.retry("the command " + why, delay_ms)) count_failure(message, why);
}

void MessageExecutor::count_failure(const client::Message& message, const std::string& why) {
  report_on_message(message, "the command " + why + " on delivery " +
                                 number(message.delivery_count) +
                                 "; the message is retried unless this was its last attempt");
  const std::lock_guard lock(counts_mutex_);
  if (failing_.size() < kMaxTrackedFailures)
    failing_.emplace(message.partition, message.offset);
  else
    untracked_failures_ = true;
}

bool MessageExecutor::report_failures() const {
  const std::lock_guard lock(counts_mutex_);
  if (failing_.empty() && !untracked_failures_) return false;
  std::fprintf(stderr,
               "andyx-cli: the command has not succeeded for every message. The others will be "
               "redelivered or have become dead letters; see andyx-cli dead list %s\n",
               session_.short_name(command_.topic).c_str());
  return true;
}

void MessageExecutor::report_stop() const {
  const std::lock_guard lock(counts_mutex_);
  std::fprintf(stderr, "andyx-cli: stopped; %s acknowledged\n",
               counted(succeeded_, "message").c_str());
}

std::vector<std::string> MessageExecutor::environment_for(
    const client::Message& message, std::optional<std::string_view> decoded_key) const {
  std::vector<std::string> environment = inherited_;
  std::size_t bytes = 0;
  bool complete = true;
  const auto add = [&](const std::string& name, std::string_view value) {
    std::string variable = std::string(kVariablePrefix) + name;
    if (value.contains('\0')) {
      append_base64(variable.append("_BASE64="), value);
    } else {
      variable.append("=").append(value);
    }
    if (bytes + variable.size() > kMaxVariablesBytes) {
      complete = false;
      return;
    }
    bytes += variable.size();
    environment.push_back(std::move(variable));
  };
  add("TOPIC", command_.topic);
  add("SUBSCRIPTION", command_.subscription);
  add("PARTITION", number(message.partition));
  add("OFFSET", number(message.offset));
  add("TIME", tools::format_time(message.time_us));
  add("DELIVERY_COUNT", number(message.delivery_count));
  if (client::is_null(message.payload)) add("TOMBSTONE", "1");
  if (message.key) add("KEY", *message.key);
  std::map<std::string, std::string_view> headers;  // the last one of each name
  for (const client::Header& header : message.headers)
    headers[header_variable(header.name)] = header.value;
  for (const auto& [name, value] : headers) add(name, value);
  if (decoded_key) add("DECODED_KEY", *decoded_key);
  if (!complete) {
    report_on_message(message,
                      "the key or a header is too large for the environment and was left out; "
                      "pass --print json to receive all fields on standard input");
  }
  return environment;
}

}  // namespace andyx::cli
