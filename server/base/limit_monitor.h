// Collects how much of its limits each tenant uses on this node.
//
// Thread: any. Owned by Node.
#pragma once

#include <cstdint>
#include <map>
#include <mutex>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "server/core/base/tenant_ledger.h"

namespace andyx::server {

struct LimitText {
  std::string_view name;  // in metrics
  std::string_view subject, remedy;
};
const LimitText& limit_text(LimitKind kind);
inline bool is_nearly_reached(const LimitUse& use) { return use.ratio() >= 0.8; }
// Returns a sentence that names the tenant and the limit.
std::string describe_limit_use(const LimitUse& use);

class LimitMonitor {
 public:
  enum class Source : std::uint8_t { kMetadata, kCoordinator, kLoop };

  // Replaces what a source has reported before.
  void report(Source source, std::uint32_t index, std::vector<LimitUse> uses);
  // Returns for each kind and tenant the use that is closest to its limit.
  std::vector<LimitUse> fullest() const;

 private:
  mutable std::mutex mutex_;
  std::map<std::pair<Source, std::uint32_t>, std::vector<LimitUse>> reports_;
};

}  // namespace andyx::server
