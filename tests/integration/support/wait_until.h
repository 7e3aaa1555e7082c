// Waiting for a condition, with a deadline. Tests wait for what they need, never for time to pass.
#pragma once

#include <algorithm>
#include <chrono>
#include <concepts>
#include <thread>

namespace andyx::test {

using Clock = std::chrono::steady_clock;
using Millis = std::chrono::milliseconds;

inline constexpr Millis kGenerous{30'000};  // no test is about this long; a hang ends here

// True as soon as `condition()` is; false when it is not so within `deadline`.
// Many conditions start andyx-cli. Those are checked less often as the wait gets longer, so that
// they leave the CPU to the servers. This lengthens a wait by a tenth at most.
template <std::predicate Condition>
[[nodiscard]] bool wait_until(Condition&& condition, Millis deadline = kGenerous) {
  const auto start = Clock::now();
  for (auto asked = start; !condition(); asked = Clock::now()) {
    const auto now = Clock::now();
    if (now >= start + deadline) return false;
    const Clock::duration pause = std::min((now - asked) * 8, (now - start) / 10);
    std::this_thread::sleep_for(std::clamp<Clock::duration>(pause, Millis(2), Millis(250)));
  }
  return true;
}

}  // namespace andyx::test
