#include "server/objects/credential_cache.h"
#include "tests/objects/fixture.h"

namespace andyx::test {
namespace {

TEST_CASE_FIXTURE(MockedAws, "each source of credentials overrides the later ones") {
  net::HttpClient http;
  const auto load = [&] { return server::objects::load_credentials(config, "r", http); };
  const auto json = reply(200, R"({"AccessKeyId": "JSON", "SecretAccessKey": "hidden", "Token": "T",
                                   "Expiration": "2013-05-24T02:00:00.5+02:00"})");
  issuer.script({reply(200, "session"), reply(200, "role\n"), json});
  check_failure(load(), "--object-store-instance-role");
  CHECK(issuer.requests().empty());
  config.instance_role = true;
  CHECK(load().value().expiry_s == 1'369'353'600);
  CHECK(issuer.requests().at(0).starts_with("PUT /latest/api/token "));
  CHECK(issuer.requests().at(2).contains("/security-credentials/role "));
  CHECK(issuer.requests().at(2).contains("x-aws-ec2-metadata-token: session"));

  const auto file = directory.file("token");
  const auto check_rotation = [&](const char* key_id, const char* before_token) {
    for (const std::string token : {"first", "second"}) {
      write_file(file, token + "\n");
      const auto credentials = load().value();
      CHECK(credentials.key_id == key_id);
      CHECK(credentials.token == "T");
      CHECK(issuer.requests().back().contains(before_token + token));
    }
  };
  set("AWS_CONTAINER_CREDENTIALS_FULL_URI", issuer.url + "/pod");
  set("AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE", file);
  check_rotation("JSON", "authorization: ");
  issuer.script({reply(200, "[")});
  check_failure(load(), "AWS_CONTAINER_");

  set("AWS_WEB_IDENTITY_TOKEN_FILE", file);
  issuer.script({reply(200, R"(
    <AssumeRoleWithWebIdentityResponse><AssumeRoleWithWebIdentityResult><Credentials>
      <AccessKeyId>STS</AccessKeyId><SecretAccessKey>hidden</SecretAccessKey>
      <SessionToken>T</SessionToken><Expiration>2013-05-24T00:00:00Z</Expiration>
    </Credentials></AssumeRoleWithWebIdentityResult></AssumeRoleWithWebIdentityResponse>)")});
  check_rotation("STS", "WebIdentityToken=");

  write_file(directory.file("shared"), profile("DEFAULT") + profile("NAMED", "named"));
  CHECK(load().value().key_id == "DEFAULT");
  set("AWS_PROFILE", "named");
  CHECK(load().value().key_id == "NAMED");
  set("AWS_ACCESS_KEY_ID", "VARIABLE");
  set("AWS_SECRET_ACCESS_KEY", "hidden");
  CHECK(load().value().key_id == "VARIABLE");
  config.credentials_file = directory.file("missing");
  check_failure(load(), "--object-store-credentials-file");
}

TEST_CASE_FIXTURE(MockedAws, "a rotated file is read as soon as the old key is rejected") {
  config.credentials_file = directory.file("credentials");
  write_file(config.credentials_file, profile("OLD"));
  const auto store = open_store(config);
  s3.script({reply(200), error_reply(403, "InvalidAccessKeyId"), reply(200)});
  CHECK(put(*store, "a"));
  write_file(config.credentials_file, profile("NEW") + "aws_session_token = T==\n");
  CHECK(put(*store, "a"));
  CHECK(s3.requests().back().contains("Credential=NEW/"));
  CHECK(s3.requests().back().contains("x-amz-security-token: T=="));
}

TEST_CASE("credentials are renewed early, and survive a failed renewal") {
  using server::objects::Credentials;
  int loads = 0;
  const std::int64_t expiry_s = net::wall_time_us() / 1'000'000 + 5;
  server::objects::CredentialCache cache([&]() -> Result<Credentials> {
    if (++loads > 1) return fail(ErrorCode::kObjectStoreUnavailable, "offline");
    return Credentials{.expiry_s = expiry_s};
  });
  CHECK((cache.get() && cache.get() && loads == 1));
  for (; loads < 2; net::sleep_for(std::chrono::milliseconds(20))) REQUIRE(cache.get());
  cache.reject({});
  CHECK(!cache.get());
}

}  // namespace
}  // namespace andyx::test
