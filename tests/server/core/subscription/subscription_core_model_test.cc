// Random events against the model of subscription_core_machine.h, over all types, modes and
// orders. ANDYX_SEED repeats a run.

#include "tests/seed.h"
#include "tests/server/core/subscription/subscription_core_machine.h"

namespace andyx::server {
namespace {

constexpr int kSteps = 2'500;  // of one machine: its log stays short enough to be looked through
constexpr int kMachines = 6;
constexpr int kMostMachines = 10 * kMachines;  // rare events do not happen in every six

// What the machines of a run came upon.
struct Seen {
  std::uint64_t delivered = 0, redelivered = 0, crashes = 0, timeouts = 0, dead = 0, matured = 0,
                taken_back = 0, deferred = 0, restored = 0;

  void add(const Machine& machine) {
    delivered += machine.delivered;
    redelivered += machine.redelivered;
    crashes += machine.crashes;
    timeouts += machine.timeouts;
    dead += machine.dead_lettered;
    matured += machine.matured;
    taken_back += machine.taken_back;
    deferred += machine.deferred;
    restored += machine.restored;
  }
  bool enough(const MachineOptions& options) const {
    const bool defers = options.key_look_ahead < limits::kMaxKeyLookAhead;
    return delivered > 200 && redelivered > 50 && crashes > 5 && timeouts > 5 && matured > 20 &&
           dead > 0 && (taken_back > 20) == options.key_ordered &&
           (deferred > 200 && restored > 50) == defers;
  }
};

void run(MachineOptions options) {
  const std::uint64_t seed = andyx::test::printed_seed();
  Seen seen;
  for (int i = 0; i < kMachines || (!seen.enough(options) && i < kMostMachines); ++i) {
    CAPTURE(i);
    options.delays = i % 2 == 0;
    options.max_deliveries = i % 3 == 0 ? 0 : 3;
    Machine machine(options, seed + 100 * static_cast<std::uint64_t>(options.type) +
                                 static_cast<std::uint64_t>(i));
    for (int step = 0; step < kSteps; ++step) {
      CAPTURE(step);
      machine.step();
    }
    machine.drain();
    seen.add(machine);
  }
  MESSAGE(seen.delivered, " delivered, ", seen.redelivered, " again, ", seen.timeouts,
          " timed out, ", seen.dead, " dead letters, ", seen.matured, " matured, ", seen.taken_back,
          " taken back, ", seen.deferred, " deferred, ", seen.restored, " restored, ", seen.crashes,
          " crashes");
  CHECK(seen.enough(options));
}

TEST_CASE("unique, nonresilient: random events agree with the model") {
  run({.type = Type::unique, .mode = Mode::nonresilient});
}
TEST_CASE("unique, resilient: random events agree with the model") {
  run({.type = Type::unique, .mode = Mode::resilient});
}
TEST_CASE("failover, nonresilient: random events agree with the model") {
  run({.type = Type::failover, .mode = Mode::nonresilient});
}
TEST_CASE("failover, resilient: random events agree with the model") {
  run({.type = Type::failover, .mode = Mode::resilient});
}
TEST_CASE("shared, nonresilient: random events agree with the model") {
  run({.type = Type::shared, .mode = Mode::nonresilient});
}
TEST_CASE("shared, resilient: random events agree with the model") {
  run({.type = Type::shared, .mode = Mode::resilient});
}
TEST_CASE("shared, ordered by key: random events agree with the model") {
  run({.type = Type::shared, .mode = Mode::nonresilient, .key_ordered = true});
}
TEST_CASE("shared, ordered by key, small look-ahead: random events agree with the model") {
  for (const std::uint32_t look_ahead : {2u, 12u}) {
    CAPTURE(look_ahead);
    run({.type = Type::shared,
         .mode = Mode::nonresilient,
         .key_ordered = true,
         .key_look_ahead = look_ahead});
  }
}

}  // namespace
}  // namespace andyx::server
