// A client is stalled if it has sent less than 32 KiB of an unfinished request, or read less than
// 32 KiB of its responses, in 2 seconds.
#include "server/broker/memory/memory_governor.h"

#include <algorithm>
#include <functional>
#include <utility>

#include "protocol/batch/scratch_buffer.h"
#include "server/base/log.h"
#include "server/base/memory_limit.h"
#include "server/broker/loop/core_loop.h"
#include "server/broker/memory/connection_memory.h"

namespace andyx::server {
namespace {

// The shares, in sixteenths of the capacity. Receive buffers can take as much again as the
// reservations of kReceive.
constexpr std::size_t kReceiveParts = 3, kWriteParts = 2, kProxyParts = 2, kThrottledParts = 1,
                      kSendParts = 5;

constexpr std::uint64_t kTicksPerScan = 5;
constexpr std::uint64_t kOverloadedWaitMs = 500;
constexpr std::uint64_t kOverloadLastsMs = 5'000;
constexpr std::uint64_t kWarnEveryMs = 60'000;

// By Share.
constexpr std::array<std::string_view, kShareNames.size()> kBottlenecks{
    "memory for receiving large requests", "the disk or the replicas",
    "memory for proxied requests", "memory for responses and deliveries"};

}  // namespace

MemoryGovernor::MemoryGovernor(MemoryBudget& budget, const Config& config)
    : budget_(budget),
      limit_bytes_(memory_limit_bytes(config)),
      capacity_bytes_(client_memory_bytes(config)),
      max_throttled_bytes_(
          std::min(capacity_bytes_ / 16 * kThrottledParts, limits::kMaxLateBytesPerNode)),
      gates_{
          MemoryGate(reservations_, MemoryKind::kReceiving, capacity_bytes_ / 16 * kReceiveParts),
          MemoryGate(budget, MemoryKind::kRequests, WriteWindow::kMinBytes),
          MemoryGate(budget, MemoryKind::kProxied, capacity_bytes_ / 16 * kProxyParts),
          MemoryGate(budget, MemoryKind::kReads, capacity_bytes_ / 16 * kSendParts,
                     MemoryKind::kResponses)},
      loops_(config.cores + 1),  // the last one serves HTTP
      window_(std::min(capacity_bytes_ / 16 * kWriteParts, limits::kMaxInFlightBytesPerNode)) {
  budget.set_capacity(capacity_bytes_);
  const ScratchMemory scratch = scratch_memory(config);
  batch::limit_large_scratch_buffers(scratch.small_bytes, scratch.large_count);
}

void MemoryGovernor::grant(std::uint64_t now_ms) {
  for (MemoryGate& gate : gates_) gate.grant(now_ms);
}

void MemoryGovernor::memory_freed(CoreLoop& loop) {
  if (std::ranges::none_of(gates_, &MemoryGate::has_waiters)) return;
  LoopState& state = loops_[loop.index()];
  if (std::exchange(state.grant_scheduled, true)) return;
  loop.net_loop().at_end_of_turn([this, &state, &loop] {
    state.grant_scheduled = false;
    grant(loop.net_loop().now_ms());
  });
}

void MemoryGovernor::wrote(std::uint64_t took_us) {
  // If two loops race here, the loser's value is nearly as good.
  if (took_us < fastest_write_us_.load(std::memory_order_relaxed))
    fastest_write_us_.store(took_us, std::memory_order_relaxed);
}

void MemoryGovernor::release() {
  for (MemoryGate& gate : gates_) gate.clear();
}

void MemoryGovernor::short_tick(CoreLoop& loop, std::uint64_t oldest_write_us) {
  const std::uint64_t now_ms = loop.net_loop().now_ms();
  LoopState& state = loops_[loop.index()];
  const std::uint64_t fastest_us = fastest_write_us_.load(std::memory_order_relaxed);
  const bool measured = fastest_us != std::numeric_limits<std::uint64_t>::max();
  if (oldest_write_us > WriteWindow::target_us(measured ? fastest_us : 0))
    disk_late_.store(true, std::memory_order_relaxed);
  for (const std::uint64_t id : std::exchange(state.polled, {})) {
    if (const auto found = state.connections.find(id); found != state.connections.end())
      found->second->poll();
  }
  if (++state.ticks % kTicksPerScan == 0) {
    shrink_receive_buffers(state);
    disconnect_stalled(state, Direction::kInbound, now_ms);
    disconnect_stalled(state, Direction::kOutbound, now_ms);
  }
  if (loop.index() == 0) {
    adjust_write_window();
    adjust_shares();
    report_overload(now_ms);
  }
  grant(now_ms);
}

// An idle connection keeps its buffer until something makes it check.
void MemoryGovernor::shrink_receive_buffers(LoopState& state) {
  if (!limits_receive_buffers()) return;
  for (const auto& [id, connection] : state.connections) {
    if (connection->should_shrink_buffer()) connection->poll_later();
  }
}

bool MemoryGovernor::is_exhausted(Direction direction) const {
  if (direction == Direction::kOutbound) {
    const MemoryGate& send = gate(Share::kSend);
    return send.has_waiters() ||
           budget_.used_bytes(MemoryKind::kResponses) >= send.limit_bytes() / 2;
  }
  const MemoryGate& receive = gate(Share::kReceive);
  return receive.has_waiters() || gate(Share::kProxy).has_waiters() ||
         budget_.used_bytes(MemoryKind::kReceiving) >= 2 * receive.limit_bytes();
}

// Each loop disconnects its own clients. It takes those that hold at least half as much as the
// largest stalled client of the node, and reaches smaller ones in later scans if that is necessary.
void MemoryGovernor::disconnect_stalled(LoopState& state, Direction direction,
                                        std::uint64_t now_ms) {
  const auto index = static_cast<std::size_t>(direction);
  std::vector<std::pair<std::size_t, std::uint64_t>> stalled;  // bytes and session id
  if (is_exhausted(direction)) {
    for (const auto& [id, connection] : state.connections) {
      if (const std::size_t bytes = connection->stalled_bytes(direction); bytes > 0)
        stalled.emplace_back(bytes, id);
    }
  }
  std::ranges::sort(stalled, std::greater());
  state.largest_stalled_bytes[index] = stalled.empty() ? 0 : stalled.front().first;
  if (stalled.empty()) return;
  std::size_t largest = 0;
  for (const LoopState& each : loops_)
    largest = std::max(largest, each.largest_stalled_bytes[index].load());
  for (const auto& [bytes, id] : stalled) {
    if (2 * bytes < largest || !is_exhausted(direction)) break;
    const auto found = state.connections.find(id);
    if (found == state.connections.end()) continue;
    disconnects_.fetch_add(1, std::memory_order_relaxed);
    found->second->disconnect(direction, bytes);
    grant(now_ms);
  }
}

void MemoryGovernor::adjust_write_window() {
  MemoryGate& write = gate(Share::kWrite);
  const std::uint64_t waits = write.waits();
  const bool new_waits = std::exchange(write_waits_, waits) != waits;
  window_.adjust({.disk_late = disk_late_.exchange(false, std::memory_order_relaxed),
                  .requests_waited = new_waits || write.has_waiters()});
  write.set_limit(window_.bytes());
}

void MemoryGovernor::adjust_shares() {
  const std::size_t bytes = std::min(group_bytes() + schema_bytes() + dedup_memory_.excess_bytes(),
                                     capacity_bytes_ / 4 * 3);
  if (std::exchange(adjusted_for_bytes_, bytes) == bytes) return;
  const std::size_t part = (capacity_bytes_ - bytes) / 16;
  gate(Share::kReceive).set_limit(part * kReceiveParts);
  gate(Share::kProxy).set_limit(part * kProxyParts);
  gate(Share::kSend).set_limit(part * kSendParts);
}

void MemoryGovernor::report_overload(std::uint64_t now_ms) {
  std::array<std::uint64_t, kShareNames.size()> waited_ms{};
  for (std::size_t i = 0; i < gates_.size(); ++i)
    waited_ms[i] = gates_[i].take_longest_wait_ms(now_ms);
  const auto longest = std::ranges::max_element(waited_ms);
  if (*longest >= kOverloadedWaitMs) {
    overloaded_until_ms_ = now_ms + kOverloadLastsMs;
    auto share = static_cast<Share>(longest - waited_ms.begin());
    // Requests that wait for the disk keep their receive memory, so the disk is the cause.
    if (share == Share::kReceive && gate(Share::kWrite).has_waiters()) share = Share::kWrite;
    if (now_ms >= next_warning_ms_) {
      next_warning_ms_ = now_ms + kWarnEveryMs;
      warned_ = true;
      log::warn("the node is overloaded and is slowing clients down",
                {{"waiting_for", kBottlenecks[static_cast<std::size_t>(share)]},
                 {"waited_ms", *longest}});
    }
  }
  overloaded_.store(now_ms < overloaded_until_ms_, std::memory_order_relaxed);
  if (!overloaded() && std::exchange(warned_, false)) log::info("the node is no longer overloaded");
}

}  // namespace andyx::server
