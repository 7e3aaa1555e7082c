// All timeouts that follow from --metadata-store-query-timeout-ms. None of them affects how long a
// claim lasts, or how long a frozen node can hold a lock. A value, for any thread.
#pragma once

#include <algorithm>
#include <chrono>

namespace andyx::server {

struct SqlTimeouts {
  std::chrono::milliseconds query{2'000};

  // Returns the timeout of the statements that check a new connection, which find cold caches.
  std::chrono::milliseconds first_queries() const { return 5 * query; }
  // A login to a cloud database can take several seconds.
  std::chrono::milliseconds login() const {
    return std::max(first_queries(), std::chrono::milliseconds(10'000));
  }

  // These two bound a whole call of the store, in case the driver ignores its timeouts. Connecting
  // takes up to two logins, and about ten statements, of which only a few are expected to be slow.
  std::chrono::milliseconds call() const {
    return std::max(5 * query / 2, std::chrono::milliseconds(5'000));
  }
  std::chrono::milliseconds connecting() const { return 2 * login() + 3 * first_queries(); }

  bool operator==(const SqlTimeouts&) const = default;
};

// Rounds up, for the drivers and databases that count in seconds.
inline std::chrono::seconds::rep whole_seconds(std::chrono::milliseconds duration) {
  return std::chrono::ceil<std::chrono::seconds>(duration).count();
}

}  // namespace andyx::server
