// Virtual time, and the fibers that take the place of threads. Only one fiber runs at a time, until
// it waits, and time stands still meanwhile. Code in the simulation therefore needs no locks.
//
// An operating system process simulates one seed, so this state is global and is never cleaned up.
#pragma once

#include <functional>
#include <optional>
#include <string_view>

#include "protocol/net/loop.h"
#include "tests/sim/kit/rng.h"
#include "tests/sim/kit/schedule.h"

namespace andyx::simulation {

using sim::kMs;
using sim::kSecond;
using sim::Rng;
using sim::Time;

class Process;
struct Fiber;

// Runs `main` in a process on the host "operator", until it returns. Can be called only once.
void run_simulation(std::uint64_t seed, net::Task main);

Time now();
// Returns a generator that depends only on the seed and on `name`.
Rng random_stream(std::string_view name);
// Calls `event` later, outside of all fibers. It must not wait or use the environment.
void after(Time delay, std::function<void()> event);

// These block the calling fiber.
void sleep(Time duration);
// Tests `condition` every 20 ms. Returns false if it is still false after `timeout`.
[[nodiscard]] bool eventually(Time timeout, const std::function<bool()>& condition);

// From now on, one wake-up of a fiber in `one_in` takes up to `longest`, as on a busy machine. With
// `only`, the other processes are not affected.
void set_scheduling_delays(std::uint32_t one_in, Time longest, const Process* only = nullptr);

// The rest is for implementing an environment.
Fiber* start_fiber(Process& process, net::Task run);
Fiber* current_fiber();      // null in an event
Process* current_process();  // null in an event
void join_fiber(Fiber* fiber);
// Blocks until wake() or the deadline. It can also return without a reason.
void suspend(std::optional<Time> deadline);
// Does nothing unless the fiber is suspended.
void wake(Fiber* fiber);

}  // namespace andyx::simulation
