#include "server/objects/credential_cache.h"
#include "server/objects/credential_chain.h"
#include "tests/objects/fixture.h"

namespace andyx::test {
namespace {

std::string sts_reply(const std::string& action, const std::string& key_id) {
  return reply(
      200,
      "<" + action + "Response><" + action + "Result><Credentials><AccessKeyId>" + key_id +
          "</AccessKeyId><SecretAccessKey>hidden</SecretAccessKey>"
          "<SessionToken>hidden-token</SessionToken><Expiration>2999-01-01T00:00:00Z</Expiration>"
          "</Credentials></" +
          action + "Result></" + action + "Response>");
}

std::string sts_error(int status, const std::string& code, const std::string& message = "") {
  return reply(status, "<ErrorResponse><Error><Code>" + code + "</Code><Message>" + message +
                           "</Message></Error></ErrorResponse>");
}

struct MockedIssuer : MockedAws {
  Result<server::objects::Credentials> load() {
    const auto location = server::objects::locate_bucket(config).value();
    return server::objects::CredentialChain(config, location, http).load();
  }
  void use_web_identity() {
    write_file(directory.file("token"), "hidden-web-identity-token");
    set("AWS_WEB_IDENTITY_TOKEN_FILE", directory.file("token"));
  }
  void configure(const std::string& text) const { write_file(directory.file("config"), text); }

