#include "server/base/limit_monitor.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <tuple>

namespace andyx::server {
namespace {

constexpr std::string_view kAclRemedy = "Delete unused ACLs, or use prefixed patterns.";
constexpr std::string_view kGroupConfigRemedy = "Delete the configurations of unused groups.";
constexpr std::string_view kSchemaRemedy = "Delete unused versions permanently.";
constexpr std::string_view kSubscriptionRemedy = "Delete unused subscriptions and share groups.";

// By LimitKind.
constexpr auto kLimitTexts = std::to_array<LimitText>({
    {"group_offsets", "Kafka groups and their offsets",
     "Reuse group ids, delete unused groups, lower kafka-offsets-retention-ms, or raise memory-limit."},
    {"group_members", "members of Kafka groups",
     "Use fewer consumers or group.protocol=consumer, or raise memory-limit."},
    {"transactional_ids", "transactional ids",
     "Reuse transactional ids, lower kafka-transactional-id-expiration-ms, or raise memory-limit."},
    {"open_transactions", "open transactions",
     "End transactions sooner, or lower transaction.timeout.ms."},
    {"transaction_partitions", "partitions in open transactions",
     "Write to fewer partitions in each transaction."},
    {"partitions", "partitions", "Delete unused topics, or add nodes."},
    {"subscriptions", "subscriptions", kSubscriptionRemedy},
    {"scopes", "products and components", "Delete unused products and components."},
    {"users", "users and tokens", "Delete unused users and tokens."},
    {"acls", "ACLs", kAclRemedy},
    {"group_configs", "group configurations", kGroupConfigRemedy},
    {"namespace_acls", "ACLs in one namespace", kAclRemedy},
    {"namespace_group_configs", "group configurations in one namespace", kGroupConfigRemedy},
    {"schemas", "bytes of schemas", kSchemaRemedy},
    {"namespace_schemas", "bytes of schemas in one namespace", kSchemaRemedy},
    {"topic_subscriptions", "subscriptions of one topic", kSubscriptionRemedy},
    {"topic_named_producers", "named producers of one topic", "Delete unused named producers."},
    {"partition_producers", "producer ids in one partition",
     "Reuse producers instead of creating one for each request."},
});
static_assert(kLimitTexts.size() == std::to_underlying(LimitKind::kPartitionProducers) + 1U);

}  // namespace

const LimitText& limit_text(LimitKind kind) { return kLimitTexts[std::to_underlying(kind)]; }

std::string describe_limit_use(const LimitUse& use) {
  return fmt::format("{} uses {:.0f}% of its limit for {}",
                     use.tenant == "*" ? "the cluster" : "tenant " + use.tenant, 100 * use.ratio(),
                     limit_text(use.kind).subject);
}

void LimitMonitor::report(Source source, std::uint32_t index, std::vector<LimitUse> uses) {
  const std::scoped_lock lock(mutex_);
  reports_[{source, index}] = std::move(uses);
}

std::vector<LimitUse> LimitMonitor::fullest() const {
  std::vector<LimitUse> all;
  {
    const std::scoped_lock lock(mutex_);
    for (const auto& [source, uses] : reports_) all.insert(all.end(), uses.begin(), uses.end());
  }
  std::ranges::sort(all, {}, [](const LimitUse& use) {
    return std::tuple(use.kind, std::string_view(use.tenant), -use.ratio());
  });
  const auto is_same = [](const LimitUse& a, const LimitUse& b) {
    return a.kind == b.kind && a.tenant == b.tenant;
  };
  all.erase(std::ranges::unique(all, is_same).begin(), all.end());
  return all;
}

}  // namespace andyx::server
