#include "tools/cli/arguments.h"

#include <cstdio>
#include <span>

#include "protocol/base/limits.h"
#include "protocol/base/unconfirmed_acks.h"
#include "protocol/base/version.h"
#include "tools/cli/acl_commands.h"
#include "tools/cli/backup_options.h"
#include "tools/cli/cluster_options.h"
#include "tools/cli/command_options.h"
#include "tools/cli/completion.h"
#include "tools/cli/config/options.h"
#include "tools/cli/consume_options.h"
#include "tools/cli/control_commands.h"
#include "tools/cli/dead_options.h"
#include "tools/cli/group_options.h"
#include "tools/cli/key_options.h"
#include "tools/cli/message_options.h"
#include "tools/cli/metadata_options.h"
#include "tools/cli/mirror/options.h"
#include "tools/cli/mistyped.h"
#include "tools/cli/problem_options.h"
#include "tools/cli/profiles.h"
#include "tools/cli/schema/options.h"
#include "tools/cli/scope_options.h"
#include "tools/cli/support_options.h"
#include "tools/cli/topic_namespace.h"
#include "tools/cli/transaction_options.h"
#include "tools/cli/unused_options.h"
#include "tools/cli/user_options.h"
#include "tools/common/options.h"

namespace andyx::cli {
namespace {

using tools::add_choice;
using tools::add_duration;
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
  TopicCompact topic_compact;
  MessageValues messages;
  SubscriptionCreate subscription_create;
  SubscriptionAlter subscription_alter;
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

void add_watch(CLI::App& app, Watching& watching) {
  CLI::Option* watch =
      app.add_flag("-w,--watch", watching.watch, "Refresh the output until you press Ctrl-C");
  add_duration<std::uint32_t>(app, "--interval", watching.interval_ms,
                              "Time between refreshes (default 1s)", 1, kMaxTimeoutMs)
      ->needs(watch);
  add_number<std::uint64_t>(app, "-n,--count", watching.count, "N",
                            "Exit after N refreshes (default: never)", 1)
      ->needs(watch);
}

void add_topic_list(CLI::App& group, Values& values) {
  TopicList& list = values.topic_list;
  CLI::App& app = add_command(group, "list", "List topics", values.chosen, list);
  app.add_option("PATTERN", list.pattern,
                 "List only topics that match, such as 'orders.*' or 'shop/*/*/*'")
      ->type_name("");
  app.add_flag("--stats", list.stats,
               "Also show message and byte counts, which takes one request per topic. --watch adds "
               "the message rate");
  app.add_flag("--names", list.names, "Print only the names, one per line");
  add_watch(app, list);
}

void add_topic_compact(CLI::App& group, Values& values) {
  TopicCompact& compact = values.topic_compact;
  CLI::App& app =
      add_command(group, "compact", "Compact every replica of a topic now, and show the progress",
                  values.chosen, compact);
  add_topic_name(app, compact.topic);
  add_number<std::uint32_t>(app, "-p,--partition", compact.partition, "P",
                            "Compact only this partition (default: all)", 0,
                            limits::kMaxPartitionsPerTopic - 1);
  CLI::Option* status = app.add_flag("--status", compact.status,
                                     "Show the state of compaction instead of starting a pass");
  CLI::Option* no_wait =
      app.add_flag("--no-wait", compact.no_wait, "Start the pass, but do not wait for it")
          ->excludes(status);
  add_duration<std::uint32_t>(
      app, "--wait-timeout", compact.wait_timeout_ms,
      "Exit with status 4 if the pass takes longer than this (default: no limit)", 1)
      ->excludes(status)
      ->excludes(no_wait);
  app.footer(
      "The topic's cleanup-policy must include compact. Such a topic is also compacted "
      "automatically.\n"
      "The pass continues if you stop this command. If it fails on a replica, or if a replica is\n"
      "unavailable, the exit status is 3.");
}

// Throws CLI::ValidationError if the server would reject or ignore the policy of a new topic.
void check_new_retention(const TopicCreate& topic) {
  const client::RetentionPolicy& policy = topic.retention;
  if (policy.hard_ms >= 0 && policy.soft_ms > policy.hard_ms)
    throw CLI::ValidationError("--retention-soft", "must not be longer than --retention");
  bool only_compacted = topic.spec.compacted;
  for (const auto& [key, value] : topic.set)
    if (key == "cleanup-policy") only_compacted = value == "compact";
  if (only_compacted && policy != client::RetentionPolicy{}) {
    throw CLI::ValidationError(
        "--retention",
        "has no effect on a topic that is only compacted; pass --set cleanup-policy=compact,delete");
  }
}

void add_topic_create(CLI::App& group, Values& values) {
  TopicCreate& topic = values.topic_create;
  CLI::App& create = add_command(group, "create", "Create a topic", values.chosen, topic);
  add_topic_name(create, topic.topic);
  client::TopicSpec& spec = topic.spec;
  add_number<std::uint32_t>(create, "-p,--partitions", spec.partitions, "N",
                            "Number of partitions (default 1)", 1, limits::kMaxPartitionsPerTopic);
  add_number<std::uint32_t>(
      create, "--replication-factor", spec.replication_factor, "R",
      "Replicas per partition (default 3; with fewer brokers, it grows to 3 as they join)", 1,
      limits::kMaxReplicationFactor);
  create.add_flag(
      "--async", spec.async,
      "Replicate asynchronously: a message is acknowledged as soon as one replica has "
      "it, even with --acks quorum, and there is no automatic failover. A forced election (cluster elect --accept-data-loss) can lose acknowledged messages");
  create.add_flag("--compacted", spec.compacted,
                  "Keep only the last message of each key, and require keys. This sets "
                  "cleanup-policy to compact");
  add_set(create, topic.set);
  create.get_option("--set")->description(
      "Set a setting of the topic; can be repeated. See andyx-cli help topic settings");
  add_retention_limits(create, topic.retention);
  create.add_flag("--if-not-exists", topic.if_not_exists,
                  "Succeed if the topic exists, and leave it unchanged");
  create.footer(
      "Without a retention option, the topic inherits its retention policy.\n"
      "Example: andyx-cli topic create orders -p 4 --retention 7d --set dedup-window-ms=1m");
  create.callback([&create, &topic, &values] {
    check_new_retention(topic);
    topic.partitions_given = create.count("--partitions") > 0;
    values.chosen = topic;
  });
}

CLI::App& add_topic_commands(CLI::App& app, Values& values) {
  CLI::App& group =
      add_group(app, "topic", "Create, list, describe, alter, compact, purge and delete topics");
  add_topic_create(group, values);
  add_topic_list(group, values);
  CLI::App& describe = add_command(group, "describe", "Show a topic and its partitions",
                                   values.chosen, values.topic_describe);
  add_topic_name(describe, values.topic_describe.topic);
  CLI::App& remove =
      add_command(group, "delete", "Delete a topic with its messages and subscriptions",
                  values.chosen, values.topic_delete);
  remove
      .add_option("TOPIC", values.topic_delete.topic,
                  "NAME, andyx://tenant/product/component/NAME, or a pattern such as 'test.*'. In "
                  "a script, a pattern requires --yes")
      ->required()
      ->type_name("");
  remove.add_flag("--drop-outputs", values.topic_delete.drop_outputs,
                  "Delete it even if outputs from or to it are pending, which drops them");
  TopicPurge& purge = values.topic_purge;
  CLI::App& purge_app = add_command(
      group, "purge", "Delete a topic's messages, even unacknowledged ones, but keep the topic",
      values.chosen, purge);
  add_topic_name(purge_app, purge.topic);
  add_parsed(
      purge_app, "--before", purge.before, &tools::parse_start, kStartType,
      "Delete the messages before this position (default latest, which deletes all of them)");
  add_number<std::uint32_t>(purge_app, "-p,--partition", purge.partition, "P",
                            "Purge only this partition (default: all)", 0,
                            limits::kMaxPartitionsPerTopic - 1);
  add_topic_compact(group, values);
  add_topic_cancel(group, values.chosen);
  return group;
}

void add_producer_commands(CLI::App& app, Values& values) {
  CLI::App& group = add_group(app, "producer", "Create, list and delete named producers");
  const auto add_name = [](CLI::App& command, std::string& producer) {
    command.add_option("NAME", producer, "Name of the producer")->required();
  };
  ProducerCreate& create = values.producer_create;
  CLI::App& create_app =
      add_command(group, "create", "Register a named producer on a topic", values.chosen, create);
  add_topic_name(create_app, create.topic);
  add_name(create_app, create.producer);
  add_choice(create_app, "--instance", create.instance, tools::instance_choices(),
             "Whether one instance or any number of instances may be connected at a time (default "
             "multiple)");

  CLI::App& list = add_command(group, "list", "List the named producers of a topic", values.chosen,
                               values.producer_list);
  add_topic_name(list, values.producer_list.topic);

  CLI::App& remove =
      add_command(group, "delete", "Delete a named producer and reject its further messages",
                  values.chosen, values.producer_delete);
  add_topic_name(remove, values.producer_delete.topic);
  add_name(remove, values.producer_delete.producer);
}

// `defaults` is true for a new subscription. When one is altered, an omitted setting stays as it
// is.
void add_delivery_settings(CLI::App& app, client::DeliverySettings& settings, bool defaults) {
  const auto with_default = [defaults](const std::string& text, const std::string& of_queue) {
    return defaults ? text + " (default " + of_queue + " for a queue, otherwise 0)" : text;
  };
  add_duration<std::uint32_t>(
      app, "--ack-timeout", settings.ack_timeout_ms,
      with_default("Redeliver a message that is not acknowledged within this time. 0 means never",
                   "1m"),
      0, limits::kMaxAckTimeoutMs);
  add_backoff_options(app, settings, defaults);
  add_number<std::uint32_t>(
      app, "--max-deliveries", settings.max_deliveries, "N",
      with_default(
          "Move a message to the dead-letter topic after N failed deliveries. 0 means never",
          "10"));
  add_subscription_filter(app, settings, defaults);
  add_duration<std::uint32_t>(
      app, "--delete-after-idle", settings.delete_after_idle_ms,
      "Delete the subscription after this long without a consumer. 0 means never", 0,
      limits::kMaxSubscriptionIdleMs);
  add_number<std::uint32_t>(
      app, "--max-unconfirmed-acks", settings.max_unconfirmed_acks, "N",
      "In a resilient unique or failover subscription, consumers without their own limit pause "
      "while N acknowledgements of a partition are not durable yet. A higher limit is faster on a "
      "slow network, but a crash can repeat N messages per partition. 0 means 4096",
      0, limits::kMaxUnconfirmedAcks);
  add_control_settings(app, settings, defaults);
}

void add_subscription_alter(CLI::App& group, Values& values) {
  SubscriptionAlter& alter = values.subscription_alter;
  client::SubscriptionChange& change = alter.change;
  CLI::App& app = add_command(
      group, "alter", "Change a subscription's type, mode or settings, and keep its position",
      values.chosen, alter);
  add_topic_name(app, alter.topic);
  add_subscription_name(app, alter.subscription);
  CLI::App& changes =
      *app.add_option_group("Changes", "Specify at least one. What you omit stays as it is");
  changes.require_option(1, 0);
  add_choice(changes, "--type", change.type, tools::type_choices(),
             std::string(kTypeMeaning) + "Consumers that specify another type are disconnected");
  add_choice(changes, "--mode", change.mode, tools::mode_choices(),
             std::string(kModeMeaning) + "Consumers that specify another mode are disconnected");
  // The count is not positive for --key-ordered=false.
  CLI::Option* ordered = changes.add_flag_function(
      "--key-ordered", [&change](std::int64_t count) { change.key_ordered = count > 0; },
      "With the type shared or queue, deliver messages with the same key in order");
  changes
      .add_flag_function(
          "--no-key-ordered", [&change](std::int64_t count) { change.key_ordered = count <= 0; },
          "Turn key ordering off")
      ->excludes(ordered);
  add_delivery_settings(changes, change.delivery, false);
  app.footer(
      "A subscription that becomes a queue gets a queue's defaults for the settings that were 0.\n"
      "Example: andyx-cli subscription alter jobs workers --type queue --max-deliveries 5");
}

void add_subscription_commands(CLI::App& app, Values& values) {
  CLI::App& group = add_group(
      app, "subscription", "Create, list, describe, alter, pause, reset and delete subscriptions");
  SubscriptionCreate& create = values.subscription_create;
  CLI::App& create_app =
      add_command(group, "create", "Create a subscription", values.chosen, create);
  add_topic_name(create_app, create.topic);
  add_subscription_name(create_app, create.subscription);
  add_choice(create_app, "--type", create.type, tools::type_choices(),
             std::string(kTypeMeaning) + "The default is unique");
  add_choice(create_app, "--mode", create.mode, tools::mode_choices(),
             std::string(kModeMeaning) + "The default is resilient");
  add_parsed(create_app, "--from", create.from, &tools::parse_start, kStartType,
             "Position of the first message to deliver (default latest, which delivers only new "
             "messages)");
  create_app.add_flag("--key-ordered", create.key_ordered,
                      "With --type shared or queue, deliver messages with the same key in order");
  add_delivery_settings(create_app, create.delivery, true);
  create_app.callback([&create_app, &values, &create] {
    if (create.type == client::SubscriptionType::kQueue && create_app.count("--mode") > 0 &&
        create.mode == client::SubscriptionMode::kResilient)
      throw CLI::ValidationError("--mode", "a queue is always nonresilient");
    values.chosen = create;
  });

  SubscriptionList& list = values.subscription_list;
  CLI::App& list_app = add_command(group, "list", "List subscriptions with their lag and state",
                                   values.chosen, list);
  CLI::Option* topic =
      list_app.add_option("TOPIC", list.topic, "List only the subscriptions of this topic")
          ->type_name("");
  list_app.add_flag("--names", list.names, "Print only the names, one per line")->needs(topic);
  add_watch(list_app, list);

  CLI::App& describe =
      add_command(group, "describe", "Show a subscription's position, lag and consumers",
                  values.chosen, values.subscription_describe);
  add_topic_name(describe, values.subscription_describe.topic);
  add_subscription_name(describe, values.subscription_describe.subscription);
  add_watch(describe, values.subscription_describe);

  add_subscription_alter(group, values);
  add_pause_and_resume(group, values.chosen);

  SubscriptionReset& reset = values.subscription_reset;
  CLI::App& reset_app =
      add_command(group, "reset", "Move a subscription's position to skip or replay messages",
                  values.chosen, reset);
  add_topic_name(reset_app, reset.topic);
  add_subscription_name(reset_app, reset.subscription);
  add_parsed(reset_app, "--to", reset.to, &tools::parse_start, kStartType,
             "Position of the next message to deliver")
      ->required();
  add_number<std::uint32_t>(reset_app, "-p,--partition", reset.partition, "P",
                            "Reset only this partition (default: all)", 0,
                            limits::kMaxPartitionsPerTopic - 1);

  CLI::App& remove = add_command(group, "delete", "Delete a subscription and its position",
                                 values.chosen, values.subscription_delete);
  add_topic_name(remove, values.subscription_delete.topic);
  add_subscription_name(remove, values.subscription_delete.subscription);
  group.footer("Example: andyx-cli subscription create jobs workers --type queue --from earliest");
}

void add_global_options(CLI::App& app, GlobalOptions& global) {
  app.set_version_flag("--version", version_line("andyx-cli"));
  app.add_option(
         "--server", global.server,
         "Addresses of one or more nodes of the cluster. The first node that responds is used")
      ->envname("ANDYX_SERVER")
      ->capture_default_str()
      ->type_name("HOST:PORT,…");
  app.add_flag("--front-door", global.front_door,
               "Connect only to the --server addresses, which forward requests to the other nodes. "
               "Use this for a cluster behind a proxy");
  tools::add_tls_options(app, global.tls);
  tools::add_credential_options(app, global.credentials);
  const auto check_namespace = [](const std::string& text) -> std::string {
    if (text.empty()) return "must not be empty";
    if (text == kNamespaceOfUser) return {};
    const auto parsed = parse_namespace(text);
    return parsed ? "" : parsed.error().message;
  };
  app.add_option(
         "-N,--namespace", global.name_space,
         "The component, as TENANT/PRODUCT/COMPONENT, to which topic names without slashes refer. user means "
         "the namespace of the authenticated user, and default means "
         "default/default/default")
      ->envname("ANDYX_NAMESPACE")
      ->check(check_namespace)
      ->type_name("PATH|user|default");
  add_choice(app, "-o,--output", global.output, output_choices(), "Output format (default table)")
      ->check([](const std::string& word) {
        const std::string ours = start_option_for(word);
        return ours.empty()
                   ? ours
                   : "'" + word + "' is not an output format: did you mean '" + ours + "'?";
      });
  app.add_flag("--wide", global.wide,
               "Show all table columns instead of those that fit in 100 characters");
  add_duration<std::uint32_t>(app, "--timeout", global.timeout_ms,
                              "Exit with status 4 after this long without progress (default 30s)",
                              1, kMaxTimeoutMs);
}

// Adds --yes to every command that asks for confirmation (confirmation.h).
void add_yes_flags(CLI::App& app, bool& yes) {
  constexpr std::pair<const char*, const char*> kDestructive[] = {
      {"topic", "delete"},       {"topic", "purge"},        {"subscription", "delete"},
      {"subscription", "reset"}, {"retention", "set"},      {"retention", "delete"},
      {"tenant", "delete"},      {"product", "delete"},     {"component", "delete"},
      {"producer", "delete"},    {"user", "delete"},        {"token", "delete"},
      {"cluster", "remove"},     {"cluster", "elect"},      {"cluster", "erase"},
      {"topic", "alter"},        {"topic", "settings"},     {"tenant", "settings"},
      {"product", "settings"},   {"component", "settings"}, {"cluster", "replace"},
      {"transaction", "abort"},  {"group", "reset"},        {"group", "delete"},
      {"acl", "delete"},         {"backup", "create"},      {"schema", "delete"},
      {"subscription", "alter"}, {"cluster", "settings"}};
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
  if (!text && place.app().get_require_subcommand_min() > 0) text = find_missing_command(place);
  return text ? CLI::ParseError(*text, CLI::ExitCodes::ExtrasError) : error;
}

const CLI::App* add_help_command(CLI::App& app, std::vector<std::string>& words) {
  CLI::App* help =
      app.add_subcommand("help", "Show the help for a command, for example: help topic create");
  help->add_option("COMMAND", words, "Name of the command, such as topic create")->type_name("");
  return help;
}

const CLI::App* add_completion_command(CLI::App& app, Shell& shell) {
  CLI::App* completion =
      app.add_subcommand("completion", "Print a tab completion script for a shell");
  add_choice(*completion, "SHELL", shell, shell_choices(), "Shell to print the script for")
      ->required();
  completion->footer(
      "To enable completion in new bash shells: andyx-cli completion bash >> ~/.bashrc");
  return completion;
}

// All commands, and the values that parsing stores.
struct CommandTable {
  CommandTable();

