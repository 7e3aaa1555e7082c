#include "server/objects/salvaging_store.h"

#include "tests/objects/fixture.h"

namespace andyx::test {
namespace {

TEST_CASE_FIXTURE(MockedAws, "an object counts as corrupt only if it alone keeps failing") {
  write_file(directory.file("shared"), profile("KEY"));
  set("AWS_MAX_ATTEMPTS", "1");
  const auto plain = open_store(config);
  int given_up = 0;
  server::SalvagingStore store(*plain, "backups/",
                               [&](const std::string&, const Error&) { return ++given_up > 0; });
  const auto listing = reply(
      200,
      "<ListBucketResult><IsTruncated>false</IsTruncated><Contents><Key>p/chunks/b</Key><Size>1</Size></Contents></ListBucketResult>");
  const auto works = reply(206, "b", "Content-Range: bytes 0-0/1\r\n"), fails = reply(500);
  const auto throttles = error_reply(503, "SlowDown");

  s3.script({fails, listing, works, reply(200, "a")});
  CHECK(get(store, "chunks/a") == "a");
  s3.script({fails, listing, fails});
  check_failure(store.get("chunks/a", {}), "500");
  s3.script({fails, listing, works, fails});
  check_failure(store.get("chunks/a", {}), "500");
  s3.script({throttles, listing, works, throttles, listing, works});
  check_failure(store.get("chunks/a", {}), "SlowDown");
  const auto archived = error_reply(403, "InvalidObjectState");
  s3.script({archived, listing, works, archived, listing, works});
  check_failure(store.get("chunks/a", {}), "archived");
  CHECK(given_up == 0);

  s3.script({fails, listing, works, fails, listing, works});
  CHECK(get(store, "chunks/a", ByteRange{0, 3}) == std::string(3, '\0'));
  CHECK(given_up == 1);
}

}  // namespace
}  // namespace andyx::test
