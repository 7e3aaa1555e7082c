#include "tests/sim/cluster/combined/protection.h"

#include <algorithm>
#include <array>

#include "protocol/base/try.h"
#include "protocol/net/threads.h"
#include "protocol/text/numbers.h"
#include "server/core/metadata/effective.h"
#include "tests/sim/cluster/combined/ledger.h"
#include "tests/sim/cluster/nodes/cluster.h"

namespace andyx::simulation::combined {
namespace {

using Limits = std::array<std::int64_t, 5>;

constexpr const char* kProtectedTwin = "twins/p/c/protected";
constexpr const char* kPlainTwin = "twins/p/c/plain";

std::int64_t limit(std::int64_t value) { return value < 0 ? INT64_MAX : value; }

// Returns limits of which none may fall. It does not use the server's own comparison.
Limits deletion_limits(const server::Image& image, const server::Topic& topic) {
  const auto retention = server::find_retention(image, server::LevelPath::of(topic.name));
  const auto& [policy, tombstone_ms, min_lag_ms, max_lag_ms, ratio] = topic.effective.compaction;
  const bool compacts = topic.effective.compaction.enabled();
  const auto [soft_ms, hard_ms, size_bytes] =
      policy == server::CleanupPolicy::kCompact || !retention ? server::RetentionPolicy{}
                                                              : retention->policy;
  return {std::min(limit(soft_ms), limit(hard_ms)), limit(hard_ms), limit(size_bytes),
          compacts ? min_lag_ms : INT64_MAX, compacts ? tombstone_ms : INT64_MAX};
}

void check_protection(const server::Image& earlier, const server::Image& image) {
  // Three changes can remove the protection, lower a limit, and restore the protection.
  if (image.position == earlier.position || image.position > earlier.position + 2) return;
  const auto was = earlier.topic_named(kSource), is = image.topic_named(kSource);
  if (!was || !is || !(*was)->effective.is_protected || !(*is)->effective.is_protected) return;
  if (!std::ranges::equal(deletion_limits(earlier, **was), deletion_limits(image, **is),
                          std::less_equal()))
    violation("protection-weakened", "version {} of the metadata deletes sooner", image.position);
  count("checked.protection");
}

// Returns the same limits as a client sees them.
Result<Limits> shown_limits(client::Admin& admin, const char* topic) {
  const auto settings = admin.scopes().settings(topic), shown = admin.scopes().retention(topic);
  ANDYX_TRY(settings);
  ANDYX_TRY(shown);
  const auto value = [&](std::string_view key) {
    return std::ranges::find(settings->settings, key, &client::Setting::key)->value;
  };
  const auto while_compacted = [&](std::string_view key) {
    return value("cleanup-policy") == "delete" ? INT64_MAX
                                               : leading_number<std::int64_t>(value(key));
  };
  const auto [soft_ms, hard_ms, size_bytes] =
      shown->retention_suspended ? client::RetentionPolicy{}
                                 : shown->retention.value_or(client::RetentionPolicy{});
  return Limits{std::min(limit(soft_ms), limit(hard_ms)), limit(hard_ms), limit(size_bytes),
                while_compacted("min-compaction-lag-ms"),
                while_compacted("tombstone-retention-ms")};
}

// The limits are years and terabytes, because the cluster's default also applies to other topics.
Result<client::ScopeInfo> change_policy(client::Scopes scopes, const std::string& path, Rng rng) {
  constexpr std::int64_t kUnit = 100'000'000'000;
  const auto any_limit = [&rng] { return kUnit * static_cast<std::int64_t>(rng.between(1, 3)); };
  if (rng.one_in(5)) return scopes.delete_retention(path);
  if (path == "*" || rng.one_in(2)) {
    client::RetentionPolicy policy{.size_bytes = rng.one_in(2) ? -1 : any_limit()};
    (rng.one_in(3) ? policy.soft_ms : policy.hard_ms) = any_limit();
    return scopes.set_retention(path, policy);
  }
  if (rng.one_in(2))
    return scopes.set_settings(
        path, {{"cleanup-policy", rng.pick<std::string>({"", "compact", "compact,delete"})}});
  const auto key = rng.pick<std::string>({"min-compaction-lag-ms", "tombstone-retention-ms"});
  return scopes.set_settings(path, {{key, rng.pick<std::string>({"", "1000", "2000"})}});
}

}  // namespace

void Twins::create(client::Admin& admin) {
  for (const char* topic : {kProtectedTwin, kPlainTwin})
    native::must("create topic", admin.create_topic(topic, 1));
  native::must("protect", admin.scopes().set_settings(kProtectedTwin, {{"protected", "true"}}));
}

void Twins::change(client::Admin& admin, Rng& rng) {
  if (has_diverged_) return;
  if (rng.one_in(8))
    static_cast<void>(admin.scopes().set_settings(
        kProtectedTwin, {{"protected", rng.one_in(3) ? "false" : "true"}}));
  const auto path = rng.pick<std::string>({"*", "twins", "twins/p", "twins/p/c", kProtectedTwin});
  const Rng same(rng.next(), 0);
  auto changed = change_policy(admin.scopes(), path, same);
  if (changed && path == kProtectedTwin) changed = change_policy(admin.scopes(), kPlainTwin, same);
  const auto kept = shown_limits(admin, kProtectedTwin), plain = shown_limits(admin, kPlainTwin);
  has_diverged_ = !changed && changed.error().code != ErrorCode::kProtected;
  if (has_diverged_ || !kept || !plain) return;
  if (!std::ranges::equal(*plain, *kept, std::less_equal()))
    violation("protection-keeps-less", "after a change of {}, the protected topic deletes sooner",
              path);
  count("checked.twins");
}

void watch_protection(World& world) {
  net::Thread([&world] {
    for (auto earlier = world.cluster().image();;) {
      sleep(50 * kMs);
      const auto image = world.cluster().image();
      check_protection(*earlier, *image);
      earlier = image;
    }
  }).detach();
}

}  // namespace andyx::simulation::combined
