#include "tools/cli/produce_command.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <cerrno>
#include <csignal>
#include <cstdio>
#include <cstring>
#include <memory>
#include <mutex>

#include "clients/text/show_text.h"
#include "protocol/base/escaped_text.h"
#include "protocol/base/names.h"
#include "protocol/base/try.h"
#include "protocol/net/loop.h"
#include "protocol/text/json_string.h"
#include "tools/cli/memory_file.h"
#include "tools/cli/position_printer.h"
#include "tools/cli/produce_input.h"
#include "tools/cli/schema/encoder.h"
#include "tools/cli/session.h"
#include "tools/cli/stray_values.h"
#include "tools/cli/transfer_progress.h"
#include "tools/common/output.h"
#include "tools/common/stop_signal.h"

namespace andyx::cli {
namespace {

class InputFile {
 public:
  static Result<InputFile> open(const Produce& command) {
    if (command.text) {
      const Result<int> fd = open_memory_file(*command.text);
      if (!fd) return std::unexpected(fd.error());
      return InputFile(*fd);
    }
    const std::string& path = command.file;
    if (path == "-") return InputFile(STDIN_FILENO);
    const int fd = ::open(path.c_str(), O_RDONLY | O_CLOEXEC);
    if (fd < 0) {
      return fail(ErrorCode::kIo, "cannot read '" + path + "': " + std::strerror(errno));
    }
    return InputFile(fd);
  }
  InputFile(InputFile&& other) noexcept
      : fd_(std::exchange(other.fd_, STDIN_FILENO)), size_(other.size_) {}
  InputFile& operator=(InputFile&&) = delete;
  ~InputFile() {
    if (fd_ != STDIN_FILENO) ::close(fd_);
  }
  int fd() const { return fd_; }
  // Returns true for a regular file that is not empty.
  bool can_reread() const { return size_ > 0; }
  std::optional<double> fraction_read() const {
    if (!can_reread()) return std::nullopt;
    return static_cast<double>(::lseek(fd_, 0, SEEK_CUR)) / static_cast<double>(size_);
  }

 private:
  explicit InputFile(int fd) : fd_(fd) {
    struct stat status{};
    if (::fstat(fd, &status) == 0 && S_ISREG(status.st_mode)) size_ = status.st_size;
  }
  int fd_;
  off_t size_ = 0;
};

// Shows how much of the input has been read.
class ImportProgress {
 public:
  ImportProgress(std::string verb, const InputFile& file, const Produce& command)
      : line_(std::move(verb), (command.count || ::isatty(file.fd()) != 1) &&
                                   (!command.print_positions || output_is_file())),
        file_(file),
        count_(command.count) {}

  void update(const ProduceInput& input) {
    constexpr std::uint64_t kEveryBytes = 64 * limits::kKiB;
    const std::uint64_t position = input.bytes() + input.messages();
    if (position < next_) return;
    next_ = position + kEveryBytes;
    line_.update(input.messages(), input.bytes(),
                 count_ ? static_cast<double>(input.messages()) / static_cast<double>(*count_)
                        : file_.fraction_read());
  }
  void clear() { line_.clear(); }

