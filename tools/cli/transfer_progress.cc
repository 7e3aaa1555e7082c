#include "tools/cli/transfer_progress.h"

#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cmath>
#include <utility>

#include "protocol/net/loop.h"

namespace andyx::cli {
namespace {

std::string time_left_text(double seconds) {
  if (seconds < 100) return std::to_string(std::llround(std::ceil(seconds))) + " s left";
  return std::to_string(std::llround(seconds / 60)) + " min left";
}

}  // namespace

TransferProgress::TransferProgress(std::string verb, bool wanted)
    : verb_(std::move(verb)),
      enabled_(wanted && ::isatty(STDERR_FILENO) == 1),
      started_ns_(net::monotonic_ns()) {}

void TransferProgress::update(std::uint64_t messages, std::uint64_t bytes,
                              std::optional<double> fraction) {
  if (!enabled_) return;
  const double elapsed_s = static_cast<double>(net::monotonic_ns() - started_ns_) / 1e9;
  if (elapsed_s < 1) return;
  line_.update([&] {
    const auto count = static_cast<double>(messages);
    std::string text = tools::short_count(count) + " messages " + verb_ + ", " +
                       tools::short_bytes(static_cast<double>(bytes)) + ", " +
                       tools::short_count(count / elapsed_s) + "/s";
    if (!fraction || !(*fraction > 0)) return text;
    const double done = std::min(*fraction, 1.0);
    return std::to_string(static_cast<int>(100 * done)) + "%, " + text + ", " +
           time_left_text(elapsed_s * (1 - done) / done);
  });
}

bool output_is_file() {
  struct stat status{};
  return ::fstat(STDOUT_FILENO, &status) == 0 && S_ISREG(status.st_mode);
}

}  // namespace andyx::cli
