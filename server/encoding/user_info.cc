#include "server/core/metadata/image.h"
#include "server/encoding/descriptions.h"

namespace andyx::server {

flatbuffers::Offset<protocol::IdentityInfo> make_info(flatbuffers::FlatBufferBuilder& builder,
                                                      const Identity& identity) {
  const IdentitySpec& spec = identity.spec;
  std::vector<flatbuffers::Offset<protocol::Grant>> grants;
  for (const Grant& grant : spec.grants)
    grants.push_back(
        protocol::CreateGrantDirect(builder, grant.place.c_str(), grant.permissions()));
  std::vector<flatbuffers::Offset<protocol::Setting>> quotas;
  for (const QuotaKey& quota : kQuotaKeys) {
    const std::uint64_t most = spec.quotas.*quota.member;
    if (most == 0) continue;
    quotas.push_back(protocol::CreateSettingDirect(builder, std::string(quota.key).c_str(),
                                                   std::to_string(most).c_str()));
  }
  return protocol::CreateIdentityInfoDirect(
      builder, spec.name.c_str(), spec.token, spec.verifier.iterations != 0, &grants,
      spec.description.c_str(), identity.created_us, spec.expires_us, spec.producer.c_str(),
      spec.subscription.c_str(), &quotas, spec.verifier_sha512.iterations != 0,
      spec.kafka_namespace.empty() ? nullptr : spec.kafka_namespace.c_str());
}

}  // namespace andyx::server
