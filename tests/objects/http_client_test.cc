// Tests the options of HttpClient that the S3 store does not use.
#include "protocol/http/http_client.h"

#include "tests/objects/mock_server.h"

namespace andyx::test {
namespace {

TEST_CASE("HttpClient applies the size limit for the status, or truncates") {
  MockServer web;
  net::HttpClient http;
  net::HttpRequest request{
      .url = web.url, .max_bytes = 4, .max_error_bytes = 2, .bypass_proxy = true};
  web.script({reply(200, "1234")});
  CHECK(http.send(request).value().text() == "1234");
  web.script({reply(500, "1234")});
  const auto refused = http.send(request);
  REQUIRE_FALSE(refused.has_value());
  CHECK(refused.error().cause == net::HttpFailure::Cause::kTooLarge);
  request.truncates = true;
  CHECK(http.send(request).value().text() == "12");
}

TEST_CASE("HttpClient follows no redirect by default, and never one to plain HTTP") {
  MockServer web;
  web.script({reply(302, "", "Location: " + web.url + "/moved\r\n"),
              reply(302, "", "Location: /moved\r\n"), reply(200)});
  net::HttpClient http;
  CHECK(http.send({.url = web.url, .bypass_proxy = true}).value().status == 302);
  CHECK_FALSE(http.send({.url = web.url, .bypass_proxy = true, .max_redirects = 3}).has_value());
  CHECK(web.requests().size() == 2);
}

TEST_CASE("HttpClient ends a hanging request at its timeout, or if the caller gives up") {
  MockServer web;
  web.script({MockServer::kHang});
  net::HttpClient http;
  CHECK_FALSE(http.send({.url = web.url, .timeout_ms = 50, .bypass_proxy = true}).has_value());
  CHECK_FALSE(http.send({.url = web.url, .gives_up = [] { return true; }, .bypass_proxy = true})
                  .has_value());
}

TEST_CASE("HttpClient can check that a port accepts connections without waiting for a response") {
  MockServer web;
  const net::HttpRequest request{.url = web.url, .bypass_proxy = true, .connects_only = true};
  CHECK_FALSE(net::HttpClient().send(request).has_value());
  web.script({MockServer::kHang});
  CHECK(net::HttpClient().send(request).has_value());
  CHECK(web.requests().empty());
}

}  // namespace
}  // namespace andyx::test
