// What retention has recently deleted from a partition before it was acknowledged. Pure; any
// thread.
#pragma once

#include <algorithm>
#include <cstdint>
#include <cstdlib>
#include <string>
#include <string_view>
#include <vector>

#include "protocol/base/ids.h"

namespace andyx::server {

struct RetentionLoss {
  static constexpr TimeUs kRecentUs = 24LL * 3'600 * 1'000'000;
  // Every record of the cursor log carries the names.
  static constexpr std::size_t kMaxReaders = 4, kMaxReaderBytes = 128;

  TimeUs last_us = 0;                  // the wall time of the latest deletion
  std::uint64_t messages = 0;          // since the last day without one
  std::vector<std::string> readers{};  // the first subscriptions and groups that have lost them

  // A time far in the future is from a wrong clock.
  bool is_recent(TimeUs now_us) const {
    return messages > 0 && std::abs(now_us - last_us) < kRecentUs;
  }
  // `reader` is empty if the messages belong to no subscription or group.
  void add(std::uint64_t count, std::string_view reader, TimeUs now_us) {
    if (!is_recent(now_us)) *this = {};
    messages += count;
    last_us = now_us;
    reader = reader.substr(0, kMaxReaderBytes);
    if (!reader.empty() && readers.size() < kMaxReaders && std::ranges::count(readers, reader) == 0)
      readers.emplace_back(reader);
  }
};

}  // namespace andyx::server
