#include "server/broker/loop/invalid_times.h"

#include <fmt/format.h>

#include "server/broker/loop/core_loop.h"
#include "server/core/cluster/problem_kinds.h"

namespace andyx::server {
namespace {

std::string_view consequence(const InvalidTimes& times) {
  const bool is_expiry = times.header == kExpiresHeader;
  if (times.fault == TimeFault::kMalformed) return "is not a number, so it is ignored";
  if (times.fault == TimeFault::kTooLate)
    return is_expiry ? "is probably in microseconds, so the message never expires"
                     : "is probably in microseconds, so the message is never due";
  return is_expiry ? "is probably in seconds or a duration, so no subscription delivers the message"
                   : "is probably in seconds or a duration, so the message is not delayed";
}

}  // namespace

void report_invalid_times(CoreLoop& here, TopicId topic, const InvalidTimes& times) {
  if (!here.image().find_topic(topic)) return;
  here.node().incidents.add({.code = problems::kInvalidMessageTime.code,
                             .topic = topic,
                             .count = times.count,
                             .text = fmt::format("{} {}", times.header, consequence(times))});
}

}  // namespace andyx::server
