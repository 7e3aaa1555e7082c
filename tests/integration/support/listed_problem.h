// Reads the list of problems by code. Any thread.
#pragma once

#include <algorithm>
#include <string>

#include "tests/integration/support/cli.h"

namespace andyx::test {

inline bool lists_problem(const Cli& cli, const std::string& code) {
  const Json listing = cli.json({"problems"});
  return std::ranges::any_of(listing.at("problems"),
                             [&](const Json& one) { return one.at("code") == code; });
}

}  // namespace andyx::test
