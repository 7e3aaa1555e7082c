#include "tools/cli/read_options.h"

#include "clients/text/cluster_time.h"
#include "tools/cli/print_options.h"
#include "tools/common/options.h"

namespace andyx::cli {
namespace {

using tools::add_number;
using tools::add_parsed;

constexpr std::uint64_t kMaxLast = 1'000'000;  // --last keeps each message's position in memory

[[noreturn]] void reject_filter_option(const std::string& name, const Error& error) {
  throw CLI::ValidationError(name, error.message + "\n" + std::string(error.remedy()));
}

// Adds an option that can be repeated, and whose values must be valid as `list` of a filter.
CLI::Option* add_filter_list(CLI::App& app, const std::string& name, tools::FilterOptions& filter,
                             std::vector<std::string> tools::FilterOptions::* list,
                             const std::string& what) {
  const auto set = [&filter, list, name](const CLI::results_t& words) {
    filter.*list = words;
    if (const auto valid = tools::MessageFilter::create(filter); !valid)
      reject_filter_option(name, valid.error());
    return true;
  };
  return app.add_option(name, set, what)
      ->expected(1)
      ->multi_option_policy(CLI::MultiOptionPolicy::TakeAll);
}

void add_filter_options(CLI::App& app, tools::FilterOptions& filter) {
  CLI::Option* grep =
      add_filter_list(app, "--grep", filter, &tools::FilterOptions::texts,
                      "Print only messages that contain TEXT, which is not a regular expression. "
                      "If you repeat the option, every TEXT must occur")
          ->type_name("TEXT");
  const auto set_parts = [&filter](const CLI::results_t& words) {
    const auto parts = tools::MessageParts::parse(words.back());
    if (!parts) reject_filter_option("--in", parts.error());
    filter.parts = *parts;
    return true;
  };
  app.add_option("--in", set_parts, "Where --grep searches (default payload,key,headers)")
      ->type_name("PARTS")
      ->expected(1)
      ->needs(grep);
  add_filter_list(
      app, "--where", filter, &tools::FilterOptions::conditions,
      "Print only messages whose JSON meets a condition, such as 'items[*].price >= "
      "10'. The operators are =, !=, <, <=, >, >= and contains. @key and @header.NAME "
      "refer to the key and a header. Join conditions with 'and', 'or' and parentheses. A key or payload with a registered schema is decoded first")
      ->type_name("CONDITION");
  app.add_flag("-i,--ignore-case", filter.ignore_case,
               "Ignore the case of letters in --grep and in the values of --where");
}

void add_read_start(CLI::App& app, Read& read) {
  const auto set_start = [&read](const CLI::results_t& words) {
    const auto start = tools::parse_start(words.back(), tools::cluster_time_us());
    if (!start) throw CLI::ValidationError("--from", start.error().message);
    if (start->kind == client::Start::Kind::kOffset)
      read.offset = static_cast<Offset>(start->value);
    if (start->kind == client::Start::Kind::kTime) read.since = start->value;
    if (start->kind == client::Start::Kind::kLatest) read.last = 0;
    return true;
  };
  app.add_option("--from", set_start,
                 "Position of the first message in each partition (default earliest). A TIME is a "
                 "value such as 2024-03-01T12:30:00Z, 2024-03-01 or 1h (an hour ago)")
      ->type_name(kStartType)
      ->expected(1);
}

}  // namespace

void add_read(CLI::App& parent, Read& read, Chosen& chosen) {
  CLI::App& app = add_command(parent, "read", "Print stored messages without using a subscription",
                              chosen, read);
  app.add_option("TOPIC", read.topics,
                 "One or more topics or patterns, such as 'orders.*'. With several topics, each "
                 "message is labeled with its topic")
      ->required()
      ->type_name("");
  add_number<std::uint32_t>(app, "-p,--partition", read.partition, "P",
                            "Read only this partition (default: all)");
  add_read_start(app, read);
  add_parsed(app, "--until", read.until, &tools::parse_past_time, "TIME",
             "Print only messages stored before TIME. With --follow, exit when TIME has passed");
  add_number<std::uint64_t>(
      app, "--last", read.last, "N",
      "Print the N most recently stored messages of each topic that match the filters, instead of starting at --from",
      0, kMaxLast);
  app.add_option("-k,--key", read.key, "Print only messages with this key")->type_name("KEY");
  add_filter_options(app, read.filter);
  add_number<std::uint64_t>(app, "-n,--count", read.count, "N", "Exit after N messages");
  app.add_flag("-f,--follow", read.follow, "Keep printing new messages until you press Ctrl-C");
  add_print(app, read);
  app.footer(
      "Examples:\n"
      "  andyx-cli read orders --last 10 --follow\n"
      "  andyx-cli read 'orders.*' --from 1h --print json\n"
      "  andyx-cli read orders --grep refund --ignore-case\n"
      "  andyx-cli read orders --where 'total > 100 and customer.country = DE' --last 5");
  app.callback([&app, &chosen, &read] {
    if (app.count("--from") > 0 && app.count("--last") > 0)
      throw CLI::ExcludesError("--from", "--last");
    chosen = read;
  });
}

}  // namespace andyx::cli
