#include "server/broker/activity/activity_history.h"

#include <doctest/doctest.h>

#include <algorithm>
#include <vector>

namespace andyx::server {
namespace {

constexpr std::uint32_t kSampleMs = 10'000;
constexpr std::int64_t kFirstSampleMs = 1'800'000'000'000;
constexpr std::size_t kHistoryBytes = std::size_t{16} << 20U;

constexpr std::int64_t end_of_sample(std::int64_t index) {
  return kFirstSampleMs + index * kSampleMs;
}

ActivityReport hour_of(const ActivityHistory& history, TopicId topic, std::int64_t last_sample) {
  return history.read({.topics = {topic},
                       .points = kHistoryPoints,
                       .step_ms = kSampleMs,
                       .end_ms = end_of_sample(last_sample)});
}

double messages_in_report(const ActivityReport& report) {
  double sum = 0;
  for (const HistoryPoint& point : report.points) sum += point.activity.messages_in;
  return sum;
}

TEST_CASE("the history of an idle node stays small, and old samples expire") {
  ActivityHistory history(kSampleMs, kHistoryBytes);
  history.record(end_of_sample(0), {{1, kWholeTopic, {.messages_in = 5}}});
  for (int sample = 1; sample < 1'000; ++sample) history.record(end_of_sample(sample), {{1}});
  CHECK(history.bytes() < 20'000);
  CHECK(std::ranges::all_of(hour_of(history, 1, 999).points, &HistoryPoint::recorded));
  CHECK(std::ranges::none_of(hour_of(history, 1, 0).points, &HistoryPoint::recorded));
}

TEST_CASE("with 10,000 busy topics, the history keeps the whole hour of each within its memory") {
  ActivityHistory history(kSampleMs, kHistoryBytes);
  std::vector<ActivityEntry> entries;
  for (TopicId topic = 1; topic <= 10'000; ++topic)
    entries.push_back({topic, kWholeTopic, {.messages_in = 10, .lag_messages = 7}});
  for (int sample = 1; sample <= 360; ++sample) {
    entries.back().activity.published = {.batches = 1, .max_us = sample == 100 ? 900.F : 1.F};
    history.record(end_of_sample(sample), entries);
    REQUIRE(history.bytes() <= kHistoryBytes);
  }
  const ActivityReport report = hour_of(history, 10'000, 360);
  CHECK(messages_in_report(report) == doctest::Approx(3'600));
  CHECK(report.points[99].activity.published.max_us == 900);
  CHECK(report.points[99].activity.lag_messages == 7);
  CHECK(report.merged_ms > kSampleMs);
  CHECK(report.merged_ms <= 360'000);
  CHECK(history.per_second(10'000, kWholeTopic).messages_in == doctest::Approx(1));
}

TEST_CASE("a longer step adds up the traffic and has the latest lag") {
  ActivityHistory history(kSampleMs, kHistoryBytes);
  history.record(end_of_sample(1), {{1, kWholeTopic, {.messages_in = 3, .lag_messages = 9}}});
  history.record(end_of_sample(2), {{2, kWholeTopic, {.messages_in = 50}},
                                    {1, kWholeTopic, {.messages_in = 4, .lag_messages = 2}},
                                    {1, kWholeTopic, {.lag_messages = 3}}});
  const ActivityReport report = history.read(
      {.topics = {1}, .points = 1, .step_ms = 2 * kSampleMs, .end_ms = end_of_sample(2)});
  CHECK(report.points.at(0).activity == Activity{.messages_in = 7, .lag_messages = 5});
}

TEST_CASE("no period is counted twice after the clock has been set back") {
  ActivityHistory history(kSampleMs, kHistoryBytes);
  for (const int sample : {1, 2, 3, 4, 2, 3})
    history.record(end_of_sample(sample), {{1, kWholeTopic, {.messages_in = 1}}});
  CHECK(messages_in_report(hour_of(history, 1, 4)) == 3);
}

TEST_CASE("a sample that exceeds the memory of the history leaves a gap") {
  ActivityHistory history(kSampleMs, sizeof(ActivityEntry));
  history.record(end_of_sample(1), {{1, kWholeTopic, {.messages_in = 1}}});
  CHECK(history.bytes() == 0);
  CHECK_FALSE(hour_of(history, 1, 1).points.back().recorded);
}

}  // namespace
}  // namespace andyx::server
