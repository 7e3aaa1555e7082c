#include <doctest/doctest.h>

#include "tools/cli/schema/decoder.h"
#include "tools/cli/schema/import.h"

namespace andyx::cli::schema_test {
namespace {

using Purpose = MessageDecoder::Purpose;
using Targets = std::vector<std::string>;

struct FakeRegistry {
  std::map<std::string, Result<client::RegistryResponse>> responses;
  Result<client::RegistryResponse> otherwise = client::RegistryResponse{404, "{}"};
  Targets targets, contents;
  std::string name_space;

  void set(const std::string& target, const std::string& content, std::uint16_t status = 200) {
    responses[target] = client::RegistryResponse{status, content};
  }
  Registry open() {
    return Registry(
        [this](const std::string&, const std::string& target, const std::string& content) {
          targets.push_back(target);
          contents.push_back(content);
          return responses.contains(target) ? responses[target] : otherwise;
        });
  }
  MessageDecoder decoder(Purpose purpose) {
    return {[this](const std::string& name) {
              name_space = name;
              return open();
            },
            purpose};
  }
};

TEST_CASE("an unavailable schema fails the command and is not remembered as missing") {
  FakeRegistry registry;
  MessageDecoder decoder = registry.decoder(Purpose::kShow);
  const std::string payload = formats::id_prefix(7) + '\x06';
  registry.otherwise = fail(ErrorCode::kNoController, "no controller");
  CHECK(!decoder.decode("a/b/c/orders.dead", {.payload = payload}));
  registry.set("/schemas/ids/7?subject=orders-value", R"({"id":7,"schema":"\"int\""})");
  for (int i = 0; i < 2; ++i) {
    REQUIRE(decoder.decode("a/b/c/orders.dead", {.payload = payload}));
    CHECK(decoder.shown().payload->json == "3");
  }
  CHECK(registry.targets.size() == 2);
  CHECK(registry.name_space == "a/b/c");
  REQUIRE(decoder.decode("orders", {.payload = client::kNull}));
  CHECK(decoder.shown().empty());
}

TEST_CASE("a search of binary payloads does not send a request for each message") {
  FakeRegistry registry;
  registry.responses["/schemas?deleted=true&offset=0&limit=1000"] =
      fail(ErrorCode::kLimitReached, "too large");
  registry.set("/schemas?deleted=true&offset=0&limit=100", R"([{"id":500}])");
  registry.set("/schemas/ids/500?subject=orders-value", R"({"id":500,"schema":"\"int\""})");
  MessageDecoder decoder = registry.decoder(Purpose::kSearch);
  for (std::uint32_t id = 1; id <= 500; ++id)
    REQUIRE(decoder.decode("orders", {.payload = formats::id_prefix(id) + '\x06'}));
  CHECK(std::string(decoder.readable({}).payload) == "3");
  CHECK(registry.targets.size() < 110);
}

TEST_CASE("numeric keys cause neither errors nor a request for each message") {
  FakeRegistry registry;
  registry.set("/schemas?deleted=true&offset=0&limit=1000", R"([{"id":500}])");
  registry.set("/schemas/ids/500?subject=orders-key", R"({"id":500,"schema":"\"int\""})");
  MessageDecoder decoder = registry.decoder(Purpose::kShow);
  for (std::uint32_t id = 1; id <= 500; ++id) {
    const std::string key = formats::id_prefix(id) + '\x06';
    REQUIRE(decoder.decode("orders", {.key = key, .payload = client::kNull}));
    CHECK(decoder.shown().empty() == (id < 500));
    CHECK(!decoder.failed());
  }
  CHECK(std::string(decoder.shown_key().value_or("")) == "3");
  CHECK(registry.targets.size() < 110);
}

TEST_CASE("a numeric key needs no controller, unless its topic has a key subject") {
  FakeRegistry registry;
  registry.otherwise = fail(ErrorCode::kNoController, "no controller");
  const std::string key = formats::id_prefix(7) + "abc";
  const std::string list = "/subjects?deleted=true&subjectPrefix=orders-key&offset=0&limit=1000";
  const client::Message message{.key = key, .payload = client::kNull};
  registry.set(list, R"(["orders-keys-value"])");
  CHECK(registry.decoder(Purpose::kShow).decode("orders", message));
  registry.set(list, R"(["orders-key"])");
  CHECK(!registry.decoder(Purpose::kShow).decode("orders", message));
}

TEST_CASE("an import copies a schema only after its references") {
  FakeRegistry source, target;
  target.otherwise = client::RegistryResponse{200, "{}"};
  source.set("/subjects?deleted=true", R"(["a"])");
  source.set("/subjects?deleted=true&offset=1", R"(["b/c"])");
  source.set("/subjects?deleted=true&offset=2", "[]");
  source.set("/subjects/a/versions?deleted=true", "[1]");
  source.set("/subjects/a/versions", "[1]");
  source.set("/subjects/a/versions/1?deleted=true",
             R"({"id":1,"references":[{"subject":"b/c","version":4}]})");
  source.set("/subjects/b%2Fc/versions?deleted=true", "[4]");
  const std::string inner = "/subjects/b%2Fc/versions/4?deleted=true";
  const std::string imported = "/subjects/b%2Fc/versions?import=true";
  source.set(inner, R"({"id":2,"references":null,"ruleSet":{"domainRules":[]}})");
  const std::string listed = "/schemas?deleted=true&offset=0&limit=1000";
  const std::string reserved = "/subjects/-/versions?import=true&reserve=true";
  target.set(listed, "[]");
  const auto run = [&] {
    target.targets.clear();
    return import_registry(source.open(), target.open());
  };

  SUBCASE("a deleted reference") {
    CHECK(run().versions == 2);
    REQUIRE(target.targets == Targets{listed, imported, "/subjects/a/versions?import=true"});
    CHECK(target.contents[1] == "{\"version\":4,\"id\":2,\"deleted\":true}\n");
  }
  SUBCASE("a collision") {
    target.set(imported, R"({"error_code":42205})", 422);
    CHECK(run().not_copied.size() == 2);
    const std::string mode = "/mode/b%2Fc?defaultToGlobal=true";
    CHECK(target.targets == Targets{listed, imported, mode, reserved, reserved});
    CHECK(run().collided);
    target.set(reserved, R"({"error_code":42205})", 422);
    CHECK(run().collided);
    target.set(mode, R"({"mode":"READONLY"})");
    CHECK_FALSE(run().collided);
  }
  SUBCASE("a cycle, a rule set or an invalid response") {
    for (const char* content :
         {R"({"id":2,"references":[{"subject":"a","version":1}]})",
          R"({"id":2,"ruleSet":{"domainRules":[{}]}})", R"({"id":"2"})", "[]"}) {
      source.set(inner, content);
      CHECK(run().not_copied.size() == 2);
      std::erase(target.targets, reserved);
      CHECK(target.targets == Targets{listed});
    }
  }
  SUBCASE("an unavailable target") {
    target.otherwise = fail(ErrorCode::kNoController, "no controller");
    CHECK(!run().status);
    CHECK(target.targets == Targets{listed, imported});
  }
}

}  // namespace
}  // namespace andyx::cli::schema_test
