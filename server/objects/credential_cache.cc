#include "server/objects/credential_cache.h"

#include <algorithm>

namespace andyx::server::objects {
namespace {

constexpr std::int64_t kMaxRenewalIntervalS = 3'600;

std::int64_t remaining_s(const Credentials& credentials) {
  return *credentials.expiry_s - net::wall_time_us() / 1'000'000;
}

// Halving the remaining time leaves room for several attempts, and for an inaccurate clock.
std::int64_t renewal_delay_s(const Result<Credentials>& credentials) {
  if (!credentials) return 1;
  if (!credentials->expiry_s) return credentials->reload_interval_s;
  return std::clamp<std::int64_t>(remaining_s(*credentials) / 2, 1, kMaxRenewalIntervalS);
}

}  // namespace

bool CredentialCache::is_usable() const {
  return current_ && !rejected_ && (!current_->expiry_s || remaining_s(*current_) > 0);
}

Result<Credentials> CredentialCache::get() {
  std::unique_lock lock(mutex_);
  loaded_.wait(lock, [this] { return !loading_ || is_usable(); });
  if (loading_ || (!rejected_ && net::steady_now() < renew_at_)) return current_;
  loading_ = true;
  lock.unlock();
  auto fresh = load_();
  lock.lock();
  if (fresh || !is_usable()) current_ = std::move(fresh);
  renew_at_ = net::steady_now() + std::chrono::seconds(renewal_delay_s(current_));
  loading_ = rejected_ = false;
  loaded_.notify_all();
  return current_;
}

void CredentialCache::reject(const Credentials& credentials) {
  const std::lock_guard lock(mutex_);
  if (current_ && current_->key_id == credentials.key_id && current_->secret == credentials.secret)
    rejected_ = true;
}

}  // namespace andyx::server::objects
