// Kafka's quotas for users and client ids. The byte rates of an existing user are that user's own
// quotas. All others are settings of the cluster's scope. Pure; any thread.
#pragma once

#include <array>
#include <compare>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "server/core/metadata/image.h"

namespace andyx::server {

// Each part is empty if the entity does not have it, kDefault, or kNamed followed by the name.
struct QuotaEntity {
  static constexpr const char *kDefault = "*", *kNamed = "=";
  std::string user, client_id;

  auto operator<=>(const QuotaEntity&) const = default;
};

struct ClientQuotaKey {
  std::string_view name;
  std::uint64_t Quotas::* member;
  double scale;  // to the unit of that member

  bool is_byte_rate() const { return member != &Quotas::requests; }
};
// A request counts as 0.1 ms of a thread.
inline constexpr std::array<ClientQuotaKey, 3> kClientQuotaKeys{
    {{"producer_byte_rate", &Quotas::bytes_in, 1},
     {"consumer_byte_rate", &Quotas::bytes_out, 1},
     {"request_percentage", &Quotas::requests, 100}}};

// Returns all quotas by their Kafka names, including the byte rates of users.
std::map<QuotaEntity, std::map<std::string, double>> list_client_quotas(const Image& image);

// Turns the byte rates that were set for the name of a new user into that user's own quotas.
void adopt_client_quotas(Image& image, IdentitySpec& user);

struct FoundClientQuota {
  bool is_per_user = false, is_per_client = false;
  std::uint64_t limit = 0;
};
// Returns the most specific quota of a client, or nothing if that is among the user's `own` quotas.
std::optional<FoundClientQuota> find_client_quota(const Image& image, const ClientQuotaKey& key,
                                                  const std::string& user, const Quotas& own,
                                                  const std::string& client_id);

}  // namespace andyx::server
