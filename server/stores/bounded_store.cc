#include "server/stores/bounded_store.h"

#include <algorithm>
#include <chrono>
#include <condition_variable>
#include <future>
#include <mutex>
#include <thread>
#include <utility>
#include <vector>

namespace andyx::server {
namespace {

constexpr auto kEndPatience = std::chrono::seconds(5);
constexpr std::size_t kMostLeftBehind = 8;

// A store with its thread, which holds on to it.
class StoreThread : public std::enable_shared_from_this<StoreThread> {
 public:
  using Task = std::move_only_function<void(MetadataStore&)>;

  explicit StoreThread(std::unique_ptr<MetadataStore> store) : store_(std::move(store)) {}

  void start() {
    std::thread([self = shared_from_this()] { self->run(); }).detach();
  }
  void submit(Task task) {
    const std::lock_guard lock(mutex_);
    task_ = std::move(task);
    changed_.notify_all();
  }
  // Ends when what it does now has ended.
  void leave() {
    const std::lock_guard lock(mutex_);
    left_ = true;
    changed_.notify_all();
  }
  // The same, and waits for that, but not for ever.
  void end() {
    leave();
    std::unique_lock lock(mutex_);
    changed_.wait_for(lock, kEndPatience, [this] { return ended_; });
  }

 private:
  void run() {
    std::unique_lock lock(mutex_);
    while (!left_) {
      if (!task_) {
        changed_.wait(lock);
        continue;
      }
      Task task = std::exchange(task_, {});
      lock.unlock();
      task(*store_);
      lock.lock();
    }
    lock.unlock();
    store_.reset();
    lock.lock();
    ended_ = true;
    changed_.notify_all();
  }

  std::unique_ptr<MetadataStore> store_;
  std::mutex mutex_;
  std::condition_variable changed_;
  Task task_;
  bool left_ = false, ended_ = false;
};

class BoundedStore final : public MetadataStore {
 public:
  BoundedStore(std::function<std::unique_ptr<MetadataStore>()> make, SqlTimeouts timeouts)
      : make_(std::move(make)), timeouts_(timeouts) {}
  // Drivers do not go on well while the process ends.
  ~BoundedStore() override {
    if (thread_) thread_->end();
  }

  Status connect() override {
    return call<Status>(timeouts_.connecting(),
                        [](MetadataStore& store) { return store.connect(); });
  }
  Result<StoreHead> head() override {
    return within<Result<StoreHead>>([](MetadataStore& store) { return store.head(); });
  }
  Result<bool> claim(const std::string& seen, const StoreClaim& next) override {
    return within<Result<bool>>([=](MetadataStore& store) { return store.claim(seen, next); });
  }
  Result<bool> beat(const std::string& token) override {
    return within<Result<bool>>([=](MetadataStore& store) { return store.beat(token); });
  }
  Result<bool> append(Position expected, const std::string& token,
                      const std::vector<EntryBytes>& entries) override {
    return within<Result<bool>>(
        [=](MetadataStore& store) { return store.append(expected, token, entries); });
  }
  Result<std::vector<EntryBytes>> read(Position from, std::uint32_t count) override {
    return within<Result<std::vector<EntryBytes>>>(
        [=](MetadataStore& store) { return store.read(from, count); });
  }
  Status put_part(Position snapshot, std::uint64_t number, const EntryBytes& part) override {
    return within<Status>(
        [=](MetadataStore& store) { return store.put_part(snapshot, number, part); });
  }
  Status put_snapshot(Position snapshot) override {
    return within<Status>([=](MetadataStore& store) { return store.put_snapshot(snapshot); });
  }
  Result<std::optional<ImageSnapshotBytes>> get_snapshot() override {
    return within<Result<std::optional<ImageSnapshotBytes>>>(
        [](MetadataStore& store) { return store.get_snapshot(); });
  }
  Status trim(Position before) override {
    return within<Status>([=](MetadataStore& store) { return store.trim(before); });
  }
  Status begin_anew(const StoreClaim& claim, Position snapshot,
                    const std::optional<StoreHead>& seen) override {
    return within<Status>(
        [=](MetadataStore& store) { return store.begin_anew(claim, snapshot, seen); });
  }

  std::string name() const override { return name_; }
  std::string worth() const override { return worth_; }

 private:
  struct Names {
    std::string name, worth;
  };

  // After an error, the store probably has to connect again, which may take longer than a request.
  template <typename T>
  T within(std::function<T(MetadataStore&)> work) {
    if (!connected_) {
      if (auto connected = connect(); !connected) return std::unexpected(connected.error());
    }
    return call<T>(timeouts_.call(), std::move(work));
  }

  template <typename T>
  T call(std::chrono::milliseconds patience, std::function<T(MetadataStore&)> work) {
    connected_ = false;
    if (!thread_) {
      std::erase_if(left_behind_, [](const auto& thread) { return thread.expired(); });
      if (left_behind_.size() >= kMostLeftBehind) return silent();
      thread_ = std::make_shared<StoreThread>(make_());
      thread_->start();
    }
    auto promise = std::make_shared<std::promise<std::pair<T, Names>>>();
    auto answer = promise->get_future();
    thread_->submit([promise, work = std::move(work)](MetadataStore& store) {
      T done = work(store);
      promise->set_value({std::move(done), {store.name(), store.worth()}});
    });
    if (answer.wait_for(patience) == std::future_status::ready) {
      auto [done, names] = answer.get();
      name_ = std::move(names.name);
      worth_ = std::move(names.worth);
      connected_ = done.has_value();
      return std::move(done);
    }
    thread_->leave();
    left_behind_.push_back(std::exchange(thread_, nullptr));
    return silent();
  }
  std::unexpected<Error> silent() const {
    return fail(ErrorCode::kTimedOut, name_ + " did not respond in time");
  }

  const std::function<std::unique_ptr<MetadataStore>()> make_;
  const SqlTimeouts timeouts_;
  std::shared_ptr<StoreThread> thread_;
  std::vector<std::weak_ptr<StoreThread>> left_behind_;
  std::string name_ = "a database", worth_;
  bool connected_ = false;
};

}  // namespace

std::unique_ptr<MetadataStore> make_bounded_store(
    std::function<std::unique_ptr<MetadataStore>()> make, SqlTimeouts timeouts) {
  return std::make_unique<BoundedStore>(std::move(make), timeouts);
}

}  // namespace andyx::server
