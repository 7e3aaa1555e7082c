#include "tests/sim/cluster/runtime/network.h"

#include <algorithm>
#include <cassert>
#include <map>
#include <set>
#include <utility>

#include "tests/sim/cluster/runtime/link.h"
#include "tests/sim/cluster/runtime/socket.h"

namespace andyx::simulation {
namespace {

constexpr Time kLongestRetransmission = 200 * kMs;

using Route = std::pair<std::string, std::string>;
std::map<Route, Link> links;
std::multiset<Route> blocked_routes;
std::map<Route, Time> delayed_routes;
std::set<std::string> hosts_without_power;
std::vector<network::Filter> active_filters;

void update_link(const Route& route, Link& link) {
  const auto& [from, to] = route;
  if (from == to) return;
  link.has_power = !hosts_without_power.contains(from);
  link.is_blocked = hosts_without_power.contains(to);
  link.delay = 0;
  const std::string any = network::kEveryHost;
  for (const Route& rule : {route, Route(from, any), Route(any, to), Route(any, any)}) {
    link.is_blocked = link.is_blocked || blocked_routes.contains(rule);
    if (delayed_routes.contains(rule)) link.delay = std::max(link.delay, delayed_routes.at(rule));
  }
  if (link.is_blocked) return;
  for (Socket* socket : std::exchange(link.stalled, {}))
    socket->deliver_after(network_rng().below(kLongestRetransmission));
}

void update_links() {
  for (auto& [route, link] : links) update_link(route, link);
}

}  // namespace

Link& link_between(const std::string& from, const std::string& to) {
  const auto [entry, is_new] = links.try_emplace({from, to});
  if (is_new) update_link(entry->first, entry->second);
  return entry->second;
}

Rng& network_rng() {
  static Rng rng = random_stream("network");
  return rng;
}

const network::Filter* find_filter(const Socket& sender, bool opens_connection, std::size_t bytes) {
  // The end that has connected has the even descriptor.
  const Socket& client = Socket::of(sender.descriptor() & ~1);
  const net::Address &from = client.address(), &to = client.peer().address();
  for (const network::Filter& filter : active_filters) {
    const auto is_peer = [&](const std::string& host) {
      return host != filter.host &&
             (filter.peers.empty() || std::ranges::count(filter.peers, host) > 0);
    };
    const bool is_covered = (filter.incoming && to.host == filter.host && is_peer(from.host)) ||
                            (filter.outgoing && from.host == filter.host && is_peer(to.host));
    if (is_covered && (filter.port == 0 || filter.port == to.port) &&
        (opens_connection || !filter.spares_established) &&
        (filter.max_bytes == 0 || bytes > filter.max_bytes))
      return &filter;
  }
  return nullptr;
}

void network::set_filters(std::vector<Filter> filters) {
  active_filters = std::move(filters);
  update_links();
}

void network::block(const std::string& from, const std::string& to) {
  blocked_routes.emplace(from, to);
  update_links();
}

void network::unblock(const std::string& from, const std::string& to) {
  const auto found = blocked_routes.find({from, to});
  assert(found != blocked_routes.end());
  blocked_routes.erase(found);
  update_links();
}

void network::set_delay(const std::string& from, const std::string& to, Time delay) {
  delayed_routes[{from, to}] = delay;
  update_links();
}

void network::reset_connections(const std::string& host, std::uint32_t permille) {
  for (auto& [route, link] : links) {
    if (route.first != host || route.second == host) continue;
    for (Socket* socket : link.senders) {
      if (!socket->is_connected() || !network_rng().permille(permille)) continue;
      // The other end learns it later, and can still receive what was sent before.
      (network_rng().one_in(2) ? *socket : socket->peer()).reset();
    }
  }
}

void network::reset_ends(const std::string& host, const std::string& peer) {
  for (Socket* socket : link_between(host, peer).senders) {
    if (socket->is_connected()) socket->reset();
  }
}

void network::set_power(const std::string& host, bool is_on) {
  if (is_on)
    hosts_without_power.erase(host);
  else
    hosts_without_power.insert(host);
  update_links();
  for (auto& [route, link] : links) {
    if (!link.has_power) std::ranges::for_each(link.senders, &Socket::lose_unsent);
  }
}

}  // namespace andyx::simulation
