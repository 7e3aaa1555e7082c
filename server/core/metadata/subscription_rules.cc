#include "server/core/metadata/subscription_rules.h"

#include <array>
#include <limits>

#include "common_generated.h"
#include "protocol/base/limits.h"
#include "protocol/base/try.h"
#include "protocol/base/unconfirmed_acks.h"
#include "server/core/metadata/apply_commands.h"
#include "server/core/subscription/batch_filter.h"

namespace andyx::server {
namespace {

struct Setting {
  std::string_view name;
  std::uint32_t DeliveryPolicy::* value;
  std::int64_t DeliveryChange::* specified;
  std::int64_t max;
};

constexpr std::array<Setting, 7> kSettings{{
    {"the ack timeout in ms", &DeliveryPolicy::ack_timeout_ms, &DeliveryChange::ack_timeout_ms,
     limits::kMaxAckTimeoutMs},
    {"the back-off in ms", &DeliveryPolicy::backoff_ms, &DeliveryChange::backoff_ms,
     limits::kMaxRedeliveryDelayMs},
    {"the maximum back-off in ms", &DeliveryPolicy::max_backoff_ms, &DeliveryChange::max_backoff_ms,
     limits::kMaxRedeliveryDelayMs},
    {"the delivery limit", &DeliveryPolicy::max_deliveries, &DeliveryChange::max_deliveries,
     std::numeric_limits<std::uint32_t>::max()},
    {"the idle time in ms", &DeliveryPolicy::delete_after_idle_ms,
     &DeliveryChange::delete_after_idle_ms, limits::kMaxSubscriptionIdleMs},
    {"the limit of unconfirmed acknowledgements", &DeliveryPolicy::max_unconfirmed_acks,
     &DeliveryChange::max_unconfirmed_acks, limits::kMaxUnconfirmedAcks},
    {"the rate limit", &DeliveryPolicy::max_rate, &DeliveryChange::max_rate, kMaxDeliveryRate},
}};

// Stores `specified` in `value`, unless it is -1.
template <typename T>
Status change_value(T& value, std::int64_t specified, std::string_view name, std::int64_t max) {
  if (specified == -1) return {};
  if (specified < 0 || specified > max) {
    return fail(ErrorCode::kBadArgument,
                std::string(name) + " must be from 0 to " + std::to_string(max) + ", but is " +
                    std::to_string(specified),
                "Specify a value in that range.");
  }
  value = static_cast<T>(specified);
  return {};
}

}  // namespace

Result<DeliveryPolicy> changed_policy(DeliveryPolicy policy, const DeliveryChange& change) {
  for (const Setting& setting : kSettings)
    ANDYX_TRY(
        change_value(policy.*setting.value, change.*setting.specified, setting.name, setting.max));
  ANDYX_TRY(change_value(policy.max_age_ms, change.max_age_ms, "the maximum age in ms",
                         limits::kMaxRetentionMs));
  ANDYX_TRY(change_value(policy.dead_letter_expired, change.dead_letter_expired,
                         "dead_letter_expired", 1));
  ANDYX_TRY(change_value(policy.paused_until_us, change.paused_until_us, "the end of the pause",
                         kUntilResumed));
  if (policy.delete_after_idle_ms != 0 &&
      policy.delete_after_idle_ms < limits::kMinSubscriptionIdleMs) {
    return fail(ErrorCode::kBadArgument,
                "the idle time of a temporary subscription is less than one second",
                "Specify a longer time. A number without a unit means milliseconds.");
  }
  if (change.set_filter_where) policy.filter_where = change.filter_where;
  if (change.set_filter_key) policy.filter_key = change.filter_key;
  if (const auto valid = compile_filter(policy.filter()); !valid)
    return std::unexpected(valid.error());
  return policy;
}

Result<DeliveryPolicy> requested_policy(bool queue, const DeliveryChange& change) {
  return changed_policy(queue ? queue_preset : DeliveryPolicy{}, change);
}

bool accepts(const SubscriptionRecord& existing, const SubscriptionProposal& proposal) {
  const SubscriptionSpec& spec = proposal.spec;
  if (proposal.delivery.queue && !existing.delivery.queue) return false;
  if (!proposal.adopt_mode && existing.mode != spec.mode) return false;
  if (proposal.adopt_type) return existing.key_ordered || !spec.key_ordered;
  return existing.type == spec.type && existing.key_ordered == spec.key_ordered;
}

bool is_same_type(const SubscriptionRecord& a, const SubscriptionRecord& b) {
  return a.type == b.type && a.mode == b.mode && a.key_ordered == b.key_ordered &&
         a.delivery.queue == b.delivery.queue;
}

Result<AlterSubscriptionCommand> alter_command(TopicId topic, const SubscriptionRecord& existing,
                                               const SubscriptionAlteration& alteration) {
  AlterSubscriptionCommand command{.topic_id = topic,
                                   .name = existing.name,
                                   .type = existing.type,
                                   .mode = existing.mode,
                                   .key_ordered = existing.key_ordered,
                                   .delivery = existing.delivery};
  if (alteration.set_type) {
    command.type = alteration.type;
    command.delivery.queue = alteration.queue;
  }
  if (command.delivery.queue && !existing.delivery.queue) {
    command.mode = protocol::SubscriptionMode::nonresilient;
    for (const Setting& setting : kSettings) {
      std::uint32_t& value = command.delivery.*setting.value;
      if (value == 0) value = queue_preset.*setting.value;
    }
  }
  if (alteration.set_mode) command.mode = alteration.mode;
  if (alteration.set_key_ordered) command.key_ordered = alteration.key_ordered;
  const auto delivery = changed_policy(command.delivery, alteration.delivery);
  if (!delivery) return std::unexpected(delivery.error());
  command.delivery = *delivery;
  return command;
}

std::string_view type_name(const SubscriptionRecord& subscription) {
  if (subscription.delivery.queue) return "queue";
  return protocol::EnumNameSubscriptionType(subscription.type);
}

}  // namespace andyx::server
