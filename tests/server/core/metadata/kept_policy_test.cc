#include "server/core/metadata/kept_policy.h"

#include <doctest/doctest.h>

#include <random>
#include <string>
#include <vector>

#include "tests/seed.h"
#include "tests/server/core/metadata/metadata_commands.h"

namespace andyx::server::test {
namespace {

constexpr const char* kLedger = "shop/eu/web/ledger";
constexpr const char* kClicks = "shop/eu/web/clicks";

// Two topics that get the same changes, except that only the ledger is protected.
struct Twins {
  History history = History::with_node();

  Twins() {
    REQUIRE(history.apply(RaiseFeatureLevelCommand{FeatureLevel::kVersion070, {{1, 1}}}).status);
    for (const char* name : {"ledger", "clicks"})
      REQUIRE(history.apply(CreateTopicCommand{{"shop", "eu", "web", name}, 1, 1, {1}}).status);
  }
  const Topic& topic(const char* path) const { return **history.image().topic_named(path); }
  TopicLifetime lifetime(const char* path) const {
    return lifetime_of(history.image(), topic(path));
  }
  void protect(const char* value) {
    REQUIRE(history.apply(SetSettingsCommand{kLedger, {{"protected", value}}}).status);
  }
  void limit(const char* path, const RetentionPolicy& policy) {
    REQUIRE(history.apply(SetRetentionCommand{path, policy}).status);
  }
};

template <typename T>
T one_of(std::mt19937_64& random, const std::vector<T>& values) {
  return values[random() % values.size()];
}

// Returns a change of the topic or scope. The same seed gives the same change for another path.
Command random_change(std::uint64_t seed, const Image& image, const std::string& path) {
  std::mt19937_64 random(seed);
  const auto limit = [&] { return one_of<std::int64_t>(random, {-1, -1, 10, 20, 30}); };
  const auto topic = image.topic_named(path);
  switch (random() % 6) {
    case 0:
      return SetRetentionCommand{path, std::nullopt};
    case 1:
    case 2:
      return SetRetentionCommand{path, RetentionPolicy{limit(), limit(), limit()}};
    case 3:
      if (path.contains('/') && !topic) break;
      if (const TopicConfigChange change{.hard_ms = random() % 2 == 0 ? 0 : limit(),
                                         .size_bytes = random() % 2 == 0 ? 0 : limit(),
                                         .prefer_inherited = random() % 2 == 0};
          path.contains('/'))
        return ConfigureTopicCommand{(*topic)->id, change};
      return ConfigureClusterCommand{
          {.settings = {{"cleanup-policy", one_of<std::string>(random, {"", "compact"})}}}};
    case 4:
      return SetSettingsCommand{
          path,
          {{"cleanup-policy",
            one_of<std::string>(random, {"", "delete", "compact", "compact,delete"})}}};
    default:
      break;
  }
  return SetSettingsCommand{
      path,
      {{one_of<std::string>(random,
                            {"min-compaction-lag-ms", "tombstone-retention-ms", "retention-start"}),
        one_of<std::string>(random, {"", "10", "20"})}}};
}

TEST_CASE("a protected topic follows a retention that becomes longer after it became shorter") {
  Twins twins;
  twins.limit("shop", {.hard_ms = 14});
  twins.protect("true");
  twins.limit("shop", {.hard_ms = 7});
  CHECK(twins.topic(kLedger).effective.retention == RetentionPolicy{.hard_ms = 14});
  twins.limit("shop", {.hard_ms = 365, .size_bytes = 1'000});
  CHECK(twins.topic(kLedger).effective.retention == RetentionPolicy{.hard_ms = 365});
  REQUIRE(twins.history.apply(SetRetentionCommand{"shop", std::nullopt}).status);
  CHECK_FALSE(twins.topic(kLedger).own.retention);
  CHECK_FALSE(has_kept_policy(twins.topic(kLedger).own));
}

TEST_CASE("a kept policy that the user sets on the topic no longer follows the scope") {
  Twins twins;
  twins.limit("shop", {.hard_ms = 14});
  twins.protect("true");
  twins.limit("shop", {.hard_ms = 7});
  twins.limit(kLedger, {.hard_ms = 14});
  twins.limit("shop", {.hard_ms = 365});
  CHECK(twins.topic(kLedger).effective.retention == RetentionPolicy{.hard_ms = 14});
}

TEST_CASE("protection never keeps less than no protection, or than before, after any changes") {
  std::mt19937_64 random(andyx::test::printed_seed());
  int kept = 0;
  for (int run = 0; run < 300; ++run) {
    Twins twins;
    twins.protect("true");
    for (int step = 0; step < 30; ++step) {
      CAPTURE(run);
      CAPTURE(step);
      if (random() % 8 == 0) twins.protect(one_of<const char*>(random, {"true", "true", "false"}));
      const TopicLifetime before = twins.lifetime(kLedger);
      const auto path = one_of<std::string>(random, {"*", "shop", "shop/eu", kLedger});
      const std::uint64_t seed = random();
      if (twins.history.apply(random_change(seed, twins.history.image(), path)).status &&
          path == kLedger &&
          !twins.history.apply(random_change(seed, twins.history.image(), kClicks)).status)
        break;  // The topics no longer have the same history.
      REQUIRE_FALSE(twins.lifetime(kLedger).is_shorter_than(twins.lifetime(kClicks)));
      if (twins.topic(kLedger).effective.is_protected)
        REQUIRE_FALSE(twins.lifetime(kLedger).is_shorter_than(before));
      kept += has_kept_policy(twins.topic(kLedger).own) ? 1 : 0;
    }
  }
  CHECK(kept > 1'000);
}

}  // namespace
}  // namespace andyx::server::test
