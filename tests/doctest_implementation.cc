#define DOCTEST_CONFIG_IMPLEMENT
#include <doctest/doctest.h>

#include <cstdio>

#include "tests/skip.h"

namespace andyx::test {
namespace {

const doctest::TestCaseData* last_skipped = nullptr;

}  // namespace

// doctest cannot skip a case that has started. Its summary counts the cases that did not pass its
// filters as skipped, and that counter is visible only in this file.
void skip_case(const std::string& reason) {
  doctest::detail::ContextState& run = *doctest::detail::g_cs;
  if (last_skipped == run.currentTest) return;  // another subcase of the same case
  last_skipped = run.currentTest;
  --run.numTestCasesPassingFilters;
  std::printf("skipped case: %s (%s)\n", run.currentTest->m_name, reason.c_str());
}

bool any_case_skipped() { return last_skipped != nullptr; }

}  // namespace andyx::test
