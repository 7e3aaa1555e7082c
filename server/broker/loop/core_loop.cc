#include "server/broker/loop/core_loop.h"

#include <utility>

namespace andyx::server {

CoreLoop::CoreLoop(Node& node, std::uint32_t index, std::unique_ptr<net::Loop> loop)
    : node_(node),
      index_(index),
      loop_(std::move(loop)),
      cache_budget_(node.config.tail_cache_bytes / node.config.cores),
      image_(std::make_shared<const Image>()) {}

CoreLoop::~CoreLoop() = default;

void CoreLoop::when_image(Position version, std::uint64_t until_ms, ImageWaiters::Done done) {
  auto await_opens = [this, finish = std::move(done)](bool is_reached) mutable {
    if (!is_reached) return finish(false);
    deferred_opens_.when_opened([opened = std::move(finish)]() mutable { opened(true); });
  };
  if (image_->position >= version) return await_opens(true);
  image_waiters_.add(version, until_ms, std::move(await_opens));
}

void CoreLoop::off_loop(ReadPool::Job job, ReadPool* other_pool, bool is_background) {
  ReadPool& pool = other_pool != nullptr ? *other_pool : *node_.read_pool;
  if (is_background ? pool.submit_background(std::move(job)) : pool.submit(std::move(job))) return;
  // NOLINTNEXTLINE(bugprone-use-after-move): a pool leaves a rejected job to its caller.
  loop_->post([=, this, job = std::move(job)]() mutable {
    off_loop(std::move(job), other_pool, is_background);
  });
}

void CoreLoop::read_off_loop(std::size_t bytes, ReadPool::Job job) {
  if (node_.read_pool->submit_read(bytes, std::move(job))) return;
  // NOLINTNEXTLINE(bugprone-use-after-move): a pool leaves a rejected job to its caller.
  loop_->post([=, this, job = std::move(job)]() mutable { read_off_loop(bytes, std::move(job)); });
}

Session* CoreLoop::find_session(std::uint64_t id) const {
  const auto found = sessions_.find(id);
  return found == sessions_.end() ? nullptr : found->second;
}

void CoreLoop::remove_session(std::uint64_t id) {
  sessions_.erase(id);
  if (sessions_.empty() && closed_) std::exchange(closed_, {})();
}

}  // namespace andyx::server
