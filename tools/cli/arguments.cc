#include "tools/cli/arguments.h"

#include <cstdio>
#include <span>

#include "protocol/base/limits.h"
#include "tools/cli/cluster_options.h"
#include "tools/cli/command_options.h"
#include "tools/cli/completion.h"
#include "tools/cli/dead_options.h"
#include "tools/cli/message_options.h"
#include "tools/cli/metadata_options.h"
#include "tools/cli/mistyped.h"
#include "tools/cli/profiles.h"
#include "tools/cli/scope_options.h"
#include "tools/cli/user_options.h"
#include "tools/common/options.h"

namespace andyx::cli {
namespace {

using tools::add_choice;
using tools::add_integer;
using tools::add_number;
using tools::add_parsed;

constexpr std::uint32_t kMaxTimeoutMs = 86'400'000;

const tools::Choices<OutputFormat>& output_choices() {
  static const tools::Choices<OutputFormat> kChoices{
      {{"table", OutputFormat::kTable}, {"json", OutputFormat::kJson}}};
  return kChoices;
}

// Every command's values, to which its options are bound; the one that was asked for becomes the
// Command.
struct Values {
  TopicCreate topic_create;
  TopicList topic_list;
  TopicDescribe topic_describe;
  TopicDelete topic_delete;
  TopicPurge topic_purge;
  MessageValues messages;
  SubscriptionCreate subscription_create;
  SubscriptionList subscription_list;
  SubscriptionDescribe subscription_describe;
  SubscriptionReset subscription_reset;
  SubscriptionDelete subscription_delete;
  DeadValues dead;
  ProducerCreate producer_create;
  ProducerList producer_list;
  ProducerDelete producer_delete;
  NodeStatus node_status;
  ClusterValues cluster;
  MetadataValues metadata;
  ScopeValues scopes;
  Chosen chosen;
};

void add_subscription_name(CLI::App& app, std::string& name) {
  app.add_option("SUBSCRIPTION", name, "name of the subscription")->required()->type_name("");
}

void add_watch(CLI::App& app, Watching& watching) {
  CLI::Option* watch =
      app.add_flag("-w,--watch", watching.watch, "show it again and again, until a signal");
  add_number<std::uint32_t>(app, "--interval", watching.interval_ms, "MS",
                            "with --watch: milliseconds in between (default 1000)", 1,
                            kMaxTimeoutMs)
      ->needs(watch);
  add_number<std::uint64_t>(app, "-n,--count", watching.count, "N",
                            "with --watch: exit after so many times (default: go on)", 1)
      ->needs(watch);
}

void add_topic_list(CLI::App& group, Values& values) {
  TopicList& list = values.topic_list;
  CLI::App& app = add_command(group, "list", "List the topics", values.chosen, list);
  app.add_option("PATTERN", list.pattern, "only those: 'orders.*', 'shop/*/*/*'")->type_name("");
  app.add_flag(
      "--stats", list.stats,
      "also messages and bytes, which takes a question for each topic; --watch adds their rate");
  app.add_flag("--names", list.names, "only names, one a line");
  add_watch(app, list);
}

CLI::App& add_topic_commands(CLI::App& app, Values& values) {
  CLI::App& group = add_group(app, "topic", "Create, list, describe, alter and delete topics");
  CLI::App& create =
      add_command(group, "create", "Create a topic", values.chosen, values.topic_create);
  add_topic_name(create, values.topic_create.topic);
  client::TopicSpec& spec = values.topic_create.spec;
  add_number<std::uint32_t>(create, "-p,--partitions", spec.partitions, "N",
                            "how many partitions (default 1)", 1, limits::kMaxPartitionsPerTopic);
  add_number<std::uint32_t>(create, "--replication-factor", spec.replication_factor, "R",
                            "copies of each partition (default: 3, or one on each broker)", 1,
                            limits::kMaxReplicationFactor);
  create.add_flag("--async", spec.async,
                  "messages are acknowledged when one copy has them, also with --acks quorum; the "
                  "others follow behind");
  add_topic_list(group, values);
  CLI::App& describe = add_command(group, "describe", "Show a topic and its partitions",
                                   values.chosen, values.topic_describe);
  add_topic_name(describe, values.topic_describe.topic);
  CLI::App& remove = add_command(group, "delete", "Delete a topic with all its messages",
                                 values.chosen, values.topic_delete);
  remove
      .add_option("TOPIC", values.topic_delete.topic,
                  "NAME or andyx://tenant/product/component/NAME; 'test.*' lists what it means")
      ->required()
      ->type_name("");
  TopicPurge& purge = values.topic_purge;
  CLI::App& purge_app =
      add_command(group, "purge", "Delete the messages of a topic, answered or not; it stays",
                  values.chosen, purge);
  add_topic_name(purge_app, purge.topic);
  add_parsed(purge_app, "--before", purge.before, &tools::parse_start, kStartType,
             "the first message that stays (default latest: none does)");
  add_number<std::uint32_t>(purge_app, "-p,--partition", purge.partition, "P",
                            "only of this one (default: all)", 0,
                            limits::kMaxPartitionsPerTopic - 1);
  return group;
}

void add_producer_commands(CLI::App& app, Values& values) {
  CLI::App& group = add_group(app, "producer", "Create, list and delete producers with a name");
  const auto add_name = [](CLI::App& command, std::string& producer) {
    command.add_option("NAME", producer, "name of the producer")->required();
  };
  ProducerCreate& create = values.producer_create;
  CLI::App& create_app =
      add_command(group, "create", "Register a producer with a topic", values.chosen, create);
  add_topic_name(create_app, create.topic);
  add_name(create_app, create.producer);
  add_choice(create_app, "--instance", create.instance, tools::instance_choices(),
             "one at a time, or any number (default multiple)");

  CLI::App& list = add_command(group, "list", "List the producers of a topic", values.chosen,
                               values.producer_list);
  add_topic_name(list, values.producer_list.topic);

  CLI::App& remove = add_command(group, "delete", "Delete a producer: it can produce no longer",
                                 values.chosen, values.producer_delete);
  add_topic_name(remove, values.producer_delete.topic);
  add_name(remove, values.producer_delete.producer);
}

void add_subscription_commands(CLI::App& app, Values& values) {
  CLI::App& group =
      add_group(app, "subscription", "Create, list, describe, reset and delete subscriptions");
  SubscriptionCreate& create = values.subscription_create;
  CLI::App& create_app =
      add_command(group, "create", "Create a subscription", values.chosen, create);
  add_topic_name(create_app, create.topic);
  add_subscription_name(create_app, create.subscription);
  add_choice(create_app, "--type", create.type, tools::type_choices(),
             std::string(kTypeMeaning) + "(default unique); stays for good");
  add_choice(create_app, "--mode", create.mode, tools::mode_choices(),
             std::string(kModeMeaning) + "(default resilient); stays for good");
  add_parsed(create_app, "--from", create.from, &tools::parse_start, kStartType,
             "the first message that it gets; latest: what comes from now on (default latest)");
  create_app.add_flag("--key-ordered", create.key_ordered,
                      "shared only: messages of one key stay in order");

  SubscriptionList& list = values.subscription_list;
  CLI::App& list_app = add_command(
      group, "list", "List subscriptions: how far each is behind, and why", values.chosen, list);
  CLI::Option* topic =
      list_app.add_option("TOPIC", list.topic, "only those of this topic")->type_name("");
  list_app.add_flag("--names", list.names, "only names, one a line")->needs(topic);
  add_watch(list_app, list);

  CLI::App& describe = add_command(group, "describe", "Show a subscription, its position and lag",
                                   values.chosen, values.subscription_describe);
  add_topic_name(describe, values.subscription_describe.topic);
  add_subscription_name(describe, values.subscription_describe.subscription);
  add_watch(describe, values.subscription_describe);

  SubscriptionReset& reset = values.subscription_reset;
  CLI::App& reset_app = add_command(
      group, "reset", "Move a subscription forth or back: to skip messages, or to get them again",
      values.chosen, reset);
  add_topic_name(reset_app, reset.topic);
  add_subscription_name(reset_app, reset.subscription);
  add_parsed(reset_app, "--to", reset.to, &tools::parse_start, kStartType,
             "the message that it gets next")
      ->required();
  add_number<std::uint32_t>(reset_app, "-p,--partition", reset.partition, "P",
                            "only this one (default: all)", 0, limits::kMaxPartitionsPerTopic - 1);

  CLI::App& remove = add_command(group, "delete", "Delete a subscription and its position",
                                 values.chosen, values.subscription_delete);
  add_topic_name(remove, values.subscription_delete.topic);
  add_subscription_name(remove, values.subscription_delete.subscription);
  group.footer(
      "Example: andyx-cli subscription create orders billing --type shared --from earliest");
}

void add_global_options(CLI::App& app, GlobalOptions& global) {
  app.set_version_flag("--version", "andyx-cli " ANDYX_VERSION);
  app.add_option("--server", global.server,
                 "the server, or some of a cluster: the first that answers is asked")
      ->envname("ANDYX_SERVER")
      ->capture_default_str()
      ->type_name("HOST:PORT,…");
  app.add_flag("--front-door", global.front_door,
               "connect to no other address than those of --server, which pass on what is for "
               "other nodes (for clusters behind a proxy)");
  tools::add_tls_options(app, global.tls);
  tools::add_credential_options(app, global.credentials);
  add_choice(app, "--output", global.output, output_choices(),
             "how to print results (default table)");
  app.add_flag("--wide", global.wide,
               "tables with all columns, not only those that fit 100 letters");
  add_number<std::uint32_t>(
      app, "--timeout", global.timeout_ms, "MS",
      "give up, with status 4, after so many milliseconds without progress (default 30000)", 1,
      kMaxTimeoutMs);
}

// Adds --yes to every command that asks for confirmation (confirmation.h).
void add_yes_flags(CLI::App& app, bool& yes) {
  constexpr std::pair<const char*, const char*> kDestructive[] = {
      {"topic", "delete"},       {"topic", "purge"},    {"subscription", "delete"},
      {"subscription", "reset"}, {"retention", "set"},  {"retention", "delete"},
      {"tenant", "delete"},      {"product", "delete"}, {"component", "delete"},
      {"producer", "delete"},    {"user", "delete"},    {"token", "revoke"},
      {"cluster", "remove"},     {"cluster", "elect"}};
  for (const auto& [group, command] : kDestructive) {
    app.get_subcommand(group)->get_subcommand(command)->add_flag("-y,--yes", yes,
                                                                 "Do not ask for confirmation");
  }
}

// What the parser refused, in words that say more where there are some. Help is given also beside
// an option that is not known.
CLI::ParseError explained(const CommandPlace& place, const CLI::ParseError& error) {
  const bool help = error.get_exit_code() == static_cast<int>(CLI::ExitCodes::Success);
  if (help && (place.unknown.empty() || place.unknown.starts_with('-'))) return error;
  auto text = find_mistyped(place);
  if (!text) text = find_missing_command(place);
  return text ? CLI::ParseError(*text, CLI::ExitCodes::ExtrasError) : error;
}

const CLI::App* add_help_command(CLI::App& app, std::vector<std::string>& words) {
  CLI::App* help = app.add_subcommand("help", "Show what a command does: help topic create");
  help->add_option("COMMAND", words, "the command, with its group")->type_name("");
  return help;
}

const CLI::App* add_completion_command(CLI::App& app, Shell& shell) {
  CLI::App* completion = app.add_subcommand(
      "completion", "Print a script with which a shell completes commands, options and names");
  add_choice(*completion, "SHELL", shell, shell_choices(), "which one")->required();
  completion->footer("bash, now and in new shells: andyx-cli completion bash >> ~/.bashrc");
  return completion;
}

using Parsed = std::variant<Arguments, tools::ExitStatus>;

Parsed parse_words(const char* program, const std::vector<std::string>& words) {
  std::vector<const char*> argv{program};
  for (const std::string& word : words) argv.push_back(word.c_str());
  return parse_arguments(static_cast<int>(argv.size()), argv.data());
}

Parsed print_completion(const char* program, const Completion& found) {
  if (!found.ask.empty()) return parse_words(program, found.ask);
  for (const std::string& word : found.words) std::puts(word.c_str());
  return tools::kDone;
}

}  // namespace

std::variant<Arguments, tools::ExitStatus> parse_arguments(int argc, const char* const* argv) {
  CLI::App app(
      "Talks to an Andy X node: topics, messages, subscriptions, settings, the cluster.\n"
      "Exit status: 0 done, 1 wrong usage, 2 no server reached, 3 refused by the server, 4 timed out",
      "andyx-cli");
  app.require_subcommand(1);
  app.fallthrough();  // global options may follow the command
  Arguments arguments;
  arguments.global.server = tools::kDefaultServer;
  Values values;
  add_global_options(app, arguments.global);
  CLI::App& topics = add_topic_commands(app, values);
  add_message_commands(app, values.messages, values.chosen);
  add_subscription_commands(app, values);
  add_dead_commands(app, values.dead, values.chosen);
  add_scope_commands(app, topics, values.scopes, values.chosen);
  topics.footer("Example: andyx-cli topic create orders --partitions 4");
  add_producer_commands(app, values);
  CLI::App& node = add_group(app, "node", "Show the state of a node");
  add_command(node, "status", "Show the state of the node", values.chosen, values.node_status);
  add_cluster_commands(app, values.cluster, values.chosen);
  add_user_commands(app, values.chosen);
  add_metadata_commands(app, values.metadata, values.chosen);
  add_yes_flags(app, arguments.global.yes);
  Profiles profiles;
  profiles.add_to(app);
  std::vector<std::string> help_words;
  const CLI::App* help = add_help_command(app, help_words);
  app.footer(
      "Examples:\n"
      "  echo hello | andyx-cli produce greetings    # makes the topic, too\n"
      "  andyx-cli read greetings                    # all of it, as often as you like\n"
      "  andyx-cli consume greetings -s mailer --from earliest  # what mailer has not had yet\n"
      "  andyx-cli help consume");
  Shell shell{};
  const CLI::App* completion = add_completion_command(app, shell);

  const auto words = std::span(argv, static_cast<std::size_t>(argc)).subspan(1);
  if (!words.empty() && std::string_view(words[0]) == kCompleteWord)
    return print_completion(argv[0], complete(app, words.subspan(1)));
  try {
    app.parse(argc, argv);
  } catch (const CLI::ParseError& error) {
    const int status = app.exit(explained(follow(app, words), error));
    return status == 0 ? tools::kDone : tools::kWrongUsage;
  }
  if (help->parsed()) {  // `help topic create` is `topic create --help`
    help_words.emplace_back("--help");
    return parse_words(argv[0], help_words);
  }
  if (completion->parsed()) {
    std::fputs(completion_script(shell).c_str(), stdout);
    return tools::kDone;
  }
  if (const Status taken = profiles.take(app, arguments.global); !taken) {
    tools::print_error("andyx-cli", taken.error());
    return tools::kWrongUsage;
  }
  if (const auto ended = profiles.run(app)) return *ended;
  arguments.command = std::move(*values.chosen);
  return arguments;
}

}  // namespace andyx::cli
