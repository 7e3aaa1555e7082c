// Lets a main without a lease find out from its in-sync set that it has not been replaced. Runs on
// the partition's loop.
#pragma once

#include <cstdint>
#include <memory>
#include <utility>

#include "server/broker/core_loop.h"
#include "server/broker/partition/partition.h"
#include "server/runtime/done.h"

namespace andyx::server {

inline constexpr std::uint64_t kProveMainMs = 2'000;

// Calls `done` once the whole in-sync set has stored a new record, or with kNotMain on a timeout.
inline void prove_main(Partition& partition, StatusDone done) {
  const auto owed = std::make_shared<StatusDone>(std::move(done));
  const auto answer = [owed](const Status& proved) {
    if (auto waiting = std::exchange(*owed, nullptr)) waiting(proved);
  };
  partition.cursor_log().prove_main(answer);
  CoreLoop& here = partition.loop();
  const auto alive = std::make_shared<bool>(true);
  here.deadlines().add(
      here.net_loop().now_ms() + here.node().config.failure_timeout.scale(kProveMainMs), alive,
      [alive, answer, name = partition.describe()] {
        answer(fail(
            ErrorCode::kNotMain,
            name +
                ": this node cannot confirm that it is still the main, because it cannot reach the controller or all in-sync replicas"));
      });
}

}  // namespace andyx::server
