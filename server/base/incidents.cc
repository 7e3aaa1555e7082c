#include "server/base/incidents.h"

#include <cstdlib>

#include "protocol/net/loop.h"
#include "server/core/metadata/image.h"

namespace andyx::server {

// A clock that is set back must not keep a problem for longer.
bool Incidents::Entry::has_ended(TimeUs now_us) const {
  return std::cmp_greater_equal(std::abs(now_us - added_us) / 1'000, incident.shown_for_ms);
}

bool Incidents::add(Incident incident) {
  const TimeUs now_us = net::wall_time_us();
  const std::scoped_lock lock(mutex_);
  const auto [found, is_first] =
      entries_.try_emplace({incident.topic, incident.code, incident.cause});
  Entry& entry = found->second;
  const bool is_new = is_first || entry.has_ended(now_us);
  if (!is_new) incident.count += entry.incident.count;
  entry = {std::move(incident), now_us};
  return is_new;
}

Problems Incidents::list(const Image& image) {
  const TimeUs now_us = net::wall_time_us();
  const std::scoped_lock lock(mutex_);
  Problems listed;
  std::erase_if(entries_, [&](const auto& each) {
    const Incident& incident = each.second.incident;
    const auto topic =
        incident.topic == 0 ? std::make_shared<const Topic>() : image.find_topic(incident.topic);
    if (!topic || each.second.has_ended(now_us)) return true;
    if (std::optional<Problem> found = incident.describe(*topic, incident.count)) {
      if (incident.topic != 0) found->set_topic(*topic);
      listed.push_back(std::move(*found));
    }
    return false;
  });
  return listed;
}

}  // namespace andyx::server
