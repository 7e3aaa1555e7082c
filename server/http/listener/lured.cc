#include "server/http/listener/lured.h"

#include <arpa/inet.h>

#include <algorithm>
#include <array>
#include <string>

#include "server/broker/loop/core_loop.h"
#include "server/broker/session/session.h"
#include "server/http/listener/credentials.h"

namespace andyx::server::http {
namespace {

// Of "LocalHost:8540", "[::1]" and "http://localhost": "localhost", "::1".
std::string name_of(std::string_view host) {
  if (const std::size_t scheme = host.find("://"); scheme != std::string_view::npos)
    host.remove_prefix(scheme + 3);
  std::string name(host.starts_with('[') ? host.substr(1, host.find(']') - 1)
                                         : host.substr(0, host.find(':')));
  std::ranges::transform(name, name.begin(),
                         [](char c) { return c >= 'A' && c <= 'Z' ? c | 32 : c; });
  if (name.ends_with('.')) name.pop_back();
  return name;
}

bool is_address(const std::string& name) {
  std::array<unsigned char, sizeof(in6_addr)> bytes{};
  return inet_pton(AF_INET, name.c_str(), bytes.data()) == 1 ||
         inet_pton(AF_INET6, name.c_str(), bytes.data()) == 1;
}

bool is_named(const RequestContext& context, const std::string& name) {  // by --http-names
  return std::ranges::any_of(context.config.http.names,
                             [&](const std::string& one) { return name_of(one) == name; });
}

// Nobody can make such a name lead here but those who run this network.
bool is_ours(const RequestContext& context, const std::string& name) {
  constexpr std::string_view kPrivate[] = {".local", ".localhost", ".internal", ".home.arpa"};
  if (!name.contains('.') || is_address(name)) return true;
  const auto ends_in = [&](std::string_view end) { return name.ends_with(end); };
  if (std::ranges::any_of(kPrivate, ends_in)) return true;
  if (context.image != nullptr) {
    for (const NodeRecord& node : context.image->nodes)
      if (name_of(node.host) == name) return true;
  }
  return is_named(context, name);
}

}  // namespace

std::optional<Response> refuse_lured(const Session& session, const Request& request,
                                     bool only_local) {
  return refuse_lured({session.loop().node().config, &session.image(), session.encrypted()},
                      request, only_local);
}

std::optional<Response> refuse_lured(const RequestContext& context, const Request& request,
                                     bool only_local) {
  const std::string_view said = request.field("host"), from = request.field("origin");
  const std::string host = name_of(said), origin = name_of(from);
  if (only_local) {
    const auto local = [&](const std::string& name) {
      return name.empty() || name.ends_with(".localhost") || net::is_loopback({.host = name}) ||
             is_named(context, name);
    };
    if (local(host) && local(origin)) return std::nullopt;
    return problem(
        403, "foreign_host",
        "this listener accepts only local host names, but the request has Host " +
            std::string(said) + (from.empty() ? "" : " and Origin ") + std::string(from),
        "Use localhost in the URL. If you use a reverse proxy, add its name to the server's "
        "http-names option.");
  }
  if (!from.empty() && origin != host && !is_named(context, origin)) {
    return problem(
        403, "foreign_host",
        "cross-site request: Origin " + std::string(from) + " does not match Host " +
            std::string(said),
        "Pages of other sites cannot use this API. If you use a reverse proxy, make it forward "
        "the Host header unchanged, or add its name to the server's http-names option.");
  }
  // Such a page knows no password and has no certificate for its name. Rights that are checked
  // somewhere leave the rest to anybody.
  const bool proves_itself =
      !credentials_of(request).empty() || context.encrypted || context.config.access.required;
  if (host.empty() || proves_itself || is_ours(context, host)) return std::nullopt;
  return problem(403, "foreign_host", "this server does not accept the host name " + host,
                 "Use the server's IP address, or add " + host + " to its http-names option.");
}

}  // namespace andyx::server::http
