// What every command works with: the connected client and the global options. One thread.
#pragma once

#include "andyx/client.h"
#include "tools/cli/arguments.h"
#include "tools/cli/topic_namespace.h"

namespace andyx::cli {

struct Session {
  GlobalOptions options;
  client::Client client;
  bool anonymous = false;  // no credentials were given
  client::ClientOptions connected_with{};

  bool json() const { return options.output == OutputFormat::kJson; }
  std::string kafka_namespace() const {
    return options.name_space.empty() ? "default/default/default" : options.name_space;
  }
  // Convert between a topic's path and the name that the user types in the default namespace.
  std::string full_name(const std::string& name) const {
    return full_name_in(options.name_space, name);
  }
  std::string short_name(const std::string& path) const {
    return short_name_in(options.name_space, path);
  }
};

// How a command ended: a status, or the error that ended it.
using Outcome = Result<tools::ExitStatus>;

Result<client::ScopeInfo> find_topic_settings(Session& session, const std::string& topic);

// A topic is looked up first, and that error lists every permission that allows the lookup.
Error with_needed_permission(Error error, const char* permission);

// Replaces the general remedy for a missing response, which warns that the request may have taken
// effect.
Error with_read_only_remedy(Error error);

// Connects and runs the command; prints the error there was. Ignores SIGPIPE in this process:
// output that nobody reads ends a command quietly.
tools::ExitStatus run(const Arguments& arguments);

Outcome run_command(Session& session, const TopicCreate& command);
Outcome run_command(Session& session, const TopicList& command);
Outcome run_command(Session& session, const TopicDescribe& command);
Outcome run_command(Session& session, const TopicDelete& command);
Outcome run_command(Session& session, const TopicPurge& command);
Outcome run_command(Session& session, const TopicCompact& command);
Outcome run_command(Session& session, const Produce& command);
Outcome run_command(Session& session, const Read& command);
Outcome run_command(Session& session, const Consume& command);
Outcome run_command(Session& session, const SubscriptionCreate& command);
Outcome run_command(Session& session, const SubscriptionAlter& command);
Outcome run_command(Session& session, const SubscriptionList& command);
Outcome run_command(Session& session, const SubscriptionDescribe& command);
Outcome run_command(Session& session, const SubscriptionReset& command);
Outcome run_command(Session& session, const SubscriptionDelete& command);
Outcome run_command(Session& session, const DeadList& command);
Outcome run_command(Session& session, const DeadRedrive& command);
Outcome run_command(Session& session, const DeadDiscard& command);
Outcome run_command(Session& session, const ProducerCreate& command);
Outcome run_command(Session& session, const ProducerList& command);
Outcome run_command(Session& session, const ProducerDelete& command);
Outcome run_command(Session& session, const NodeStatus& command);
Outcome run_command(Session& session, const ScopeCreate& command);
Outcome run_command(Session& session, const ScopeList& command);
Outcome run_command(Session& session, const ScopeDescribe& command);
Outcome run_command(Session& session, const ScopeDelete& command);
Outcome run_command(Session& session, const SettingsCommand& command);
Outcome run_command(Session& session, const TopicAlter& command);
Outcome run_command(Session& session, const RetentionSet& command);
Outcome run_command(Session& session, const RetentionShow& command);
Outcome run_command(Session& session, const RetentionDelete& command);
Outcome run_command(Session& session, const ClusterStatusCommand& command);
Outcome run_command(Session& session, const ClusterNodes& command);
Outcome run_command(Session& session, const ClusterRemove& command);
Outcome run_command(Session& session, const ClusterAdd& command);
Outcome run_command(Session& session, const ClusterDrain& command);
Outcome run_cluster_demote(Session& session, const ClusterDemote& command);
Outcome run_command(Session& session, const ClusterReplace& command);
Outcome run_upgrade_finish(Session& session);
Outcome run_command(Session& session, const ClusterBalance& command);
Outcome run_command(Session& session, const ClusterSafeToStop& command);
Outcome run_command(Session& session, const ClusterMove& command);
Outcome run_command(Session& session, const ClusterElect& command);
Outcome run_command(Session& session, const ClusterErase& command);
Outcome run_command(Session& session, const MetadataBackup& command);

// What needs no connection, and goes on as another program.
Outcome run_offline(const MetadataRestore& command);
Outcome run_offline(const MetadataForceRecover& command);

}  // namespace andyx::cli
