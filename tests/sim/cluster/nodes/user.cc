#include "tests/sim/cluster/nodes/user.h"

#include "protocol/base/try.h"
#include "tests/sim/cluster/runtime/history.h"
#include "tests/sim/cluster/runtime/scheduler.h"

namespace andyx::simulation {

User::User(const std::vector<net::Address>& servers)
    : options_{.servers = {},
               .name = "user",
               .request_timeout_ms = 3'000,
               .on_warning = [](const client::Warning&) {}} {
  for (const net::Address& address : servers) options_.servers.push_back(address.text());
}

Status User::attempt(const Task& task) const {
  auto client = client::Client::connect(options_);
  ANDYX_TRY(client);
  return task(*client);
}

void User::insist(std::string_view rule, const Task& task) const {
  for (const Time deadline = now() + (30 * kSecond);; sleep(300 * kMs)) {
    const Status status = attempt(task);
    if (status) return;
    if (now() > deadline) violation(rule, "{}: {}", status.error().name(), status.error().message);
  }
}

User::Task giving_up(NodeId node) {
  return [node](client::Client& client) {
    milestone("give up node {}", node);
    return client.admin().node_replace(node, true);
  };
}

}  // namespace andyx::simulation
