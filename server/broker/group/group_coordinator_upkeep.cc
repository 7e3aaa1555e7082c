// How a GroupCoordinator ages: expiry, the grace period after a long stop, and the use of its
// limits.
#include <algorithm>
#include <cstdlib>

#include "server/base/log.h"
#include "server/broker/group/group_coordinator.h"
#include "server/broker/group/image_catalog.h"
#include "server/broker/log/partition_log.h"

namespace andyx::server {
namespace {

constexpr TimeUs kCoordinatorHourUs = 3'600'000'000;
constexpr TimeUs kLongStopUs = 2 * kCoordinatorHourUs, kMaxExpiryGraceUs = 24 * kCoordinatorHourUs;
constexpr std::uint64_t kGroupExpiryEveryMs = 30'000, kGroupUsageEveryMs = 1'000;

}  // namespace

bool GroupCoordinator::may_expire(TimeUs now_us) const {
  return !loaded_until_us_ && loop_.node().clock.is_trusted && now_us >= journal_.grace_until_us();
}

// A coordinator writes at least once an hour, so a longer gap in its log is downtime. The grace
// period is shorter than the stop, or nothing would expire on a server that is stopped every night.
void GroupCoordinator::note_running(TimeUs now_us) {
  if (!loop_.node().clock.is_trusted) return;
  TimeUs grace_until_us = std::min(journal_.grace_until_us(), now_us + kMaxExpiryGraceUs);
  const TimeUs stopped_us = now_us - std::exchange(loaded_until_us_, std::nullopt).value_or(now_us);
  if (stopped_us >= kLongStopUs) {
    grace_until_us = std::max(grace_until_us, now_us + std::min(stopped_us / 4, kMaxExpiryGraceUs));
    log::info(
        "Kafka offsets and transactional ids do not expire during the grace period after a long stop",
        {{"coordinator", partition_->index()},
         {"stopped_hours", stopped_us / kCoordinatorHourUs},
         {"grace_minutes", (grace_until_us - now_us) / 60'000'000}});
  }
  journal_.set_grace_until(grace_until_us > now_us ? grace_until_us : 0);
  if (std::abs(now_us - noted_running_us_) < kCoordinatorHourUs) return;
  noted_running_us_ = now_us;
  if (table_.bytes() + transactions_.bytes() > 0)
    journal_.await(GroupJournal::Needs::kProofOfMain, [](const Status&) {});
}

void GroupCoordinator::follow_topics() {
  const Image& image = loop_.image();
  if (std::exchange(followed_position_, image.position) == image.position) return;
  if (table_.catalog() == nullptr || table_.catalog()->position() < image.position)
    table_.set_catalog(std::make_shared<const ImageCatalog>(loop_.image_pointer()));
  const std::uint64_t version = topics_version_of(image),
                      deleted = image.next_topic_id - image.topics.size();
  if (std::exchange(topics_version_, version) != version) table_.topics_changed();
  if (std::exchange(deleted_topics_, deleted) != deleted) table_.topics_deleted();
}

void GroupCoordinator::expire(GroupTime time) {
  const std::uint64_t every_ms =
      std::min<std::uint64_t>(kGroupExpiryEveryMs, loop_.node().config.kafka.offsets_retention_ms);
  if (std::abs(time.wall_us - expired_at_us_) < static_cast<TimeUs>(every_ms) * 1'000 ||
      !may_expire(time.wall_us))
    return;
  const GroupExpiry expiry = table_.expire(time, topic_paths());
  if (!expiry.more) expired_at_us_ = time.wall_us;
  for (const auto& [key, offsets] : expiry.groups) {
    log::info("offsets of an idle Kafka group have expired",
              {{"namespace", key.name_space}, {"group", key.id}, {"offsets", offsets}});
  }
  if (std::abs(time.wall_us - logged_ids_us_) < kCoordinatorHourUs) return;
  for (const auto& [name_space, count] : transactions_.take_expired()) {
    logged_ids_us_ = time.wall_us;
    log::info("idle transactional ids have expired", {{"namespace", name_space}, {"ids", count}});
  }
}

void GroupCoordinator::report_usage(GroupTime time) {
  if (time.steady_ms < next_report_ms_) return;
  next_report_ms_ = time.steady_ms + kGroupUsageEveryMs;
  offsets_logs_.expire(time);
  memory_.resize(table_.bytes() + table_.tombstones().bytes() + transactions_.bytes() +
                 offsets_logs_.bytes());
  std::vector<LimitUse> uses;
  table_.report_usage(uses);
  transactions_.report_usage(uses);
  loop_.node().limit_monitor.report(LimitMonitor::Source::kCoordinator, partition_->index(),
                                    std::move(uses));
}

}  // namespace andyx::server
