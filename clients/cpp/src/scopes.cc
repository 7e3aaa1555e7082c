#include "andyx/scopes.h"

#include "clients/cpp/src/ask.h"
#include "protocol/base/try.h"

namespace andyx::client {
namespace {

Result<Page<ScopeInfo>> scopes_of(const ReplyFrame& reply) {
  return page_of(reply.frame->body_as_ScopeReply(), &protocol::ScopeReply::scopes, scope_info);
}

Result<ScopeInfo> ask_scope(ClientImpl& client, Fill fill, Repeat repeat) {
  return ask_one<ScopeInfo>(client, std::move(fill), repeat, scopes_of);
}

}  // namespace

Result<ScopeInfo> Scopes::create(const std::string& path, const std::string& description) {
  return ask_scope(*impl_, request(protocol::CreateScopeCreate, path, description), Repeat::kNo);
}

Result<ScopeInfo> Scopes::set_description(const std::string& path, const std::string& description) {
  return ask_scope(*impl_, request(protocol::CreateScopeCreate, path, description, true),
                   Repeat::kYes);
}

Status Scopes::remove(const std::string& path) {
  return ask_done(*impl_, request(protocol::CreateScopeDelete, path), Repeat::kNo);
}

Result<std::vector<ScopeInfo>> Scopes::list(const std::string& parent) {
  const auto fill_after = [&](const std::string& after) {
    return request(protocol::CreateScopeList, parent, after);
  };
  return ask_pages<ScopeInfo>(*impl_, fill_after, scopes_of,
                              [](const ScopeInfo& scope) { return scope.path; });
}

Result<ScopeInfo> Scopes::describe(const std::string& path) {
  return ask_scope(*impl_, request(protocol::CreateScopeDescribe, path), Repeat::kYes);
}

Status Scopes::activate(const std::string& tenant, bool active) {
  return ask_done(*impl_, request(protocol::CreateTenantActivate, tenant, active), Repeat::kYes);
}

Result<ScopeInfo> Scopes::settings(const std::string& path) {
  return ask_scope(*impl_, request(protocol::CreateSettingsShow, path), Repeat::kYes);
}

Result<ScopeInfo> Scopes::set_settings(
    const std::string& path, const std::vector<std::pair<std::string, std::string>>& settings) {
  auto fill = [path, settings](flatbuffers::FlatBufferBuilder& builder) {
    std::vector<flatbuffers::Offset<protocol::Setting>> list;
    for (const auto& [key, value] : settings) {
      const auto key_text = builder.CreateString(key);
      const auto value_text = builder.CreateString(value);
      list.push_back(protocol::CreateSetting(builder, key_text, value_text));
    }
    const auto text = builder.CreateString(path);
    const auto vector = builder.CreateVector(list);
    return body_of(protocol::Body::SettingsSet, protocol::CreateSettingsSet(builder, text, vector));
  };
  return ask_scope(*impl_, fill, Repeat::kYes);
}

Result<ScopeInfo> Scopes::retention(const std::string& path) {
  return ask_scope(*impl_, request(protocol::CreateRetentionShow, path), Repeat::kYes);
}

Result<ScopeInfo> Scopes::set_retention(const std::string& path, const RetentionPolicy& policy) {
  const protocol::Retention retention(policy.soft_ms, policy.hard_ms, policy.size_bytes);
  return ask_scope(*impl_, request(protocol::CreateRetentionSet, path, retention), Repeat::kYes);
}

Result<ScopeInfo> Scopes::delete_retention(const std::string& path) {
  return ask_scope(*impl_, request(protocol::CreateRetentionDelete, path), Repeat::kYes);
}

}  // namespace andyx::client
