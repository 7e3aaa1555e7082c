// Counts what each tenant has in the metadata. An update costs only as much as has changed.
// Pure; one thread.
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <vector>

#include "server/core/base/tenant_ledger.h"
#include "server/core/metadata/image.h"

namespace andyx::server {

class MetadataUsage {
 public:
  // Moves to another image, which may be an older one. Returns a limit that a tenant exceeds by
  // growing in this step, if there is one.
  std::optional<LimitUse> update(std::shared_ptr<const Image> image);
  std::vector<LimitUse> report() const;

 private:
  std::shared_ptr<const Image> image_ = std::make_shared<const Image>();
  std::map<LimitKind, TenantLedger> ledgers_;  // what belongs to no tenant is counted under ""
};

}  // namespace andyx::server
