#include "tools/cli/read_options.h"

#include "tools/cli/print_options.h"
#include "tools/common/options.h"

namespace andyx::cli {
namespace {

using tools::add_number;
using tools::add_parsed;

constexpr std::uint64_t kMostLast = 1'000'000;  // read --last keeps the place of each in memory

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
  CLI::Option* offset =
      add_number<std::uint64_t>(app, "--offset", read.offset, "N",
                                "Start at this offset in each partition (default: the earliest)");
  add_parsed(app, "--since", read.since, &tools::parse_time, "TIME",
             "Start at the first message stored at or after TIME, such as 2024-03-01T12:30:00Z or "
             "-1h (an hour ago)")
      ->excludes(offset);
  add_number<std::uint64_t>(app, "--last", read.last, "N",
                            "Print the N most recently stored messages of each topic", 0, kMostLast)
      ->excludes(offset)
      ->excludes("--since");
  app.add_option("-k,--key", read.key, "Print only messages with this key")->type_name("KEY");
  add_number<std::uint64_t>(app, "-n,--count", read.count, "N", "Exit after N messages");
  app.add_flag("-f,--follow", read.follow, "Keep printing new messages until you press Ctrl-C");
  add_print(app, read);
  app.footer(
      "Examples:\n"
      "  andyx-cli read orders --last 10 --follow\n"
      "  andyx-cli read 'orders.*' --since -1h --print json");
}

}  // namespace andyx::cli
