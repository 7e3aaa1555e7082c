// Collects the outcomes of work that is spread over event loops. Any thread.
#pragma once

#include <memory>
#include <utility>

#include "protocol/base/first_error.h"
#include "server/broker/assembly/routing.h"

namespace andyx::server {

// Returns a token. When its last copy is dropped, `done` gets the first error, on `here`.
inline std::shared_ptr<FirstError> join_outcomes(CoreLoop& here, StatusDone done) {
  const auto outcome = std::make_shared<FirstError>();
  const auto all =
      std::make_shared<OnLastRelease>(here, [outcome, done = std::move(done)]() mutable {
        const auto error = outcome->get();
        done(error ? Status(std::unexpected(*error)) : Status{});
      });
  return {all, outcome.get()};
}

}  // namespace andyx::server
