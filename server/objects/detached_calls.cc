#include "server/objects/detached_calls.h"

#include <fmt/core.h>

#include <system_error>

#include "server/objects/store_support.h"

namespace andyx::server::objects {
namespace {

// A canceled call that does not hang gets this long to remove its temporary file.
constexpr std::chrono::milliseconds kCancelCheckInterval{250}, kCancelGrace{500};
constexpr const char* kMountRemedy =
    "Check the mount of --object-store and its file server. If you have replaced the mount, restart this node.";

}  // namespace

struct DetachedCalls::Shared {
  std::atomic<bool> canceled = false;
  std::mutex mutex;  // also guards each Call
  std::size_t hung_calls = 0, hung_bytes = 0;
};

struct DetachedCalls::Call {
  CallProgress progress;
  net::Condition finished;
  bool has_returned = false, is_hung = false;
};

DetachedCalls::DetachedCalls(std::string subject, std::chrono::milliseconds timeout)
    : subject_(std::move(subject)), timeout_(timeout), shared_(std::make_shared<Shared>()) {}

void DetachedCalls::cancel() { shared_->canceled = true; }

Status DetachedCalls::run(std::size_t held_bytes, std::function<void(CallProgress&)> call) {
  if (shared_->canceled) return canceled();
  std::unique_lock lock(shared_->mutex);
  if (shared_->hung_calls >= kMaxHungCalls ||
      (held_bytes > 0 && shared_->hung_bytes >= kMaxHungBytes))
    return unavailable(
        fmt::format("{} does not respond: {} calls still hang", subject_, shared_->hung_calls),
        kMountRemedy);
  lock.unlock();

  const auto state = std::make_shared<Call>();
  net::Thread thread;
  try {
    thread =
        net::Thread("andyx-mount", [shared = shared_, state, held_bytes, call = std::move(call)] {
          call(state->progress);
          const std::lock_guard held(shared->mutex);
          state->has_returned = true;
          state->finished.notify_one();
          if (!state->is_hung) return;
          --shared->hung_calls;
          shared->hung_bytes -= held_bytes;
        });
  } catch (const std::system_error& error) {
    return unavailable(fmt::format("cannot start a thread for {}: {}", subject_, error.what()));
  }

  lock.lock();
  const auto has_returned = [&] { return state->has_returned; };
  while (!state->finished.wait_for(lock, std::min(timeout_, kCancelCheckInterval), has_returned) &&
         !shared_->canceled && net::steady_now() < state->progress.advanced_.load() + timeout_) {
  }
  state->progress.is_stopped_ = true;
  if (shared_->canceled) state->finished.wait_for(lock, kCancelGrace, has_returned);
  if (has_returned()) {
    lock.unlock();
    thread.join();
    return {};
  }
  state->is_hung = true;
  ++shared_->hung_calls;
  shared_->hung_bytes += held_bytes;
  thread.detach();
  if (shared_->canceled) return canceled();
  return unavailable(fmt::format("{} has not responded for {} ms", subject_, timeout_.count()),
                     kMountRemedy);
}

}  // namespace andyx::server::objects
