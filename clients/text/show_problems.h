// Formats problems for people and as JSON. Any thread.
#pragma once

#include <string>

#include "andyx/problems.h"
#include "clients/text/show_text.h"

namespace andyx::cli {

Json problems_json(const client::ProblemListing& listing);
// Returns a paragraph for each problem, or nothing if there is none.
std::string problems_text(const client::ProblemListing& listing);

}  // namespace andyx::cli
