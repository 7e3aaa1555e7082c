// Tries every command and option in the table of andyx-cli, and the names that users bring from
// other tools. Nothing connects to a server.
#include <doctest/doctest.h>
#include <fmt/format.h>

#include <cstdlib>
#include <functional>
#include <iostream>
#include <set>
#include <sstream>
#include <string>
#include <vector>

#include "tools/bench/options.h"
#include "tools/cli/arguments.h"
#include "tools/cli/command_place.h"

namespace andyx::cli {
namespace {

struct ParsedLine {
  std::optional<Arguments> arguments;
  tools::ExitStatus status = tools::kDone;
  std::string out, err;
};

// Calls `use` with argc and argv for a line whose words are separated by spaces.
void with_argv(const std::string& line, const std::function<void(int, const char* const*)>& use) {
  const std::vector<std::string> words = CLI::detail::split("program " + line, ' ');
  std::vector<const char*> argv;
  argv.reserve(words.size());
  for (const std::string& word : words) argv.push_back(word.c_str());
  use(static_cast<int>(argv.size()), argv.data());
}

ParsedLine parse_line(const std::string& line) {
  ::setenv("XDG_CONFIG_HOME", "/dev/null/none", 1);  // No profile can be read or written.
  ParsedLine parsed;
  std::ostringstream out, err;
  std::streambuf* const old_out = std::cout.rdbuf(out.rdbuf());
  std::streambuf* const old_err = std::cerr.rdbuf(err.rdbuf());
  with_argv(line, [&parsed](int argc, const char* const* argv) {
    auto result = parse_arguments(argc, argv);
    if (auto* arguments = std::get_if<Arguments>(&result))
      parsed.arguments = std::move(*arguments);
    else
      parsed.status = std::get<tools::ExitStatus>(result);
  });
  std::cout.rdbuf(old_out);
  std::cerr.rdbuf(old_err);
  parsed.out = out.str();
  parsed.err = err.str();
  return parsed;
}

template <typename Value>
Value value_of_line(const std::string& line) {
  const ParsedLine parsed = parse_line(line);
  INFO(line, ": ", parsed.err);
  REQUIRE(parsed.arguments);
  CHECK(parsed.err.empty());
  return parsed.arguments->command.get<Value>();
}

// Parses with an existing table, which is faster than parse_line(). Returns the error's text.
std::string error_in_table(CLI::App& app, const std::string& line) {
  std::string text;
  with_argv(line, [&](int argc, const char* const* argv) {
    try {
      parse_command_line(app, argc, argv);
    } catch (const CLI::ParseError& error) {
      text = error.what();
    }
  });
  return text;
}

// Returns every command that has no subcommands, by its words.
std::vector<std::pair<std::string, const CLI::App*>> leaf_commands(const CLI::App& app) {
  std::vector<std::pair<std::string, const CLI::App*>> leaves;
  for (const CLI::App* command : commands_of(app)) {
    if (commands_of(*command).empty()) leaves.emplace_back(command->get_name(), command);
    for (const auto& [words, leaf] : leaf_commands(*command))
      leaves.emplace_back(command->get_name() + ' ' + words, leaf);
  }
  return leaves;
}

std::vector<const CLI::Option*> named_options(const CLI::App& app) {
  auto options = app.get_options([](const CLI::Option* one) { return one->nonpositional(); });
  for (const CLI::App* group : app.get_subcommands({})) {
    if (!group->get_name().empty()) continue;
    for (const CLI::Option* option : named_options(*group)) options.push_back(option);
  }
  return options;
}

TEST_CASE("every repeated option of andyx-cli is either a list or rejected") {
  std::set<std::string> lists;
  inspect_commands([&lists](CLI::App& app) {
    auto commands = leaf_commands(app);
    CHECK(commands.size() > 90);
    commands.emplace_back("whoami", &app);
    for (const auto& [words, command] : commands) {
      for (const CLI::Option* option : named_options(*command)) {
        if (option->get_items_expected_max() == 0) continue;
        const std::string name = "--" + option->get_single_name();
        const auto values =
            name == "--accept" ? CLI::results_t{"gap", "share_group"} : CLI::results_t{"1", "2"};
        for (const std::string& alias : option->get_lnames()) {
          const std::string line =
              fmt::format("{} {} {} --{} {}", words, name, values[0], alias, values[1]);
          CAPTURE(line);
          if (error_in_table(app, line).starts_with(name + " can be specified only once")) continue;
          CHECK(option->reduced_results() == values);
          lists.insert(name);
        }
      }
    }
  });
  CHECK(CLI::detail::join(lists, " ") ==
        "--accept --admin --columns --consume --exclude --grep --group --groups --header "
        "--json-columns --monitor --nothing --number-columns --operation --produce --reference "
        "--remove --rename --set --skip --skip-lines --source --topic --topics "
        "--transactional-id --where");
}

TEST_CASE("every global option of andyx-cli is taken after every command") {
  std::set<std::string> hidden;
  inspect_commands([&hidden](CLI::App& app) {
    for (const auto& [words, command] : leaf_commands(app)) {
      for (const CLI::Option* global : named_options(app)) {
        const std::string name = global->get_name();
        if (global == app.get_help_ptr()) continue;
        if (command->get_option_no_throw(name) != nullptr) {
          hidden.insert(fmt::format("{} {}", words, name));
          continue;
        }
        const std::string line =
            fmt::format("{} {}{}", words, name, global->get_items_expected_max() > 0 ? " 1" : "");
        CAPTURE(line);
        const std::string error = error_in_table(app, line);
        if (global == app.get_version_ptr())
          CHECK(error.contains("cannot be combined with a command"));
        else
          CHECK(global->count() == 1);
      }
    }
  });
  CHECK(CLI::detail::join(hidden, ", ") ==
        "transaction abort --namespace, "
        "transaction describe --namespace, transaction list --namespace");
}

TEST_CASE("--version never replaces a command") {
  CHECK(parse_line("--version").out.starts_with("andyx-cli "));
  CHECK(parse_line("--version topic delete t").status == tools::kWrongUsage);
  CHECK(parse_line("schema create s -f s.avsc --version 1").status == tools::kWrongUsage);
  CHECK(parse_line("schema delete s --version 1").status == tools::kWrongUsage);
  CHECK(parse_line("schema delete s --schema-version 1").arguments);
  CHECK(value_of_line<Produce>("produce t -- --version").text == "--version");
  with_argv("produce t --version", [](int argc, const char* const* argv) {
    CHECK(std::get<tools::ExitStatus>(bench::parse_options(argc, argv)) == tools::kWrongUsage);
  });
}

TEST_CASE("an empty value does not swallow the next option") {
  const auto produce = value_of_line<Produce>("produce t --key= --dry-run");
  CHECK(produce.key == "");
  CHECK(produce.dry_run);
  CHECK(value_of_line<Produce>("produce t --key=--dry-run").key == "--dry-run");
}

TEST_CASE("an argument that has no effect causes a warning, and the command still runs") {
  for (const auto& [line, warning] : std::vector<std::pair<std::string, std::string>>{
           {"produce t --key --dry-run", "--key has taken --dry-run as its value"},
           {"produce t --key= hello", "--key= has taken the next argument"},
           {"topic alter t --set a=1 --set b=1 --set a=2", "--set a was specified more than once"},
           {"topic list --tls --tls=false", "--tls was specified more than once"},
           {"topic list --tls-cert c --tls-key k", "no effect without --tls"},
           {"topic list --stats --names", "--stats has no effect with --names"},
           {"read t -i", "--ignore-case has no effect without --grep or --where"},
           {"schema settings --force", "--force has no effect without --set"},
           {"user alter u --expires 1d --never-expires", "--never-expires has no effect"},
           {"user alter u --new-password --new-password-file f", "--new-password has no effect"},
           {"metadata restore f --data-dir d --server a:1", "--server has no effect"}}) {
    const ParsedLine parsed = parse_line(line);
    INFO(line, ": ", parsed.err);
    CHECK(parsed.arguments);
    CHECK(parsed.err.contains(warning));
  }
  CHECK(value_of_line<TopicAlter>("topic alter t --set a=1 --set a=1").set.size() == 2);
  CHECK(value_of_line<Read>("read t -i --grep a --tls --tls").filter.ignore_case);
  CHECK(value_of_line<SubscriptionAlter>("subscription alter t s --key-ordered=false")
            .change.key_ordered == false);
}

TEST_CASE("--from is the starting point of read") {
  CHECK(value_of_line<Read>("read t --from offset:7").offset == 7);
  CHECK(value_of_line<Read>("read t --from 2024-03-01").since == 1'709'251'200'000'000);
  CHECK(value_of_line<Read>("read t --from latest").last == 0);
  const auto all = value_of_line<Read>("read t --from earliest");
  CHECK_FALSE((all.offset || all.since || all.last));
  CHECK(parse_line("read t --from earliest --last 1").status == tools::kWrongUsage);
}

TEST_CASE("retention limits have the same names and require a unit in every command") {
  const std::string limits = " t --retention 2s --retention-soft 1s --retention-size 3kB";
  const client::RetentionPolicy policy{.soft_ms = 1'000, .hard_ms = 2'000, .size_bytes = 3'000};
  CHECK(value_of_line<TopicCreate>("topic create" + limits).retention == policy);
  CHECK(value_of_line<TopicAlter>("topic alter" + limits).retention == policy);
  CHECK(value_of_line<RetentionSet>("retention set" + limits).policy == policy);
  for (const std::string command : {"topic create", "topic alter", "retention set"})
    CHECK(parse_line(command + " t --retention 7").err.contains("needs a unit"));
}

TEST_CASE("a name from Kafka's tools, rpk or another command leads to ours") {
  for (const auto& [line, hint] : std::vector<std::pair<std::string, std::string>>{
           {"topic --create --topic t", "'create'"},
           {"topic create --topic t", "TOPIC is an argument"},
           {"group describe --group g", "GROUP is an argument"},
           {"topic list --bootstrap-server h:9092", "'--server HOST:6540'"},
           {"topic create t -r 3", "'--replication-factor'"},
           {"topic create t --config a=1", "'--set'"},
           {"topic create t --hard 1d", "'--retention'"},
           {"topic consume t", "'andyx-cli read'"},
           {"topic produce t", "'andyx-cli produce'"},
           {"topic alter-config t", "'andyx-cli topic alter'"},
           {"topic purge t --offset 5", "'--before offset:N'"},
           {"read t --from-beginning", "'--from earliest'"},
           {"read t --max-messages 1", "'--count'"},
           {"read t -g g", "'andyx-cli consume --subscription'"},
           {"consume t --group g", "'--subscription'"},
           {"consume t -s s --since 1h", "'--from TIME'"},
           {"group seek g", "'reset'"},
           {"group reset g --to-earliest", "'--to earliest'"},
           {"registry schema list", "'andyx-cli schema'"},
           {"schema create s --schema f", "'--file'"},
           {"subject list", "'andyx-cli schema'"},
           {"schema settings --level FULL", "'--set compatibility=LEVEL'"},
           {"schema delete s --schema-version latest", "andyx-cli schema versions"},
           {"schema describe s --schema-version latest", "omit this option"},
           {"group reset g --shift-by -5", "'--to offset:N'"},
           {"read t --offset 5", "'--from offset:N'"},
           {"read t --since 1h", "'--from TIME'"},
           {"retention set t --hard 1h", "'--retention'"},
           {"retention set t --soft 1h", "'--retention-soft'"},
           {"retention set t --size 1GB", "'--retention-size'"},
           {"retention show t", "'describe'"},
           {"profile add p", "'create'"},
           {"token revoke k", "'delete'"},
           {"topic ls", "'list'"},
           {"subscription reset t s --from earliest", "'--to'"},
           {"read t -o start", "'--from earliest'"},
           {"read t -o end", "'--from latest'"},
           {"cluster disk list", "'andyx-cli node status'"},
           {"cluster logdirs describe", "'andyx-cli node status'"},
           {"cluster health", "'andyx-cli cluster status'"},
           {"cluster delete 2", "'remove'"},
           {"node describe", "'status'"},
           {"user add u", "'create'"},
           {"backup restore", "'andyx-server backup restore'"}}) {
    const ParsedLine parsed = parse_line(line);
    INFO(line, ": ", parsed.err);
    CHECK(parsed.status == tools::kWrongUsage);
    CHECK(parsed.err.contains(hint));
  }
}

}  // namespace
}  // namespace andyx::cli
