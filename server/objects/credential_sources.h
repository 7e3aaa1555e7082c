// Requests credentials for S3 from the services that issue them. Transient failures are retried a
// few times. The errors name neither the source nor a remedy. Thread: any but a loop.
#pragma once

#include "protocol/http/http_client.h"
#include "server/objects/s3_location.h"

namespace andyx::server::objects {

struct Credentials {
  std::string key_id, secret, token;
  std::string source;  // for error messages
  std::optional<std::int64_t> expiry_s;
  std::int64_t reload_interval_s = 10;  // applies if they do not expire
};

// `external_id` does not apply to a web identity. Empty values are omitted.
struct Role {
  std::string arn, session_name, external_id, duration_s;
};

Result<Credentials> from_web_identity(const std::string& token_file, const Role& role,
                                      const S3Location& location, net::HttpClient& http);
Result<Credentials> from_assumed_role(const Credentials& caller, const Role& role,
                                      const S3Location& location, net::HttpClient& http);

// Returns the URL from the AWS_CONTAINER_* variables, or an empty string.
std::string container_endpoint();
Result<Credentials> from_container(net::HttpClient& http);
// Returns the URL of the instance metadata service, without a final slash.
std::string instance_endpoint();
Result<Credentials> from_instance(net::HttpClient& http);
// Runs the command of a profile's credential_process. Canceling `http` also ends it.
Result<Credentials> from_process(const std::string& command, const net::HttpClient& http);

}  // namespace andyx::server::objects
