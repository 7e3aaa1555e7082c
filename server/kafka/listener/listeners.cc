#include "server/kafka/listener/listeners.h"

#include <unistd.h>

#include <array>
#include <climits>
#include <cstdlib>
#include <string>
#include <utility>

#include "server/base/log.h"

namespace andyx::server::kafka {
namespace {

// Unlike a native client, a Kafka client connects to exactly the host that the metadata contains,
// so that must not be a wildcard.
std::string advertised_host(const net::Address& listen, const net::Address& node_address) {
  if (!is_wildcard_host(listen.host)) return listen.host;
  if (!is_wildcard_host(node_address.host)) return node_address.host;
  // The image sets this conventional variable. A container's host name does not resolve on the
  // host, where clients connect through a mapped port.
  if (std::getenv("container") != nullptr) return "127.0.0.1";
  std::array<char, HOST_NAME_MAX + 1> name{};
  return ::gethostname(name.data(), name.size() - 1) == 0 ? name.data() : "localhost";
}

}  // namespace

Result<std::vector<net::AddressClaim>> claim_listeners(KafkaConfig& config,
                                                       const net::Address& node_address) {
  if (config.listeners.empty())
    log::info("not accepting Kafka connections; to accept them, set --kafka-listen");
  std::vector<net::AddressClaim> claims;
  for (KafkaListenerConfig& listener : config.listeners) {
    auto claim = net::claim_address(listener.listen);
    if (!claim && config.is_default) {
      log::warn("running without a Kafka listener; select another port with --kafka-listen",
                {{"message", claim.error().message}});
      config.listeners.clear();
      break;
    }
    if (!claim) {
      claim.error().message.insert(0, "--kafka-listen: ");
      return std::unexpected(std::move(claim.error()));
    }
    listener.listen = claim->address();
    if (listener.advertise.host.empty())
      listener.advertise.host = advertised_host(listener.listen, node_address);
    if (listener.advertise.port == 0) listener.advertise.port = listener.listen.port;
    claims.push_back(std::move(*claim));
  }
  return claims;
}

}  // namespace andyx::server::kafka
