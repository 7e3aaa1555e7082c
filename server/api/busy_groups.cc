#include "server/api/busy_groups.h"

#include <set>

#include <xxhash.h>

#include "server/broker/assembly/broker_loop.h"
#include "server/broker/calls/ask.h"
#include "server/broker/calls/shared_call.h"

namespace andyx::server {
namespace {

constexpr std::uint64_t kReportBusyEveryMs = 1'000, kBusyForMs = 5'000;

void note_busy(CoreLoop& here, const BusyGroup& request, Done<BusyGroup> done) {
  for (const auto& loop : here.node().loops) {
    loop->net_loop().post([&to = *loop, request] {
      broker_of(to).share_activity().busy.add(request.group, to.net_loop().now_ms(), kBusyForMs);
    });
  }
  done(request);
}

}  // namespace

constexpr CallType<BusyGroup, BusyGroup> kBusyGroupCall =
    shared_call<CallId::kBusyGroup>({.skips_offline = true}, note_busy);

BusyGroup busy_group(std::string_view name_space, std::string_view id) {
  return {XXH3_64bits_withSeed(id.data(), id.size(),
                               XXH3_64bits(name_space.data(), name_space.size()))};
}

void report_busy(CoreLoop& here, BusyGroup group, const Topic& topic) {
  RecentIds& reported = broker_of(here).share_activity().reported;
  const std::uint64_t now_ms = here.net_loop().now_ms();
  if (reported.contains(group.group + topic.id, now_ms)) return;
  reported.add(group.group + topic.id, now_ms, kReportBusyEveryMs);
  std::set<NodeId> mains;
  for (const PartitionRecord& record : topic.partitions()) mains.insert(record.main);
  for (const NodeId main : mains) {
    if (main != 0 && main != here.node_id())
      ask_node(here, kBusyGroupCall, main, group, [](const Result<BusyGroup>&) {});
  }
}

bool is_busy_elsewhere(CoreLoop& here, BusyGroup group) {
  return broker_of(here).share_activity().busy.contains(group.group, here.net_loop().now_ms());
}

}  // namespace andyx::server
