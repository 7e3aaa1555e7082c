// What a tenant or a user has used of its quotas on this node. All connections that use the same
// one share it. Any thread.
#pragma once

#include <array>
#include <atomic>
#include <cstdint>
#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <utility>
#include <vector>

#include "server/core/metadata/quotas.h"

namespace andyx::server {

class Allowance {
 public:
  explicit Allowance(std::string owner) : owner_(std::move(owner)) {}  // "tenant shop"

  // One that is another now begins anew: nobody waits for what was before.
  void bound_by(const Quotas& quotas);

  // What has to wait, and for which quota.
  struct Wait {
    std::uint64_t until_ns = 0;  // of `now_ns`' clock; not over that: it does not wait
    const QuotaKey* quota = nullptr;
  };
  // Of kQuotaKeys, but for the connections. A second's worth may be used at once.
  Wait use(std::uint64_t Quotas::* what, std::uint64_t amount, std::uint64_t now_ns);
  // Until when all is paid that was used of it.
  std::uint64_t paid_ns(const QuotaKey& quota) const { return bound(quota).paid_ns.load(); }

  bool connect();  // false: there are as many as it may have
  void disconnect() { connections_.fetch_sub(1, std::memory_order_relaxed); }

  const std::string& owner() const { return owner_; }
  // How often somebody had to wait for it.
  std::uint64_t waits(const QuotaKey& quota) const { return bound(quota).waits.load(); }
  std::string text_of(const QuotaKey& quota) const;  // "quota-requests=10 of user alice"
  bool is_idle(std::uint64_t now_ns) const;
  bool not_said_lately(std::uint64_t now_ns);  // that it slows somebody: once a minute

 private:
  struct Bound {
    std::atomic<std::uint64_t> most{0};     // 0: none
    std::atomic<std::uint64_t> paid_ns{0};  // what was used fits into the time until then
    std::atomic<std::uint64_t> waits{0};
  };
  const Bound& bound(const QuotaKey& quota) const { return bounds_[&quota - kQuotaKeys]; }
  Bound& bound(const QuotaKey& quota) { return bounds_[&quota - kQuotaKeys]; }

  const std::string owner_;
  std::array<Bound, std::size(kQuotaKeys)> bounds_;  // in their order
  std::atomic<std::uint64_t> connections_{0};
  std::atomic<std::uint64_t> say_again_ns_{0};
};

// Those of a node, by their owners.
class Allowances {
 public:
  // Null: it has no quotas.
  std::shared_ptr<Allowance> find(const std::string& owner, const Quotas& quotas);
  std::vector<std::shared_ptr<const Allowance>> all() const;

 private:
  mutable std::mutex mutex_;
  std::map<std::string, std::shared_ptr<Allowance>> all_;
  std::size_t sweep_at_ = 64;
};

}  // namespace andyx::server
