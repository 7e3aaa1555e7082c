#include "server/broker/log/read_ahead.h"

#include <algorithm>
#include <cassert>
#include <utility>

#include "protocol/batch/batch_reader.h"
#include "server/broker/log/partition_log.h"
#include "server/broker/memory/memory_governor.h"

namespace andyx::server {
namespace {

constexpr std::size_t kMaxWindows = 4;
constexpr std::uint64_t kWindowIdleMs = 5'000;
constexpr std::uint64_t kCheckWindowsMs = 250;

// The governor shortens all reads once a quarter of the share is in use, and windows must not be
// the cause of that.
std::size_t window_pool_bytes(const MemoryGate& gate) { return gate.limit_bytes() / 8; }

// Works like Runs::from() for LogView::kNative, in which gaps do not count toward the size.
batch::Runs native_batches_from(const batch::Runs& all, Offset offset, std::size_t max_bytes) {
  batch::Runs taken;
  std::size_t bytes = 0;
  for (const SharedBytes& piece : all) {
    if (batch::end_offset_of(piece) <= offset) continue;
    const bool is_gap = !is_native_batch(piece);
    if (!is_gap && bytes > 0 && bytes + piece.size() > max_bytes) break;
    if (!is_gap) bytes += piece.size();
    taken.push_back(piece);
  }
  return taken;
}

}  // namespace

void ReadAhead::read(Offset offset, std::size_t max_bytes, LogView view,
                     const ReadAheadOptions& options, RunRead done) {
  // The cache of chunks prefetches tiered batches. A window that is dropped would waste downloads.
  const bool needs_window = !reader_.tiered().holds(offset);
  WindowPtr window = needs_window ? find(offset, view) : nullptr;
  if (!window && needs_window && !options.once) window = open(offset, max_bytes, view);
  if (!window) return reader_.read_log(offset, max_bytes, view, std::move(done));
  if (offset >= window->next || offset > window->begin) window->used_ms = loop_.net_loop().now_ms();
  if (window->waiting.empty()) drop_below(*window, offset);
  const bool needs_more =
      offset == window->end || (window->batches.stored_bytes() < max_bytes / 2 &&
                                reader_.is_only_on_disk(window->end, view));
  Wanted wanted{offset, max_bytes, options, std::move(done)};
  if (needs_more) {
    if (!window->loading) load(window, max_bytes);
    wanted.options.defers = false;  // the disk is the bottleneck, so it must not be idle
    return window->waiting.push_back(std::move(wanted));
  }
  serve(window, std::move(wanted));
}

void ReadAhead::prefetch(Offset offset, std::size_t max_bytes, LogView view) {
  WindowPtr window = find(offset, view);
  if (!window) window = open(offset, max_bytes, view);
  if (!window || window->loading || window->ahead_bytes >= max_bytes) return;
  window->used_ms = loop_.net_loop().now_ms();
  const std::size_t missing_bytes = max_bytes - window->ahead_bytes;
  if (has_room(missing_bytes) && reader_.is_only_on_disk(window->end, view))
    load(window, missing_bytes);
}

void ReadAhead::resume() {
  for (const WindowPtr& window : windows_) load_ahead(window);
}

bool ReadAhead::holds(Offset offset, LogView view) const {
  const WindowPtr window = find(offset, view);
  return window && (offset < window->end || window->loading);
}

void ReadAhead::clear() {
  windows_.clear();
  timer_.reset();
}

// A window that has read nothing ahead gives way, so that single reads cannot occupy all slots.
bool ReadAhead::make_slot() {
  if (windows_.size() < kMaxWindows) return true;
  const auto unused = std::ranges::find_if(windows_, [](const WindowPtr& window) {
    return !window->loading && (window->target_bytes == 0 || window->ahead_bytes == 0);
  });
  if (unused == windows_.end()) return false;
  windows_.erase(unused);
  return true;
}

ReadAhead::WindowPtr ReadAhead::find(Offset offset, LogView view) const {
  WindowPtr covering;
  for (const WindowPtr& window : windows_) {
    if (window->view != view || offset < window->begin || offset > window->end) continue;
    if (offset == window->next) return window;  // readers that are close keep their own windows
    covering = window;
  }
  return covering;
}

ReadAhead::WindowPtr ReadAhead::open(Offset offset, std::size_t max_bytes, LogView view) {
  if (!has_room(max_bytes) || !make_slot()) return nullptr;
  assert(windows_.size() < kMaxWindows);
  MemoryGovernor& governor = *loop_.node().governor;
  windows_.push_back(
      std::make_shared<Window>(Window{.view = view,
                                      .begin = offset,
                                      .end = offset,
                                      .next = offset,
                                      .memory = governor.gate(Share::kSend).charge(0),
                                      .share = {governor.read_ahead_shares(), tenant()}}));
  expire_later();
  return windows_.back();
}

std::string_view ReadAhead::tenant() const { return tenant_in(reader_.partition_.topic_name()); }

std::size_t ReadAhead::tenant_room() const {
  MemoryGovernor& governor = *loop_.node().governor;
  return governor.read_ahead_shares().room(tenant(),
                                           window_pool_bytes(governor.gate(Share::kSend)));
}

bool ReadAhead::has_room(std::size_t bytes) const {
  const MemoryGate& gate = loop_.node().governor->gate(Share::kSend);
  return gate.used_bytes() + bytes <= window_pool_bytes(gate) && bytes <= tenant_room();
}

void ReadAhead::charge(Window& window, std::size_t bytes) {
  window.memory.resize(bytes);
  window.share.resize(bytes);
}

void ReadAhead::drop_below(Window& window, Offset offset) {
  window.consumed_bytes += window.batches.stored_bytes();
  window.batches.drop_below(offset);
  window.consumed_bytes -= window.batches.stored_bytes();
  std::erase_if(window.aborted,
                [offset](const AbortedTransaction& one) { return one.marker_offset < offset; });
  window.begin = offset;
  if (!window.loading) charge(window, window.batches.stored_bytes());
}

void ReadAhead::load(const WindowPtr& window, std::size_t max_bytes) {
  assert(!window->loading);
  window->loading = true;
  charge(*window, window->batches.stored_bytes() + (has_room(max_bytes) ? max_bytes : 0));
  reader_.read_log(window->end, max_bytes, window->view,
                   [this, window](Result<LogRun> run) { loaded(window, std::move(run)); });
}

void ReadAhead::loaded(const WindowPtr& window, Result<LogRun> run) {
  assert(window->loading);
  window->loading = false;
  std::vector<Wanted> waiting = std::exchange(window->waiting, {});
  // Compaction can merge the batches on both sides of the window's end into one gap.
  const bool continues = run && !run->batches.empty() &&
                         (window->batches.empty() || run->batches.base_offset() == window->end);
  if (!continues || std::ranges::find(windows_, window) == windows_.end()) {
    // The batches before a corrupt range are still useful.
    if (waiting.empty()) return charge(*window, window->batches.stored_bytes());
    // Each reader gets the error, if there is one, for its own offset.
    std::erase(windows_, window);
    for (Wanted& wanted : waiting)
      reader_.read_log(wanted.offset, wanted.max_bytes, window->view, std::move(wanted.done));
    return;
  }
  window->end = run->batches.end_offset();
  window->ahead_bytes += run->batches.stored_bytes();
  window->batches.append(std::move(run->batches));
  window->aborted.insert(window->aborted.end(), run->aborted.begin(), run->aborted.end());
  window->aborted = AbortedTransactions(std::move(window->aborted)).list();
  charge(*window, window->batches.stored_bytes());
  if (waiting.empty()) return load_ahead(window);
  for (Wanted& wanted : waiting) {
    wanted.is_shared = waiting.size() > 1;
    serve(window, std::move(wanted));
  }
}

void ReadAhead::load_ahead(const WindowPtr& window) {
  if (!window->loading && window->ahead_bytes < window->target_bytes &&
      has_room(window->step_bytes) && reader_.is_only_on_disk(window->end, window->view))
    load(window, window->step_bytes);
}

// Returns a response, and notes in the window where it ends.
LogRun ReadAhead::next_run(Window& window, const Wanted& wanted) {
  const batch::Runs& all = window.batches;
  // A run without gaps needs no visit of its batches.
  const bool may_have_gaps =
      window.view == LogView::kNative &&
      all.from(wanted.offset, std::max(wanted.max_bytes, all.front().size()) + batch::kHeaderBytes)
          .has(batch::Trait::kNotNative);
  LogRun run{.batches = may_have_gaps ? native_batches_from(all, wanted.offset, wanted.max_bytes)
                                      : all.from(wanted.offset, wanted.max_bytes)};
  assert(!run.batches.empty());
  window.next = run.batches.end_offset();
  window.ahead_bytes = run.batches.base_offset() == all.base_offset()
                           ? all.stored_bytes() - run.batches.stored_bytes()
                           : all.from(window.next).stored_bytes();
  for (const AbortedTransaction& one : window.aborted) {
    if (one.first_offset < window.next && one.marker_offset >= wanted.offset)
      run.aborted.push_back(one);
  }
  return run;
}

void ReadAhead::serve(const WindowPtr& window, Wanted wanted) {
  LogRun run = next_run(*window, wanted);
  const ReadAheadOptions& options = wanted.options;
  // A tenant without room does not keep its responses either.
  const bool once = options.once || tenant_room() == 0;
  if (!once && (options.eager || window->consumed_bytes > 0)) {
    window->target_bytes =
        std::max(wanted.max_bytes / 2, std::min(window->consumed_bytes / 2, options.ahead_bytes));
    window->step_bytes = std::max(wanted.max_bytes, window->target_bytes / 2);
    if (!options.defers) load_ahead(window);
  } else if ((once || !options.may_repeat) && !wanted.is_shared && window->waiting.empty()) {
    drop_below(*window, window->next);
  }
  if (!window->loading && window->ahead_bytes == 0 &&
      (once || !reader_.is_only_on_disk(window->end, window->view)))
    std::erase(windows_, window);
  reader_.post_result(std::move(run), std::move(wanted.done));
}

void ReadAhead::expire_later() {
  if (timer_) return;
  timer_ = std::make_shared<bool>(true);
  loop_.deadlines().add(loop_.net_loop().now_ms() + kCheckWindowsMs, timer_, [this] {
    timer_.reset();
    MemoryGovernor& governor = *loop_.node().governor;
    const bool is_short = governor.limits_read_ahead();
    const std::uint64_t now_ms = loop_.net_loop().now_ms();
    const auto dropped = std::erase_if(windows_, [&](const WindowPtr& window) {
      return !window->loading && (is_short || now_ms - window->used_ms >= kWindowIdleMs);
    });
    if (dropped > 0) governor.memory_freed(loop_);
    if (!windows_.empty()) expire_later();
  });
}

}  // namespace andyx::server
