// Ages state whose stored time is in the future. Either the clock was ahead when it was stored, or
// the clock is behind now. The stored time must therefore be kept, and counts again as soon as the
// clock reaches it. Pure value.
#pragma once

#include <optional>

#include "protocol/base/ids.h"
#include "protocol/base/limits.h"

namespace andyx::server {

inline bool is_future(TimeUs stored_us, TimeUs now_us) {
  return stored_us > now_us + limits::kMaxClockErrorUs;
}

class FutureTimes {
 public:
  // Returns the stored time, or for a future one, when the first of those was noticed.
  TimeUs effective(TimeUs stored_us, TimeUs now_us) {
    if (!is_future(stored_us, now_us)) return stored_us;
    if (!noticed_us_ || is_future(*noticed_us_, now_us)) noticed_us_ = now_us;
    return *noticed_us_;
  }
  // Does the same for the first item of a queue, where a valid time ends a run of future ones.
  TimeUs effective_first(TimeUs stored_us, TimeUs now_us) {
    if (!is_future(stored_us, now_us)) noticed_us_.reset();
    return effective(stored_us, now_us);
  }

 private:
  std::optional<TimeUs> noticed_us_;
};

}  // namespace andyx::server
