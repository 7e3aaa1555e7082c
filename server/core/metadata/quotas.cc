#include "server/core/metadata/quotas.h"

#include <algorithm>

#include "server/core/metadata/setting_keys.h"

namespace andyx::server {

Quotas quotas_of(const std::map<std::string, std::string, std::less<>>& settings) {
  Quotas quotas;
  for (const QuotaKey& quota : kQuotaKeys) {
    if (const auto said = settings.find(quota.key); said != settings.end())
      quotas.*quota.member = number_of(said->second);
  }
  return quotas;
}

Status change_quotas(Quotas& quotas,
                     const std::vector<std::pair<std::string, std::string>>& changes) {
  Quotas changed = quotas;
  for (const auto& [key, value] : changes) {
    const auto quota = std::ranges::find(kQuotaKeys, key, &QuotaKey::key);
    if (quota == std::ranges::end(kQuotaKeys)) {
      std::string possible;
      for (const QuotaKey& one : kQuotaKeys)
        possible += (possible.empty() ? "" : ", ") + std::string(one.key);
      return fail(ErrorCode::kBadArgument, "users and tokens have no setting " + quoted(key),
                  "Specify one of: " + possible + ", kafka-namespace.");
    }
    const auto good = value.empty() ? "0" : check_value(**find_setting(key, Level::kTenant), value);
    if (!good) return std::unexpected(good.error());
    changed.*quota->member = number_of(*good);
  }
  quotas = changed;
  return {};
}

}  // namespace andyx::server
