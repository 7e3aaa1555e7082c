#include "server/broker/loop/producer_ids.h"

#include <algorithm>
#include <cstring>
#include <string>
#include <utility>

#include "protocol/base/limits.h"
#include "server/metadata/controller.h"
#include "server/runtime/durable_rows.h"
#include "server/runtime/read_pool.h"

namespace andyx::server {
namespace {

constexpr const char* kProducerIdsKey = "producer-ids";
constexpr std::uint32_t kMarkedAtOnce = limits::kProducerIdsKept / 10;

struct ProducerIdsRow {
  ProducerId used_to = 0, end = 0;
};

}  // namespace

void ProducerIds::start(Controller& controller, storage::StorageShard& shard, ReadPool& pool,
                        bool has_controller) {
  controller_ = &controller;
  shard_ = &shard;
  pool_ = &pool;
  const auto stored = shard.get(storage::Table::kMeta, kProducerIdsKey);
  ProducerIdsRow row;
  if (stored && *stored && (*stored)->size() == sizeof row)
    std::memcpy(&row, (*stored)->data(), sizeof row);
  {
    const std::lock_guard lock(mutex_);
    next_ = marked_ = row.used_to;
    end_ = row.end;
    reserving_ = true;
    awaits_fresh_ = has_controller;
  }
  reserve();
}

void ProducerIds::take(Done<ProducerId> done) {
  std::unique_lock lock(mutex_);
  const bool more = (is_inherited_ || end_ - next_ <= limits::kProducerIdsKept / 2) &&
                    !std::exchange(reserving_, true);
  const ProducerId id = next_ < marked_ ? next_++ : 0;
  if (id == 0) waiting_.push_back(std::move(done));
  const bool few = marked_ - next_ <= kMarkedAtOnce / 2 && marked_ < end_;
  lock.unlock();
  if (more) reserve();
  if (few) mark();
  if (id != 0) done(id);
}

// ---- From the controller ----

void ProducerIds::reserve() {
  controller_->reserve_producer_ids(limits::kProducerIdsKept,
                                    [this](const Result<ProducerId>& first) { reserved(first); });
}

// What is left of those before is given up.
void ProducerIds::reserved(const Result<ProducerId>& first) {
  bool some = first.has_value();
  {
    const std::lock_guard lock(mutex_);
    reserving_ = awaits_fresh_ = false;
    if (first) {
      is_inherited_ = false;
      next_ = marked_ = *first;
      end_ = next_ + limits::kProducerIdsKept;
    }
    // Marking more after each failure would use up the ids.
    if (!first && next_ < marked_) return;
    some = next_ < end_;
  }
  if (some) return mark();
  serve(std::unexpected(first.error()));
}

// ---- To the disk ----

void ProducerIds::mark() {
  ProducerId to = 0, end = 0;
  {
    const std::lock_guard lock(mutex_);
    if (awaits_fresh_ || marked_ >= end_ || std::exchange(marking_, true)) return;
    to = std::min<ProducerId>(marked_ + kMarkedAtOnce, end_);
    end = end_;
  }
  const bool begun = pool_->submit([this, to, end] {
    const ProducerIdsRow row{to, end};
    marked(to, end,
           put_durably(*shard_, kProducerIdsKey,
                       std::string(reinterpret_cast<const char*>(&row), sizeof row)));
  });
  if (!begun)
    marked(to, end,
           fail(ErrorCode::kOverloaded, "cannot reserve producer ids: the disk I/O queue is full"));
}

void ProducerIds::marked(ProducerId to, ProducerId end, const Status& status) {
  bool others = false;  // they were reserved meanwhile
  {
    const std::lock_guard lock(mutex_);
    marking_ = false;
    others = end != end_;
    if (status && !others) marked_ = to;
  }
  if (others) return mark();
  serve(status);
}

// Those for whom there is none left ask again.
void ProducerIds::serve(const Status& status) {
  std::vector<Done<ProducerId>> waiting;
  {
    const std::lock_guard lock(mutex_);
    std::swap(waiting, waiting_);
  }
  for (auto& done : waiting) {
    if (status)
      take(std::move(done));
    else
      done(std::unexpected(status.error()));
  }
}

}  // namespace andyx::server
