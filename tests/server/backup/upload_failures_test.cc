#include "server/backup/upload_failures.h"

#include <doctest/doctest.h>

namespace andyx::server {
namespace {

TEST_CASE("an upload that keeps failing pauses for a growing multiple of what it costs") {
  UploadFailures failures;
  const net::Instant now{};
  const std::chrono::seconds spent(30);
  const Error error{ErrorCode::kCorrupt, "a batch is corrupt"};
  failures.add(1, error, spent, now);
  CHECK(failures.check_due(1, now));
  for (const int pause_s : {60, 120, 240, 480, 600, 600}) {
    failures.add(1, error, spent, now);
    CHECK(failures.check_due(1, now + std::chrono::seconds(pause_s - 1)).error().code ==
          error.code);
    CHECK(failures.check_due(1, now + std::chrono::seconds(pause_s)));
  }
  CHECK(failures.check_due(2, now));
  failures.keep_only({{.partition = 2}});
  CHECK_FALSE(failures.has(1));
}

}  // namespace
}  // namespace andyx::server
