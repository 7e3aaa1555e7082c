// What a cluster has that takes TLS only, serves only users, and whose nodes know each other by a
// secret. Blocking; one thread.
#pragma once

#include <string>
#include <vector>

#include "andyx/client.h"
#include "tests/fault/cluster/kafka_properties.h"

namespace andyx::test::fault {

class Secured {
 public:
  // Makes `directory`, with an authority and a certificate that is valid for these hosts.
  Secured(std::string directory, const std::vector<std::string>& hosts);

  std::vector<std::string> server_flags() const;
  // Once there is a node: users for the workload, who may only produce and consume, and for the
  // command line. `server`: where its owner may do everything.
  void make_users(const std::string& server) const;

  client::ClientOptions client_options() const;  // of the workload
  KafkaProperties kafka_properties() const;      // of the workload
  std::vector<std::string> cli_options() const;

 private:
  std::string file(const std::string& name) const { return directory_ + '/' + name; }

  const std::string directory_;
};

}  // namespace andyx::test::fault
