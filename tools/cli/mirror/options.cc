#include "tools/cli/mirror/options.h"

#include <algorithm>
#include <memory>

#include "protocol/base/names.h"
#include "protocol/text/numbers.h"
#include "tools/cli/mirror/commands.h"

namespace andyx::cli {
namespace {

mirror::SkippedBatch parse_skipped_batch(const std::string& text) {
  const std::vector<std::string> parts = CLI::detail::split(text, ':');
  const bool has_three = parts.size() == 3 && !parts[0].empty() && !parts[0].contains('/');
  const auto partition = has_three ? parse_number<std::uint32_t>(parts[1]) : std::nullopt;
  const auto offset = has_three ? parse_number<Offset>(parts[2]) : std::nullopt;
  if (!partition || !offset)
    throw CLI::ValidationError("--skip", "expected TOPIC:PARTITION:OFFSET, such as orders:0:1500");
  return {parts[0], *partition, *offset};
}

void parse_renaming(const std::string& text, mirror::TopicNames& names) {
  const std::vector<std::string> parts = CLI::detail::split(text, '=');
  if (parts.size() != 2 || !check_topic_name(parts[0], "") || !check_topic_name(parts[1], ""))
    throw CLI::ValidationError("--rename", "expected two names, such as orders.dead=orders-dead");
  if (is_dead_letter_topic(parts[1]))
    throw CLI::ValidationError("--rename", "names that end in .dead are reserved for dead letters");
  if (!names.rename(parts[0], parts[1]))
    throw CLI::ValidationError("--rename", text + " repeats a name of an earlier renaming");
}

std::string check_accepted_reason(const std::string& text) {
  const auto codes = mirror::acceptable_codes();
  if (std::ranges::count(codes, std::string_view(text).substr(0, text.find(':'))) > 0) return {};
  return "the reason must be one of " + CLI::detail::join(codes, ", ");
}

}  // namespace

void add_mirror_commands(CLI::App& app, Chosen& chosen, bool& wait_for_server) {
  CLI::App& group =
      add_group(app, "mirror", "Copy topics and groups from Kafka, and keep their offsets");
  group.footer("Example: andyx-cli mirror run --source kafka:9092 --topics 'orders,payments.*'");
  const auto arguments = std::make_shared<MirrorArguments>();
  mirror::Options& options = arguments->options;
  const auto add = [&](const std::string& name, MirrorAction action,
                       const std::string& what) -> CLI::App& {
    CLI::App& command = add_call(group, name, what, chosen, [arguments, action](Session& session) {
      return run_mirror_command(session, action, *arguments);
    });
    command.add_option("--source", options.source, "Addresses of one or more Kafka brokers")
        ->required(action != MirrorAction::kStatus)
        ->delimiter(',')
        ->type_name("HOST:PORT,…");
    command
        .add_option(
            "--topics", options.topics,
            "Names or patterns of the topics, such as 'orders.*'. A leading __ must be spelled out")
        ->required()
        ->delimiter(',')
        ->type_name("PATTERN,…");
    command.add_option("--exclude", options.excluded, "Names or patterns of topics to leave out")
        ->delimiter(',')
        ->type_name("PATTERN,…");
    command
        .add_option_function<std::vector<std::string>>(
            "--rename",
            [&options](const std::vector<std::string>& words) {
              for (const std::string& word : words) parse_renaming(word, options.names);
            },
            "Give a topic another name here. Its copy remembers that for later commands")
        ->delimiter(',')
        ->type_name("TOPIC=NAME,…");
    command
        .add_option(
            "--source-config", arguments->config_file,
            "A file with librdkafka's security.protocol, ssl.* and sasl.* properties for the source")
        ->type_name("FILE");
    if (action == MirrorAction::kGroups || action == MirrorAction::kPromote) {
      command
          .add_option("--groups", arguments->move.groups,
                      "Names or patterns of the consumer groups (default: all)")
          ->delimiter(',')
          ->type_name("PATTERN,…");
    }
    if (action == MirrorAction::kPromote || action == MirrorAction::kAppendLate) {
      command.add_flag("--dry-run", arguments->move.dry_run,
                       "Run the checks, show what would happen, and change nothing");
      command
          .add_option(
              "--accept", arguments->move.accepted,
              "Continue despite this reason, or only for one topic or group; can be repeated")
          ->check(check_accepted_reason)
          ->type_name("REASON[:NAME]");
    }
    if (action == MirrorAction::kRun || action == MirrorAction::kAppendLate) {
      command
          .add_option_function<std::vector<std::string>>(
              "--skip",
              [&options](const std::vector<std::string>& words) {
                for (const std::string& word : words)
                  options.skipped.push_back(parse_skipped_batch(word));
              },
              "Leave out the batch that has this offset, which loses its records; can be repeated")
          ->type_name("TOPIC:PARTITION:OFFSET");
    }
    return command;
  };
  CLI::App& run =
      add("run", MirrorAction::kRun, "Copy the topics into read-only topics until you stop it");
  run.preparse_callback([&wait_for_server](std::size_t) { wait_for_server = true; });
  run.add_option(
         "--partitioner", options.partitioner,
         "The hash of the source's producers: murmur2 for Java (the default), or crc32 for librdkafka")
      ->check([](const std::string& word) {
        return std::string(word == "murmur2" || word == "crc32" ? "" : "must be murmur2 or crc32");
      })
      ->type_name("murmur2|crc32");
  run.footer(
      "It outlasts outages of either cluster, and continues where it stopped. Several may run at once.");
  add("status", MirrorAction::kStatus, "Show how far each partition is copied, and its problem")
      .footer(
          "Without --source, it shows what this cluster knows.\n"
          "Example: andyx-cli mirror status --source kafka:9092 --topics orders")
      ->add_flag("--check", arguments->check, "Exit with status 3 if a partition needs attention");
  add("export", MirrorAction::kExport,
      "Print the source's users, ACLs, quotas and topics as a file for apply")
      .footer(
          "Comments list what has no equivalent. The exit status is 3 if the source withholds a part.\n"
          "Example: andyx-cli mirror export --source kafka:9092 --topics '*' > kafka.toml");
  add("verify", MirrorAction::kVerify, "Compare the copied records with the source's")
      .footer(
          "The exit status is 3 if there is a difference or a gap, if the copy has stopped, or if nothing\n"
          "has been copied yet.");
  add("groups", MirrorAction::kGroups, "Copy the offsets of consumer groups")
      .footer(
          "Example: andyx-cli mirror groups --source kafka:9092 --topics orders --groups billing");
  add("promote", MirrorAction::kPromote,
      "Check that the move is safe, copy the groups, and make the topics writable")
      .footer(
          "Stop the applications first, and keep mirror run running. If the move is not safe, nothing is\n"
          "changed, and the exit status is 3. If the copy is not complete or the source is not idle within\n"
          "--timeout, it is 4. You can repeat the command after an interruption.");
  add("append-late", MirrorAction::kAppendLate,
      "Append the records that reached the source after the promotion")
      .footer("The records get new offsets. Repeating the command creates no duplicates.");
}

}  // namespace andyx::cli
