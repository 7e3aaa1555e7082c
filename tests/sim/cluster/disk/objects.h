// The object store of a run, in memory. All processes share it, and it outlives them.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include "server/objects/object_store.h"

namespace andyx::simulation {

enum class StoreFault : std::uint8_t {
  kNone,
  kOutage,
  kFlaky,     // some requests fail, some of them after they have taken effect
  kHang,      // requests time out, and some writes take effect even later
  kThrottle,  // all requests are rejected for 1.5 of every 2.5 seconds
};
void set_store_fault(StoreFault fault);

enum class ObjectDamage : std::uint8_t { kDelete, kTruncate, kFlipBit };
// Returns false if the object does not exist.
bool damage_object(const std::string& key, ObjectDamage damage);
// An object stays damaged until it is written again.
bool is_object_damaged(const std::string& key);

std::unique_ptr<server::ObjectStore> connect_to_objects();

}  // namespace andyx::simulation
