#include "server/broker/session/dead_letter_access.h"

#include <algorithm>

#include "protocol/auth/dead_letter_topic.h"

namespace andyx::server {
namespace {

std::string_view without_wildcard(std::string_view place) {
  return place.ends_with('*') ? place.substr(0, place.size() - 1) : place;
}

bool is_named(const Grants& grants, std::string_view path) {
  return std::ranges::any_of(
      grants, [path](const Grant& grant) { return without_wildcard(grant.place) == path; });
}

// Handles a shortened name whose source does not exist. A grant may still name the source. If not,
// the stem can stand in for it, provided that no grant depends on the part that was cut off.
std::optional<std::string> source_by_grants(const Grants& grants, std::string_view path) {
  const std::string_view prefix = *shortened_name_prefix(dead_letter_stem(path));
  bool ambiguous = false;
  for (const Grant& grant : grants) {
    const std::string_view named = without_wildcard(grant.place);
    if (named.size() <= prefix.size() || !named.starts_with(prefix)) continue;
    if (named == grant.place && dead_letter_topic(named) == path) return grant.place;
    ambiguous = true;
  }
  return ambiguous ? std::nullopt : std::optional<std::string>(dead_letter_stem(path));
}

// Returns whether a grant on `place` passes permissions on to the dead-letter topic `path`.
bool is_inherited(const Image& image, std::string_view place, std::string_view path) {
  const Grants granted{{std::string(place), role::kAdmin}};
  const auto source = permission_path(image, granted, path);
  return source && roles_at(granted, *source) != 0;
}

}  // namespace

std::optional<std::string> permission_path(const Image& image, const Grants& grants,
                                           std::string_view path) {
  std::optional<std::string> current(path);
  while (current && is_dead_letter_path(*current) && !is_named(grants, *current)) {
    auto source = dead_letter_source(image, *current);
    current = source ? std::move(source) : source_by_grants(grants, *current);
  }
  return current;
}

bool may_grant(const Image& image, const Grants& own, std::string_view place) {
  const std::string_view named = without_wildcard(place);
  if (is_dead_letter_path(named)) {
    const auto source = permission_path(image, own, named);
    if (!source || !administers(own, *source)) return false;
  }
  if (!is_dead_letter_path(place) && !administers(own, place)) return false;
  return std::ranges::none_of(own, [&](const Grant& grant) {
    const std::string_view restricted = without_wildcard(grant.place);
    return (grant.roles & role::kAdmin) == 0 && is_dead_letter_path(restricted) &&
           is_inherited(image, place, restricted);
  });
}

}  // namespace andyx::server
