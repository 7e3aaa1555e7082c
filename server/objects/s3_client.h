// Signs requests to one bucket, and repeats them after transient failures and temporary redirects.
//
// Thread: any but a loop, concurrently.
#pragma once

#include "server/objects/credential_cache.h"
#include "server/objects/credential_chain.h"
#include "server/objects/s3_location.h"
#include "server/objects/traffic_counter.h"
#include "server/objects/xml.h"

namespace andyx::server::objects {

struct S3Request {
  std::string method, key;  // The key has no prefix. If it is empty, the request is for the bucket.
  net::HttpFields query, headers;
  std::span<const SharedBytes> body;
  std::optional<ByteRange> range;
};

struct S3Response : net::HttpResponse {
  Xml xml;                // the body, unless that is an object
  std::string signature;  // of the request
};

class S3Client {
 public:
  S3Client(ObjectStoreConfig config, S3Location location);

  // Returns a response that `is_expected` accepts, or explains the last one.
  Result<S3Response> send(S3Request request,
                          const std::function<bool(const S3Response&)>& is_expected);
  const std::string& prefix() const { return location_.prefix; }
  StoreTraffic traffic() const { return traffic_.totals(); }
  void cancel() { http_.cancel(); }

 private:
  std::expected<S3Response, net::HttpFailure> send_once(const S3Request& request,
                                                        const net::Url& url,
                                                        const Credentials& credentials);
  std::uint64_t stall_ms(const S3Request& request) const;

  const ObjectStoreConfig config_;
  const S3Location location_;
  net::HttpClient http_;
  CredentialChain chain_{config_, location_, http_};
  CredentialCache credentials_{[this] { return chain_.load(); }};
  TrafficCounter traffic_;
};

}  // namespace andyx::server::objects
