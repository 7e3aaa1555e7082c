// The consumers of a subscription as its coordinator knows them: read there, or from what another
// node says of them. A value.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "subscription_generated.h"

namespace andyx::server {

class Coordinator;

struct ConsumersView {
  struct Consumer {
    std::string name, address;
    std::int32_t priority = 0;
    std::int64_t attached_us = 0;
    std::vector<std::uint32_t> active;  // partitions; not of a shared subscription: all
  };
  std::vector<Consumer> consumers;  // in the order of their attaching
  std::string note;                 // why they are missing; empty: they are not
};

ConsumersView view_of(const Coordinator* coordinator);  // null: nobody is attached
ConsumersView view_of(const protocol::SubscriptionInfo& info, bool shared);

}  // namespace andyx::server
