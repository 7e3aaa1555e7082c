#include "server/broker/loop/allowance.h"

#include <algorithm>
#include <utility>

#include "protocol/base/limits.h"
#include "protocol/net/loop.h"

namespace andyx::server {
namespace {

constexpr std::uint64_t kSecondNs = 1'000'000'000;
constexpr std::uint64_t kSayAgainNs = 60 * kSecondNs;
constexpr std::uint64_t kMostNs = limits::kMaxQuotaWaitMs * 1'000'000ull;

}  // namespace

void Allowance::bound_by(const Quotas& quotas) {
  for (const QuotaKey& quota : kQuotaKeys) {
    const std::uint64_t most = quotas.*quota.member;
    if (bound(quota).most.exchange(most) != most) bound(quota).paid_ns = 0;
  }
}

Allowance::Wait Allowance::use(std::uint64_t Quotas::* what, std::uint64_t amount,
                               std::uint64_t now_ns) {
  const QuotaKey& quota = quota_of(what);
  Bound& used = bound(quota);
  const std::uint64_t most = used.most.load(std::memory_order_relaxed);
  if (most == 0) return {};
  const double cost_ns = static_cast<double>(amount) * kSecondNs / static_cast<double>(most);
  const std::uint64_t cost =
      static_cast<std::uint64_t>(std::min<double>(cost_ns, kMostNs + kSecondNs));
  std::uint64_t before = used.paid_ns.load(std::memory_order_relaxed);
  std::uint64_t paid = 0;
  do {
    const std::uint64_t from = std::max(before, now_ns - std::min(now_ns, kSecondNs));
    paid = std::min(from + cost, now_ns + kMostNs);
  } while (!used.paid_ns.compare_exchange_weak(before, paid, std::memory_order_relaxed));
  if (paid > now_ns) used.waits.fetch_add(1, std::memory_order_relaxed);
  return {paid, &quota};
}

bool Allowance::connect() {
  const std::uint64_t most =
      bound(quota_of(&Quotas::connections)).most.load(std::memory_order_relaxed);
  if (connections_.fetch_add(1, std::memory_order_relaxed) < most || most == 0) return true;
  disconnect();
  return false;
}

std::string Allowance::text_of(const QuotaKey& quota) const {
  return std::string(quota.key) + '=' + std::to_string(bound(quota).most.load()) + " of " + owner_;
}

bool Allowance::is_idle(std::uint64_t now_ns) const {
  return std::ranges::all_of(bounds_,
                             [&](const Bound& bound) { return bound.paid_ns.load() <= now_ns; });
}

bool Allowance::not_said_lately(std::uint64_t now_ns) {
  std::uint64_t due = say_again_ns_.load();
  return now_ns >= due && say_again_ns_.compare_exchange_strong(due, now_ns + kSayAgainNs);
}

std::shared_ptr<Allowance> Allowances::find(const std::string& owner, const Quotas& quotas) {
  if (quotas == Quotas{}) return nullptr;
  const std::lock_guard lock(mutex_);
  if (all_.size() >= sweep_at_) {  // those that begin anew are as good
    std::erase_if(all_, [now_ns = net::monotonic_ns()](const auto& entry) {
      return entry.second.use_count() == 1 && entry.second->is_idle(now_ns);
    });
    sweep_at_ = std::max<std::size_t>(2 * all_.size(), 64);
  }
  std::shared_ptr<Allowance>& found = all_[owner];
  if (!found) found = std::make_shared<Allowance>(owner);
  found->bound_by(quotas);
  return found;
}

std::vector<std::shared_ptr<const Allowance>> Allowances::all() const {
  const std::lock_guard lock(mutex_);
  std::vector<std::shared_ptr<const Allowance>> all;
  for (const auto& [owner, allowance] : all_) all.push_back(allowance);
  return all;
}

}  // namespace andyx::server
