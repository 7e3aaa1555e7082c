#include "tools/cli/produce_options.h"

#include "tools/cli/produce_input.h"
#include "tools/common/options.h"

namespace andyx::cli {
namespace {

using tools::add_choice;
using tools::add_number;
using tools::add_parsed;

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
    throw CLI::ValidationError("--header", "'" + text + "' must have the form NAME=VALUE");
  }
  return {text.substr(0, equals), text.substr(equals + 1)};
}

// What is sent: a file, standard input, or test messages.
void add_input(CLI::App& app, Produce& produce) {
  CLI::Option* file =
      app.add_option("-f,--file", produce.file, "File to read; - means standard input")
          ->capture_default_str()
          ->type_name("FILE");
  add_choice(app, "--input", produce.input, input_choices(),
             "Input format. lines: one message per line. null-separated: messages end with a zero "
             "byte. file: the whole input is one message. tsv and json: the output of read --print "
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

void add_produce(CLI::App& parent, Produce& produce, Chosen& chosen) {
  CLI::App& app = add_command(parent, "produce", "Send messages from standard input or a file",
                              chosen, produce);
  add_topic_name(app, produce.topic);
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
  const auto add_headers = [&produce](const CLI::results_t& words) {
    for (const std::string& word : words) produce.headers.push_back(parse_header(word));
    return true;
  };
  app.add_option("--header", add_headers, "Add a header to all messages; can be repeated")
      ->type_name("NAME=VALUE")
      ->expected(1)
      ->multi_option_policy(CLI::MultiOptionPolicy::TakeAll);
  add_choice(app, "--acks", produce.acks, tools::acks_choices(),
             "When a message counts as acknowledged. none: when it is sent. main: when it is on "
             "the disk of the partition's main (leader); a failover can lose it. quorum: when it "
             "is on the disks of all in-sync replicas (default quorum)");
  add_choice(app, "--compression", produce.compression, tools::compression_choices(),
             "Compression for transfer and storage (default none)");
  add_parsed(app, "--deliver-at", produce.deliver_at, &tools::parse_time, "TIME",
             "Delay delivery to subscriptions until TIME, such as 2024-03-01T12:30:00Z or +10s. "
             "The read command shows the messages immediately");
  app.add_option("--message-id-header", produce.message_id_header,
                 "Use this header's value as the message id. A repeated id is not stored again "
                 "within the topic's dedup-window-ms")
      ->type_name("NAME");
  CLI::Option* name =
      app.add_option("--producer", produce.producer, "Produce under this name (default: anonymous)")
          ->type_name("NAME");
  add_choice(app, "--instance", produce.instance, tools::instance_choices(),
             "Whether one or any number of producers with this name may be connected at a time "
             "(default multiple)")
      ->needs(name);
  app.footer(
      "Examples:\n"
      "  printf 'alice|one book\\n' | andyx-cli produce orders --key-separator '|'\n"
      "  andyx-cli produce users --key alice --tombstone\n"
      "  andyx-cli produce orders --count 10 --template '{\"id\":%i}'");
  app.callback([&app, &chosen, &produce] {
    produce.acks_given = app.count("--acks") > 0;
    const bool dump = produce.input == Input::kTsv || produce.input == Input::kJson;
    if (dump && (produce.key || produce.key_separator))
      throw CLI::ValidationError(
          "--input",
          "tsv and json input contains its own keys, so --key and --key-separator cannot be used");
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
