#include "protocol/net/resolver.h"

#include <pthread.h>

#include <algorithm>
#include <cerrno>
#include <system_error>
#include <thread>
#include <utility>

#include "protocol/base/limits.h"

namespace andyx::net {
namespace {

// RFC 8305, section 4: in the order of getaddrinfo (RFC 6724), but the families take turns.
std::vector<SocketAddress> in_turns(const std::vector<SocketAddress>& sorted) {
  std::vector<SocketAddress> first, other, turns;
  for (const SocketAddress& one : sorted)
    (one.ss_family == sorted.front().ss_family ? first : other).push_back(one);
  for (std::size_t i = 0; i < sorted.size(); ++i) {
    if (i < first.size()) turns.push_back(first[i]);
    if (i < other.size()) turns.push_back(other[i]);
  }
  turns.resize(std::min(turns.size(), limits::kMaxAddressesOfName));
  return turns;
}

Resolver::Found look_up(const std::string& host) {
  addrinfo hints{};
  hints.ai_socktype = SOCK_STREAM;
  addrinfo* found = nullptr;
  const int rc = getaddrinfo(host.c_str(), nullptr, &hints, &found);
  if (rc == EAI_SYSTEM) return fail(ErrorCode::kUnreachable, std::system_category().message(errno));
  if (rc != 0) return fail(ErrorCode::kUnreachable, gai_strerror(rc));
  auto addresses = in_turns(to_list(found));
  freeaddrinfo(found);
  if (addresses.empty()) return fail(ErrorCode::kUnreachable, "the host name has no IP address");
  return addresses;
}

}  // namespace

Resolver& Resolver::instance() {
  static Resolver& resolver = *new Resolver;
  return resolver;
}

Result<Resolver::Ticket> Resolver::ask(const std::string& host, Done done) {
  const std::lock_guard lock(mutex_);
  if (awaited_ >= limits::kMaxLookUpsAwaited) {
    return fail(ErrorCode::kOverloaded, "too many connections are waiting for DNS lookups (" +
                                            std::to_string(awaited_) + ")");
  }
  const auto known = names_.find(host);
  const bool under_way = known != names_.end() && known->second.under_way;
  if (!under_way && threads_ < limits::kMaxLookUpThreads && !start_thread() && threads_ == 0)
    return fail(ErrorCode::kOverloaded, "cannot start a thread for the DNS lookup");
  Name& name = names_[host];
  if (!std::exchange(name.under_way, true)) queue_.push_back(host);
  name.last_asked = ++last_ticket_;
  name.awaited_by.emplace(last_ticket_, std::move(done));
  ++awaited_;
  return last_ticket_;
}

void Resolver::forget(const std::string& host, Ticket ticket) {
  const std::lock_guard lock(mutex_);
  const auto name = names_.find(host);
  if (name != names_.end()) awaited_ -= name->second.awaited_by.erase(ticket);
}

std::vector<SocketAddress> Resolver::last_found(const std::string& host) {
  const std::lock_guard lock(mutex_);
  const auto name = names_.find(host);
  return name == names_.end() ? std::vector<SocketAddress>{} : name->second.last_found;
}

bool Resolver::start_thread() {
  try {
    std::thread([this] {
      pthread_setname_np(pthread_self(), "andyx-names");
      serve_queue();
    }).detach();
  } catch (const std::system_error&) {
    return false;  // those that run serve the whole queue
  }
  ++threads_;
  return true;
}

void Resolver::serve_queue() {
  std::unique_lock lock(mutex_);
  while (!queue_.empty()) {
    const std::string host = std::move(queue_.front());
    queue_.pop_front();
    Found found = fail(ErrorCode::kUnreachable, "the DNS lookup was canceled");
    if (!names_[host].awaited_by.empty()) {
      lock.unlock();
      found = look_up(host);
      lock.lock();
    }
    settle(host, std::move(found));
  }
  --threads_;
}

void Resolver::settle(const std::string& host, Found found) {
  Name& name = names_[host];
  name.under_way = false;
  if (found) {
    name.last_found = *found;
  } else if (!name.last_found.empty()) {
    found = name.last_found;
  }
  const auto awaited_by = std::exchange(name.awaited_by, {});
  awaited_ -= awaited_by.size();
  for (const auto& [ticket, done] : awaited_by) done(found);
  if (name.last_found.empty()) {
    names_.erase(host);
  } else if (names_.size() > limits::kMaxNamesRemembered) {
    forget_oldest();
  }
}

void Resolver::forget_oldest() {
  auto oldest = names_.end();
  for (auto name = names_.begin(); name != names_.end(); ++name) {
    if (name->second.under_way) continue;
    if (oldest == names_.end() || name->second.last_asked < oldest->second.last_asked)
      oldest = name;
  }
  if (oldest != names_.end()) names_.erase(oldest);
}

}  // namespace andyx::net
