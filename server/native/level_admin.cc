// Tenants, products, components, and the settings and retention of every level.
#include "server/api/levels.h"
#include "server/api/operate.h"
#include "server/broker/core_loop.h"
#include "server/broker/session.h"
#include "server/native/handlers.h"
#include "server/native/list_page.h"

namespace andyx::server {
namespace {

template <typename Table>
using Made = flatbuffers::Offset<Table>;

// Settings and retention as far as the level has them and `shown` says.
struct Shown {
  bool settings = true, retention = true;
};

Made<protocol::ScopeInfo> make_info(flatbuffers::FlatBufferBuilder& builder,
                                    const LevelDescription& level, Shown shown) {
  const auto path = builder.CreateString(level.path.path);
  const auto description = builder.CreateString(level.description);
  Made<flatbuffers::Vector<Made<protocol::Setting>>> settings;
  if (shown.settings) {
    std::vector<Made<protocol::Setting>> all;
    for (const ShownSetting& one : level.settings) {
      const auto key = builder.CreateString(one.key);
      const auto value = builder.CreateString(one.value);
      const auto origin = builder.CreateString(one.origin);
      all.push_back(protocol::CreateSetting(builder, key, value, origin));
    }
    settings = builder.CreateVector(all);
  }
  const bool retained = shown.retention && level.retention;
  const RetentionPolicy policy = retained ? level.retention->policy : RetentionPolicy{};
  const protocol::Retention retention(policy.soft_ms, policy.hard_ms, policy.size_bytes);
  Made<flatbuffers::String> origin;
  if (retained) origin = builder.CreateString(level.retention->origin);
  return protocol::CreateScopeInfo(builder, path, description, level.active, level.created_us,
                                   level.children, settings, retained ? &retention : nullptr,
                                   origin);
}

Done<LevelDescription> then_show(Reply reply, Shown shown = {}) {
  return then<LevelDescription>(
      std::move(reply), [shown](const LevelDescription& level, Reply owed) {
        owed.body(protocol::Body::ScopeReply, [&](flatbuffers::FlatBufferBuilder& builder) {
          return protocol::CreateScopeReply(
              builder, builder.CreateVector({make_info(builder, level, shown)}));
        });
      });
}

constexpr Shown kSettings{.retention = false}, kRetention{.settings = false};

}  // namespace

void handle(Session& session, const protocol::ScopeCreate& body, Reply reply) {
  const auto path = LevelPath::parse(body.path()->string_view(), Level::kComponent);
  if (!path) return reply.error(path.error());
  create_level(session, *path, body.description() == nullptr ? "" : body.description()->str(),
               then_show(std::move(reply)));
}

void handle(Session& session, const protocol::ScopeDelete& body, Reply reply) {
  auto path = LevelPath::parse(body.path()->string_view(), Level::kComponent);
  if (!path) return reply.error(path.error());
  propose(session, DeleteScopeCommand{std::move(path->path)}, then_done(std::move(reply)));
}

void handle(Session& session, const protocol::ScopeList& body, Reply reply) {
  const Image& image = session.image();
  LevelPath all{Level::kTenant, ""};  // of what is listed, the level and what its paths begin with
  if (body.parent() != nullptr && body.parent()->size() > 0) {
    auto path = LevelPath::parse(body.parent()->string_view(), Level::kProduct);
    if (!path) return reply.error(path.error());
    if (auto there = check_exists(image, *path); !there) return reply.error(there.error());
    all = {below(path->level), path->path + '/'};
  }
  auto first = image.scopes.lower_bound(all);
  if (body.after() != nullptr && body.after()->size() > 0) {
    const auto after = LevelPath::parse(body.after()->string_view(), Level::kComponent);
    if (!after) return reply.error(after.error());
    if (after->level != all.level || !after->path.starts_with(all.path)) {
      return reply.error(
          {.code = ErrorCode::kBadArgument,
           .message = after->describe() + " is not a direct child of the path being listed",
           .specific_remedy = "Continue the listing after the last path of the previous page."});
    }
    first = first_behind(image.scopes, *after);
  }
  reply.body(protocol::Body::ScopeReply, [&](flatbuffers::FlatBufferBuilder& builder) {
    ListPage page(builder);
    std::vector<Made<protocol::ScopeInfo>> infos;
    for (auto it = first; it != image.scopes.end(); ++it) {
      if (it->where.level != all.level || !it->where.path.starts_with(all.path)) break;
      if (!session.access().shows(session, it->where)) continue;
      if (!page.takes(1)) break;
      infos.push_back(make_info(builder, outline_level(image, it->where), {false, false}));
    }
    return protocol::CreateScopeReply(builder, builder.CreateVector(infos), page.more());
  });
}

void handle(Session& session, const protocol::ScopeDescribe& body, Reply reply) {
  const auto path = LevelPath::parse(body.path()->string_view(), Level::kComponent);
  if (!path) return reply.error(path.error());
  if (auto there = check_exists(session.image(), *path); !there) return reply.error(there.error());
  then_show(std::move(reply))(describe_level(session, *path));
}

void handle(Session& session, const protocol::TenantActivate& body, Reply reply) {
  auto path = LevelPath::parse(body.tenant()->string_view(), Level::kTenant);
  if (!path) return reply.error(path.error());
  propose(session, ActivateTenantCommand{std::move(path->path), body.active()},
          then_done(std::move(reply)));
}

void handle(Session& session, const protocol::SettingsShow& body, Reply reply) {
  const auto path = LevelPath::parse(body.path()->string_view());
  if (!path) return reply.error(path.error());
  then_show(std::move(reply), kSettings)(describe_level(session, *path));
}

void handle(Session& session, const protocol::SettingsSet& body, Reply reply) {
  const auto path = LevelPath::parse(body.path()->string_view());
  if (!path) return reply.error(path.error());
  Settings settings;
  for (const protocol::Setting* setting : *body.settings())
    settings.emplace_back(setting->key()->str(), setting->value()->str());
  change_settings(session, *path, std::move(settings), then_show(std::move(reply), kSettings));
}

void handle(Session& session, const protocol::RetentionShow& body, Reply reply) {
  const auto path = LevelPath::parse(body.path()->string_view());
  if (!path) return reply.error(path.error());
  then_show(std::move(reply), kRetention)(describe_level(session, *path));
}

void handle(Session& session, const protocol::RetentionSet& body, Reply reply) {
  const auto path = LevelPath::parse(body.path()->string_view());
  if (!path) return reply.error(path.error());
  const RetentionPolicy policy{body.retention()->soft_ms(), body.retention()->hard_ms(),
                               body.retention()->size_bytes()};
  change_retention(session, *path, policy, then_show(std::move(reply), kRetention));
}

void handle(Session& session, const protocol::RetentionDelete& body, Reply reply) {
  const auto path = LevelPath::parse(body.path()->string_view());
  if (!path) return reply.error(path.error());
  change_retention(session, *path, std::nullopt, then_show(std::move(reply), kRetention));
}

}  // namespace andyx::server
