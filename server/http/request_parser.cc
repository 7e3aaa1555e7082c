#include "server/http/request_parser.h"

#include <algorithm>
#include <cctype>
#include <string>
#include <utility>

#include <boost/beast/http/parser.hpp>
#include <boost/beast/http/string_body.hpp>

namespace andyx::server::http {
namespace {

constexpr std::uint32_t kMostHeaderBytes = 16 * 1'024;
constexpr std::uint64_t kMostOfAny = 64 * 1'024 * 1'024;

std::string lower(std::string_view text) {
  std::string copy(text);
  std::ranges::transform(copy, copy.begin(),
                         [](unsigned char c) { return static_cast<char>(std::tolower(c)); });
  return copy;
}

Response too_large(std::uint64_t most) {
  return problem(
      413, "body_too_large", "the body exceeds the limit of " + std::to_string(most) + " bytes",
      "Send a smaller body, for example by splitting the messages into several requests.");
}

Response refusal(const boost::beast::error_code& why) {
  using boost::beast::http::error;
  if (why == error::header_limit) {
    return problem(431, "header_too_large",
                   "the headers exceed the limit of " + std::to_string(kMostHeaderBytes) + " bytes",
                   "Send fewer or shorter headers. To produce a message with a long key or large "
                   "headers, use format=json.");
  }
  if (why == error::body_limit) return too_large(kMostOfAny);
  return problem(400, "bad_request", "not a valid HTTP/1.1 request: " + why.message(),
                 "This port serves HTTP/1.1. Client libraries and andyx-cli must connect to the "
                 "server's listen address instead.");
}

}  // namespace

struct RequestParser::Parser {
  boost::beast::http::request_parser<boost::beast::http::string_body> beast;
};

RequestParser::RequestParser(MostBytes most_body_bytes) : most_body_bytes_(most_body_bytes) {
  (void)release();
}
RequestParser::~RequestParser() = default;

// The header first, and alone: it says how large the body may be.
std::expected<std::size_t, Response> RequestParser::take(std::string_view bytes) {
  auto& parser = parser_->beast;
  // Earlier versions of Beast assert that a chunk is not cut off so short; the last one has 5
  // bytes.
  constexpr std::size_t kLeastChunk = 5;
  if (parser.is_header_done() && parser.chunked() && bytes.size() < kLeastChunk) return 0;
  std::size_t skipped = 0;
  while (!begun_ && bytes.starts_with("\r\n")) {
    bytes.remove_prefix(2);
    skipped += 2;
  }
  if (bytes.empty()) return skipped;
  boost::beast::error_code error;
  const std::size_t used = parser.put(boost::asio::buffer(bytes.data(), bytes.size()), error);
  begun_ = true;
  if (error && error != boost::beast::http::error::need_more)
    return std::unexpected(refusal(error));
  if (!header_) {
    header_bytes_ += used;
    if (!parser.is_header_done() && header_bytes_ <= kMostHeaderBytes) return skipped + used;
    if (header_bytes_ > kMostHeaderBytes)
      return std::unexpected(refusal(boost::beast::http::error::header_limit));
    if (auto taken = take_header(); !taken) return std::unexpected(taken.error());
  }
  if (parser.get().body().size() > most_bytes_) return std::unexpected(too_large(most_bytes_));
  parser.eager(true);
  return skipped + used;
}

// As it is before the body: what follows that is no part of it.
std::expected<void, Response> RequestParser::take_header() {
  const auto& message = parser_->beast.get();
  Request& request = header_.emplace();
  request.method = std::string(message.method_string());
  request.http_1_0 = message.version() < 11;
  std::string target(message.target());
  constexpr std::string_view kScheme = "http://";
  if (target.starts_with(kScheme)) {  // as proxies ask
    const std::size_t path = target.find('/', kScheme.size());
    target = path == std::string::npos ? "/" : target.substr(path);
  }
  const std::size_t question = target.find('?');
  request.path = target.substr(0, question);
  if (question != std::string::npos) request.query = target.substr(question + 1);
  for (const auto& field : message)
    request.fields.emplace_back(lower(std::string(field.name_string())),
                                std::string(field.value()));
  request.keep_alive = message.keep_alive();
  const auto hosts = std::ranges::count(request.fields, "host", &Fields::value_type::first);
  if (hosts > 1 || (hosts == 0 && !request.http_1_0))
    return std::unexpected(problem(400, "bad_request",
                                   "the request must have exactly one Host header",
                                   "Send one Host header with the server's name or address."));
  if (const std::string_view coding = request.field("transfer-encoding");
      !coding.empty() && lower(coding) != "chunked") {
    return std::unexpected(problem(
        400, "bad_request", "the Transfer-Encoding " + std::string(coding) + " is not supported",
        "Send the body with Content-Length, or with chunked encoding."));
  }
  most_bytes_ = most_body_bytes_(request.method, request.path);
  if (parser_->beast.content_length().value_or(0) > most_bytes_)
    return std::unexpected(too_large(most_bytes_));
  return {};
}

std::size_t RequestParser::body_bytes() const { return parser_->beast.get().body().size(); }

bool RequestParser::done() const { return parser_->beast.is_done(); }

bool RequestParser::wants_go_ahead() {
  if (told_to_go_ahead_ || !header_ || parser_->beast.is_done()) return false;
  told_to_go_ahead_ = true;
  return !header_->http_1_0 && lower(header_->field("expect")) == "100-continue";
}

Request RequestParser::release() {
  Request request = std::exchange(header_, std::nullopt).value_or(Request{});
  if (parser_) request.body = std::move(parser_->beast.release().body());
  parser_ = std::make_unique<Parser>();
  parser_->beast.header_limit(kMostHeaderBytes);
  parser_->beast.body_limit(kMostOfAny);
  begun_ = told_to_go_ahead_ = false;
  header_bytes_ = 0;
  return request;
}

}  // namespace andyx::server::http
