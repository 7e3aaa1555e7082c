#include <sys/ioctl.h>
#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <string>
#include <thread>

#include "protocol/base/escaped_text.h"
#include "tools/cli/print_result.h"
#include "tools/cli/watch.h"
#include "tools/common/output.h"
#include "tools/common/stop_signal.h"

namespace andyx::cli {
namespace {

constexpr std::chrono::milliseconds kStep{50};  // how soon a signal is noticed

// To the upper left corner, and everything below gone.
constexpr const char* kRedraw = "\x1b[H\x1b[J";

void pause(const tools::StopSignal& signal, std::chrono::milliseconds interval) {
  const auto end = std::chrono::steady_clock::now() + interval;
  while (!signal.stopped()) {
    const auto left = end - std::chrono::steady_clock::now();
    if (left <= std::chrono::nanoseconds::zero()) return;
    std::this_thread::sleep_for(std::min<std::chrono::nanoseconds>(left, kStep));
  }
}

// What the terminal can show at once: a longer text would push its own beginning out.
void cut_to_terminal(std::string& text) {
  winsize size{};
  if (::ioctl(STDOUT_FILENO, TIOCGWINSZ, &size) != 0 || size.ws_row < 2) return;
  const auto lines = std::ranges::count(text, '\n');
  if (lines < size.ws_row) return;
  const auto shown = size.ws_row - 2;  // the cursor has the last line
  std::size_t end = 0;
  for (int line = 0; line < shown; ++line) end = text.find('\n', end) + 1;
  text.resize(end);
  text += "… and " + std::to_string(lines - shown) + " more lines\n";
}

}  // namespace

Outcome watch(const Session& session, const Watching& watching,
              const std::function<Result<std::string>()>& look) {
  if (!watching.watch) {
    auto once = look();
    if (!once) return std::unexpected(once.error());
    return print(*once);
  }
  tools::Output output(STDOUT_FILENO);
  const tools::StopSignal signal;
  const bool redraw = !session.json() && ::isatty(STDOUT_FILENO) == 1;
  for (std::uint64_t shown = 0; !signal.stopped();) {
    auto now = look();
    if (!now) return std::unexpected(now.error());
    if (redraw) {
      cut_to_terminal(*now);
      output.buffer() += kRedraw;
    }
    output.buffer() += escape_lines(*now);
    if (Status flushed = output.flush(); !flushed) return std::unexpected(flushed.error());
    if (output.closed() || ++shown == watching.count.value_or(0)) break;
    pause(signal, std::chrono::milliseconds(watching.interval_ms));
  }
  return tools::kDone;
}

}  // namespace andyx::cli
