#include "protocol/http/http_client.h"

#include <curl/curl.h>

#include <algorithm>

#include "protocol/base/system_ca.h"
#include "protocol/base/try.h"
#include "protocol/net/environment.h"

namespace andyx::net {
namespace {

constexpr long kBufferBytes = 128 << 10;
constexpr curl_off_t kMinProgressBytes = 16 << 10;  // so that a trickle counts as a stall
constexpr std::uint64_t kMaxRepeatedBytes = 2 << 20;
constexpr long kMaxKeptConnections = 5;

// The state of one request, and libcurl's callbacks for it.
struct Transfer {
  Transfer(const HttpClient& owner, const HttpRequest& sent, CURLM* connections)
      : client(owner), request(sent), multi(connections) {}
  Transfer(const Transfer&) = delete;
  Transfer& operator=(const Transfer&) = delete;
  ~Transfer() {
    if (curl != nullptr) curl_multi_remove_handle(multi, curl);
    curl_easy_cleanup(curl);
    curl_slist_free_all(headers);
  }

  const HttpClient& client;
  const HttpRequest& request;
  CURLM* multi;
  CURL* curl = curl_easy_init();
  curl_slist* headers = nullptr;
  char detail[CURL_ERROR_SIZE] = "";
  std::optional<CURLcode> result;
  std::size_t part = 0, part_position = 0;
  SharedBytes buffer;
  std::uint64_t filled = 0, skipped = 0;
  bool range_complete = false;
  curl_off_t progress_bytes = 0;
  std::uint64_t progress_ns = monotonic_ns();

  static std::size_t read(char* into, std::size_t, std::size_t capacity, void* self) {
    auto& transfer = *static_cast<Transfer*>(self);
    std::size_t done = 0;
    while (done < capacity && transfer.part < transfer.request.body.size()) {
      const ByteSpan rest =
          transfer.request.body[transfer.part].span().subspan(transfer.part_position);
      const std::size_t count = std::min(rest.size(), capacity - done);
      std::copy_n(rest.data(), count, reinterpret_cast<std::uint8_t*>(into) + done);
      done += count;
      transfer.part_position = count == rest.size() ? 0 : transfer.part_position + count;
      if (count == rest.size()) ++transfer.part;
    }
    return done;
  }

  // libcurl sends the body again if the server has closed a reused connection.
  static int rewind(void* self, curl_off_t position, int origin) {
    if (position != 0 || origin != SEEK_SET) return CURL_SEEKFUNC_CANTSEEK;
    auto& transfer = *static_cast<Transfer*>(self);
    transfer.part = transfer.part_position = 0;
    return CURL_SEEKFUNC_OK;
  }

  static std::size_t write(const char* bytes, std::size_t, std::size_t size, void* self) {
    return static_cast<Transfer*>(self)->append(
               {reinterpret_cast<const std::uint8_t*>(bytes), size})
               ? size
               : 0;
  }

  static int should_abort(void* self, curl_off_t, curl_off_t received, curl_off_t,
                          curl_off_t sent) {
    auto& transfer = *static_cast<Transfer*>(self);
    const std::uint64_t now_ns = monotonic_ns();
    if (std::abs(received + sent - transfer.progress_bytes) >= kMinProgressBytes) {
      transfer.progress_bytes = received + sent;
      transfer.progress_ns = now_ns;
    }
    const HttpRequest& request = transfer.request;
    return transfer.client.is_canceled() || (request.gives_up && request.gives_up()) ||
           (request.stall_ms != 0 && now_ns - transfer.progress_ns > request.stall_ms * 1'000'000);
  }

