#include <algorithm>

#include "protocol/base/system_ca.h"
#include "server/objects/aws_profiles.h"
#include "tests/objects/fixture.h"
#include "tests/skip.h"

namespace andyx::test {
namespace {

using server::objects::variable;

void in_parallel(const auto& run) {
  std::jthread threads[40];
  for (int i = 0; auto& thread : threads) thread = std::jthread(run, i++);
}

void check_reads(ObjectStore& store) {
  CHECK(get(store, "a/b") == "(missing)");
  REQUIRE(store.put("a/b", std::vector{bytes_of("012"), SharedBytes(), bytes_of("345")}));
  CHECK(get(store, "a/b") == "012345");
  CHECK(get(store, "a/b", ByteRange{2, 3}) == "234");
  CHECK(get(store, "a/b", ByteRange{4, UINT64_MAX}) == "45");
  CHECK(get(store, "a/b", ByteRange{6, 1}).empty());
  REQUIRE(store.put("a/b", {}));
  CHECK(get(store, "a/b").empty());
  CHECK(get(store, "a/b", ByteRange{0, 1}).empty());
  CHECK(store.remove("a/b"));
  CHECK(store.remove("a/b"));
  CHECK(get(store, "a/b", ByteRange{0, 1}) == "(missing)");

  std::string large;
  std::vector<SharedBytes> parts;
  for (int i = 0; i < 1000; ++i) {
    const std::string part(33'333, static_cast<char>(i));
    large += part;
    parts.push_back(bytes_of(part));
  }
  REQUIRE(store.put("large", parts));
  CHECK((get(store, "large") == large));
}

void check_listings(ObjectStore& store) {
  // SeaweedFS lists c/1/ before c/1-a, which is not byte order. No name in a backup extends the
  // name of a folder like that.
  const bool has_byte_order = variable("ANDYX_TEST_S3_LISTS_FOLDERS_FIRST").empty();
  std::vector<std::string> keys{has_byte_order ? "c/1-a" : "c/1b", "c/1a"}, listed;
  for (int i = 0; i < 1010; ++i)
    keys.push_back("c/" + std::to_string(i % 12) + "/" + std::to_string(i));
  std::ranges::sort(keys);
  in_parallel([&](std::size_t i) {
    for (; i < keys.size(); i += 40) CHECK(put(store, keys[i]));
  });
  REQUIRE(put(store, "c-other/1"));
  for (const std::size_t size : {1000, 12, 0}) {
    const auto page = store.list("c/", listed.empty() ? "" : listed.back()).value();
    CHECK(page.size() == size);
    for (const auto& object : page) listed.push_back(object.key);
  }
  CHECK(listed == keys);
  CHECK(store.list("c/1/", "a").value().at(0).bytes == 1);
  CHECK(store.list("c/", "d").value().empty());
  CHECK(store.list("none/", "").value().empty());
}

void check_contract(ObjectStore& store) {
  check_reads(store);
  check_listings(store);
  std::atomic<int> winners = 0;
  in_parallel([&](int i) {
    const auto stored = store.put_if_absent("owner/1", bytes_of(std::to_string(i)));
    CHECK(stored);
    if (!stored.value_or(false)) return;
    ++winners;
    CHECK(get(store, "owner/1") == std::to_string(i));
  });
  CHECK(winners == 1);
  check_failure(put(store, "a/../b"), "key");
  store.cancel();
  check_failure(store.get("owner/1", {}), "canceled");
}

TEST_CASE("a directory fulfills the contract") {
  const TempDir directory;
  check_contract(*open_store({"file://" + directory.path()}));
}

// The server that with_minio.py or with_seaweedfs.py has started.
struct RealS3 : MockedAws {
  RealS3() {
    config = {.url = "s3://andyx/a=b/c_d",
              .endpoint = variable("ANDYX_TEST_S3_ENDPOINT"),
              .ca_file = files + "/public.crt",
              .credentials_file = files + "/credentials"};
  }
  void check_wrong(std::string ObjectStoreConfig::* option, const std::string& value,
                   const char* hint) const {
    auto wrong = config;
    wrong.*option = value;
    const auto store = open_store(wrong);
    check_failure(store->get("a", {}), hint);
    check_failure(store->list("a/", ""), hint);
    check_failure(put(*store, "a", std::string(4 << 20, 'x')), hint);
  }
  const std::string files = variable("ANDYX_TEST_S3_DIRECTORY");
};

TEST_CASE_FIXTURE(RealS3, "an S3 server fulfills the contract" * doctest::test_suite("minio")) {
  if (config.endpoint.empty()) return skip_case("it must be started by with_minio.py");
  check_contract(*open_store(config));

  check_wrong(&ObjectStoreConfig::ca_file, "", "--object-store-ca");
  write_file(directory.file("key"), profile("other"));
  check_wrong(&ObjectStoreConfig::credentials_file, directory.file("key"), "access key");
  check_wrong(&ObjectStoreConfig::credentials_file, directory.file("key"), "request id");
  write_file(directory.file("key"), profile("andyx-test"));
  check_wrong(&ObjectStoreConfig::credentials_file, directory.file("key"), "secret key");

  set("AWS_CA_BUNDLE", std::exchange(config.ca_file, ""));
  config.storage_class = "REDUCED_REDUNDANCY";
  CHECK(put(*open_store(config), "chunks/1"));

  const std::string unrelated_cas = system_ca_file();
  set("SSL_CERT_FILE", variable("AWS_CA_BUNDLE"));
  set("AWS_CA_BUNDLE", unrelated_cas);
  CHECK(put(*open_store(config), "chunks/2"));
  ::unsetenv("SSL_CERT_FILE");
}

TEST_CASE_FIXTURE(RealS3, "MinIO's errors name the wrong option" * doctest::test_suite("minio")) {
  if (config.endpoint.empty()) return skip_case("it must be started by with_minio.py");
  check_wrong(&ObjectStoreConfig::url, "s3://other", "NoSuchBucket");
  check_wrong(&ObjectStoreConfig::region, "eu-west-1", "--object-store-region us-east-1");
  config.kms_key = "unknown";
  check_failure(put(*open_store(config), "a"), "--object-store-kms-key");
}

// MinIO's STS verifies the signature, and issues credentials that its S3 accepts.
TEST_CASE_FIXTURE(RealS3, "MinIO lets a profile assume a role" * doctest::test_suite("minio")) {
  if (config.endpoint.empty()) return skip_case("it must be started by with_minio.py");
  set("AWS_ENDPOINT_URL_STS", config.endpoint);
  set("AWS_SHARED_CREDENTIALS_FILE", std::exchange(config.credentials_file, ""));
  set("AWS_PROFILE", "role");
  write_file(directory.file("config"),
             "[profile role]\nrole_arn = arn:xxx:xxx:xxx:xxxx\nsource_profile = default\n");
  const auto store = open_store(config);
  CHECK(put(*store, "assumed"));
  CHECK(get(*store, "assumed") == "x");
}

}  // namespace
}  // namespace andyx::test
