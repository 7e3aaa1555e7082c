// The command line of andyx-cli, parsed. Values.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "andyx/admin.h"
#include "andyx/client.h"
#include "andyx/consumer.h"
#include "andyx/types.h"
#include "clients/text/scope_arguments.h"
#include "protocol/base/one_of.h"
#include "tools/cli/cluster_arguments.h"
#include "tools/cli/message_arguments.h"
#include "tools/cli/metadata_arguments.h"
#include "tools/common/exit_status.h"

namespace CLI {  // NOLINT(readability-identifier-naming): the namespace of CLI11
class App;
}

namespace andyx::cli {

enum class OutputFormat : std::uint8_t { kTable, kJson };

struct GlobalOptions {
  std::string server;  // one, or several separated by commas
  OutputFormat output = OutputFormat::kTable;
  std::uint32_t timeout_ms = 30'000;  // without any progress
  bool front_door = false;            // the servers pass on what is for others
  bool wide = false;                  // tables with all columns
  client::TlsOptions tls;
  client::Credentials credentials;
  std::string profile;           // the profile that supplied the server; empty if none did
  std::string name_space;        // as given; in a Session, as resolved (topic_namespace.h)
  bool use_environment = true;   // false if the ANDYX_* variables describe another cluster
  bool yes = false;              // skip the confirmation of a destructive command
  bool wait_for_server = false;  // a service waits until a server responds
};

// Shown again and again, or once.
struct Watching {
  bool watch = false;
  std::uint32_t interval_ms = 1'000;
  std::optional<std::uint64_t> count;  // how often; not given: until a signal
};

struct TopicCreate {
  std::string topic;
  client::TopicSpec spec;
  bool partitions_given = false;
  SettingList set;
  client::RetentionPolicy retention;  // without any limit, the topic inherits its policy
  bool if_not_exists = false;
};
struct TopicList : Watching {
  std::string pattern;  // empty: all
  bool stats = false;   // asks for each topic
  bool names = false;   // nothing else, one a line
};
struct TopicDescribe {
  std::string topic;
};
struct TopicDelete {
  std::string topic;  // or a pattern
  bool drop_outputs = false;
};
struct TopicPurge {
  std::string topic;
  std::optional<client::Start> before;  // not given: latest
  std::optional<std::uint32_t> partition;
};
struct TopicCompact {
  std::string topic;
  std::optional<std::uint32_t> partition;
  bool status = false;   // show the state, and start nothing
  bool no_wait = false;  // exit as soon as the pass has been requested
  std::optional<std::uint32_t> wait_timeout_ms;
};

struct SubscriptionCreate {
  std::string topic;
  std::string subscription;
  client::SubscriptionType type = client::SubscriptionType::kUnique;
  client::SubscriptionMode mode = client::SubscriptionMode::kResilient;
  std::optional<client::Start> from;  // not given: latest
  bool key_ordered = false;
  client::DeliverySettings delivery;
};
struct SubscriptionAlter {
  std::string topic;
  std::string subscription;
  client::SubscriptionChange change;
};
struct SubscriptionList : Watching {
  std::string topic;   // empty: of every topic
  bool names = false;  // nothing else, one a line; of one topic
};
struct SubscriptionDescribe : Watching {
  std::string topic;
  std::string subscription;
};
struct SubscriptionReset {
  std::string topic;
  std::string subscription;
  std::optional<client::Start> to;  // always set by the parser
  std::optional<std::uint32_t> partition;
};
struct SubscriptionDelete {
  std::string topic;
  std::string subscription;
};

struct DeadList {
  std::string topic;
  std::optional<std::string> subscription;  // that gave up on them
  std::optional<std::uint64_t> count;
  bool decode = false;
};
struct DeadRedrive {
  std::string topic;
  std::optional<std::string> subscription;
  std::optional<std::uint64_t> count;
  std::vector<client::DeadLetterId> ids;  // empty: all
  bool only_failed_subscription = false;
};
struct DeadDiscard {
  std::string topic;
  std::vector<client::DeadLetterId> ids;
};
struct ProducerCreate {
  std::string topic;
  std::string producer;
  client::ProducerInstance instance = client::ProducerInstance::kMultiple;
};
struct ProducerList {
  std::string topic;
};
struct ProducerDelete {
  std::string topic;
  std::string producer;
};

struct NodeStatus {};

// A command of which nobody else needs the values: its options and what it does stand in one place
// (add_call in command_options.h).
struct Session;
using Call = std::function<Result<tools::ExitStatus>(Session&)>;

// This is a struct because an alias would put the whole list into the symbol of every function and
// lambda that mentions a command, which adds about 700 KB to the object.
struct Command
    : OneOf<Call, TopicCreate, TopicList, TopicDescribe, TopicDelete, TopicPurge, TopicCompact,
            Produce, Read, Consume, SubscriptionCreate, SubscriptionAlter, SubscriptionList,
            SubscriptionDescribe, SubscriptionReset, SubscriptionDelete, DeadList, DeadRedrive,
            DeadDiscard, ProducerCreate, ProducerList, ProducerDelete, NodeStatus, ScopeCreate,
            ScopeList, ScopeDescribe, ScopeDelete, SettingsCommand, TopicAlter, RetentionSet,
            RetentionShow, RetentionDelete, ClusterStatusCommand, ClusterNodes, ClusterRemove,
            ClusterAdd, ClusterDrain, ClusterReplace, ClusterBalance, ClusterSafeToStop,
            ClusterMove, ClusterElect, ClusterErase, MetadataBackup, MetadataRestore,
            MetadataForceRecover> {
  using OneOf::OneOf;
};

struct Arguments {
  GlobalOptions global;
  Command command;
  std::vector<std::string> words{};  // the command line, from the program's name on
};

// Prints help and version to stdout, what is wrong to stderr; then the status says how to exit.
std::variant<Arguments, tools::ExitStatus> parse_arguments(int argc, const char* const* argv);

// Returns the command with its relative times added to tools::cluster_time_us(), which is unknown
// at the first parse.
Command with_cluster_times(const Arguments& arguments);

// Calls `inspect` with the table of all commands and options, which exists only during the call.
void inspect_commands(const std::function<void(CLI::App&)>& inspect);

}  // namespace andyx::cli
