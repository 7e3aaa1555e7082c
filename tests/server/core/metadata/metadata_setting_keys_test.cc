#include "server/core/metadata/setting_keys.h"

#include <doctest/doctest.h>

#include <string>

namespace andyx::server::test {
namespace {

TEST_CASE("keys are known by both names, and what is kept is always the same text") {
  for (const SettingKey& key : setting_keys()) {
    CAPTURE(key.key);
    CHECK(*find_setting(key.key, Level::kTenant) == &key);
    if (!key.original.empty()) CHECK(*find_setting(key.original, Level::kTenant) == &key);
    if (!key.default_value.empty()) CHECK(check_value(key, key.default_value) == key.default_value);
    EffectiveSettings stored;  // the defaults of its members must be those of the rows
    if (key.store && !key.default_value.empty())
      key.store(stored, {key.default_value, key.choices});
    CHECK(stored == EffectiveSettings{});
  }
  const SettingKey& partitions = **find_setting("default-partitions", Level::kTopic);
  CHECK(check_value(partitions, "0007") == "7");
  for (const char* bad : {"-1", "+7", " 7", "7 ", "", "1e3", "99999999999999999999999"}) {
    CAPTURE(bad);
    CHECK_FALSE(check_value(partitions, bad));
  }
  const SettingKey& allowed = **find_setting("topic-auto-create", Level::kComponent);
  CHECK(check_value(allowed, "TRUE") == "true");
  CHECK(check_value(allowed, "False") == "false");
  for (const char* bad : {"1", "yes", "true ", "falsefalsefalse"}) {
    CAPTURE(bad);
    CHECK_FALSE(check_value(allowed, bad));
  }
}

TEST_CASE("what nobody could print does not get into a message") {
  const auto refused = find_setting("\x1b[31m\n", Level::kTopic);
  REQUIRE_FALSE(refused);
  CHECK(refused.error().message.find('\x1b') == std::string::npos);
  CHECK(refused.error().message.find('\n') == std::string::npos);
  const auto long_one = find_setting(std::string(100'000, 'x'), Level::kTopic);
  REQUIRE_FALSE(long_one);
  CHECK(long_one.error().message.size() < 1'000);
}

}  // namespace
}  // namespace andyx::server::test
