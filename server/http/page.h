// Lists in parts: ?limit=N&after=NAME. What follows is named by "next".
#pragma once

#include <algorithm>
#include <string>
#include <vector>

#include "clients/text/show_text.h"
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

// Adds the name after which the next page starts, unless this is the last page.
inline cli::Json with_next(cli::Json list, const std::string& next) {
  if (!next.empty()) list["next"] = next;
  return list;
}

}  // namespace andyx::server::http
