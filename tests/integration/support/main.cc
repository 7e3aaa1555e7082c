// Entry point of every integration suite, and the listener that remembers a failure, so that the
// directories and logs of a failed test are kept.
#include <doctest/doctest.h>

#include <csignal>
#include <cstdio>
#include <set>
#include <string>
#include <vector>

#include "tests/integration/support/failure_watch.h"
#include "tests/skip.h"

namespace {

unsigned chosen = 0;  // test cases that the filters let through

struct FailureListener : doctest::IReporter {
  explicit FailureListener(const doctest::ContextOptions&) {}
  void report_query(const doctest::QueryData&) override {}
  void test_run_start() override {}
  void test_run_end(const doctest::TestRunStats& stats) override {
    chosen = stats.numTestCasesPassingFilters;
    if (stats.numTestCasesFailed > 0) andyx::test::note_failure();
    // For tools/support/meson_summary.py. Files that did not run belong to other suites.
    for (const doctest::TestCaseData* test : skipped)
      if (files.contains(test->m_file.c_str())) std::printf("skipped case: %s\n", test->m_name);
  }
  void test_case_start(const doctest::TestCaseData& test) override {
    andyx::test::forget_failure();
    files.insert(test.m_file.c_str());
  }
  void test_case_reenter(const doctest::TestCaseData&) override {}
  void test_case_end(const doctest::CurrentTestCaseStats&) override {}
  void test_case_exception(const doctest::TestCaseException&) override {
    andyx::test::note_failure();
  }
  void subcase_start(const doctest::SubcaseSignature&) override {}
  void subcase_end() override {}
  void log_assert(const doctest::AssertData& data) override {
    if (data.m_failed) andyx::test::note_failure();
  }
  void log_message(const doctest::MessageData& data) override {
    if (data.m_severity != doctest::assertType::is_warn) andyx::test::note_failure();
  }
  void test_case_skipped(const doctest::TestCaseData& test) override {
    if (test.m_skip) skipped.push_back(&test);
  }

  std::set<std::string> files;                        // in which a case ran
  std::vector<const doctest::TestCaseData*> skipped;  // by doctest::skip, not by a filter
};

REGISTER_LISTENER("failure_watch", 1, FailureListener);

}  // namespace

int main(int argc, char** argv) {
  // A server that dies while a test writes to it is an answer (EPIPE), not the end of the test.
  std::signal(SIGPIPE, SIG_IGN);
  doctest::Context context(argc, argv);
  const int result = context.run();
  if (context.shouldExit() || result != 0 || chosen > 0) return result;
  constexpr int kAllSkipped = 77;  // the exit status that meson reports as a skip
  if (andyx::test::any_case_skipped()) return kAllSkipped;
  std::fputs("no test case was chosen: look at the filters\n", stderr);
  return 1;
}
