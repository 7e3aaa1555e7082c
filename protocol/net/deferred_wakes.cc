#include "protocol/net/deferred_wakes.h"

#include <utility>
#include <vector>

#include "protocol/net/doorbell.h"

namespace andyx::net {
namespace {

thread_local int deferring_scopes = 0;
// A loop is added only for the first task in its empty mailbox, so there are few of each.
thread_local std::vector<std::shared_ptr<const Doorbell>> deferred_doorbells;

}  // namespace

DeferredWakes::DeferredWakes() { ++deferring_scopes; }

DeferredWakes::~DeferredWakes() {
  if (--deferring_scopes > 0) return;
  for (const auto& doorbell : deferred_doorbells) doorbell->ring();
  deferred_doorbells.clear();
}

void DeferredWakes::ring(std::shared_ptr<const Doorbell> doorbell) {
  if (deferring_scopes == 0) return doorbell->ring();
  deferred_doorbells.push_back(std::move(doorbell));
}

}  // namespace andyx::net