 private:
  TransferProgress line_;
  const InputFile& file_;
  std::optional<std::uint64_t> count_;
  std::uint64_t next_ = 0;
};

// Returns a function that prints the first notes about the input.
InputNote note_printer() {
  constexpr int kMaxNotes = 20;
  return [count = 0](const std::string& note) mutable {
    if (count > kMaxNotes) return;
    std::fprintf(stderr, "andyx-cli: %s\n",
                 count++ < kMaxNotes ? escape_field(note).c_str() : "further notes are not shown");
  };
}

// Quotes a key with control characters, which would break the columns or act on a terminal.
void append_key_column(std::string& out, std::string_view key) {
  if (std::ranges::any_of(key, [](unsigned char byte) { return byte < ' '; })) {
    append_json_string(out, key);
  } else {
    out += key;
  }
  out += '\t';
}

// Reads the whole input without sending it, and returns the number of messages. Prints them if
// `output` is not null.
Result<std::uint64_t> read_through(const InputFile& file, const Produce& command,
                                   const PayloadEncoder& encoder, KeyEncoder& keys,
                                   tools::Output* output) {
  const tools::StopSignal signal;
  ProduceInput input(file.fd(), command, signal, note_printer(), encoder);
  ImportProgress progress("checked", file, command);
  const bool shows_progress = output == nullptr || output_is_file();
  const bool escapes = ::isatty(STDOUT_FILENO) == 1;
  client::OutMessage message;
  while (output == nullptr || !output->closed()) {
    const Result<bool> more = input.next(message);
    if (signal.stopped()) {
      progress.clear();
      std::raise(signal.signal());
    }
    if (!more) return std::unexpected(more.error());
    if (!*more) break;
    ANDYX_TRY(keys.apply(input, message));
    if (shows_progress) progress.update(input);
    if (output == nullptr) continue;
    std::string line;
    if (message.key) append_key_column(line, *message.key);
    line.append(message.payload) += '\n';
    output->buffer() += escapes ? escape_lines(line) : line;
    if (Status written = output->written(); !written) return std::unexpected(written.error());
  }
  return input.messages();
}

// Checks a whole file before its first message is sent, so that an error leaves nothing to undo.
Status check_and_rewind(const InputFile& file, const Produce& command,
                        const PayloadEncoder& encoder, KeyEncoder& keys) {
  const off_t start = ::lseek(file.fd(), 0, SEEK_CUR);
  if (const auto count = read_through(file, command, encoder, keys, nullptr); !count)
    return std::unexpected(count.error());
  if (::lseek(file.fd(), start, SEEK_SET) == start) return {};
  return fail(ErrorCode::kIo, std::string("cannot rewind the input: ") + std::strerror(errno));
}

tools::ExitStatus reject_input(const Error& error) {
  std::fputs("andyx-cli: nothing was sent because of this error:\n", stderr);
  tools::print_error("andyx-cli", error);
  return tools::kWrongUsage;
}

// TEXT can legitimately be a file name, for example as a job, but more often --file was forgotten.
Status check_text(const Produce& command) {
  struct stat status{};
  if (!command.text || ::stat(command.text->c_str(), &status) != 0 || !S_ISREG(status.st_mode))
    return {};
  if (command.input != Input::kFile) {
    return fail(ErrorCode::kIo,
                excerpt(*command.text) + " is a file name, but was given as the text to send",
                "To send the content of the file, put --file before its name.");
  }
  std::fprintf(
      stderr,
      "andyx-cli: warning: the message is the text %s. To send the content of that file, use --file\n",
      excerpt(*command.text).c_str());
  return {};
}

Result<InputFile> open_input(const Produce& command) {
  if (command.input == Input::kLines && !command.key_separator && !command.tombstone &&
      command.file.ends_with(".csv")) {
    std::fputs(
        "andyx-cli: note: each line is sent as it is, including the headings. To send each row as "
        "a JSON object, pass --input csv\n",
        stderr);
  }
  if (Status meant = check_text(command); !meant) return std::unexpected(meant.error());
  return InputFile::open(command);
}

bool is_loss(const Error& error) { return error.code == ErrorCode::kAcknowledgedLost; }

// What came of the batches: written on the client's thread, read by the one that sends.
class Outcomes {
 public:
  void add(const client::BatchOutcome& outcome) {
    if (outcome.error == nullptr || outcome.error->stored == Storedness::kNotStored)
      certain_ += outcome.count;
    if (outcome.duplicate) duplicates_ += outcome.count;
    if (outcome.error == nullptr) {
      if (outcome.copies < fewest_copies_) fewest_copies_ = outcome.copies;
      return;
    }
    const std::scoped_lock lock(mutex_);
    if (!failed() || (is_loss(*outcome.error) && !is_loss(error_))) error_ = *outcome.error;
    failed_.store(true, std::memory_order_release);
  }
  bool failed() const { return failed_.load(std::memory_order_acquire); }
  // Returns the first error. A loss of acknowledged messages takes priority over any other error.
  Error error() const {
    const std::scoped_lock lock(mutex_);
    return error_;
  }
  // Returns the number of messages that are known to be either stored or not stored.
  std::uint64_t certain() const { return certain_; }
  // Returns how many of the acknowledged messages have an id that was stored before.
  std::uint64_t duplicates() const { return duplicates_; }
  // That hold each message, at least; 0: not known.
  std::uint32_t fewest_copies() const {
    const std::uint32_t fewest = fewest_copies_;
    return fewest == kNone ? 0 : fewest;
  }

