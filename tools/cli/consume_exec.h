// Runs the command of `consume --exec` for a message, and acknowledges the message according to the
// exit status, with the output if --produce-to is set. Thread-safe.
#pragma once

#include <cstdint>
#include <mutex>
#include <optional>
#include <set>
#include <stop_token>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "andyx/consumer.h"
#include "tools/cli/consume_arguments.h"
#include "tools/cli/message_printer.h"
#include "tools/cli/session.h"

namespace andyx::cli {

// Returns kIo if `script` has a syntax error, which would otherwise fail every message.
Status check_shell_syntax(const std::string& script);

// Reports that a signal has arrived while a command is running.
void report_waiting_for_command();

// A message that a consumer or a worker holds while its command runs.
class HeldMessage {
 public:
  struct Confirmation {
    Status status;
    bool is_answered = false;  // Otherwise, the message still needs a response.
    bool dropped = false;      // The output was not stored.
  };

  virtual const client::Message& message() const = 0;
  virtual void while_running() {}
  virtual std::stop_token cancelled() const { return {}; }
  virtual bool is_interrupted() = 0;  // by a signal to this program

  virtual void acknowledge() = 0;
  virtual Confirmation acknowledge(const client::Output& output) = 0;
  // Returns false if the command was cancelled, so that this is not a failure.
  virtual bool retry(const std::string& error, std::uint32_t delay_ms) = 0;
  virtual void give_back() = 0;

 protected:
  ~HeldMessage() = default;
};

class MessageExecutor {
 public:
  // `has_backoff` says whether the subscription delays retries. The references must outlive this.
  MessageExecutor(Session& session, const Consume& command, bool has_backoff);

  // Runs the command with the payload on its standard input, or with the message as --print or
  // --format would print it. A command that fails is not an error. If the message's schema is
  // unavailable or the command cannot start, this gives the message back and fails. It also fails
  // if the topic of --produce-to accepts no outputs.
  Status run(HeldMessage& held);

  // Prints a note and returns true if the command has failed for a message and has not succeeded
  // for it since.
  bool report_failures() const;
  void report_stop() const;

 private:
  struct Input {
    std::string text;
    std::optional<std::string> decoded_key;
  };

  Result<Input> input_for(const client::Message& message);
  std::vector<std::string> environment_for(const client::Message& message,
                                           std::optional<std::string_view> decoded_key) const;
  Status acknowledge_with_output(HeldMessage& held, std::string_view payload);
  void count_success(const client::Message& message);
  void count_failure(const client::Message& message, const std::string& why);
  void retry_later(HeldMessage& held, const std::string& why);

  const Session& session_;
  const Consume& command_;
  const bool has_backoff_;
  const std::vector<std::string> inherited_;

  std::mutex input_mutex_;
  const MessagePrinter printer_;
  const std::string label_;
  MessageDecoder decoder_;

  mutable std::mutex counts_mutex_;
  std::uint64_t succeeded_ = 0;
  std::set<std::pair<std::uint32_t, Offset>> failing_;
  bool untracked_failures_ = false;  // failing_ was full
};

}  // namespace andyx::cli
