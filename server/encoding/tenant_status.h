// Encodes the status of the cluster for a session that lacks shows_node_details(). Any thread.
#pragma once

#include "server/encoding/descriptions.h"

namespace andyx::server {

// Its notes are made from the problems that every user may see.
template <typename Whole>
struct ForTenant {
  const Whole& whole;
};
Made<protocol::ClusterStatusReply> make_info(flatbuffers::FlatBufferBuilder& builder,
                                             ForTenant<protocol::ClusterStatusReply> status);
Made<protocol::ClusterStatusReply> make_info(flatbuffers::FlatBufferBuilder& builder,
                                             ForTenant<ClusterOverview> status);

}  // namespace andyx::server
