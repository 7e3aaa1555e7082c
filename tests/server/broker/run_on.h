// Work on a loop that runs on a thread of its own.
#pragma once

#include <functional>
#include <future>

#include "server/broker/loop/core_loop.h"
#include "tests/integration/support/wait_until.h"

namespace andyx::server::test {

// Returns when it is done.
inline void run_on(CoreLoop& loop, const std::function<void()>& work) {
  std::promise<void> done;
  loop.net_loop().post([&] {
    work();
    done.set_value();
  });
  done.get_future().wait();
}
// False: it did not come true in time.
inline bool until_on(CoreLoop& loop, const std::function<bool()>& condition) {
  return andyx::test::wait_until([&] {
    bool holds = false;
    run_on(loop, [&] { holds = condition(); });
    return holds;
  });
}

}  // namespace andyx::server::test
