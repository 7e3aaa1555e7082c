// A set whose members expire. It has at most about twice as many entries as were ever valid at one
// time. Pure; one thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <unordered_map>

namespace andyx::server {

class RecentIds {
 public:
  bool contains(std::uint64_t id, std::uint64_t now_ms) const {
    const auto found = until_ms_.find(id);
    return found != until_ms_.end() && now_ms < found->second;
  }
  void add(std::uint64_t id, std::uint64_t now_ms, std::uint64_t for_ms) {
    if (until_ms_.size() > sweep_above_) {
      std::erase_if(until_ms_, [now_ms](const auto& entry) { return entry.second <= now_ms; });
      sweep_above_ = 2 * until_ms_.size();
    }
    until_ms_[id] = now_ms + for_ms;
  }

 private:
  std::unordered_map<std::uint64_t, std::uint64_t> until_ms_;
  std::size_t sweep_above_ = 0;
};

}  // namespace andyx::server
