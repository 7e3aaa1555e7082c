#include "server/objects/patient_store.h"

#include <algorithm>

#include "protocol/base/backoff.h"

namespace andyx::server {
namespace {

constexpr std::chrono::milliseconds kWantedCheckInterval{100};

const Error* error_of(const auto& result) { return result ? nullptr : &result.error(); }

}  // namespace

Status PatientStore::put(const std::string& key, std::span<const SharedBytes> parts) {
  Status result;
  repeat(key, [&] { return error_of(result = store_.put(key, parts)); });
  return result;
}

Result<bool> PatientStore::put_if_absent(const std::string& key, const SharedBytes& content) {
  Result<bool> result;
  repeat(key, [&] { return error_of(result = store_.put_if_absent(key, content)); });
  return result;
}

Result<std::optional<SharedBytes>> PatientStore::get(const std::string& key,
                                                     std::optional<ByteRange> range) {
  Result<std::optional<SharedBytes>> result;
  repeat(key, [&] { return error_of(result = store_.get(key, range)); });
  return result;
}

Result<std::vector<ListedObject>> PatientStore::list(const std::string& folder,
                                                     const std::string& after) {
  Result<std::vector<ListedObject>> result;
  repeat(folder, [&] { return error_of(result = store_.list(folder, after)); });
  return result;
}

Status PatientStore::remove(const std::string& key) {
  Status result;
  repeat(key, [&] { return error_of(result = store_.remove(key)); });
  return result;
}

void PatientStore::cancel() {
  store_.cancel();
  const std::lock_guard lock(mutex_);
  canceled_ = true;
  changed_.notify_all();
}

void PatientStore::repeat(const std::string& key, const std::function<const Error*()>& attempt) {
  using std::chrono::milliseconds;
  const net::Instant start = net::steady_now();
  for (std::uint32_t failures = 1;; ++failures) {
    const Error* error = attempt();
    if (error == nullptr || !is_transient(*error) || !is_wanted()) return;
    const auto elapsed = std::chrono::duration_cast<milliseconds>(net::steady_now() - start);
    if (elapsed >= patience_.duration) return;
    std::uint64_t seed = net::environment().random();
    const milliseconds backoff(
        backoff_ms(failures, patience_.min_delay.count(), patience_.max_delay.count(), seed));
    const milliseconds delay = std::min(backoff, patience_.duration - elapsed);
    if (patience_.on_retry) patience_.on_retry({key, *error, failures, elapsed, delay});
    if (!wait(delay)) return;
  }
}

bool PatientStore::wait(std::chrono::milliseconds delay) {
  const net::Instant end = net::steady_now() + delay;
  while (is_wanted()) {
    std::unique_lock lock(mutex_);
    const net::Instant now = net::steady_now();
    if (canceled_ || now >= end) return !canceled_;
    changed_.wait_until(lock, std::min<net::Instant>(end, now + kWantedCheckInterval),
                        [this] { return canceled_; });
  }
  return false;
}

}  // namespace andyx::server
