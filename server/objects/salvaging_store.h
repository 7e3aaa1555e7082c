// An object store for a restore, in which an object that cannot be read counts as corrupt, provided
// that the store works. Such a read returns zeros, so its checksum fails.
//
// The store works if it returns another object of the same kind between and after two failures. An
// outage, throttling, or a denial of all chunks therefore remains an error.
//
// Thread: any but a loop, concurrently.
#pragma once

#include <functional>
#include <mutex>
#include <set>
#include <string>
#include <utility>

#include "server/objects/object_store.h"

namespace andyx::server {

class SalvagingStore final : public ObjectStore {
 public:
  // Is asked before an object counts as corrupt. If it returns false, the read fails instead.
  using MayGiveUp = std::function<bool(const std::string& key, const Error& cause)>;

  // `store` must outlive this object. If an object is the only one of its kind, one in
  // `fallback_folder` shows whether the store works. The objects in `given_up` are never read.
  SalvagingStore(ObjectStore& store, std::string fallback_folder, MayGiveUp may_give_up,
                 std::set<std::string> given_up = {})
      : store_(store),
        fallback_folder_(std::move(fallback_folder)),
        may_give_up_(std::move(may_give_up)),
        given_up_(std::move(given_up)) {}

  // Returns the objects that have turned out to be unreadable. No read may be in flight.
  const std::set<std::string>& unreadable() const { return unreadable_; }

  Result<std::optional<SharedBytes>> get(const std::string& key,
                                         std::optional<ByteRange> range) override;

  Status put(const std::string& key, std::span<const SharedBytes> parts) override {
    return store_.put(key, parts);
  }
  Result<bool> put_if_absent(const std::string& key, const SharedBytes& content) override {
    return store_.put_if_absent(key, content);
  }
  Result<std::vector<ListedObject>> list(const std::string& folder,
                                         const std::string& after) override {
    return store_.list(folder, after);
  }
  Status remove(const std::string& key) override { return store_.remove(key); }
  StoreTraffic traffic() const override { return store_.traffic(); }
  ObjectStore& impatient() override { return store_.impatient(); }
  void lower_thread_priority() const override { store_.lower_thread_priority(); }
  void cancel() override { store_.cancel(); }

 private:
  bool reads_other_than(const std::string& key);

  ObjectStore& store_;
  const std::string fallback_folder_;
  const MayGiveUp may_give_up_;
  const std::set<std::string> given_up_;
  std::mutex mutex_;
  std::set<std::string> unreadable_;  // at most the objects that one restore reads
};

}  // namespace andyx::server
