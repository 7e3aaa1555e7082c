#include "tools/cli/produce_options.h"

#include <charconv>
#include <limits>

#include "protocol/base/limits.h"
#include "tools/cli/control_commands.h"
#include "tools/cli/produce_input.h"
#include "tools/common/options.h"

namespace andyx::cli {
namespace {

using tools::add_choice;
using tools::add_number;
using tools::add_parsed;

const tools::Choices<Input>& input_choices() {
  static const tools::Choices<Input> choices{{{"lines", Input::kLines},
                                              {"null-separated", Input::kNullSeparated},
                                              {"file", Input::kFile},
                                              {"tsv", Input::kTsv},
                                              {"json", Input::kJson},
                                              {"jsonl", Input::kJsonl},
                                              {"csv", Input::kCsv}}};
  return choices;
}

std::pair<std::string, std::string> parse_header(const std::string& text) {
  const std::size_t equals = text.find('=');
  if (equals == std::string::npos || equals == 0) {
    throw CLI::ValidationError("--header", "'" + text + "' must have the form NAME=VALUE");
  }
  return {text.substr(0, equals), text.substr(equals + 1)};
}

// Parses "7", "1-3", or "20-", which extends to the end of the input.
LineRanges::value_type parse_line_range(const std::string& text) {
  const char* const end = text.data() + text.size();
  std::uint64_t first = 0, last = 0;
  const char* at = std::from_chars(text.data(), end, first).ptr;
  if (at == end) {
    last = first;
  } else if (*at == '-') {
    last = std::numeric_limits<std::uint64_t>::max();
    at = std::from_chars(at + 1, end, last).ptr;
  }
  if (at == end && first > 0 && first <= last) return {first, last};
  throw CLI::ValidationError("--skip-lines",
                             "'" + text + "' must be a line number or a range such as 1-3");
}

// Adds an option whose value is a list with commas, and which can be repeated.
template <typename Add>
CLI::Option* add_comma_list(CLI::App& app, const std::string& name, const std::string& help,
                            Add add) {
  const auto add_all = [add](const CLI::results_t& words) {
    for (const std::string& word : words) {
      for (std::size_t at = 0, end = 0; at <= word.size(); at = end + 1) {
        end = std::min(word.find(',', at), word.size());
        add(CLI::detail::trim_copy(word.substr(at, end - at)));
      }
    }
    return true;
  };
  return app.add_option(name, add_all, help)
      ->type_name("LIST")
      ->expected(1)
      ->multi_option_policy(CLI::MultiOptionPolicy::TakeAll);
}

// Adds the options of --input jsonl and --input csv.
void add_record_options(CLI::App& app, Produce& produce) {
  CsvOptions& csv = produce.csv;
  app.add_option(
         "--key-field", produce.key_field,
         "Use this field of each JSON object as the key, such as id or customer.id. Implies --input jsonl")
      ->type_name("PATH")
      ->excludes("--key");
  app.add_option("--key-column", csv.key_column,
                 "Use this column of each row as the key. Implies --input csv")
      ->type_name("NAME")
      ->excludes("--key");
  app.add_option("--message-id-field", produce.message_id_field,
                 "Use this field of each JSON object as the message id. Implies --input jsonl")
      ->type_name("PATH");
  app.add_option("--message-id-column", csv.message_id_column,
                 "Use this column of each row as the message id. Implies --input csv")
      ->type_name("NAME");
  const auto set_separator = [&csv](const CLI::results_t& words) {
    const std::string text =
        words.back() == "tab" ? "\t" : unescape_separator(words.back()).value_or("");
    if (text.size() != 1 || text.find_first_of("\"\r\n") == 0)
      throw CLI::ValidationError("--separator",
                                 "must be one ASCII character other than a quote, or \\t");
    csv.separator = text.front();
    return true;
  };
  app.add_option("--separator", set_separator,
                 "CSV separator (default: detect a comma, semicolon, tab or |)")
      ->type_name("C")
      ->expected(1);
  add_comma_list(app, "--columns",
                 "Column names for a CSV file that has no headings, such as id,name",
                 [&csv](const std::string& name) {
                   if (name.empty() || std::ranges::count(csv.columns, name) > 0)
                     throw CLI::ValidationError("--columns", "each column needs a different name");
                   csv.columns.push_back(name);
                 });
  add_comma_list(
      app, "--number-columns",
      "Send these CSV columns as JSON numbers. By default, every value is a string, or has the type of its field with --encode",
      [&csv](const std::string& name) { csv.number_columns.push_back(name); });
  app.add_flag("--decimal-comma", csv.decimal_comma,
               "Read 113,50 in the number columns as 113.50, and reject numbers with a point");
  add_comma_list(
      app, "--json-columns",
      "Read the cells of these CSV columns as JSON, such as true or [1], and omit empty ones",
      [&csv](const std::string& name) { csv.json_columns.push_back(name); });
  app.add_flag("--omit-empty", csv.omit_empty,
               "Omit all empty CSV cells, so that --encode uses the defaults of their fields");
  app.add_flag("--trust-rows", csv.trust_rows,
               "Keep CSV rows that look like titles or headings, or that have too few cells");
  app.add_flag(
      "--literal", csv.literal,
      "Read CSV as Python's csv module does, without detecting, skipping or trimming anything");
  add_comma_list(app, "--skip-lines",
                 "Leave out these lines of CSV or JSON Lines input, such as 1-3,57",
                 [&produce](const std::string& range) {
                   produce.skipped_lines.push_back(parse_line_range(range));
                 });
  app.add_option(
         "--encoding", produce.encoding,
         "Encoding of CSV or JSON Lines input, such as windows-1252 (default: UTF-8, or UTF-16 if detected)")
      ->type_name("NAME");
}

// Rejects a stray word, which would otherwise be sent instead of the input.
void check_text_is_meant(const CLI::App& app, const Produce& produce) {
  const auto reject = [&produce](const std::string& why) {
    throw CLI::ValidationError("TEXT", excerpt(*produce.text) + ' ' + why);
  };
  if (app.count("--file") + app.count("--count") > 0)
    reject("cannot be sent together with --file or --count");
  if (produce.tombstone) reject("cannot be used with --tombstone; specify the key with --key");
  if (produce.input == Input::kCsv)
    reject(
        "cannot be used with --input csv; put --file before a file name, and commas between the items of a list");
  if (looks_like_header(app, "TEXT", *produce.text))
    reject("looks like a header; repeat --header for each one, or put the text before --header");
}

// Chooses the format that the other options imply, and rejects options that it would ignore.
void settle_input(const CLI::App& app, Produce& produce) {
  if (produce.text == "-") produce.text.reset();
  if (app.count("--input") == 0) {
    if (produce.text) produce.input = Input::kFile;
    if (produce.key_field || produce.message_id_field) produce.input = Input::kJsonl;
    if (produce.csv.key_column || produce.csv.message_id_column) produce.input = Input::kCsv;
  }
  const auto reject = [&app](std::initializer_list<const char*> names, const char* why) {
    for (const char* name : names) {
      if (app.count(name) > 0) throw CLI::ValidationError(name, why);
    }
  };
  if (produce.text) check_text_is_meant(app, produce);
  if (produce.input != Input::kJsonl) {
    reject({"--key-field"}, "requires --input jsonl; for CSV, use --key-column");
    reject({"--message-id-field"}, "requires --input jsonl; for CSV, use --message-id-column");
  }
  if (produce.input != Input::kCsv)
    reject({"--key-column", "--message-id-column", "--separator", "--columns", "--number-columns",
            "--json-columns", "--decimal-comma", "--omit-empty", "--trust-rows", "--literal"},
           "requires --input csv");
  if (produce.csv.number_columns.empty() && !produce.encode)
    reject({"--decimal-comma"}, "requires --number-columns or --encode");
  if (produce.reads_records())
    reject({"--key-separator", "--tombstone", "--count"},
           "cannot be used with --input csv or jsonl");
  else
    reject({"--skip-lines", "--encoding"}, "requires --input csv or --input jsonl");
}

// What is sent: a file, standard input, or test messages.
void add_input(CLI::App& app, Produce& produce) {
  CLI::Option* file =
      app.add_option("-f,--file", produce.file, "File to read; - means standard input")
          ->capture_default_str()
          ->type_name("FILE");
  add_choice(
      app, "--input", produce.input, input_choices(),
      "Input format. lines: one message per line. null-separated: messages end with a zero "
      "byte. file: the whole input is one message. jsonl: your own JSON objects, each sent unchanged. csv: a table; each row is sent as a JSON object. tsv and json: the output of read --print "
      "(default lines)");
  app.add_flag(
      "--crlf", produce.crlf,
      "Treat CRLF as a line ending. By default, --input lines keeps the CR in the message");
  CLI::Option* count =
      add_number<std::uint64_t>(app, "-n,--count", produce.count, "N",
                                "Send N generated test messages instead of reading input");
  count->excludes(file);
  const auto set_template = [&produce](const CLI::results_t& words) {
    if (!is_template(words.back()))
      throw CLI::ValidationError("--template", "% must be followed by i or %");
    produce.message_template = words.back();
    return true;
  };
  app.add_option("--template", set_template,
                 "Text of each test message. %i is its number, starting at 1, and %% is % (default "
                 "'message %i')")
      ->type_name("TEXT")
      ->expected(1)
      ->needs(count);
}

}  // namespace

void add_header_option(CLI::App& app, std::vector<std::pair<std::string, std::string>>& headers,
                       const char* what) {
  const auto add_headers = [&headers](const CLI::results_t& words) {
    for (const std::string& word : words) headers.push_back(parse_header(word));
    return true;
  };
  app.add_option("--header", add_headers, what)
      ->type_name("NAME=VALUE")
      ->expected(1)
      ->multi_option_policy(CLI::MultiOptionPolicy::TakeAll);
}

bool looks_like_header(const CLI::App& app, const char* argument, std::string_view text) {
  const auto& order = app.parse_order();
  const auto given = std::ranges::find(order, app.get_option(argument));
  return given != order.begin() && *std::prev(given) == app.get_option("--header") &&
         text.contains('=');
}

void add_produce(CLI::App& parent, Produce& produce, Chosen& chosen) {
  CLI::App& app =
      add_command(parent, "produce",
                  "Send one message, or the messages in a file or standard input", chosen, produce);
  add_topic_name(app, produce.topic);
  app.add_option("TEXT", produce.text, "Send this text as one message instead of reading input")
      ->type_name("");
  add_input(app, produce);
  CLI::Option* key =
      app.add_option(
             "-k,--key", produce.key,
             "Key for all messages. Messages with the same key stay in order (default: no key)")
          ->type_name("KEY");
  const auto set_separator = [&produce](const CLI::results_t& words) {
    const Result<std::string> separator = unescape_separator(words.back());
    if (!separator) throw CLI::ValidationError("--key-separator", separator.error().message);
    produce.key_separator = *separator;
    return true;
  };
  app.add_option("--key-separator", set_separator,
                 "Split each line into key and payload at the first separator. A line without it "
                 "has no key. \\t means a tab")
      ->type_name("C")
      ->expected(1)
      ->excludes(key);
  app.add_flag("--tombstone", produce.tombstone,
               "Send a tombstone, which deletes a key from a compacted topic. The key is that of "
               "--key; otherwise, each line of the input is a key")
      ->excludes("--key-separator");
  app.add_flag(
         "--no-search", produce.no_search,
         "With --tombstone, do not read the topic to find values of the keys in other partitions")
      ->needs("--tombstone");
  add_record_options(app, produce);
  app.add_flag("--encode", produce.encode,
               "Encode each JSON payload with the latest schema of the subject TOPIC-value");
  app.add_flag("--encode-key", produce.encode_key,
               "Encode each JSON key with the latest schema of the subject TOPIC-key");
  app.add_option("--message", produce.protobuf_message,
                 "With --encode, the Protobuf message type (default: the first one in the schema)")
      ->type_name("NAME")
      ->needs("--encode");
  add_number<std::uint32_t>(app, "-p,--partition", produce.partition, "P",
                            "Send all messages to this partition (default: by key, by message id, "
                            "or in turn)",
                            0, limits::kMaxPartitionsPerTopic - 1);
  app.add_flag("--dry-run", produce.dry_run,
               "Print the key and payload of each message, and send nothing");
  add_header_option(app, produce.headers, "Add a header to all messages; can be repeated");
  add_choice(app, "--acks", produce.acks, tools::acks_choices(),
             "When a message counts as acknowledged. none: when it is sent. main: when it is on "
             "the disk of the partition's main (leader); a failover can lose it. quorum: when it "
             "is on the disks of all in-sync replicas (default quorum)");
  add_choice(app, "--compression", produce.compression, tools::compression_choices(),
             "Compression for transfer and storage (default none)");
  add_parsed(
      app, "--deliver-at", produce.deliver_at, &tools::parse_future_time, "TIME",
      "Delay delivery to subscriptions until TIME, such as 2024-03-01T12:30:00Z or 10s (from now). "
      "The read command shows the messages immediately");
  add_expiry_option(app, "--ttl", produce.ttl_ms,
                    "Subscriptions skip a message this long after it was sent, or after it was due "
                    "if it is delayed. This sets the header andyx-expires",
                    1);
  app.add_flag(
         "--print-positions", produce.print_positions,
         "Print PARTITION:OFFSET for each message in the order of the input, or - if it failed "
         "or its position is unknown. The summary goes to standard error")
      ->excludes("--dry-run");
  app.add_option("--message-id-header", produce.message_id_header,
                 "Use this header's value as the message id. A repeated id is not stored again "
                 "within the topic's dedup-window-ms")
      ->type_name("NAME")
      ->excludes("--message-id-field", "--message-id-column");
  CLI::Option* name =
      app.add_option("--producer", produce.producer, "Produce under this name (default: anonymous)")
          ->type_name("NAME");
  add_choice(app, "--instance", produce.instance, tools::instance_choices(),
             "Whether one or any number of producers with this name may be connected at a time "
             "(default multiple)")
      ->needs(name);
  app.footer(
      "Examples:\n"
      "  andyx-cli produce orders 'one book' --key alice\n"
      "  andyx-cli produce orders --file orders.csv --input csv --key-column id\n"
      "  andyx-cli produce orders --file orders.jsonl --input jsonl --key-field customer.id\n"
      "  printf 'alice|one book\\n' | andyx-cli produce orders --key-separator '|'\n"
      "  andyx-cli produce users --key alice --tombstone\n"
      "  andyx-cli produce reminders 'call back' --deliver-at 1h --ttl 10m --print-positions\n"
      "  andyx-cli produce orders --count 10 --template '{\"id\":%i}'");
  app.callback([&app, &chosen, &produce] {
    settle_input(app, produce);
    produce.acks_given = app.count("--acks") > 0;
    if (produce.print_positions && produce.acks == client::Acks::kNone)
      throw CLI::ValidationError("--print-positions",
                                 "cannot be used with --acks none, which reports no positions");
    const bool dump = produce.input == Input::kTsv || produce.input == Input::kJson;
    if (dump && (produce.key || produce.key_separator))
      throw CLI::ValidationError(
          "--input",
          "tsv and json input contains its own keys, so --key and --key-separator cannot be used");
    if (produce.encode_key && !dump && !produce.tombstone && !produce.key &&
        !produce.key_separator && !produce.key_field && !produce.csv.key_column)
      throw CLI::ValidationError(
          "--encode-key",
          "requires keys; pass --key, --key-separator, --key-field or --key-column");
    if (dump && produce.tombstone)
      throw CLI::ValidationError("--tombstone",
                                 "in tsv and json input, a tombstone is a payload of \\N or null");
    if (produce.tombstone && produce.key) {
      if (produce.count || app.count("--file") > 0)
        throw CLI::ValidationError("--tombstone", "with --key, no input is read");
      produce.count = 1;
    }
    chosen = produce;
  });
}

}  // namespace andyx::cli
