#include "tools/cli/message_options.h"

#include <charconv>

#include "protocol/base/limits.h"
#include "tools/cli/produce_input.h"
#include "tools/common/options.h"

namespace andyx::cli {
namespace {

using tools::add_choice;
using tools::add_integer;
using tools::add_number;
using tools::add_parsed;

constexpr std::uint64_t kMostLast = 1'000'000;  // read --last keeps the place of each in memory

const tools::Choices<Print>& print_choices() {
  static const tools::Choices<Print> kChoices{{{"value", Print::kValue},
                                               {"key-value", Print::kKeyValue},
                                               {"tsv", Print::kTsv},
                                               {"json", Print::kJson}}};
  return kChoices;
}

const tools::Choices<Input>& input_choices() {
  static const tools::Choices<Input> kChoices{{{"lines", Input::kLines},
                                               {"null-separated", Input::kNullSeparated},
                                               {"file", Input::kFile},
                                               {"tsv", Input::kTsv},
                                               {"json", Input::kJson}}};
  return kChoices;
}

std::pair<std::string, std::string> parse_header(const std::string& text) {
  const std::size_t equals = text.find('=');
  if (equals == std::string::npos || equals == 0) {
    throw CLI::ValidationError("--header", "'" + text + "' should be NAME=VALUE");
  }
  return {text.substr(0, equals), text.substr(equals + 1)};
}

// What is sent: a file, standard input, or test messages.
void add_input(CLI::App& app, Produce& produce) {
  CLI::Option* file = app.add_option("-f,--file", produce.file, "what to send; - is standard input")
                          ->capture_default_str()
                          ->type_name("FILE");
  add_choice(
      app, "--input", produce.input, input_choices(),
      "what a message is. lines: a line; null-separated: what ends in a zero byte; file: all "
      "of it; tsv, json: a line that read --print tsv or json has printed (default lines)");
  app.add_flag("--crlf", produce.crlf,
               "lines end in CR LF, as Windows writes them (else CR is part of the message)");
  CLI::Option* count = add_number<std::uint64_t>(app, "-n,--count", produce.count, "N",
                                                 "send so many test messages, and read nothing");
  count->excludes(file);
  const auto set_template = [&produce](const CLI::results_t& words) {
    if (!is_template(words.back()))
      throw CLI::ValidationError("--template", "% should be followed by i or %");
    produce.message_template = words.back();
    return true;
  };
  app.add_option("--template", set_template,
                 "with --count: the text of a message; %i is its number from 1 on, %% is % "
                 "(default 'message %i')")
      ->type_name("TEXT")
      ->expected(1)
      ->needs(count);
}

void add_produce(CLI::App& parent, MessageValues& values, Chosen& chosen) {
  Produce& produce = values.produce;
  CLI::App& app =
      add_command(parent, "produce",
                  "Send each line of standard input, or of --file, as a message; ends when all are "
                  "acknowledged",
                  chosen, produce);
  add_topic_name(app, produce.topic);
  add_input(app, produce);
  CLI::Option* key =
      app.add_option("-k,--key", produce.key,
                     "key of every message; those of one key stay in order (default: none)")
          ->type_name("KEY");
  const auto set_separator = [&produce](const CLI::results_t& words) {
    const Result<std::string> separator = unescape_separator(words.back());
    if (!separator) throw CLI::ValidationError("--key-separator", separator.error().message);
    produce.key_separator = *separator;
    return true;
  };
  app.add_option("--key-separator", set_separator,
                 "a line is KEY, the first separator, payload; a line without it has no key "
                 "(\\t is a tab)")
      ->type_name("C")
      ->expected(1)
      ->excludes(key);
  const auto add_headers = [&produce](const CLI::results_t& words) {
    for (const std::string& word : words) produce.headers.push_back(parse_header(word));
    return true;
  };
  app.add_option("--header", add_headers, "header of every message; may be given several times")
      ->type_name("NAME=VALUE")
      ->expected(1)
      ->multi_option_policy(CLI::MultiOptionPolicy::TakeAll);
  add_choice(
      app, "--acks", produce.acks, tools::acks_choices(),
      "when a message counts as acknowledged. none: as soon as it is sent; main: on the disk "
      "of the node that leads the partition; quorum: on the disks of all in-sync copies "
      "(default quorum)");
  add_choice(app, "--compression", produce.compression, tools::compression_choices(),
             "of what is sent and stored (default none)");
  add_parsed(
      app, "--deliver-at", produce.deliver_at, &tools::parse_time, "TIME",
      "subscriptions get it at TIME (2024-03-01T12:30:00Z, or +10s from now) and not before; "
      "read shows it at once");
  app.add_option(
         "--message-id-header", produce.message_id_header,
         "the value of this header is the message's id: what comes with the same one again, "
         "within the topic's setting dedup-window-ms, is not stored")
      ->type_name("NAME");
  CLI::Option* name = app.add_option("--producer", produce.producer,
                                     "name of this producer, for --instance (default: none)")
                          ->type_name("NAME");
  add_choice(app, "--instance", produce.instance, tools::instance_choices(),
             "how many producers of that name may be connected: one, or any number (default "
             "multiple)")
      ->needs(name);
  app.footer(
      "Examples:\n"
      "  printf 'alice|one book\\n' | andyx-cli produce orders --key-separator '|'\n"
      "  andyx-cli produce orders --count 10 --template '{\"id\":%i}'");
  app.callback([&app, &chosen, &produce] {
    produce.acks_given = app.count("--acks") > 0;
    const bool dump = produce.input == Input::kTsv || produce.input == Input::kJson;
    if (dump && (produce.key || produce.key_separator))
      throw CLI::ValidationError("--input", "tsv and json say the key of each message themselves");
    chosen = produce;
  });
}

template <typename Printing>
void add_print(CLI::App& app, Printing& printing) {
  CLI::Option* print = add_choice(
      app, "--print", printing.print, print_choices(),
      "what to print of a message. value: the payload; key-value: key, tab, payload; tsv: the "
      "same, escaped, with \\N for no key; json: all there is. produce --input takes tsv and json "
      "back (default value; json with --output json)");
  const auto set_format = [&printing](const CLI::results_t& words) {
    auto format = MessageFormat::parse(words.back());
    if (!format) throw CLI::ValidationError("--format", format.error().message);
    printing.format = std::move(*format);
    return true;
  };
  app.add_option("--format", set_format,
                 "as kcat -f: %s payload (or %v), %k key, %t topic, %p partition, %o offset, %T "
                 "milliseconds since 1970, %h headers, %S and %K sizes (%K -1: no key), %% and \\n "
                 "\\t \\xHH; no line end of its own")
      ->type_name("TEXT")
      ->expected(1)
      ->excludes(print);
}

void add_read(CLI::App& parent, MessageValues& values, Chosen& chosen) {
  Read& read = values.read;
  CLI::App& app = add_command(
      parent, "read",
      "Print the messages of a topic, from the first to the last that is there now; changes "
      "nothing, and needs no subscription",
      chosen, read);
  app.add_option("TOPIC", read.topics,
                 "NAME or andyx://tenant/product/component/NAME; also several, and patterns: "
                 "'orders.*'. Then each message says which topic it is from")
      ->required()
      ->type_name("");
  add_number<std::uint32_t>(app, "-p,--partition", read.partition, "P",
                            "only of this partition (default: of all)");
  CLI::Option* offset =
      add_number<std::uint64_t>(app, "--offset", read.offset, "N",
                                "from this offset on, in each partition (default: the first)");
  add_parsed(app, "--since", read.since, &tools::parse_time, "TIME",
             "from the first message on that was stored at or after TIME (2024-03-01T12:30:00Z, or "
             "-1h: an hour ago)")
      ->excludes(offset);
  add_number<std::uint64_t>(app, "--last", read.last, "N",
                            "the last N of each topic, over its partitions, by the time of storing",
                            0, kMostLast)
      ->excludes(offset)
      ->excludes("--since");
  app.add_option("-k,--key", read.key, "only messages with this key (default: all)")
      ->type_name("KEY");
  add_number<std::uint64_t>(app, "-n,--count", read.count, "N", "exit after so many messages");
  app.add_flag("-f,--follow", read.follow, "go on with messages as they come, until a signal");
  add_print(app, read);
  app.footer(
      "Examples:\n"
      "  andyx-cli read orders --last 10 --follow\n"
      "  andyx-cli read 'orders.*' --since -1h --print json");
}

void add_consumer(CLI::App& app, Consume& consume) {
  app.add_option("--consumer", consume.consumer,
                 "name of this consumer, unique on the subscription (default: a random one)")
      ->type_name("NAME");
  add_integer(app, "--priority", consume.priority, "N",
              "with --type failover: partitions go to the consumers of the highest priority, the "
              "others stand by (default 0)");
  add_number<std::uint32_t>(app, "--ack-timeout", consume.ack_timeout_ms, "MS",
                            "a message that is unanswered for so many milliseconds is delivered "
                            "again (default: never); what waits for the reader of the output isn't "
                            "late",
                            1, limits::kMaxAckTimeoutMs);
  add_number<std::uint64_t>(app, "--prefetch", consume.prefetch, "N",
                            "how many unprocessed messages this consumer fetches ahead, of each "
                            "partition; others can't have them (default 100 with --type shared, "
                            "else 1000000)",
                            1, limits::kMaxCreditMessages);
  add_number<std::uint32_t>(
      app, "--max-deliveries", consume.max_deliveries, "N",
      "a message that failed so often goes to the dead-letter topic, see andyx-cli dead "
      "(default: never)",
      1);
  app.add_flag("--key-ordered", consume.key_ordered,
               "with --type shared, of a new subscription: messages of one key stay in order");
  app.add_flag("--take-over", consume.take_over,
               "detach who is in the way: the consumer of a unique subscription, or the one of the "
               "same name");
}

void add_consume(CLI::App& parent, MessageValues& values, Chosen& chosen) {
  Consume& consume = values.consume;
  CLI::App& app = add_command(
      parent, "consume",
      "Print the messages that a subscription has not had yet, and acknowledge them; creates the "
      "subscription when it is missing",
      chosen, consume);
  add_topic_name(app, consume.topic);
  app.add_option("-s,--subscription", consume.subscription, "name of the subscription")
      ->required()
      ->type_name("NAME");
  add_choice(app, "--type", consume.type, tools::type_choices(),
             std::string(kTypeMeaning) + "(default: as the subscription is; a new one: unique)");
  add_choice(app, "--mode", consume.mode, tools::mode_choices(),
             std::string(kModeMeaning) + "(default: as the subscription is; a new one: resilient)");
  add_parsed(app, "--from", consume.from, &tools::parse_start, kStartType,
             "where a new subscription starts; latest: with what comes from now on (default "
             "latest). One that exists goes on where it stands");
  add_number<std::uint64_t>(
      app, "-n,--count", consume.count, "N",
      "exit after this many messages; status 4 when none comes for --idle-exit, "
      "or else --timeout, before that");
  add_number<std::uint32_t>(app, "--idle-exit", consume.idle_exit_ms, "MS",
                            "exit when no message came for so many milliseconds (default: go on)");
  add_choice(
      app, "--answer", consume.answer, tools::answer_choices(),
      "what to answer to each message. ack: done; skip: done, and counted as skipped; unack: "
      "deliver it again (default ack)");
  add_number<std::uint32_t>(app, "--delay", consume.delay_ms, "MS",
                            "with --answer unack: again after so many milliseconds (default 0)", 0,
                            limits::kMaxRedeliveryDelayMs);
  add_consumer(app, consume);
  add_print(app, consume);
  app.footer(
      "Examples:\n"
      "  andyx-cli consume orders -s billing --from earliest\n"
      "  andyx-cli consume orders -s billing --count 5 --print json");
  app.callback([&chosen, &consume] {
    if (consume.delay_ms > 0 && consume.answer != client::AnswerKind::kUnacknowledge)
      throw CLI::ValidationError("--delay", "goes with --answer unack");
    chosen = consume;
  });
}

}  // namespace

void add_message_commands(CLI::App& app, MessageValues& values, Chosen& chosen) {
  add_produce(app, values, chosen);
  add_read(app, values, chosen);
  add_consume(app, values, chosen);
}

Result<std::string> unescape_separator(std::string_view text) {
  std::string out;
  while (!text.empty()) {
    if (text.front() != '\\') {
      out += text.front();
      text.remove_prefix(1);
      continue;
    }
    const char kind = text.size() > 1 ? text[1] : '\0';
    std::size_t used = 2;
    unsigned code = 0;
    if (kind == 't') {
      code = '\t';
    } else if (kind == 'n') {
      code = '\n';
    } else if (kind == 'r') {
      code = '\r';
    } else if (kind == '\\') {
      code = '\\';
    } else if (kind == '0') {
      code = 0;
    } else if (kind == 'x' && text.size() >= 4 &&
               std::from_chars(text.data() + 2, text.data() + 4, code, 16).ptr == text.data() + 4) {
      used = 4;
    } else {
      return fail(ErrorCode::kBadArgument,
                  "a backslash should start one of \\t \\n \\r \\0 \\\\ \\xHH");
    }
    out += static_cast<char>(code);
    text.remove_prefix(used);
  }
  if (out.empty()) return fail(ErrorCode::kBadArgument, "the separator should not be empty");
  return out;
}

}  // namespace andyx::cli
