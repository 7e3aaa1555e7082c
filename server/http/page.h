// Lists in parts: ?limit=N&after=NAME. What follows is named by "next".
#pragma once

#include <algorithm>
#include <string>
#include <vector>

#include "clients/text/json_text.h"
#include "server/http/input.h"

namespace andyx::server::http {

// Pages are ordered by the text of their names, which the lists of server/api are not.
inline constexpr std::size_t kUnlimited = ~std::size_t{0};

struct Page {
  std::uint64_t limit = 1'000;
  std::string after{};

  static Page of(Input& query) {
    return {.limit = query.number("limit", 1, 10'000).value_or(1'000),
            .after = query.text("after").value_or("")};
  }

  // Leaves what belongs to it, in order; the name of the last one where more follow.
  template <typename Value, typename NameOf>
  std::string cut(std::vector<Value>& all, NameOf name_of) const {
    std::erase_if(all, [&](const Value& one) { return !after.empty() && name_of(one) <= after; });
    const std::size_t kept = std::min<std::size_t>(limit, all.size());
    std::ranges::partial_sort(all, all.begin() + static_cast<std::ptrdiff_t>(kept), {}, name_of);
    if (all.size() == kept) return {};
    all.resize(kept);
    return name_of(all.back());
  }
};

// `list`: a JSON object and LF.
inline std::string with_next(std::string list, const std::string& next) {
  if (next.empty()) return list;
  std::string name = ",\"next\":";
  tools::append_json_string(name, next);
  return list.insert(list.size() - 2, name);
}

}  // namespace andyx::server::http
