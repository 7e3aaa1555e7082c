// Divides a number of turns equally among the tenants that want some, and a tenant's part among its
// readers. Every reader can have at least one. A newcomer gets its share immediately, so the total
// is exceeded until the others have released their surplus.
//
// Thread-safe. A turn belongs to the loop for which it was requested.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include "protocol/net/loop.h"

namespace andyx::server {

class FairTurns {
 public:
  // Its destruction releases the turn, or withdraws the request.
  struct Turn;

  explicit FairTurns(std::size_t total);

  // Calls `granted` on `loop`, but never immediately, and only if the result still exists. The
  // requests of one reader are granted in order.
  std::shared_ptr<Turn> request(const std::string& tenant, std::uint64_t reader, net::Loop& loop,
                                net::Task granted);
  // Returns how many turns the tenant holds or waits for.
  std::size_t demand(const std::string& tenant) const;
  // Drops all requests, including later ones. Call it after the loops have stopped.
  void stop();

 private:
  struct State;
  std::shared_ptr<State> state_;
};

}  // namespace andyx::server
