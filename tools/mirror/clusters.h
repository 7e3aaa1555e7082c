// The connections of one command to both clusters, which share one loop, and what it has selected.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>

#include "tools/mirror/mirror.h"
#include "tools/mirror/source/source.h"

namespace andyx::mirror {

class Clusters {
 public:
  Clusters(Options given, std::shared_ptr<client::ClientImpl> client,
           std::vector<net::Address> seeds, SourceAccess access, std::string own_id);
  ~Clusters() { close(); }
  // Fails all current and later requests. Another thread may be waiting for one.
  void close();

  bool matches(const std::string& pattern, const std::string& name) const;
  bool selects_topic(const std::string& name) const;
  bool excludes_topic(const std::string& name) const;
  // Returns the names of --rename, and those that the source's copies here already have.
  const TopicNames& names() const;
  std::string path_of(const std::string& name) const {
    return options.name_space + '/' + names().here(name);
  }
  // Finds the renamed copies in the namespace, with one request for each topic. Fails if one is
  // unavailable, so that names() may be incomplete. Does nothing once it has succeeded.
  Status learn_names();
  bool knows_all_names() const { return knows_all_names_; }
  const std::set<std::string>& dropped_exclusions() const { return dropped_exclusions_; }

  // Repeats `attempt` until it succeeds, fails permanently, or the command's timeout has passed.
  Status retry(const std::function<Status()>& attempt) const;

  const Options options;
  const std::shared_ptr<client::ClientImpl> target;
  Source source;
  const std::string target_kafka_id;  // the cluster id that the Kafka listener here reports

 private:
  void learn_exclusions(std::string_view patterns);

  std::set<std::string> dropped_exclusions_;
  std::map<std::string, TopicNames> learned_names_;  // by the id of the source
  bool knows_all_names_ = false;
};

}  // namespace andyx::mirror