  // Returns whether to continue. Allocates once if the server announces the length.
  bool append(ByteSpan bytes) {
    long status = 0;
    curl_off_t length = 0;
    curl_easy_getinfo(curl, CURLINFO_RESPONSE_CODE, &status);
    curl_easy_getinfo(curl, CURLINFO_CONTENT_LENGTH_DOWNLOAD_T, &length);
    std::uint64_t expected = std::max<curl_off_t>(length, 0);
    bool surplus = false;
    if (request.range && status / 100 == 2) {
      const std::uint64_t start = status == 206 ? 0 : request.range->position;
      const auto skip = std::min<std::uint64_t>(start - skipped, bytes.size());
      skipped += skip;
      bytes = bytes.subspan(skip);
      surplus = bytes.size() > request.range->bytes - filled;
      if (surplus) bytes = bytes.first(request.range->bytes - filled);
      expected = std::min(expected - std::min(expected, start), request.range->bytes);
    }
    const std::uint64_t limit = status / 100 == 2 ? request.max_bytes : request.max_error_bytes;
    if (request.truncates) {
      bytes = bytes.first(std::min<std::uint64_t>(bytes.size(), limit - filled));
      expected = std::min(expected, limit);
    }
    const std::uint64_t needed = std::max(expected, filled + bytes.size());
    if (needed > limit) return false;
    if (needed > buffer.size()) {
      auto larger = SharedBytes::allocate(std::clamp(2 * filled, needed, limit));
      std::copy_n(buffer.data(), filled, larger.mutable_data());
      buffer = std::move(larger);
    }
    std::copy_n(bytes.data(), bytes.size(), buffer.mutable_data() + filled);
    filled += bytes.size();
    range_complete = surplus;
    return !surplus;
  }
};

HttpFailure transfer_failure(CURLcode code, const char* detail) {
  using enum HttpFailure::Cause;
  const char* summary = curl_easy_strerror(code);
  const char* message = *detail != '\0' ? detail : summary;
  switch (code) {
    case CURLE_ABORTED_BY_CALLBACK:
      return {kNetwork, "the request timed out"};
    case CURLE_WRITE_ERROR:
      return {kTooLarge, "the response is too large"};
    case CURLE_COULDNT_RESOLVE_HOST:
      return {kName, message, summary};
    case CURLE_PEER_FAILED_VERIFICATION:
    case CURLE_SSL_CACERT_BADFILE:
      return {kCertificate, message, summary};
    default:
      return {kNetwork, message, summary};
  }
}

// Sets where the request may go, with which credentials, and how long it may take.
void set_connection_options(CURL* curl, const HttpRequest& request) {
  const auto set = [curl](CURLoption option, auto value) { curl_easy_setopt(curl, option, value); };
  set(CURLOPT_PROTOCOLS_STR, "http,https");
  if (!request.allows_http2) set(CURLOPT_HTTP_VERSION, long{CURL_HTTP_VERSION_1_1});
  if (request.bypass_proxy) set(CURLOPT_NOPROXY, "*");
  set(CURLOPT_CONNECT_ONLY, long{request.connects_only});
  set(CURLOPT_FOLLOWLOCATION, long{request.max_redirects > 0});
  set(CURLOPT_MAXREDIRS, long{request.max_redirects});
  set(CURLOPT_REDIR_PROTOCOLS_STR, "https");

  set(CURLOPT_NOSIGNAL, 1L);
  set(CURLOPT_QUICK_EXIT, 1L);  // does not wait for name servers
  set(CURLOPT_TIMEOUT_MS, static_cast<long>(request.timeout_ms));
  set(CURLOPT_CONNECTTIMEOUT_MS,
      static_cast<long>(request.connect_timeout_ms != 0 ? request.connect_timeout_ms
                                                        : request.stall_ms));

  if (!request.user.empty()) {
    set(CURLOPT_USERNAME, request.user.c_str());
    set(CURLOPT_PASSWORD, request.password.c_str());
  }
  if (!request.bearer_token.empty()) {
    set(CURLOPT_HTTPAUTH, CURLAUTH_BEARER);
    set(CURLOPT_XOAUTH2_BEARER, request.bearer_token.c_str());
  }
  if (!request.ca_file.empty()) {
    set(CURLOPT_CAINFO, request.ca_file.c_str());
    set(CURLOPT_CAPATH, static_cast<const char*>(nullptr));
    set(CURLOPT_CA_CACHE_TIMEOUT, 0L);  // The file can be rotated.
  } else if (!request.ca_text.empty()) {
    std::string text(request.ca_text);
    curl_blob blob{text.data(), text.size(), CURL_BLOB_COPY};
    set(CURLOPT_CAINFO_BLOB, &blob);
  } else if (const std::string system_ca = system_ca_file(); !system_ca.empty()) {
    set(CURLOPT_CAINFO, system_ca.c_str());
  }
}

std::expected<void, HttpFailure> start_transfer(Transfer& transfer, bool on_new_connection) {
  if (transfer.curl == nullptr)
    return std::unexpected(HttpFailure{.message = "cannot initialize libcurl"});
  const HttpRequest& request = transfer.request;
  const auto set = [&](CURLoption option, auto value) {
    curl_easy_setopt(transfer.curl, option, value);
  };
  const auto add = [&](const std::string& line) {
    transfer.headers = curl_slist_append(transfer.headers, line.c_str());
  };
  for (const auto& [name, value] : request.headers) {
    if (value.find_first_of("\r\n") != std::string::npos)
      return std::unexpected(HttpFailure{.message = "the header " + name + " has a line break"});
    add(std::string(name).append(": ").append(value));
  }
  if (const auto& range = request.range) {
    constexpr std::uint64_t kMax = INT64_MAX / 2;  // Servers use signed numbers.
    const std::uint64_t first = std::min(range->position, kMax);
    add("range: bytes=" + std::to_string(first) + "-" +
        std::to_string(first + std::min(range->bytes, kMax) - 1));
  }
  if (request.method == "PUT" || request.method == "POST") {
    curl_off_t bytes = 0;
    for (const SharedBytes& part : request.body) bytes += static_cast<curl_off_t>(part.size());
    set(CURLOPT_UPLOAD, 1L);
    set(CURLOPT_INFILESIZE_LARGE, bytes);
    // A server that rejects a large body resets the connection, and its reason would be lost.
    add(bytes > kBufferBytes ? "Expect: 100-continue" : "Expect:");
  }
  set(CURLOPT_ERRORBUFFER, transfer.detail);
  set(CURLOPT_FRESH_CONNECT, long{on_new_connection});
  set(CURLOPT_URL, request.url.c_str());
  set(CURLOPT_CUSTOMREQUEST, request.method.c_str());
  set(CURLOPT_HTTPHEADER, transfer.headers);
  set(CURLOPT_PATH_AS_IS, long{request.keeps_dot_segments});
  set(CURLOPT_FAILONERROR, long{request.fails_on_error_status});
  set(CURLOPT_USERAGENT, request.user_agent);
  set(CURLOPT_BUFFERSIZE, kBufferBytes);
  set(CURLOPT_UPLOAD_BUFFERSIZE, kBufferBytes);
  set(CURLOPT_NOPROGRESS, 0L);
  set(CURLOPT_READFUNCTION, &Transfer::read);
  set(CURLOPT_SEEKFUNCTION, &Transfer::rewind);
  set(CURLOPT_WRITEFUNCTION, &Transfer::write);
  set(CURLOPT_XFERINFOFUNCTION, &Transfer::should_abort);
  for (const auto option :
       {CURLOPT_READDATA, CURLOPT_SEEKDATA, CURLOPT_WRITEDATA, CURLOPT_XFERINFODATA})
    set(option, &transfer);
  set_connection_options(transfer.curl, request);
  if (const CURLMcode code = curl_multi_add_handle(transfer.multi, transfer.curl); code != CURLM_OK)
    return std::unexpected(HttpFailure{.message = curl_multi_strerror(code)});
  return {};
}

std::expected<HttpResponse, HttpFailure> response_of(const Transfer& transfer) {
  if (*transfer.result != CURLE_OK && !transfer.range_complete)
    return std::unexpected(transfer_failure(*transfer.result, transfer.detail));
  HttpResponse response{.body = transfer.buffer.slice(0, transfer.filled)};
  curl_easy_getinfo(transfer.curl, CURLINFO_RESPONSE_CODE, &response.status);
  for (const char* name : {"content-range", "date", "location", "x-amz-bucket-region", "x-amz-id-2",
                           "x-amz-request-id", "x-amzn-requestid"})
    if (curl_header* header = nullptr;
        curl_easy_header(transfer.curl, name, 0, CURLH_HEADER, -1, &header) == CURLHE_OK)
      response.headers[name] = header->value;
  return response;
}

std::expected<HttpResponse, HttpFailure> perform(const HttpClient& client,
                                                 const HttpRequest& request, CURLM* multi) {
  auto first = std::make_unique<Transfer>(client, request, multi);
  std::unique_ptr<Transfer> repeated;
  ANDYX_TRY(start_transfer(*first, false));
  bool may_repeat = request.repeat_after_ms != 0;
  for (;;) {
    int count = 0;
    if (const CURLMcode code = curl_multi_perform(multi, &count); code != CURLM_OK)
      return std::unexpected(HttpFailure{.message = curl_multi_strerror(code)});
    while (const CURLMsg* done = curl_multi_info_read(multi, &count))
      (done->easy_handle == first->curl ? first : repeated)->result = done->data.result;
    if (first->result) return response_of(*first);
    if (repeated && repeated->result) {
      if (auto response = response_of(*repeated); response && response->status < 500)
        return response;
      repeated.reset();  // The first request can still succeed.
    }
    // A large response is received only once.
    if (repeated && repeated->filled > kMaxRepeatedBytes) std::swap(first, repeated);
    if (first->filled > kMaxRepeatedBytes) {
      may_repeat = false;
      repeated.reset();
    }
    std::uint64_t wait_ms = 1'000;
    if (may_repeat) {
      const std::uint64_t idle_ms = (monotonic_ns() - first->progress_ns) / 1'000'000;
      may_repeat = idle_ms < request.repeat_after_ms;
      wait_ms = may_repeat ? std::min(wait_ms, request.repeat_after_ms - idle_ms) : 0;
      if (!may_repeat) {
        repeated = std::make_unique<Transfer>(client, request, multi);
        ANDYX_TRY(start_transfer(*repeated, true));
        if (request.on_repeat) request.on_repeat();
      }
    }
    if (const CURLMcode code =
            curl_multi_poll(multi, nullptr, 0, static_cast<int>(wait_ms), nullptr);
        code != CURLM_OK)
      return std::unexpected(HttpFailure{.message = curl_multi_strerror(code)});
  }
}

}  // namespace

HttpClient::Connections HttpClient::take_connections() {
  static const CURLcode started = curl_global_init(CURL_GLOBAL_DEFAULT);
  const std::lock_guard lock(mutex_);
  if (idle_.empty()) {
    CURLM* multi = started == CURLE_OK ? curl_multi_init() : nullptr;
    if (multi != nullptr) curl_multi_setopt(multi, CURLMOPT_MAXCONNECTS, kMaxKeptConnections);
    return {multi, [](void* handle) { curl_multi_cleanup(handle); }};
  }
  Connections connections = std::move(idle_.back());
  idle_.pop_back();
  return connections;
}

std::expected<HttpResponse, HttpFailure> HttpClient::send(const HttpRequest& request) {
  if (canceled_) return std::unexpected(HttpFailure{.message = "the request was canceled"});
  Connections connections = take_connections();
  if (!connections) return std::unexpected(HttpFailure{.message = "cannot initialize libcurl"});
  auto response = perform(*this, request, connections.get());
  const std::lock_guard lock(mutex_);
  idle_.push_back(std::move(connections));
  return response;
}

}  // namespace andyx::net
