#include "tests/sim/cluster/runtime/isolated_run.h"

#include <openssl/rand.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <csignal>
#include <fstream>
#include <sstream>

#include "tests/sim/cluster/runtime/scheduler.h"

// It exists only in a build with coverage.
extern "C" [[gnu::weak]] void
__gcov_dump();  // NOLINT(bugprone-reserved-identifier,readability-identifier-naming)

namespace andyx::simulation {
namespace {

constexpr const char* kPassed = "passed";
constexpr unsigned kStallSeconds = 120;

void check_system_call(bool succeeded, const char* what) {
  if (!succeeded) throw std::system_error(errno, std::generic_category(), what);
}

// Nonces are sent over the network, so they are part of the trace.
void seed_openssl() {
  static const RAND_METHOD method{.bytes = [](unsigned char* bytes, int size) {
    static Rng rng = random_stream("openssl");
    std::generate_n(bytes, size, [] { return static_cast<unsigned char>(rng.next()); });
    return 1;
  }};
#pragma GCC diagnostic push
#pragma GCC diagnostic ignored \
    "-Wdeprecated-declarations"  // the replacement needs a whole provider
  RAND_set_rand_method(&method);
#pragma GCC diagnostic pop
}

// Virtual time stops if a fiber loops endlessly, or locks a mutex that a waiting fiber holds.
void feed_watchdog() {
  alarm(kStallSeconds);
  after(kSecond, feed_watchdog);
}

[[noreturn]] void end_run(std::string_view outcome) {
  std::ofstream result("result");
  result << outcome << ' ' << trace_hash() << ' ' << now() << '\n';
  for (const auto& [name, value] : counters()) result << name << ' ' << value << '\n';
  result.close();
  std::fflush(stdout);
  if (__gcov_dump != nullptr) __gcov_dump();
  std::_Exit(0);
}

double seconds_of(const timeval& time) {
  return static_cast<double>(time.tv_sec) + static_cast<double>(time.tv_usec) / 1e6;
}

}  // namespace

IsolatedRun::IsolatedRun(std::uint64_t seed, bool verbose, const std::function<void()>& main)
    : seed_(seed) {
  // The nodes sync a few small files, which is faster in memory.
  const std::filesystem::path parent =
      access("/dev/shm", W_OK) == 0 ? "/dev/shm" : std::filesystem::temp_directory_path();
  std::string path = parent / "andyx-simulation.XXXXXX";
  check_system_call(mkdtemp(path.data()) != nullptr, "cannot create a temporary directory");
  directory_ = path;
  std::fflush(stdout);
  child_ = fork();
  check_system_call(child_ >= 0, "cannot start a process");
  if (child_ != 0) return;

  prctl(PR_SET_PDEATHSIG, SIGKILL);
  std::filesystem::current_path(directory_);
  if (!verbose)
    check_system_call(std::freopen("output", "w", stdout) != nullptr, "cannot create a file");
  dup2(STDOUT_FILENO, STDERR_FILENO);
  seed_openssl();
  open_history(verbose, end_run);
  feed_watchdog();
  run_simulation(seed, main);
  end_run(kPassed);
}

RunResult IsolatedRun::wait() {
  rusage usage{};
  check_system_call(wait4(child_, nullptr, 0, &usage) == child_, "cannot wait for a process");
  RunResult run{
      .seed = seed_,
      .broken_rule = "crash",  // if there is no result
      .output = (std::ostringstream() << std::ifstream(directory_ / "output").rdbuf()).str(),
      .cpu_seconds = seconds_of(usage.ru_utime) + seconds_of(usage.ru_stime)};
  std::ifstream result(directory_ / "result");
  result >> run.broken_rule >> run.trace >> run.simulated_seconds;
  run.simulated_seconds /= kSecond;
  if (run.broken_rule == kPassed) run.broken_rule.clear();
  for (std::string name; result >> name;) result >> run.counters[name];
  std::filesystem::remove_all(directory_);
  return run;
}

}  // namespace andyx::simulation
