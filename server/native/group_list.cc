// Between nodes: the Kafka groups that this node coordinates.
#include <string>
#include <utility>

#include "server/broker/assembly/coordinator_routing.h"
#include "server/broker/calls/broker_calls.h"
#include "server/broker/group/group_listing.h"
#include "server/core/group/group_record.h"
#include "server/native/handlers.h"

namespace andyx::server {

void handle(FromNode admitted, const protocol::GroupList& body, Reply reply) {
  read_group_page(
      admitted.loop(),
      {body.partition(),
       {.topic = body.topic_id(),
        .name_space = std::string(field_text(body.name_space())),
        .members = body.members(),
        .offsets = body.offsets(),
        .since = read_group_cursor(body.cursor()),
        .id = std::string(field_text(body.group()))},
       {std::string(field_text(body.after_name_space())),
        std::string(field_text(body.after_group()))}},
      [reply = std::move(reply)](Result<GroupPage> page) mutable {
        if (!page) return reply.error(page.error());
        const std::string groups = encode_group_views(std::move(page->groups));
        reply.body(protocol::Body::GroupListReply, [&](flatbuffers::FlatBufferBuilder& builder) {
          const auto* bytes = reinterpret_cast<const std::uint8_t*>(groups.data());
          const auto cursor = write_group_cursor(builder, page->cursor);
          return protocol::CreateGroupListReply(builder, builder.CreateVector(bytes, groups.size()),
                                                page->more, cursor, page->is_reset,
                                                page->metadata_position);
        });
      });
}

}  // namespace andyx::server
