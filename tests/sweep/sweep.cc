#include "tests/sweep/sweep.h"

#include <doctest/doctest.h>
#include <pthread.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <cstdio>
#include <filesystem>
#include <fstream>
#include <iostream>
#include <random>
#include <thread>

#include "tests/integration/support/temp_dir.h"
#include "tests/integration/support/wait_until.h"
#include "tests/seed.h"
#include "tests/storage/files/support/live_copy.h"
#include "tests/sweep/file_faults.h"

namespace andyx::test::sweep {
namespace {

constexpr std::size_t kConcurrentRuns = 12;  // They mostly wait for the timers of background jobs.
constexpr unsigned kMaxRunSeconds = 300;
constexpr int kFaultNotReached = 3;  // an exit status
// A background job that met the fault can fail just after the repair, and so fail a second attempt.
constexpr int kStepAttempts = 4;

std::string current_step;

std::string variable(const char* name) {
  const char* const value = std::getenv(name);
  return value == nullptr ? "" : value;
}

// Returns every fault, in an order in which each place occurs once before any occurs twice.
std::vector<FileFault> faults_at(const std::map<std::string, int>& places, std::uint64_t seed) {
  std::multimap<std::pair<int, std::uint64_t>, FileFault> ordered;
  for (const auto& [place, count] : places) {
    // The timing of threads can add a place, which must not change the faults of the others.
    std::mt19937_64 random(seed ^ std::hash<std::string>()(place));
    std::vector<FileFault> faults;
    for (const int error : plausible_errors(place)) {
      for (const int calls : {1, 2 + static_cast<int>(random() % 6), kUntilRepaired})
        faults.push_back(
            {place, 1 + static_cast<int>(random() % 1'000 * count / 1'000), error, calls});
    }
    std::ranges::shuffle(faults, random);
    for (int round = 0; const FileFault& fault : faults)
      ordered.insert({{round++, random()}, fault});
  }
  std::vector<FileFault> all;
  const std::string only = variable("ANDYX_SWEEP_ONLY");
  for (const auto& [order, fault] : ordered) {
    if (fault.text().contains(only)) all.push_back(fault);
  }
  return all;
}

class Runs {
 public:
  Runs(const Scenario& scenario, std::uint64_t seed) : scenario_(scenario), seed_(seed) {}

  std::map<std::string, int> count_places() {
    start({});
    finish_all();
    not_reached_ = 0;
    std::map<std::string, int> places;
    std::ifstream file(root_.file("places"));
    int count = 0;
    for (std::string place; file >> count >> std::ws && std::getline(file, place);)
      places[place] = count;
    return places;
  }

  void start(const FileFault& fault) {
    if (running_.size() == kConcurrentRuns) finish_one();
    std::cout.flush();
    const pid_t child = fork();
    if (child == 0) run_in_child(fault);
    REQUIRE(child > 0);
    running_[child] = fault;
  }

  void finish_all() {
    while (!running_.empty()) finish_one();
  }

  int not_reached() const { return not_reached_; }

 private:
  std::string folder_of(pid_t child) const {
    return std::filesystem::canonical(root_.path()) / std::to_string(child);
  }

  [[noreturn]] void run_in_child(const FileFault& fault) const noexcept {
    alarm(kMaxRunSeconds);
    pthread_setname_np(pthread_self(), "caller");
    const std::string folder = folder_of(getpid());
    std::filesystem::create_directories(folder + "/disk");
    expect(std::freopen((folder + "/output").c_str(), "w", stderr) != nullptr, "no output file");
    dup2(STDERR_FILENO, STDOUT_FILENO);
    plan_fault(fault);
    watch_directory(folder + "/disk");
    scenario_(folder + "/disk", seed_ ^ std::hash<std::string>()(fault.text()));
    if (fault.occurrence == 0) {
      std::ofstream file(root_.file("places"));
      for (const auto& [place, count] : counted_places()) file << count << ' ' << place << '\n';
    }
    _exit(has_fault_begun() ? 0 : kFaultNotReached);
  }

  void finish_one() {
    int status = 0;
    const pid_t child = wait(&status);
    REQUIRE(running_.contains(child));
    const FileFault fault = running_.extract(child).mapped();
    const bool was_reached = !WIFEXITED(status) || WEXITSTATUS(status) != kFaultNotReached;
    if (!was_reached) ++not_reached_;
    const std::string report = fault.text() + ": " + read_file(folder_of(child) + "/output");
    if (was_reached) CHECK_MESSAGE(status == 0, report);
    std::filesystem::remove_all(folder_of(child));
  }

  const Scenario& scenario_;
  const std::uint64_t seed_;
  const TempDir root_{TempDir::kMemory, TempDir::AfterFailure::kRemove};
  std::map<pid_t, FileFault> running_;
  int not_reached_ = 0;
};

}  // namespace

void sweep_file_faults(const Scenario& scenario, std::size_t sampled_runs) {
  const std::uint64_t seed = printed_seed();
  Runs runs(scenario, seed);
  const std::map<std::string, int> places = runs.count_places();
  std::vector<FileFault> faults = faults_at(places, seed);
  const std::size_t total = faults.size();
  if (const std::string wanted = variable("ANDYX_SWEEP_RUNS"); !wanted.empty())
    sampled_runs = wanted == "all" ? total : std::stoul(wanted);
  faults.resize(std::min(total, sampled_runs));
  for (const FileFault& fault : faults) runs.start(fault);
  runs.finish_all();
  std::cout << places.size() << " places; " << faults.size() << " of " << total << " runs; "
            << runs.not_reached() << " did not reach their fault\n";
  CHECK(runs.not_reached() < std::ssize(faults));
}

void expect(bool condition, const std::string& failure) {
  if (condition) return;
  std::cerr << "FAILED in the step '" << current_step << "': " << failure << '\n';
  _exit(1);
}

void run_step(const std::string& name, const std::function<Status()>& step) {
  current_step = name;
  for (int attempt = 1;; ++attempt) {
    const Status result = step();
    repair_disk();
    if (result) return;
    const Error& error = result.error();
    expect(error.code != ErrorCode::kCorrupt && error.code != ErrorCode::kDataLoss,
           "intact data was reported as corrupt: " + error.message);
    expect(has_fault_begun() && attempt < kStepAttempts, "the disk works, but: " + error.message);
    std::cerr << name << ": " << error.message << "; ";
  }
}

void await(const std::string& what, const std::function<bool()>& condition) {
  // wait_until() polls so often that it would take most of a run's CPU time.
  for (const auto deadline = Clock::now() + 2 * kGenerous; !condition();) {
    expect(Clock::now() < deadline, what + " made no progress, and nothing reported that");
    std::this_thread::sleep_for(Millis(100));
  }
}

std::string continue_in_copy(const std::string& directory) {
  const Unwatched unwatched;
  const std::string copy = directory + "-killed";
  expect(files::test::copy_live({{directory, copy}}), "the files kept changing during the copy");
  watch_directory(copy);
  return copy;
}

}  // namespace andyx::test::sweep
