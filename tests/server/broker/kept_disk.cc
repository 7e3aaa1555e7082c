#include "tests/server/broker/kept_disk.h"

#include <doctest/doctest.h>

#include "tests/server/broker/forwarding_shard.h"

namespace andyx::server::testing {

// Results go on to the node's observer while its shard is open. Never destroyed before the disk.
class DiskRelay final : public storage::WriteObserver {
 public:
  explicit DiskRelay(storage::WriteObserver& to) : to_(&to) {}
  bool is_for(const storage::WriteObserver& observer) const { return to_ == &observer; }
  void end() {
    const std::lock_guard lock(mutex_);
    to_ = nullptr;
  }
  void on_written(std::vector<storage::WriteResult> results) override {
    const std::lock_guard lock(mutex_);
    if (to_ != nullptr) to_->on_written(std::move(results));
  }

 private:
  std::mutex mutex_;
  storage::WriteObserver* to_;
};

class KeptDisk::Face {
 public:
  explicit Face(storage::StorageShard& shard) : shard_(shard) {}

  Status submit(storage::WriteGroup group, storage::WriteObserver& observer) {
    const std::lock_guard lock(mutex_);
    DiskRelay* relay = nullptr;
    for (const auto& each : relays_) {
      if (each->is_for(observer)) relay = each.get();
    }
    if (relay == nullptr) relay = relays_.emplace_back(std::make_unique<DiskRelay>(observer)).get();
    if (full_) {
      ++refused_;
      return fail(ErrorCode::kDiskFull, "the test's disk is full");
    }
    for (const auto& put : group.puts)
      counts.row_bytes += put.key.size() + (put.value ? put.value->size() : 0);
    if (!held_) return shard_.submit(std::move(group), *relay);
    waiting_.emplace_back(std::move(group), relay);
    return {};
  }
  void hold() {
    const std::lock_guard lock(mutex_);
    held_ = true;
  }
  void release() {
    const std::lock_guard lock(mutex_);
    held_ = false;
    while (!waiting_.empty()) submit_first();
  }
  std::size_t held() {
    const std::lock_guard lock(mutex_);
    return waiting_.size();
  }
  void release_one() {
    const std::lock_guard lock(mutex_);
    submit_first();
  }
  void fill(bool full) {
    const std::lock_guard lock(mutex_);
    full_ = full;
  }
  std::size_t refused() {
    const std::lock_guard lock(mutex_);
    return refused_;
  }
  void end() {
    const std::lock_guard lock(mutex_);
    waiting_.clear();
    for (const auto& relay : relays_) relay->end();
  }

  storage::StorageShard& shard_;
  Counts counts;

 private:
  // Nobody is left to tell of a refusal: to its writer the group was taken.
  void submit_first() {
    auto [group, relay] = std::move(waiting_.front());
    waiting_.erase(waiting_.begin());
    if (!shard_.submit(std::move(group), *relay)) std::abort();
  }

  std::mutex mutex_;
  bool held_ = false, full_ = false;
  std::size_t refused_ = 0;
  std::vector<std::pair<storage::WriteGroup, DiskRelay*>> waiting_;
  std::vector<std::unique_ptr<DiskRelay>> relays_;
};

namespace {

template <typename Face>
class OpenDisk final : public ForwardingShard {
 public:
  explicit OpenDisk(std::shared_ptr<Face> face) : face_(std::move(face)) {}
  ~OpenDisk() override { face_->end(); }

  Status submit(storage::WriteGroup group, storage::WriteObserver& observer) override {
    return face_->submit(std::move(group), observer);
  }
  Result<batch::Runs> read(storage::LogId log, Offset from, std::size_t max_bytes) override {
    auto batches = disk().read(log, from, max_bytes);
    if (batches) {
      for (const SharedBytes& bytes : *batches) face_->counts.read_bytes += bytes.size();
    }
    return batches;
  }
  void upgrade_format(storage::Format format) override {
    face_->counts.format = format;
    disk().upgrade_format(format);
  }
  Status close() override {
    face_->end();
    return {};
  }

 private:
  storage::StorageShard& disk() const override { return face_->shard_; }

  std::shared_ptr<Face> face_;
};

}  // namespace

// A disk keeps every face that it ever had, in what it hands out: results may still be under way.
std::unique_ptr<storage::StorageShard> KeptDisk::open() {
  auto face = std::make_shared<Face>(*shard_);
  faces_.push_back(face);
  face_ = face;
  return std::make_unique<OpenDisk<Face>>(std::move(face));
}

// For a single batch, the shard in memory hands out the bytes that it holds.
void KeptDisk::damage(storage::LogId log, Offset offset) {
  auto batches = shard_->read(log, offset, 1);
  REQUIRE(batches);
  SharedBytes bytes = batches->front();
  bytes.mutable_data()[bytes.size() - 1] ^= 1;
}

void KeptDisk::fill(bool full) { face_->fill(full); }

std::size_t KeptDisk::refused() { return face_->refused(); }

const KeptDisk::Counts& KeptDisk::counts() const { return face_->counts; }

void KeptDisk::hold() { face_->hold(); }

void KeptDisk::release() { face_->release(); }
std::size_t KeptDisk::held() { return face_->held(); }
void KeptDisk::release_one() { face_->release_one(); }

}  // namespace andyx::server::testing
