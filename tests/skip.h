// For test cases that find out at run time that this machine cannot run them.
#pragma once

#include <string>

namespace andyx::test {

// Counts the current test case as skipped instead of passed, and prints the line that
// tools/support/meson_summary.py lists. The caller then returns from the case.
void skip_case(const std::string& reason);

// Whether skip_case() has been called in this program.
bool any_case_skipped();

}  // namespace andyx::test
