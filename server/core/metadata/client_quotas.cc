#include "server/core/metadata/client_quotas.h"

#include <fmt/format.h>

#include <algorithm>

#include "server/core/metadata/apply_commands.h"
#include "server/core/metadata/cluster_scope.h"

namespace andyx::server {
namespace {

constexpr std::string_view kClientQuotaPrefix = "client-quota ";
constexpr std::size_t kMaxClusterSettings = 20'000;
constexpr double kMaxClientQuota = 1e12;

// A name can contain any byte, so the length of the first one precedes both.
std::string client_quota_setting(std::string_view name, const QuotaEntity& entity) {
  return fmt::format("{}{} {} {}{}", kClientQuotaPrefix, name, entity.user.size(), entity.user,
                     entity.client_id);
}

std::string_view take_quota_word(std::string_view& text) {
  const std::string_view word = text.substr(0, text.find(' '));
  text.remove_prefix(word.size() + 1);
  return word;
}

}  // namespace

std::map<QuotaEntity, std::map<std::string, double>> list_client_quotas(const Image& image) {
  std::map<QuotaEntity, std::map<std::string, double>> all;
  for (const auto& [setting, value] : cluster_settings(image).values) {
    if (!setting.starts_with(kClientQuotaPrefix)) continue;
    std::string_view rest = std::string_view(setting).substr(kClientQuotaPrefix.size());
    const std::string name(take_quota_word(rest));
    const std::size_t user_bytes = number_of(take_quota_word(rest));
    all[{std::string(rest.substr(0, user_bytes)), std::string(rest.substr(user_bytes))}][name] =
        ratio_of(value);
  }
  for (const Identity& user : image.identities) {
    for (const ClientQuotaKey& key : kClientQuotaKeys) {
      if (const std::uint64_t rate = user.spec.quotas.*key.member; rate != 0 && key.is_byte_rate())
        all[{QuotaEntity::kNamed + user.spec.name, ""}][std::string(key.name)] =
            static_cast<double>(rate);
    }
  }
  return all;
}

void adopt_client_quotas(Image& image, IdentitySpec& user) {
  for (const ClientQuotaKey& key : kClientQuotaKeys) {
    const std::string setting =
        client_quota_setting(key.name, {QuotaEntity::kNamed + user.name, ""});
    if (!key.is_byte_rate() || !cluster_settings(image).values.contains(setting)) continue;
    OwnSettings own = cluster_settings(image);
    const double rate = ratio_of(own.values.extract(setting).mapped());
    if (rate > kMaxClientQuota) continue;
    if (user.quotas.*key.member == 0) user.quotas.*key.member = static_cast<std::uint64_t>(rate);
    put_cluster_settings(image, std::move(own));
  }
}

std::optional<FoundClientQuota> find_client_quota(const Image& image, const ClientQuotaKey& key,
                                                  const std::string& user, const Quotas& own,
                                                  const std::string& client_id) {
  const auto& values = cluster_settings(image).values;
  if (values.empty()) return std::nullopt;
  const auto by_precedence = [](const std::string& name) {
    return std::array<std::string, 3>{QuotaEntity::kNamed + name, QuotaEntity::kDefault, ""};
  };
  for (const std::string& of_user : by_precedence(user)) {
    for (const std::string& of_client : by_precedence(client_id)) {
      if (of_client.empty() && key.is_byte_rate() && own.*key.member != 0) return std::nullopt;
      const auto found = values.find(client_quota_setting(key.name, {of_user, of_client}));
      if (found == values.end()) continue;
      const double limit = std::clamp(ratio_of(found->second) * key.scale, 1.0, kMaxClientQuota);
      return FoundClientQuota{!of_user.empty(), !of_client.empty(),
                              static_cast<std::uint64_t>(limit)};
    }
  }
  return std::nullopt;
}

Outcome SetClientQuotasCommand::apply(Image& image, TimeUs) const {
  const auto existing = client_id.empty() && user.starts_with(QuotaEntity::kNamed)
                            ? image.identities.find(std::string_view(user).substr(1))
                            : nullptr;
  Identity identity = existing ? *existing : Identity{};
  OwnSettings own = cluster_settings(image);
  for (const auto& [name, value] : values) {
    const auto* key = std::ranges::find(kClientQuotaKeys, name, &ClientQuotaKey::name);
    if (key == kClientQuotaKeys.end())
      return refused(ErrorCode::kBadArgument, "there is no quota " + server::quoted(name));
    const std::string setting = client_quota_setting(name, {user, client_id});
    own.values.erase(setting);
    const double rate = ratio_of(value);
    const bool is_own = existing && key->is_byte_rate() && rate >= 1 && rate <= kMaxClientQuota;
    if (key->is_byte_rate())
      identity.spec.quotas.*key->member = is_own ? static_cast<std::uint64_t>(rate) : 0;
    if (!is_own && !value.empty()) own.values.emplace(setting, value);
  }
  if (own.values.size() > std::max(kMaxClusterSettings, cluster_settings(image).values.size()))
    return refused(
        ErrorCode::kLimitReached,
        fmt::format("the cluster cannot have more than {} client quotas", kMaxClusterSettings),
        "Delete unused quotas, or use a default.");
  if (existing) image.identities.put(std::make_shared<const Identity>(std::move(identity)));
  put_cluster_settings(image, std::move(own));
  return {};
}

}  // namespace andyx::server