  net::HttpClient http;
  const std::string web_reply = sts_reply("AssumeRoleWithWebIdentity", "WEB");
};

TEST_CASE_FIXTURE(MockedIssuer, "each source of credentials overrides the later ones") {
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

  write_file(directory.file("shared"), profile("DEFAULT") + profile("NAMED", "named"));
  CHECK(load().value().key_id == "DEFAULT");
  set("AWS_PROFILE", "unknown");
  check_failure(load(), "does not exist");
  set("AWS_PROFILE", "named");
  CHECK(load().value().key_id == "NAMED");

  set("AWS_WEB_IDENTITY_TOKEN_FILE", file);
  issuer.script({reply(200, R"(
    <AssumeRoleWithWebIdentityResponse><AssumeRoleWithWebIdentityResult><Credentials>
      <AccessKeyId>STS</AccessKeyId><SecretAccessKey>hidden</SecretAccessKey>
      <SessionToken>T</SessionToken><Expiration>2013-05-24T00:00:00Z</Expiration>
    </Credentials></AssumeRoleWithWebIdentityResult></AssumeRoleWithWebIdentityResponse>)")});
  check_rotation("STS", "WebIdentityToken=");

  configure("[profile named]\nrole_arn = arn\nsource_profile = default\n");
  issuer.script({sts_reply("AssumeRole", "ROLE")});
  CHECK(load().value().key_id == "ROLE");
  set("AWS_ACCESS_KEY_ID", "VARIABLE");
  set("AWS_SECRET_ACCESS_KEY", "hidden");
  CHECK(load().value().key_id == "VARIABLE");
  config.credentials_file = directory.file("missing");
  check_failure(load(), "--object-store-credentials-file");
}

TEST_CASE_FIXTURE(MockedIssuer, "a profile's file can have the syntax that the SDKs accept") {
  const std::string keys = "aws_access_key_id = KEYS\naws_secret_access_key = a:b=\n";
  for (const auto& [name, text] : std::vector<std::pair<std::string, std::string>>{
           {"default", "\xEF\xBB\xBF[default]\r\n" + keys},
           {"default", "[default]\nAWS_ACCESS_KEY_ID=KEYS\nAWS_Secret_Access_Key=a:b=\n"},
           {"default", "[default]\naws_access_key_id: KEYS\naws_secret_access_key: a:b=\n"},
           {"default", "[default]\n; old =\n aws_access_key_id=KEYS\n aws_secret_access_key=a:b="},
           {"default", "[default]\n" + keys + "s3 =\n# a = b\n  aws_access_key_id = NESTED\n"},
           {"work", "[profile \t work]\n" + keys},
           {"my work", "[profile 'my work']\n" + keys},
           {"my work", "[profile \"my work\"] ; a comment\n" + keys}}) {
    INFO(text);
    set("AWS_PROFILE", name);
    configure(text);
    const auto loaded = load().value_or(server::objects::Credentials{});
    CHECK(loaded.key_id + " " + loaded.secret == "KEYS a:b=");
  }
}

TEST_CASE_FIXTURE(MockedIssuer, "keys that the store denies are not replaced by a later source") {
  set("AWS_CONTAINER_CREDENTIALS_FULL_URI", issuer.url);
  issuer.script({reply(200, R"({"AccessKeyId": "POD", "SecretAccessKey": "hidden"})")});
  for (const std::string& text : std::vector<std::string>{
           "\xEF\xBB\xBF" + profile("KEYS"),
           "[default]\nAWS_ACCESS_KEY_ID = KEYS\nAWS_SECRET_ACCESS_KEY = hidden"}) {
    write_file(directory.file("shared"), text);
    s3.script({error_reply(403, "AccessDenied")});
    CHECK_FALSE(put(*open_store(config), "a"));
    CHECK_FALSE(s3.requests().empty());
    for (const std::string& request : s3.requests()) CHECK(request.contains("Credential=KEYS/"));
    CHECK(issuer.requests().empty());
  }
}

TEST_CASE_FIXTURE(MockedIssuer, "the variables of a web identity override those of the profile") {
  write_file(directory.file("other"), "of-profile");
  configure("[default]\nrole_arn = first\nrole_session_name = named\nweb_identity_token_file = " +
            directory.file("other"));
  issuer.script({web_reply});
  const auto sends = [&](const char* text) {
    return load() && issuer.requests().back().contains(text);
  };
  CHECK(sends("RoleArn=first&RoleSessionName=named&Version=2011-06-15&WebIdentityToken=of-"));
  use_web_identity();
  CHECK(sends("RoleArn=first&RoleSessionName=named&Version=2011-06-15&WebIdentityToken=hidden"));
  set("AWS_ROLE_ARN", "second");
  CHECK(sends("RoleArn=second&"));
}

TEST_CASE_FIXTURE(MockedAws, "the mode of the instance's endpoint can be in any case") {
  ::unsetenv("AWS_EC2_METADATA_SERVICE_ENDPOINT");  // Nothing is sent here.
  for (const char* mode : {"IPv6", "ipv6"}) {
    set("AWS_EC2_METADATA_SERVICE_ENDPOINT_MODE", mode);
    CHECK(server::objects::instance_endpoint() == "http://[fd00:ec2::254]");
  }
}

TEST_CASE_FIXTURE(MockedIssuer, "a profile's keys are not used if the web identity fails") {
  write_file(directory.file("shared"), profile("KEYS"));
  use_web_identity();
  const auto signer = [&] {
    const std::string request = s3.requests().back();
    const auto start = request.find("Credential=") + 11;
    return request.substr(start, request.find('/', start) - start);
  };
  const auto store = open_store(config);
  s3.script({reply(200)});
  SUBCASE("STS refuses it") {
    issuer.script({sts_error(403, "AccessDenied", "not trusted")});
    check_failure(put(*store, "a"), "not trusted");
    CHECK(s3.requests().empty());
  }
  SUBCASE("the store denies it") {
    issuer.script({web_reply});
    s3.script({error_reply(400, "ExpiredToken"), reply(200)});
    CHECK(put(*store, "a"));
    CHECK(signer() == "WEB");
    s3.script({error_reply(403, "AccessDenied"), reply(200)});
    CHECK(put(*store, "a"));
    CHECK(signer() == "WEB");
  }
  SUBCASE("it is meant for another service") {
    auto location = server::objects::locate_bucket(config).value();
    location.has_own_sts = false;  // The endpoint remains the mock's.
    issuer.script({web_reply});
    check_failure(server::objects::CredentialChain(config, location, http).load(),
                  "AWS_ENDPOINT_URL_STS");
    CHECK(issuer.requests().empty());
  }
}

TEST_CASE_FIXTURE(MockedIssuer, "an outage of STS does not change a working identity") {
  write_file(directory.file("shared"), profile("KEYS"));
  use_web_identity();
  const auto location = server::objects::locate_bucket(config).value();
  server::objects::CredentialChain chain(config, location, http);
  issuer.script({web_reply, reply(503)});
  CHECK(chain.load().value().key_id == "WEB");
  check_failure(chain.load(), "HTTP 503");
}

TEST_CASE_FIXTURE(MockedIssuer, "STS and the container endpoint are retried, but not a refusal") {
  set("AWS_CONTAINER_CREDENTIALS_FULL_URI", issuer.url);
  issuer.script({reply(500), reply(200, R"({"AccessKeyId": "POD", "SecretAccessKey": "hidden"})")});
  CHECK(load().value().key_id == "POD");
  use_web_identity();
  issuer.script({sts_error(400, "IDPCommunicationError"), sts_error(400, "Throttling"), web_reply});
  CHECK(load().value().key_id == "WEB");
  issuer.script({sts_error(400, "RequestTimeout"), web_reply});
  CHECK(load());
  issuer.script({reply(503)});
  CHECK(server::is_transient(load().error()));
  CHECK(issuer.requests().size() == 3);
  issuer.script({sts_error(400, "InvalidIdentityToken", "bad: hidden-web-identity-token")});
  const auto refused = load();
  check_failure(refused, "InvalidIdentityToken: bad: [secret]");
  CHECK(!server::is_transient(refused.error()));
  CHECK(issuer.requests().size() == 1);
}

TEST_CASE_FIXTURE(MockedIssuer, "a profile assumes its role with the credentials of its source") {
  write_file(directory.file("shared"), profile("BASE", "base"));
  configure(
      "[default]\nrole_arn = arn:2\nsource_profile = middle\nexternal_id = id\nduration_seconds = 900\n"
      "[profile middle]\nrole_arn = arn:1\nsource_profile = base\n");
  issuer.script({sts_reply("AssumeRole", "FIRST"), sts_reply("AssumeRole", "SECOND")});
  CHECK(load().value().key_id == "SECOND");
  const auto requests = issuer.requests();
  CHECK(requests.at(0).contains("Credential=BASE/"));
  CHECK(requests.at(1).contains("Credential=FIRST/"));
  CHECK(requests.at(1).contains("/us-east-1/sts/aws4_request"));
  CHECK(requests.at(1).ends_with(
      "Action=AssumeRole&DurationSeconds=900&ExternalId=id&RoleArn=arn%3A2&RoleSessionName=andyx&Version=2011-06-15"));

  configure(profile("OWN") + "role_arn = arn\nsource_profile = default\n");
  CHECK(load().value().key_id == "SECOND");
  CHECK(issuer.requests().back().contains("Credential=OWN/"));

  write_file(directory.file("token"), "token");
  configure("[default]\nrole_arn = arn\nweb_identity_token_file = " + directory.file("token"));
  issuer.script({web_reply});
  CHECK(load().value().key_id == "WEB");
}

TEST_CASE_FIXTURE(MockedIssuer, "an unsupported or incomplete profile is not ignored") {
  issuer.script({reply(500)});
  for (const auto& [settings, hint] : std::vector<std::pair<std::string, std::string>>{
           {"sso_session = work", "sso_session is not supported"},
           {"role_arn = a\nsource_profile = b\nmfa_serial = c", "mfa_serial is not supported"},
           {"role_arn = a", "source_profile or credential_source"},
           {"role_arn = a\nsource_profile = b", "b has no credentials"},
           {"role_arn = a\nsource_profile = default", "loop"},
           {"role_arn = a\ncredential_source = Ec2InstanceMetadata",
            "--object-store-instance-role"}}) {
    configure("[default]\n" + settings);
    check_failure(load(), hint);
  }
  CHECK(issuer.requests().empty());
  configure(profile("KEYS") + "role_arn = a");
  check_failure(load(), "role_arn needs");
}

TEST_CASE_FIXTURE(MockedIssuer, "credential_process supplies credentials, and shows no output") {
  const auto run = [&](const std::string& script) {
    write_file(directory.file("a script"), script);
    configure("[default]\ncredential_process = sh \"" + directory.file("a script") +
              R"(" 'P 1'\ $X hidden)");
    return load();
  };
  const auto loaded = run(
      R"(printf '{"Version": 1, "AccessKeyId": "%s", "SecretAccessKey": "s", "SessionToken": "t"}' "$1")");
  CHECK(loaded.value().key_id == "P 1 $X");
  CHECK(loaded.value().token == "t");
  check_failure(run("echo hidden; echo hidden >&2; exit 3"), "status 3");
  check_failure(run("echo hidden"), "Version");
  check_failure(run("yes hidden"), "too much");
  configure("[default]\ncredential_process = " + directory.file("missing") + " hidden");
  check_failure(load(), "cannot run");

  const std::jthread canceler([&] {
    CHECK(wait_until([&] { return !read_file(directory.file("started")).empty(); }));
    http.cancel();
  });
  check_failure(run("echo 1 > " + directory.file("started") + "; sleep 600"), "canceled");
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
