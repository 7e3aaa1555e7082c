// The consumers of a subscription as its coordinator knows them. A value.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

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

}  // namespace andyx::server
