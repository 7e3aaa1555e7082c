#include "server/objects/patient_store.h"

#include "tests/objects/fixture.h"

namespace andyx::test {
namespace {

struct PatientS3 : MockedAws {
  PatientS3() {
    write_file(directory.file("shared"), profile("KEY"));
    set("AWS_MAX_ATTEMPTS", "1");
    plain = open_store(config);
  }
  std::unique_ptr<ObjectStore> plain;
  std::vector<std::int64_t> delays_ms;
  server::Patience patience{
      .on_retry =
          [this](const server::StoreRetry& retry) { delays_ms.push_back(retry.delay.count()); },
      .min_delay = std::chrono::milliseconds(8),
      .max_delay = std::chrono::milliseconds(32)};
};

TEST_CASE_FIXTURE(PatientS3, "a patient store outlasts transient failures, but not a denial") {
  server::PatientStore store(*plain, patience);
  s3.script({reply(503), reply(500), error_reply(400, "Throttling"), reply(503), reply(200, "x")});
  CHECK(get(store, "a") == "x");
  REQUIRE(delays_ms.size() == 4);
  for (std::size_t i = 0; const std::int64_t full_ms : {8, 16, 32, 32}) {
    CHECK(delays_ms[i] >= full_ms / 2);
    CHECK(delays_ms[i++] <= full_ms);
  }
  s3.script({error_reply(403, "AccessDenied")});
  check_failure(put(store, "a"), "AccessDenied");
  s3.script({error_reply(404, "NoSuchBucket")});
  check_failure(store.list("a/", ""), "NoSuchBucket");
  CHECK(delays_ms.size() == 4);
}

TEST_CASE_FIXTURE(PatientS3, "a patient store returns the last error after its time") {
  patience.duration = std::chrono::milliseconds(200);
  s3.script({error_reply(503, "SlowDown")});
  const auto start = net::steady_now();
  check_failure(server::PatientStore(*plain, patience).remove("a"), "SlowDown");
  CHECK(net::steady_now() - start >= patience.duration);
}

TEST_CASE_FIXTURE(PatientS3, "a patient store leaves a delay if the call is unwanted or canceled") {
  patience.duration = patience.min_delay = patience.max_delay = std::chrono::hours(1);
  s3.script({reply(503)});
  patience.is_wanted = [&] { return delays_ms.empty(); };
  CHECK(!server::PatientStore(*plain, patience).put_if_absent("a", {}));

  const net::Promise<> waiting;
  patience.is_wanted = nullptr;
  patience.on_retry = [&](const server::StoreRetry&) { waiting.set(); };
  server::PatientStore store(*plain, patience);
  const std::jthread canceler([&] {
    waiting.get();
    store.cancel();
  });
  CHECK(!put(store, "a"));
  CHECK(s3.requests().size() == 2);
}

}  // namespace
}  // namespace andyx::test
