#include "tests/sim/cluster/disk/objects.h"

#include <algorithm>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <vector>
#include "protocol/base/try.h"
#include "tests/sim/cluster/runtime/history.h"
#include "tests/sim/cluster/runtime/scheduler.h"

namespace andyx::simulation {
namespace {

struct Objects {
  std::map<std::string, SharedBytes> stored;
  std::map<std::string, SharedBytes> damaged;  // with their correct contents
  StoreFault fault = StoreFault::kNone;
  Rng rng = random_stream("objects");
};

Objects& objects() {
  static auto* const shared = new Objects();
  return *shared;
}

class SimulatedStore final : public server::ObjectStore {
 public:
  Status put(const std::string& key, std::span<const SharedBytes> parts) override {
    std::vector<std::uint8_t> bytes;
    for (const SharedBytes& part : parts)
      bytes.insert(bytes.end(), part.span().begin(), part.span().end());
    return write([key, content = SharedBytes::copy_of(bytes)] {
      // A retry or a repair may write an object again, but only with the same contents.
      Objects& store = objects();
      const auto& known = store.damaged.contains(key) ? store.damaged : store.stored;
      if (known.contains(key) && !std::ranges::equal(known.at(key).span(), content.span()))
        violation("object-overwritten", "{}", key);
      count("objects.repaired", store.damaged.erase(key));
      store.stored[key] = content;
      count("objects.written");
    });
  }

  Result<bool> put_if_absent(const std::string& key, const SharedBytes& content) override {
    const auto is_new = std::make_shared<bool>();
    ANDYX_TRY(write([=] { *is_new = objects().stored.emplace(key, content).second; }));
    return *is_new;
  }

  Result<std::optional<SharedBytes>> get(const std::string& key,
                                         std::optional<server::ByteRange> range) override {
    ANDYX_TRY(travel());
    const auto found = objects().stored.find(key);
    if (found == objects().stored.end()) return std::nullopt;
    if (range) count("objects.blocks-read");
    if (!range) return found->second;
    const std::uint64_t size = found->second.size(), start = std::min(range->position, size);
    return found->second.slice(start, std::min(range->bytes, size - start));
  }

  Result<std::vector<server::ListedObject>> list(const std::string& folder,
                                                 const std::string& after) override {
    ANDYX_TRY(travel());
    std::vector<server::ListedObject> page;
    for (auto at = objects().stored.upper_bound(std::max(folder, after));
         at != objects().stored.end() && at->first.starts_with(folder) && page.size() < 50; ++at)
      page.push_back({at->first, at->second.size()});
    return page;
  }

  Status remove(const std::string& key) override {
    return write([key] { count("objects.deleted", objects().stored.erase(key)); });
  }

  void lower_thread_priority() const override {}
  void cancel() override { is_cancelled_ = true; }

 private:
  Status travel() const {
    Objects& store = objects();
    if (!is_cancelled_) sleep(store.rng.below(5 * kMs));
    const bool responds =
        eventually(4 * kSecond, [&] { return is_cancelled_ || store.fault != StoreFault::kHang; });
    if (store.fault == StoreFault::kThrottle && now() % (2'500 * kMs) < 1'500 * kMs)
      return fail(ErrorCode::kObjectStoreUnavailable, "the simulated store is throttling");
    if (!responds || is_cancelled_ || store.fault == StoreFault::kOutage ||
        (store.fault == StoreFault::kFlaky && store.rng.one_in(15)))
      return fail(ErrorCode::kObjectStoreUnavailable, "the simulated store has failed");
    return {};
  }

  Status write(const std::function<void()>& change) const {
    const Status arrived = travel();
    if (!arrived && !is_cancelled_ && objects().fault != StoreFault::kThrottle &&
        objects().rng.one_in(3))
      after(objects().rng.below(8 * kSecond), change);
    ANDYX_TRY(arrived);
    change();
    return travel();
  }

  bool is_cancelled_ = false;
};

}  // namespace

void set_store_fault(StoreFault fault) { objects().fault = fault; }

bool damage_object(const std::string& key, ObjectDamage damage) {
  Objects& store = objects();
  const auto found = store.stored.extract(key);
  if (!found) return false;
  store.damaged.emplace(key, found.mapped());
  if (damage == ObjectDamage::kDelete) return true;
  std::vector<std::uint8_t> bytes(found.mapped().span().begin(), found.mapped().span().end());
  const std::size_t position = store.rng.below(bytes.size());
  if (damage == ObjectDamage::kTruncate)
    bytes.resize(position);
  else
    bytes[position] ^= 1U;
  store.stored[key] = SharedBytes::copy_of(bytes);
  return true;
}

bool is_object_damaged(const std::string& key) { return objects().damaged.contains(key); }

std::unique_ptr<server::ObjectStore> connect_to_objects() {
  return std::make_unique<SimulatedStore>();
}

}  // namespace andyx::simulation
