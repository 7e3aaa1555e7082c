#include "server/objects/salvaging_store.h"

#include <algorithm>
#include <cstring>

#include "protocol/base/limits.h"

namespace andyx::server {
namespace {

SharedBytes zeros_for(std::optional<ByteRange> range) {
  // A range can reach far beyond the end of its object.
  auto zeros =
      SharedBytes::allocate(range ? std::min<std::uint64_t>(range->bytes, 8 * limits::kMiB) : 1);
  std::memset(zeros.mutable_data(), 0, zeros.size());
  return zeros;
}

}  // namespace

Result<std::optional<SharedBytes>> SalvagingStore::get(const std::string& key,
                                                       std::optional<ByteRange> range) {
  if (given_up_.contains(key)) return zeros_for(range);
  std::unique_lock lock(mutex_);
  // The other parts of an unreadable object are tried too, but without another long wait.
  ObjectStore& first = unreadable_.contains(key) ? store_.impatient() : store_;
  lock.unlock();
  const auto is_own_fault = [&](const Error& error) {
    return error.cause != ErrorCause::kObjectWithheld && reads_other_than(key);
  };
  auto read = first.get(key, range);
  if (read || !is_own_fault(read.error())) return read;
  read = store_.impatient().get(key, range);
  if (read || !is_own_fault(read.error())) return read;

  lock.lock();
  if (!unreadable_.contains(key) && !may_give_up_(key, read.error())) return read;
  unreadable_.insert(key);
  lock.unlock();
  return zeros_for(range);
}

bool SalvagingStore::reads_other_than(const std::string& key) {
  constexpr std::size_t kMaxProbes = 4;
  for (const std::string& folder : {key.substr(0, key.find('/') + 1), fallback_folder_}) {
    auto others = store_.impatient().list(folder, "");
    if (!others) return false;
    std::erase_if(*others, [&](const ListedObject& other) { return other.key == key; });
    const std::size_t probes = std::min(kMaxProbes, others->size());
    for (std::size_t probe = 0; probe < probes; ++probe) {
      const std::string& other = (*others)[probe * others->size() / probes].key;
      if (store_.impatient().get(other, ByteRange{0, 1}).value_or(std::nullopt)) return true;
    }
    if (probes > 0) break;
  }
  return false;
}

}  // namespace andyx::server
