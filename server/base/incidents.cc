// A row's key is "incident:TOPIC:CAUSE:CODE". Its value has the numbers of the entry, and then the
// text.
#include "server/base/incidents.h"

#include <fmt/format.h>

#include <cstdlib>
#include <initializer_list>
#include <utility>

#include "protocol/net/loop.h"
#include "server/base/incident_problems.h"
#include "server/core/metadata/image.h"
#include "server/core/partition/snapshot_numbers.h"

namespace andyx::server {
namespace {

constexpr std::string_view kIncidentRowPrefix = "incident:";

}  // namespace

// A clock that is set back must not keep a problem for longer.
bool Incidents::Entry::has_ended(TimeUs now_us) const {
  return std::cmp_greater_equal(std::abs(now_us - added_us) / 1'000, incident.shown_for_ms);
}

Status Incidents::open(storage::StorageShard& shard) {
  shard_ = &shard;
  return shard.scan(storage::Table::kMeta, kIncidentRowPrefix,
                    [this](std::string_view key, std::string_view value) {
                      load(key, value);
                      return true;
                    });
}

void Incidents::load(std::string_view key, std::string_view value) {
  const std::vector<std::uint8_t> bytes(value.begin(), value.end());
  SnapshotNumbers in{.at = bytes.data(), .end = bytes.data() + bytes.size()};
  Entry entry{.incident = {.code = problem_kind(key.substr(key.rfind(':') + 1)).code,
                           .topic = static_cast<TopicId>(in.next()),
                           .cause = static_cast<NodeId>(in.next()),
                           .count = in.next(),
                           .shown_for_ms = in.next(),
                           .partition = static_cast<std::uint32_t>(in.next()),
                           .number = in.next()},
              .added_us = static_cast<TimeUs>(in.next())};
  Incident& incident = entry.incident;
  if (!in.ok || incident.code.empty()) return;  // A later version has written it.
  incident.text.assign(in.at, in.end);
  const Key loaded{incident.topic, incident.code, incident.cause};
  const std::scoped_lock lock(mutex_);
  entries_.emplace(loaded, std::move(entry));
}

storage::StatePut Incidents::row_of(const Key& key) const {
  const auto& [topic, code, cause] = key;
  storage::StatePut row{storage::Table::kMeta,
                        fmt::format("{}{}:{}:{}", kIncidentRowPrefix, topic, cause, code),
                        std::nullopt};
  const auto found = entries_.find(key);
  if (found == entries_.end()) return row;
  const auto& [incident, added_us] = found->second;
  std::vector<std::uint8_t> bytes;
  for (const std::uint64_t number : std::initializer_list<std::uint64_t>{
           topic, cause, incident.count, incident.shown_for_ms, incident.partition, incident.number,
           static_cast<std::uint64_t>(added_us)})
    put_number(bytes, number);
  row.value = std::string(bytes.begin(), bytes.end()) + incident.text;
  return row;
}

bool Incidents::add(Incident incident) {
  const TimeUs now_us = net::wall_time_us();
  const Key key{incident.topic, incident.code, incident.cause};
  std::unique_lock lock(mutex_);
  const auto [found, is_first] = entries_.try_emplace(key);
  Entry& entry = found->second;
  const bool is_new = is_first || entry.has_ended(now_us);
  if (!is_new) incident.count += entry.incident.count;
  entry = {std::move(incident), now_us};
  // A new row is saved again, because a concurrent save() may still delete its predecessor.
  changed_.insert(key);
  if (!is_new) return false;
  std::vector<storage::StatePut> rows{row_of(key)};
  lock.unlock();
  write(std::move(rows));
  return true;
}

Problems Incidents::list(const Image& image) {
  const TimeUs now_us = net::wall_time_us();
  const std::scoped_lock lock(mutex_);
  Problems listed;
  std::erase_if(entries_, [&](const auto& each) {
    const Incident& incident = each.second.incident;
    if (each.second.has_ended(now_us) || is_resolved(incident, image)) {
      changed_.insert(each.first);
      return true;
    }
    if (std::optional<Problem> found = describe_incident(incident, image))
      listed.push_back(std::move(*found));
    return false;
  });
  return listed;
}

void Incidents::save() {
  std::vector<storage::StatePut> rows;
  {
    const std::scoped_lock lock(mutex_);
    // If a deletion has failed, the next start loads that row and removes it again.
    if (has_failed_write_.exchange(false)) {
      for (const auto& [key, entry] : entries_) changed_.insert(key);
    }
    for (const Key& key : std::exchange(changed_, {})) rows.push_back(row_of(key));
  }
  write(std::move(rows));
}

void Incidents::write(std::vector<storage::StatePut> rows) {
  if (shard_ == nullptr || rows.empty()) return;
  storage::WriteGroup group;
  group.puts = std::move(rows);
  if (!shard_->submit(std::move(group), *this)) has_failed_write_ = true;
}

void Incidents::on_written(std::vector<storage::WriteResult> results) {
  for (const storage::WriteResult& result : results) {
    if (result.error != ErrorCode::kOk) has_failed_write_ = true;
  }
}

}  // namespace andyx::server
