#include "server/core/metadata/identity.h"

#include <algorithm>

#include "protocol/base/limits.h"
#include "server/core/metadata/level_path.h"

namespace andyx::server {
namespace {

// All names that a place stands for begin with `text`; without `open` it is one name, and what lies
// below it.
struct Area {
  std::string_view text;
  bool open = false;

  explicit Area(std::string_view place) : text(place) {
    open = text.ends_with('*');
    if (open) text.remove_suffix(1);
  }

  bool covers(const Area& other) const {
    if (!other.text.starts_with(text)) return false;
    if (open) return true;
    return other.text.size() == text.size() ? !other.open : other.text[text.size()] == '/';
  }
  // Of two that cover the same place the longer one is nearer; of equal ones the single name.
  std::size_t nearness() const { return 2 * text.size() + (open ? 0 : 1); }
};

std::uint8_t with_implied(std::uint8_t roles) {
  return (roles & role::kAdmin) != 0 ? role::kAll : roles;
}

}  // namespace

Status change_user_settings(IdentitySpec& spec,
                            std::vector<std::pair<std::string, std::string>> changes) {
  std::string name_space = spec.kafka_namespace;
  for (const auto& [key, value] : changes) {
    if (key != kKafkaNamespaceSetting) continue;
    if (auto valid = value.empty() ? Status{} : check_namespace(value); !valid) return valid;
    name_space = value;
  }
  std::erase_if(changes, [](const auto& change) { return change.first == kKafkaNamespaceSetting; });
  if (auto valid = change_quotas(spec.quotas, changes); !valid) return valid;
  spec.kafka_namespace = std::move(name_space);
  return {};
}

Status check_identity_name(std::string_view name) {
  const auto allowed = [](char c) {
    return (c >= 'A' && c <= 'Z') || (c >= 'a' && c <= 'z') || (c >= '0' && c <= '9') ||
           std::string_view("._-@+:").contains(c);
  };
  if (!name.empty() && name.size() <= limits::kMaxNameBytes && std::ranges::all_of(name, allowed))
    return {};
  return fail(ErrorCode::kBadArgument,
              "invalid user or token name: it must have 1 to 128 characters, using "
              "only letters, digits and . _ - @ + :",
              "Specify a name such as alice or billing@example.com. Only a user without a password "
              "(--certificate) can have other characters in its name.");
}

Status check_place(std::string_view place) {
  if (place == "*") return {};
  const bool open = place.ends_with('*');
  const std::string_view named = open ? place.substr(0, place.size() - 1) : place;
  // "shop/*" is all that is in it.
  const std::string whole = std::string(named) + (open && named.ends_with('/') ? "x" : "");
  if (const auto path = LevelPath::parse(whole); path && path->path == whole) return {};
  return fail(
      ErrorCode::kBadName,
      "invalid resource in a grant: '" + std::string(place.substr(0, limits::kMaxNameBytes)) + "'",
      "Specify *, TENANT, TENANT/PRODUCT, TENANT/PRODUCT/COMPONENT or "
      "TENANT/PRODUCT/COMPONENT/TOPIC. A trailing * matches any suffix.");
}

Status check_grant_count(const Grants& grants) {
  if (grants.size() > limits::kMaxGrants)
    return fail(
        ErrorCode::kLimitReached,
        "a user or token can have at most " + std::to_string(limits::kMaxGrants) + " grants",
        "Grant permissions on a tenant, product or component instead of on each "
        "topic.");
  return {};
}

std::string roles_text(std::uint8_t roles) {
  if ((roles & role::kRemoved) != 0) return "removed";
  std::string text;
  const auto add = [&](std::uint8_t role, const char* word) {
    if ((roles & role) != 0) text += (text.empty() ? "" : "+") + std::string(word);
  };
  add(role::kAdmin, "admin");
  add(role::kProduce, "produce");
  add(role::kConsume, "consume");
  add(role::kMonitor, "monitor");
  return text.empty() ? "nothing" : text;
}

std::uint8_t roles_at(const Grants& grants, std::string_view place) {
  const Area asked(place);
  std::uint8_t roles = 0;
  std::size_t nearest = 0;
  for (const Grant& grant : grants) {
    const Area given(grant.place);
    if (!given.covers(asked) || given.nearness() < nearest) continue;
    nearest = given.nearness();
    roles = grant.permissions();
  }
  return with_implied(roles);
}

bool administers(const Grants& grants, std::string_view place) {
  const Area asked(place);
  return (roles_at(grants, place) & role::kAdmin) != 0 &&
         std::ranges::all_of(grants, [&](const Grant& grant) {
           return (grant.roles & role::kAdmin) != 0 || !asked.covers(Area(grant.place));
         });
}

bool sees(const Grants& grants, std::string_view place) {
  const Area asked(place);
  return roles_at(grants, place) != 0 || std::ranges::any_of(grants, [&](const Grant& grant) {
           return grant.permissions() != 0 && (place.empty() || asked.covers(Area(grant.place)));
         });
}

bool works_in(const IdentitySpec& user, std::string_view name_space) {
  return user.kafka_namespace == name_space || sees(user.grants, name_space);
}

Grants owning_resources(const IdentitySpec& user) {
  Grants resources = user.grants;
  const Area name_space(user.kafka_namespace);
  const auto overlaps = [&](const Grant& grant) {
    return name_space.covers(Area(grant.place)) || Area(grant.place).covers(name_space);
  };
  if (!user.kafka_namespace.empty() && std::ranges::none_of(resources, overlaps))
    resources.push_back({user.kafka_namespace, 0});
  if (resources.empty()) resources.push_back({"*", 0});
  return resources;
}

Grants changed_grants(Grants grants, const Grants& changes) {
  for (const Grant& change : changes) {
    std::erase_if(grants, [&](const Grant& grant) { return grant.place == change.place; });
    if ((change.roles & role::kRemoved) == 0) grants.push_back(change);
  }
  const auto is_placeholder = [](const Grant& grant) { return grant.roles == role::kPlaceholder; };
  if (!std::ranges::all_of(grants, is_placeholder)) std::erase_if(grants, is_placeholder);
  return grants;
}

}  // namespace andyx::server