  Arguments arguments;
  Values values;
  Profiles profiles;
  std::vector<std::string> help_words;
  Shell shell{};
  const CLI::App* help = nullptr;
  const CLI::App* completion = nullptr;
  CLI::App app{
      "Produces and consumes messages, and administers an Andy X cluster.\n"
      "Exit status: 0 success, 1 usage error, 2 server unreachable, 3 request rejected, 4 timeout,\n"
      "5 the command of consume --exec failed",
      "andyx-cli"};
};

CommandTable::CommandTable() {
  app.formatter(std::make_shared<tools::WrappingFormatter>());
  app.require_subcommand(1);
  app.fallthrough();  // global options may follow the command
  arguments.global.server = tools::kDefaultServer;
  add_global_options(app, arguments.global);
  CLI::App& topics = add_topic_commands(app, values);
  add_message_commands(app, values.messages, values.chosen);
  add_key_commands(app, values.chosen);
  add_subscription_commands(app, values);
  add_dead_commands(app, values.dead, values.chosen);
  add_scope_commands(app, topics, values.scopes, values.chosen);
  topics.footer("Example: andyx-cli topic create orders --partitions 4");
  add_producer_commands(app, values);
  add_group_commands(app, values.chosen);
  add_schema_commands(app, values.chosen);
  add_transaction_commands(app, values.chosen);
  CLI::App& node = add_group(app, "node", "Show the status of a node");
  add_command(node, "status", "Show the storage, event loops and memory of the connected node",
              values.chosen, values.node_status);
  add_cluster_commands(app, values.cluster, values.chosen);
  add_problem_commands(app, values.chosen);
  add_user_commands(app, values.chosen);
  add_acl_commands(app, values.chosen);
  add_config_commands(app, values.chosen, arguments.global.yes);
  add_backup_commands(app, values.chosen);
  add_mirror_commands(app, values.chosen, arguments.global.wait_for_server);
  add_metadata_commands(app, values.metadata, values.chosen);
  add_support_commands(app, values.chosen);
  add_yes_flags(app, arguments.global.yes);
  profiles.add_to(app);
  help = add_help_command(app, help_words);
  app.footer(
      "A DURATION is a value such as 500ms, 30s, 1h30m or 7d; a number alone means milliseconds.\n"
      "A TIME is a value such as 2024-03-01T12:30:00Z, 2024-03-01 (midnight UTC), -1h or +1h.\n\n"
      "Examples:\n"
      "  echo hello | andyx-cli produce greetings               # creates the topic if needed\n"
      "  andyx-cli read greetings                               # prints all stored messages\n"
      "  andyx-cli consume greetings -s mailer --from earliest  # prints and acknowledges "
      "messages\n"
      "  andyx-cli help consume");
  completion = add_completion_command(app, shell);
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
  CommandTable table;
  CLI::App& app = table.app;
  Arguments& arguments = table.arguments;
  const auto words = std::span(argv, static_cast<std::size_t>(argc)).subspan(1);
  if (!words.empty() && std::string_view(words[0]) == kCompleteWord)
    return print_completion(argv[0], complete(app, words.subspan(1)));
  std::vector<std::string> warnings;
  try {
    warnings = parse_command_line(app, argc, argv);
  } catch (const CLI::ParseError& error) {
    const int status = app.exit(explained(follow(app, words), error));
    return status == 0 ? tools::kDone : tools::kWrongUsage;
  }
  if (table.help->parsed()) {  // `help topic create` is `topic create --help`
    table.help_words.emplace_back("--help");
    return parse_words(argv[0], table.help_words);
  }
  if (table.completion->parsed()) {
    std::fputs(completion_script(table.shell).c_str(), stdout);
    return tools::kDone;
  }
  if (const Status taken = table.profiles.take(app, arguments.global); !taken) {
    tools::print_error("andyx-cli", taken.error());
    return tools::kWrongUsage;
  }
  warn_of_unused_options(follow(app, words), arguments.global, warnings);
  tools::print_warnings(app, warnings);
  if (const auto ended = table.profiles.run(app, arguments.global.output)) return *ended;
  arguments.command = *table.values.chosen;
  arguments.words.assign(argv, argv + argc);
  return arguments;
}

Command with_cluster_times(const Arguments& arguments) {
  CommandTable table;
  std::vector<const char*> argv;
  argv.reserve(arguments.words.size());
  for (const std::string& word : arguments.words) argv.push_back(word.c_str());
  try {
    parse_command_line(table.app, static_cast<int>(argv.size()), argv.data());
  } catch (const CLI::ParseError&) {
    return arguments.command;  // A time would be before 1970.
  }
  return *table.values.chosen;
}

void inspect_commands(const std::function<void(CLI::App&)>& inspect) {
  CommandTable table;
  inspect(table.app);
}

}  // namespace andyx::cli
