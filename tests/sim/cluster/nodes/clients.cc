#include "tests/sim/cluster/nodes/clients.h"

namespace andyx::simulation {
namespace {

constexpr Time kProgressAfterFault = 30 * kSecond, kProgressWithoutFault = 10 * kSecond;

[[noreturn]] void report_stall(std::string_view rule, const Progress& progress) {
  violation(rule, "{} has not advanced since {} ms", progress.name, progress.last / kMs);
}

}  // namespace

const Progress* Clients::find_stalled(Time time, bool has_all_nodes) const {
  for (const Progress& progress : progress_) {
    if (progress.last <= time && (has_all_nodes || !progress.needs_all_nodes)) return &progress;
  }
  return nullptr;
}

void Clients::await_progress(bool has_all_nodes) const {
  const Time began = now();
  if (eventually(kProgressAfterFault,
                 [&] { return find_stalled(began, has_all_nodes) == nullptr; }))
    return;
  report_stall(has_all_nodes ? "no-progress" : "no-progress-with-majority",
               *find_stalled(began, has_all_nodes));
}

void Clients::set_idle(bool is_idle) {
  is_idle_ = is_idle;
  if (steady_since_) steady_since_ = now();
}

void Clients::require_steady_progress(bool is_required) {
  steady_since_ = is_required ? std::optional(now()) : std::nullopt;
}

void Clients::check() const {
  if (is_idle_ || !steady_since_ || now() < *steady_since_ + kProgressWithoutFault) return;
  if (const Progress* stalled = find_stalled(now() - kProgressWithoutFault, true))
    report_stall("stall-without-fault", *stalled);
}

}  // namespace andyx::simulation
