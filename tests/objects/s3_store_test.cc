#include "protocol/net/threads.h"
#include "server/objects/s3_location.h"
#include "tests/objects/fixture.h"

namespace andyx::test {
namespace {

struct MockedS3 : MockedAws {
  MockedS3() { write_file(directory.file("shared"), profile("KEY")); }
  std::unique_ptr<ObjectStore> store = open_store(config);
};

TEST_CASE_FIXTURE(MockedAws, "options give the bucket's address, or are rejected") {
  const auto address = [](const ObjectStoreConfig& options) {
    const auto url = server::objects::locate_bucket(options).value().bucket;
    return url.origin() + url.path;
  };
  CHECK(address({"s3://b/p", "", "eu-west-1"}) == "https://b.s3.eu-west-1.amazonaws.com");
  CHECK(address({"s3://b.c", "", "cn-north-1"}) == "https://s3.cn-north-1.amazonaws.com.cn/b.c");
  CHECK(address({"s3://b", "https://localhost:443/"}) == "https://localhost/b");
  for (const auto& wrong : std::vector<ObjectStoreConfig>{{"file://relative"},
                                                          {"file:///a", s3.url},
                                                          {"s3://b"},
                                                          {"s3://k:s@b", s3.url},
                                                          {"s3://b/..", s3.url},
                                                          {"s3://b", "localhost:1"},
                                                          {"s3://b", s3.url, "", "", "host"}}) {
    const auto opened = server::open_object_store(wrong);
    REQUIRE(!opened);
    CHECK(opened.error().code == ErrorCode::kBadArgument);
  }
}

TEST_CASE_FIXTURE(MockedAws, "the variables and the profile select Amazon's endpoints") {
  ::unsetenv("AWS_ENDPOINT_URL_STS");  // Nothing is sent here.
  const auto hosts = [](const ObjectStoreConfig& options) {
    const auto location = server::objects::locate_bucket(options).value();
    return location.bucket.host + " " + location.sts_endpoint;
  };
  write_file(directory.file("ca"), "certificate");
  write_file(directory.file("config"),
             "[default]\nregion = r\ns3 =\n  region = nested\nca_bundle = " + directory.file("ca"));
  CHECK(hosts({"s3://b"}) == "b.s3.r.amazonaws.com https://sts.r.amazonaws.com");
  CHECK(server::objects::locate_bucket(config).value().region == "us-east-1");
  CHECK(server::objects::locate_bucket(config).value().ca_text.ends_with("certificate\n"));
  set("AWS_USE_FIPS_ENDPOINT", "True");
  CHECK(hosts({"s3://b"}) == "b.s3-fips.r.amazonaws.com https://sts-fips.r.amazonaws.com");
  CHECK(hosts({"s3://b", "", "us-gov-west-1"}).ends_with("//sts.us-gov-west-1.amazonaws.com"));
  CHECK(!server::objects::locate_bucket({"s3://b", "", "cn-north-1"}));
  set("AWS_USE_DUALSTACK_ENDPOINT", "true");
  CHECK(hosts({"s3://b"}) == "b.s3-fips.dualstack.r.amazonaws.com https://sts-fips.r.api.aws");
  CHECK(hosts(config).starts_with("127.0.0.1 "));
  set("AWS_USE_FIPS_ENDPOINT", "false");
  CHECK(hosts({"s3://b"}) == "b.s3.dualstack.r.amazonaws.com https://sts.r.api.aws");
  write_file(directory.file("config"), "[default]\nregion = r\nendpoint_url = " + s3.url);
  CHECK(!server::objects::locate_bucket({"s3://b"}));
  write_file(directory.file("config"), "[default]\nregion = r\nservices = local");
  CHECK(!server::objects::locate_bucket({"s3://b"}));
  CHECK(server::objects::locate_bucket({"s3://b", "", "r"}));
}

TEST_CASE_FIXTURE(MockedAws, "each partition of AWS has its own domain") {
  ::unsetenv("AWS_ENDPOINT_URL_STS");  // Nothing is sent here.
  for (const auto& [region, domain] :
       std::vector<std::pair<std::string, std::string>>{{"eusc-de-east-1", "amazonaws.eu"},
                                                        {"us-iso-east-1", "c2s.ic.gov"},
                                                        {"us-isob-east-1", "sc2s.sgov.gov"},
                                                        {"us-gov-west-1", "amazonaws.com"}}) {
    const auto location = server::objects::locate_bucket({"s3://b", "", region}).value();
    const std::string suffix = std::string(region).append(".").append(domain);
    CHECK(location.bucket.host == "b.s3." + suffix);
    CHECK(location.sts_endpoint == "https://sts." + suffix);
    CHECK(location.is_amazon);
  }
  CHECK(!server::objects::locate_bucket({"s3://b", "https://notamazonaws.eu"}).value().is_amazon);
}

TEST_CASE_FIXTURE(MockedS3, "writes request the encryption, and chunks the storage class") {
  config.kms_key = "alias/k";
  config.storage_class = "STANDARD_IA";
  store = open_store(config);
  s3.script({reply(200)});
  CHECK((put(*store, "chunks/1") && store->put_if_absent("owner/1", {}) && store->get("a", {})));
  const auto requests = s3.requests();
  for (const auto& write : {requests.at(0), requests.at(1)}) {
    CHECK(write.contains("x-amz-server-side-encryption: aws:kms\r"));
    CHECK(write.contains("x-amz-server-side-encryption-aws-kms-key-id: alias/k\r"));
    CHECK(write.contains(";x-amz-server-side-encryption;"));
  }
  CHECK(requests.at(0).contains("x-amz-storage-class: STANDARD_IA\r"));
  CHECK(!requests.at(1).contains("storage-class"));
  CHECK(!requests.at(2).contains("encryption"));  // Amazon rejects such a read.
  for (const auto& wrong : std::vector<ObjectStoreConfig>{
           {.url = "s3://b", .endpoint = s3.url, .encryption = "kms"},
           {.url = "s3://b", .endpoint = s3.url, .encryption = "AES256", .kms_key = "k"},
           {.url = "s3://b", .endpoint = s3.url, .storage_class = "GLACIER"},
           {.url = "file:///a", .encryption = "AES256"}})
    CHECK(!server::open_object_store(wrong));
}

TEST_CASE_FIXTURE(MockedS3, "a throttling code is retried with any status") {
  for (const auto& response :
       {error_reply(400, "ThrottlingException"), error_reply(403, "RequestThrottled"),
        error_reply(400, "KMS.ThrottlingException")}) {
    s3.script({response, response, reply(200)});
    CHECK(put(*store, "a"));
  }
}

TEST_CASE_FIXTURE(MockedS3, "AWS_MAX_ATTEMPTS sets the number of attempts") {
  for (const auto& [value, attempts] : {std::pair{"1", 1U}, {"6", 6U}, {"many", 5U}}) {
    set("AWS_MAX_ATTEMPTS", value);
    s3.script({reply(500)});
    CHECK(server::is_transient(put(*open_store(config), "a").error()));
    CHECK(s3.requests().size() == attempts);
  }
}

TEST_CASE_FIXTURE(MockedS3, "a denial shows the store's reason and request id, but no secret") {
  write_file(directory.file("shared"),
             profile("KEY") + "aws_session_token = hidden/0123456789+hidden");
  s3.script({reply(
      403,
      "<Error><Code>AccessDenied</Code><Message>no kms:GenerateDataKey\nfor hidden/0123456... "
      "hidden%2F0123456789%2Bhidden, hidden " +
          std::string(9'000, 'x') + "</Message></Error>",
      "x-amz-request-id: 4442587F\r\n")});
  const Status denied = put(*store, "a");
  check_failure(denied, "AccessDenied: no kms:GenerateDataKey");
  check_failure(denied, "for [secret]... [secret], [secret] x");
  check_failure(denied, "request id 4442587F");
  check_failure(denied, "kms:Decrypt");
  CHECK(denied.error().message.size() < 1'000);
  CHECK(!denied.error().message.contains('\n'));
  CHECK(!server::is_transient(denied.error()));
}

TEST_CASE_FIXTURE(MockedS3, "a slow read is repeated on a new connection, and either can win") {
  s3.script({MockServer::kHang, reply(200, "second")});
  CHECK(get(*store, "a") == "second");
  CHECK(s3.connections == 2);
  CHECK(store->traffic().get.errors == 0);  // The first one has not timed out.
  s3.script({MockServer::kHang});
  const std::jthread responder([&] {
    CHECK(wait_until([&] { return s3.requests().size() == 2; }));
    s3.release(reply(200, "first"));
  });
  CHECK(get(*store, "a") == "first");
  CHECK(store->traffic().get.requests == 4);
}

TEST_CASE_FIXTURE(MockedS3, "a write has its own timeout") {
  set("AWS_MAX_ATTEMPTS", "1");
  config.read_timeout_ms = 500;
  store = open_store(config);
  s3.script({MockServer::kHang});
  std::jthread writer([&] { CHECK(put(*store, "a")); });
  CHECK(wait_until([&] { return s3.requests().size() == 1; }));
  for (int i = 0; i < 2; ++i) check_failure(store->get("a", {}), "timed out");
  s3.release(reply(200));
  writer.join();
}

TEST_CASE_FIXTURE(MockedS3, "requests, errors and bytes are counted by operation") {
  s3.script({reply(500), reply(200), reply(412), reply(200, "12345"), error_reply(404, "NoSuchKey"),
             reply(204), error_reply(404, "NoSuchBucket")});
  CHECK((put(*store, "a", "abc") && store->put_if_absent("a", bytes_of("x")) &&
         store->get("a", {}) && store->get("b", {}) && store->remove("a") &&
         !store->list("a/", "")));
  CHECK(counts(store->traffic()) == "get 2 0 5, put 3 1 3, list 1 1 0, remove 1 0 0");
}

TEST_CASE_FIXTURE(MockedS3, "transient failures are retried with the whole body") {
  s3.script({error_reply(503, "SlowDown"), error_reply(200, "InternalError"),
             MockServer::kDisconnect, reply(500), reply(200)});
  CHECK(put(*store, "a", "abc"));
  CHECK(s3.requests().size() == 5);
  for (const auto& request : s3.requests()) CHECK(request.ends_with("\r\nabc"));
  CHECK(s3.requests().at(0).contains("content-md5: kAFQmDzST7DWlj99KOF/cg=="));
  s3.script({error_reply(409, "ConditionalRequestConflict"), reply(412)});
  CHECK(!store->put_if_absent("a", bytes_of("x")).value());
  CHECK(s3.connections == 2);
}

TEST_CASE_FIXTURE(MockedS3, "a large write that loses its connection reports a missing bucket") {
  set("AWS_MAX_ATTEMPTS", "1");
  const std::string large(130 << 10, 'x');
  s3.script({MockServer::kDisconnect, error_reply(404, "NoSuchBucket")});
  check_failure(put(*open_store(config), "a", large), "the bucket does not exist");
  CHECK(s3.requests().back().starts_with("GET /bucket/p/a "));
  // If the bucket exists, the result of the read says nothing about the write.
  for (const std::string& response : {error_reply(404, "NoSuchKey"), reply(200, "x")}) {
    s3.script({MockServer::kDisconnect, response});
    check_failure(put(*open_store(config), "a", large), "running and reachable");
  }
}

TEST_CASE_FIXTURE(MockedS3, "a failure names its cause, and is never a missing object") {
  std::string nested;
  while (nested.size() < 1'000'000) nested += "<a>";
  for (const auto& [response, hint] : std::vector<std::pair<std::string, std::string>>{
           {error_reply(404, "NoSuchBucket"), "NoSuchBucket"},
           {reply(404, nested), "--object-store-endpoint"},
           {error_reply(403, "RequestTimeTooSkewed"), "clock"},
           {error_reply(403, "AccessDenied"), "s3:ListBucket"},
           {reply(301, "", "x-amz-bucket-region: eu-1\r\n"), "--object-store-region eu-1"},
           {"HTTP/1.1 200 X\r\nContent-Length: 1073741825\r\n\r\nx", "too large"}}) {
    s3.script({response});
    check_failure(store->get("a", {}), hint);
    check_failure(store->remove("a"), hint);
  }
  s3.script({reply(200, "<html/>")});
  check_failure(put(*store, "a"), "--object-store-endpoint");
  check_failure(store->list("a/", ""), "--object-store-endpoint");
}

TEST_CASE_FIXTURE(MockedS3, "temporary redirects are followed, but not to another host") {
  MockServer other;
  other.script({reply(200)});
  s3.script({reply(307, "", "Location: " + other.url + "/moved\r\n")});
  CHECK(put(*store, "a"));
  CHECK(other.requests().at(0).starts_with("PUT /moved "));
  const auto port = other.url.substr(other.url.rfind(':'));
  s3.script({reply(307, "", "Location: http://localhost" + port + "/\r\n")});
  check_failure(put(*store, "a"), "HTTP 307");
}

TEST_CASE_FIXTURE(MockedS3, "a ranged read never returns other bytes") {
  for (
      const std::string& whole :
      {reply(200, "012345"),
       std::string(
           "HTTP/1.1 200 X\r\nTransfer-Encoding: chunked\r\n\r\n3\r\n012\r\n3\r\n345\r\n0\r\n\r\n")}) {
    s3.script({whole});
    CHECK(get(*store, "a", ByteRange{2, 3}) == "234");
    CHECK(get(*store, "a", ByteRange{4, 9}) == "45");
    CHECK(get(*store, "a", ByteRange{9, 1}).empty());
  }
  s3.script({reply(206, "01", "Content-Range: bytes 0-1/6\r\n")});
  CHECK(!store->get("a", ByteRange{2, 2}));
  CHECK(!store->get("a", ByteRange{0, 3}));
}

TEST_CASE_FIXTURE(MockedS3, "an empty truncated page does not end a listing") {
  const auto page = [](const std::string& content) {
    return reply(
        200, "<ListBucketResult><IsTruncated>true</IsTruncated>" + content + "</ListBucketResult>");
  };
  const auto empty = page("<NextContinuationToken>t/&amp;</NextContinuationToken>");
  s3.script({empty, page("<Contents><Key>p/a/1</Key><Size>7</Size></Contents>")});
  CHECK(store->list("a/", "").value().at(0).key == "a/1");
  CHECK(s3.requests().at(1).contains("continuation-token=t%2F%26&"));
  check_failure(store->list("a/", "a/1"), "sorted");
  s3.script({empty});
  check_failure(store->list("a/", ""), "progress");
}

TEST_CASE_FIXTURE(MockedS3, "refused connections and canceled calls fail soon") {
  check_failure(put(*store, "a"), "--object-store-endpoint");
  CHECK(store->traffic().put.requests == 5);
  s3.script({MockServer::kHang});
  const std::jthread canceler([&] {
    while (s3.requests().empty()) net::sleep_for(std::chrono::milliseconds(5));
    store->cancel();
  });
  check_failure(put(*store, "a"), "canceled");
  CHECK(s3.requests().size() == 1);
}

TEST_CASE_FIXTURE(MockedS3, "a hanging store fails a call" * doctest::test_suite("slow")) {
  s3.script({MockServer::kHang});
  check_failure(store->get("a", {}), "timed out");
  CHECK(store->traffic().get.errors <= 2);  // one for each attempt, even if it was repeated
  config.timeout_ms = 500;
  store = open_store(config);
  check_failure(put(*store, "a"), "timed out");
  CHECK(store->traffic().put.requests > 2);  // The default timeout leaves time for only two.
}

}  // namespace
}  // namespace andyx::test
