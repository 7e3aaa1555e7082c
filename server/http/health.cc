// Whether this node lives, and whether it serves: for those who start and stop it, and for load
// balancers.
#include <string>
#include <utility>

#include "server/base/storage_trouble.h"
#include "server/broker/authentication.h"
#include "server/broker/core_loop.h"
#include "server/broker/session.h"
#include "server/http/routes.h"

namespace andyx::server::http {
namespace {

constexpr std::uint64_t kStuckMs = 10'000;

std::string stuck_loop(const Node& node) {
  const std::uint64_t now_ms = net::boottime_ns() / 1'000'000;
  for (const auto& loop : node.loops) {
    const std::uint64_t turned_ms = loop->turned_ms();
    if (turned_ms == 0 || now_ms < turned_ms + kStuckMs) continue;
    return "event loop " + std::to_string(loop->index()) + " has been stalled for " +
           std::to_string((now_ms - turned_ms) / 1'000) + " s";
  }
  return {};
}

// Why clients are better off elsewhere; empty: they are not.
std::string what_is_missing(Session& session) {
  const Node& node = session.loop().node();
  if (node.stopping)
    return "the node no longer serves clients, for example because it is shutting down; see its log";
  if (std::string stuck = stuck_loop(node); !stuck.empty()) return stuck;
  if (std::string problem = why_it_stores_nothing(node.shard->status(), node.config.data_dir);
      !problem.empty())
    return problem;
  const auto self = session.image().find_node(node.config.node_id);
  if (!self || !self->alive) return "the cluster considers this node offline";
  return {};
}

Response answer(const std::string& trouble, const std::string& good) {
  if (trouble.empty()) return {.body = good + "\n"};
  return {.status = 503, .body = trouble + "\n"};
}

}  // namespace

void answer_healthz(const Asker& asker, Request, Respond respond) {
  respond(answer(stuck_loop(asker.session.loop().node()), "alive"));
}

void answer_readyz(const Asker& asker, Request, Respond respond) {
  respond(answer(what_is_missing(asker.session), "ready"));
}

}  // namespace andyx::server::http
