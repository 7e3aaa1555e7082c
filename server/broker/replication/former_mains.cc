#include "server/broker/replication/former_mains.h"

#include "server/broker/calls/over_mains.h"

namespace andyx::server {
namespace {

constexpr std::uint32_t kPatienceWithFormerMs = 1'000;

}  // namespace

void FormerMains::when_deposed(NodeId node, Position version, net::Task done) {
  const Key key{node, version};
  const auto [waiting, is_new] = waiting_.try_emplace(key);
  waiting->second.push_back(std::move(done));
  if (!is_new) return;
  const auto fill = [version](flatbuffers::FlatBufferBuilder& builder) {
    return node_body(protocol::Body::NodeAwait, protocol::CreateNodeAwait(builder, version));
  };
  loop_.net_loop().post([this, key, fill, alive = std::weak_ptr(alive_)] {
    if (alive.expired()) return;
    call_node(loop_, key.first, fill, kPatienceWithFormerMs,
              [this, key, alive](const Result<NodeFrame>&) {
                if (alive.expired()) return;
                auto told = waiting_.extract(key);
                for (auto& one : told.mapped()) one();
              });
  });
}

}  // namespace andyx::server
