// Message framing and standard headers, as RFC 9110 and RFC 9112 define them.
#include <doctest/doctest.h>

#include <ctime>
#include <string>

#include "tests/integration/support/curl.h"
#include "tests/integration/support/raw_connection.h"

namespace andyx::test::http_syntax_test {
namespace {

// Sends `request` on a new connection, and returns everything that arrives until it is closed.
std::string exchange_text(const Served& served, const std::string& request) {
  RawConnection connection(served.port());
  connection.send_text(request);
  return connection.receive_text();
}

TEST_CASE("a body with an ambiguous length is never parsed as another request") {
  const Served served;
  const std::string next = "GET /healthz HTTP/1.0\r\n\r\n";
  for (const std::string headers :
       {"Transfer-Encoding:", "Transfer-Encoding:\r\nTransfer-Encoding: gzip",
        "Transfer-Encoding: gzip\r\nTransfer-Encoding: chunked",
        "Transfer-Encoding: chunked\r\nTransfer-Encoding: gzip", "Transfer-Encoding: chunked, gzip",
        "Content-Length: 0\r\nTransfer-Encoding: chunked",
        "Content-Length: 0\r\nContent-Length: 5"}) {
    std::string request = "GET /readyz HTTP/1.1\r\nHost: localhost\r\n";
    const std::string response =
        exchange_text(served, request.append(headers).append("\r\n\r\n").append(next));
    CHECK_MESSAGE(response.starts_with("HTTP/1.1 400 "), headers);
    CHECK_MESSAGE(!response.contains("HTTP/1.1 200 "), headers);
  }
  const std::string response = exchange_text(
      served,
      "GET /readyz HTTP/1.0\r\nConnection: keep-alive\r\nTransfer-Encoding: chunked\r\n\r\n0\r\n\r\n" +
          next);
  CHECK(response.starts_with("HTTP/1.1 200 "));
  CHECK(response.rfind("HTTP/1.1 ") == 0);
}

TEST_CASE("an oversized trailer is rejected and the server keeps running") {
  const Served served;
  CHECK(exchange_text(
            served,
            "POST /healthz HTTP/1.1\r\nHost: localhost\r\nTransfer-Encoding: chunked\r\n\r\n"
            "0\r\nX: " +
                std::string(70'000, 'x') + "\r\n\r\n")
            .starts_with("HTTP/1.1 431 "));
  CHECK(served.ask("/healthz").status == 200);
}

TEST_CASE("a body with a Content-Encoding is rejected instead of being stored undecoded") {
  const Served served;
  const std::string messages = "/api/v3/topics/t/messages";
  const std::string gzip = "Content-Encoding: gzip", identity = "Content-Encoding: Identity";
  const Answer rejected = served.ask(messages, {"--data", "x", "--header", gzip});
  REQUIRE(rejected.status == 415);
  CHECK(rejected.json().at("title") == "unsupported_encoding");
  CHECK(rejected.head.contains("Accept-Encoding: identity"));
  CHECK(served.ask(messages, {"--data", "x", "--header", identity, "--header", gzip}).status ==
        415);
  CHECK(served.ask(messages, {"--data", "x", "--header", identity}).json().at("offset") == 0);
  CHECK(served.ask(messages, {"--header", gzip}).status == 200);
}

TEST_CASE("responses have the current date") {
  const Served served;
  for (const char* const path : {"/healthz", "/missing"}) {
    const std::time_t before = std::time(nullptr);
    const std::string head = served.ask(path).head;
    const std::size_t at = head.find("\r\nDate: ");
    REQUIRE(at != std::string::npos);
    std::tm date{};
    REQUIRE(strptime(head.c_str() + at, "\r\nDate: %a, %d %b %Y %T GMT", &date) != nullptr);
    CHECK(timegm(&date) >= before);
    CHECK(timegm(&date) <= std::time(nullptr));
  }
}

TEST_CASE("the request line can have a complete URL, which overrides Host") {
  const Served served;
  const auto status = [&](const std::string& target, const std::string& host = "localhost") {
    return served.ask("/", {"--request-target", target, "--header", "Host: " + host}).status;
  };
  CHECK(status("https://localhost/readyz") == 200);
  CHECK(status("HTTP://localhost:1/readyz", "other.example") == 200);
  CHECK(status("http://localhost?x=/missing") == 200);
  CHECK(status("http://other.example/readyz") == 403);
  CHECK(status("http://localhost:1@other.example/readyz") == 400);
  CHECK(status("http:///readyz") == 400);
}

}  // namespace
}  // namespace andyx::test::http_syntax_test
