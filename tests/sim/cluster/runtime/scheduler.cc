#include "tests/sim/cluster/runtime/scheduler.h"

#include <sys/mman.h>
#include <ucontext.h>
#include <xxhash.h>

#include <cassert>
#include <csetjmp>
#include <deque>
#include <utility>

#include "tests/sim/cluster/runtime/history.h"
#include "tests/sim/cluster/runtime/process.h"

// The address sanitizer must be told about other stacks. These are null in other builds.
// NOLINTBEGIN(bugprone-reserved-identifier,readability-identifier-naming)
extern "C" {
[[gnu::weak]] void __sanitizer_start_switch_fiber(void**, const void*, std::size_t);
[[gnu::weak]] void __sanitizer_finish_switch_fiber(void*, const void**, std::size_t*);
}
// NOLINTEND(bugprone-reserved-identifier,readability-identifier-naming)

namespace andyx::simulation {

struct Fiber {
  Process* process = nullptr;
  net::Task run;
  ucontext_t context{};
  std::jmp_buf registers{};
  bool has_registers = false;
  const void* stack = nullptr;
  std::size_t stack_bytes = 0;
  std::uint64_t resumptions = 0;  // events of an earlier wait are ignored
  bool is_waking = false, has_ended = false;
  Fiber* joiner = nullptr;
};

namespace {

constexpr std::size_t kStackBytes = 2 << 20, kGuardBytes = 64 << 10;
constexpr Time kLongestWakeUp = 40;
constexpr Time kLongestRun = 7'200 * kSecond;

struct Scheduler {
  std::uint64_t seed = 0;
  Rng rng{0, 0};
  sim::Schedule schedule;
  std::deque<Fiber> fibers;
  Fiber outside;  // the real thread
  Fiber* current = nullptr;
  std::uint32_t delayed_one_in = 0;
  Time longest_delay = 0;
  const Process* delayed_process = nullptr;  // null: all
};
Scheduler scheduler;

// After a longjmp, the sanitizer would forget which parts of the stack are poisoned.
void switch_sanitized_fiber(Fiber& from, Fiber& to) {
  void* frames = nullptr;
  __sanitizer_start_switch_fiber(from.has_ended ? nullptr : &frames, to.stack, to.stack_bytes);
  swapcontext(&from.context, &to.context);
  __sanitizer_finish_switch_fiber(frames, nullptr, nullptr);
}

// Avoids swapcontext, whose system call for the signal mask would take a quarter of the time.
void switch_fiber(Fiber& from, Fiber& to) {
  if (__sanitizer_start_switch_fiber != nullptr) return switch_sanitized_fiber(from, to);
  from.has_registers = true;
  if (_setjmp(from.registers) != 0) return;
  if (to.has_registers) _longjmp(to.registers, 1);
  setcontext(&to.context);
}

void fiber_main() {
  Fiber &self = *scheduler.current, &outside = scheduler.outside;
  if (__sanitizer_finish_switch_fiber != nullptr)
    __sanitizer_finish_switch_fiber(nullptr, &outside.stack, &outside.stack_bytes);
  std::exchange(self.run, nullptr)();
  self.has_ended = true;
  if (self.joiner != nullptr) wake(self.joiner);
  switch_fiber(self, outside);
}

void resume_after(Time delay, Fiber* fiber) {
  after(delay, [fiber, resumptions = fiber->resumptions] {
    if (fiber->resumptions != resumptions) return;
    ++fiber->resumptions;
    fiber->is_waking = false;
    if (!fiber->process->admit(fiber)) return;
    scheduler.current = fiber;
    net::set_environment(*fiber->process);
    switch_fiber(scheduler.outside, *fiber);
    scheduler.current = nullptr;
  });
}

}  // namespace

void run_simulation(std::uint64_t seed, net::Task main) {
  assert(scheduler.fibers.empty());
  scheduler.seed = seed;
  scheduler.rng = random_stream("scheduler");
  Process::start("operator", std::move(main));
  while (!scheduler.fibers.front().has_ended) {
    if (!scheduler.schedule.run_next(kLongestRun))
      violation("run-never-ends", "the operator is still waiting after two hours");
  }
}

Time now() { return scheduler.schedule.now(); }

Rng random_stream(std::string_view name) {
  return {scheduler.seed, XXH3_64bits(name.data(), name.size())};
}

void after(Time delay, std::function<void()> event) {
  scheduler.schedule.after(delay, std::move(event));
}

void sleep(Time duration) {
  for (const Time end = now() + std::max<Time>(duration, 1); now() < end;) suspend(end);
}

bool eventually(Time timeout, const std::function<bool()>& condition) {
  for (const Time end = now() + timeout; !condition(); sleep(20 * kMs)) {
    if (now() >= end) return false;
  }
  return true;
}

void set_scheduling_delays(std::uint32_t one_in, Time longest, const Process* only) {
  scheduler.delayed_process = only;
  scheduler.delayed_one_in = one_in;
  scheduler.longest_delay = longest;
}

Fiber* start_fiber(Process& process, net::Task run) {
  void* const stack = mmap(nullptr, kStackBytes, PROT_READ | PROT_WRITE,
                           MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE | MAP_STACK, -1, 0);
  if (stack == MAP_FAILED || mprotect(stack, kGuardBytes, PROT_NONE) != 0)
    violation("out-of-memory", "cannot allocate the stack of thread {}", scheduler.fibers.size());
  Fiber& fiber = scheduler.fibers.emplace_back(Fiber{
      .process = &process, .run = std::move(run), .stack = stack, .stack_bytes = kStackBytes});
  getcontext(&fiber.context);
  fiber.context.uc_stack = {.ss_sp = stack, .ss_size = kStackBytes};
  makecontext(&fiber.context, fiber_main, 0);
  fiber.context.uc_stack = {};  // the sanitizer would otherwise clear its shadow at every switch
  wake(&fiber);
  return &fiber;
}

Fiber* current_fiber() { return scheduler.current; }

Process* current_process() {
  return scheduler.current == nullptr ? nullptr : scheduler.current->process;
}

void join_fiber(Fiber* fiber) {
  assert(fiber != scheduler.current && fiber->joiner == nullptr);
  fiber->joiner = scheduler.current;
  while (!fiber->has_ended) suspend(std::nullopt);
}

void suspend(std::optional<Time> deadline) {
  Fiber* const self = scheduler.current;
  assert(self != nullptr);
  if (deadline) resume_after(*deadline - std::min(*deadline, now()), self);
  switch_fiber(*self, scheduler.outside);
}

void wake(Fiber* fiber) {
  if (fiber == scheduler.current || fiber->has_ended || std::exchange(fiber->is_waking, true))
    return;
  ++fiber->resumptions;  // cancels its deadline, which would cut a delay short
  const bool is_delayed =
      scheduler.delayed_one_in != 0 &&
      (scheduler.delayed_process == nullptr || scheduler.delayed_process == fiber->process) &&
      scheduler.rng.one_in(scheduler.delayed_one_in);
  resume_after(scheduler.rng.between(1, is_delayed ? scheduler.longest_delay : kLongestWakeUp),
               fiber);
}

}  // namespace andyx::simulation