 private:
  static constexpr std::uint32_t kNone = ~std::uint32_t{0};

  std::atomic<bool> failed_ = false;
  std::atomic<std::uint64_t> certain_ = 0, duplicates_ = 0;
  std::atomic<std::uint32_t> fewest_copies_ = kNone;
  mutable std::mutex mutex_;  // guards error_
  Error error_;
};

// Messages over the topic's limit, which the others go on without.
class TooLarge {
 public:
  void add(const std::string& place, const Error& error) {
    if (count_++ == 0)
      first_ = error;
    else if (count_ <= kMostNamed)
      others_ += ", " + place;
  }
  Status outcome() const {
    if (count_ == 0) return {};
    Error error = first_;
    if (!others_.empty()) error.message += "; also too large:" + others_.substr(1);
    if (count_ > kMostNamed)
      error.message += " and " + std::to_string(count_ - kMostNamed) + " more";
    error.message += ". All other messages that were read were sent";
    return std::unexpected(std::move(error));
  }

 private:
  static constexpr std::uint64_t kMostNamed = 10;

  std::uint64_t count_ = 0;
  Error first_;
  std::string others_;
};

// Prints a warning and returns true if a TSV message looks like the export of a spreadsheet.
bool warn_of_quoting(const ProduceInput& input, const client::OutMessage& message) {
  if (!has_spreadsheet_quoting(message.key.value_or("")) &&
      !has_spreadsheet_quoting(message.payload))
    return false;
  std::fprintf(
      stderr,
      "andyx-cli: warning: %s has a field that looks quoted by a spreadsheet. --input tsv is the format of read --print tsv: quotation marks are stored unchanged, and every line break starts a new message\n",
      input.place().c_str());
  return true;
}

// Rejects a tombstone whose key would silently include half of a CRLF line ending.
Status check_tombstone(const Produce& command, const client::OutMessage& message) {
  const bool key_is_line = command.tombstone && !command.key && command.input == Input::kLines;
  if (!key_is_line || command.crlf || !message.key.value_or("").ends_with('\r')) return {};
  return fail(ErrorCode::kBadArgument, "the line ends in CRLF, so its key would end in CR",
              "Pass --crlf to remove the CR. If it is part of the key, use --key.");
}

// The server would reject the whole batch of such a message, and still store the later batches.
Status check_compactable(const client::OutMessage& message) {
  if (!message.key) {
    return fail(
        ErrorCode::kBadArgument, "the message has no key, but the topic is compacted",
        "Give every message a key, for example with --key or --key-separator. For your own files, use --key-field or --key-column.");
  }
  if (message.deliver_at_us == 0) return {};
  return fail(
      ErrorCode::kBadArgument, "the message has a delivery time, but the topic is compacted",
      "Remove the delivery time, or send delayed messages to a topic that is not compacted.");
}

// Sends every message but those over the topic's limit; stops at the first that is refused for
// another reason, at a signal, and soon after a batch has failed.
Status send_messages(ProduceInput& input, KeyEncoder& keys, ImportProgress& progress,
                     client::Producer& producer, const Produce& command, bool compacted,
                     const Outcomes& outcomes, const tools::StopSignal& signal, StrayValues* strays,
                     PositionPrinter* positions) {
  client::OutMessage message;
  TooLarge too_large;
  bool check_quoting = command.input == Input::kTsv && !command.encode;
  while (!outcomes.failed()) {
    const Result<bool> more = input.next(message);
    if (!more && more.error().code != ErrorCode::kMessageTooLarge)
      return std::unexpected(more.error());
    if (!more) {
      too_large.add(input.place(), more.error());
      if (positions != nullptr) positions->skip();
      continue;
    }
    if (!*more || signal.stopped()) break;
    if (check_quoting && warn_of_quoting(input, message)) check_quoting = false;
    Status sent = check_tombstone(command, message);
    if (sent) ANDYX_TRY(keys.apply(input, message));
    if (sent && compacted) sent = check_compactable(message);
    if (sent)
      sent = positions != nullptr ? positions->send(producer, message) : producer.send(message);
    if (sent && strays != nullptr) sent = strays->add(message.key.value_or(""));
    if (!sent) {
      sent.error().message = input.place() + ": " + sent.error().message;
      if (sent.error().code != ErrorCode::kMessageTooLarge) return sent;
      too_large.add(input.place(), sent.error());
      continue;
    }
    if (input.messages() == 1 && !command.encode && command.input == Input::kLines &&
        message.payload.ends_with('\r'))
      std::fputs(
          "andyx-cli: warning: the first line ends in CRLF, so its message ends in CR. Pass --crlf "
          "to remove it\n",
          stderr);
    progress.update(input);
  }
  if (strays != nullptr && !outcomes.failed()) {
    progress.clear();
    if (Status removed = strays->remove(); !removed) return removed;
  }
  return too_large.outcome();
}

bool has_key_index(const client::ScopeInfo& topic) {
  for (const client::Setting& setting : topic.settings)
    if (setting.key == "key-index") return setting.value == "true";
  return false;
}

bool has_compact_policy(const client::ScopeInfo& topic) {
  return std::ranges::any_of(topic.settings, [](const client::Setting& setting) {
    return setting.key == "cleanup-policy" && setting.value.contains("compact");
  });
}

Outcome print_result(const Session& session, const client::ProducerStats& stats,
                     std::uint64_t bytes, double elapsed_s, const Outcomes& outcomes, int fd) {
  const std::uint32_t copies = outcomes.fewest_copies();
  const std::uint64_t duplicates = outcomes.duplicates();
  tools::Output output(fd);
  if (session.json()) {
    output.buffer() = json_line({{"messages_acked", stats.messages_acked},
                                 {"bytes", bytes},
                                 {"elapsed_s", elapsed_s},
                                 {"copies", copies == 0 ? Json(nullptr) : Json(copies)},
                                 {"duplicates", duplicates}});
  } else {
    char text[128];
    std::snprintf(text, sizeof text, "%s acknowledged in %.3f s",
                  counted(stats.messages_acked, "message").c_str(), elapsed_s);
    output.buffer() = text;
    if (duplicates > 0)
      output.buffer() += ", including " + counted(duplicates, "duplicate") + " of earlier ones";
    output.buffer() += '\n';
  }
  if (Status flushed = output.flush(); !flushed) return std::unexpected(flushed.error());
  return tools::kDone;
}

}  // namespace

Outcome run_dry(const Produce& command, const PayloadEncoder& encoder, KeyEncoder keys) {
  const Result<InputFile> file = open_input(command);
  if (!file) return std::unexpected(file.error());
  tools::Output output(STDOUT_FILENO);
  const Result<std::uint64_t> count = read_through(*file, command, encoder, keys, &output);
  if (Status flushed = output.flush(); !flushed) return std::unexpected(flushed.error());
  if (!count) return reject_input(count.error());
  if (!output.closed())
    std::fprintf(stderr, "andyx-cli: dry run; %s would be sent\n",
                 counted(*count, "message").c_str());
  return tools::kDone;
}

Outcome run_command(Session& session, const Produce& command) {
  const auto encoder = open_encoder(session.client.admin(), command);
  ANDYX_TRY(encoder);
  auto keys = KeyEncoder::open(session.client.admin(), command);
  ANDYX_TRY(keys);
  if (command.dry_run) return run_dry(command, *encoder, std::move(*keys));
  const Result<InputFile> input = open_input(command);
  if (!input) return std::unexpected(input.error());
  const bool check_first =
      (command.reads_records() || command.encode || command.encode_key) && input->can_reread();
  if (check_first) {
    if (Status checked = check_and_rewind(*input, command, *encoder, *keys); !checked)
      return reject_input(checked.error());
  }

  const auto outcomes = std::make_shared<Outcomes>();  // callbacks may outlive this call
  client::ProducerOptions options;
  options.topic = command.topic;
  options.name = command.producer;
  options.instance = command.instance;
  options.acks = command.acks;
  options.compression = command.compression;
  options.linger_ms = 2;  // so that the first line of a file does not become a batch of its own
  options.delivery_timeout_ms = session.options.timeout_ms;
  options.on_batch = [outcomes](const client::BatchOutcome& outcome) { outcomes->add(outcome); };
  auto settings = find_topic_settings(session, command.topic);
  // Sending to a topic that is not there creates it.
  const bool missing = !settings && settings.error().code == ErrorCode::kUnknownTopic;
  Result<client::Producer> producer = session.client.producer(std::move(options));
  if (!producer) return std::unexpected(producer.error());
  if (missing) {
    std::fprintf(stderr, "andyx-cli: created topic '%s' with %s\n", command.topic.c_str(),
                 counted(producer->partitions(), "partition").c_str());
    settings =
        find_topic_settings(session, command.topic);  // it may have inherited a cleanup policy
  }
  const bool compacted = settings && has_compact_policy(*settings);
  if (compacted && command.partition && producer->partitions() > 1) {
    std::fputs(
        "andyx-cli: warning: each partition is compacted separately. Use the same --partition for "
        "every message and tombstone of a key\n",
        stderr);
  }

  const std::uint64_t started_ns = net::monotonic_ns();
  const tools::StopSignal signal;
  ProduceInput messages(input->fd(), command, signal,
                        check_first ? [](const std::string&) {} : note_printer(), *encoder);
  if (settings && has_key_index(*settings)) messages.reject_conditions();
  ImportProgress progress("sent", *input, command);
  std::unique_ptr<StrayValues> strays;
  if (command.tombstone && compacted && !command.no_search && !command.partition &&
      producer->partitions() > 1)
    strays = std::make_unique<StrayValues>(session, *producer, *settings, signal);
  std::unique_ptr<PositionPrinter> positions;
  if (command.print_positions)
    positions = std::make_unique<PositionPrinter>(STDOUT_FILENO, session.json());
  Status sent = send_messages(messages, *keys, progress, *producer, command, compacted, *outcomes,
                              signal, strays.get(), positions.get());
  progress.clear();
  // A batch that failed says more than a send that was refused because of it.
  if (outcomes->failed()) sent = std::unexpected(outcomes->error());
  // What was accepted before a bad line is sent all the same; not when waiting has timed out
  // already.
  const bool given_up = !sent && tools::exit_status_of(sent.error()) == tools::kTimedOut;
  const Status flushed = given_up ? Status{} : producer->close();
  if (positions) {
    const Status printed = positions->finish();
    if (sent && flushed) sent = printed;
  }
  const double elapsed_s = static_cast<double>(net::monotonic_ns() - started_ns) / 1e9;
  const client::ProducerStats stats = producer->stats();
  if (sent && flushed && signal.stopped()) {
    std::fprintf(stderr, "andyx-cli: stopped; %s acknowledged\n",
                 counted(stats.messages_acked, "message").c_str());
    std::raise(signal.signal());  // ends as it would have without this
  }
  if (sent && flushed) {
    if (command.reads_records() && messages.messages() == 0)
      std::fputs("andyx-cli: warning: the input contains no data\n", stderr);
    // Without --acks, this note would follow every command on a single node.
    if (command.acks_given && command.acks == client::Acks::kQuorum &&
        outcomes->fewest_copies() == 1) {
      std::fprintf(stderr,
                   "andyx-cli: warning: the quorum was a single replica on one disk; see andyx-cli "
                   "topic describe\n");
    }
    return print_result(session, stats, messages.bytes(), elapsed_s, *outcomes,
                        positions ? STDERR_FILENO : STDOUT_FILENO);
  }
  const std::string acknowledged = counted(stats.messages_acked, "message");
  if (outcomes->failed() && is_loss(outcomes->error())) {
    std::fprintf(stderr,
                 "andyx-cli: messages were lost: a failover discarded some or all of the %s "
                 "acknowledged so far\n",
                 acknowledged.c_str());
    return std::unexpected(outcomes->error());
  }
  const bool unfit = messages.unfit() || keys->unfit();
  if (unfit && flushed && stats.messages_acked == 0 && !outcomes->failed())
    return reject_input(sent.error());
  std::fprintf(stderr, "andyx-cli: %s acknowledged before this error:\n", acknowledged.c_str());
  if (!sent && unfit) {  // as a file that cannot be read
    tools::print_error("andyx-cli", sent.error());
    return tools::kWrongUsage;
  }
  Error error = sent ? flushed.error() : sent.error();
  if (error.code == ErrorCode::kTimedOut && error.specific_remedy.empty() &&
      outcomes->certain() == messages.messages()) {
    error.specific_remedy =
        "The unacknowledged messages were not stored, so you can send them again. Run andyx-cli cluster status, or allow more time with --timeout.";
  }
  return std::unexpected(std::move(error));
}

}  // namespace andyx::cli
