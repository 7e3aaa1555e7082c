// Named producers: create, delete, list.
#include "server/api/named_producers.h"
#include "server/broker/session/session.h"
#include "server/native/handlers.h"
#include "server/native/list_page.h"

namespace andyx::server {
namespace {

void send(const NamedProducers& producers, Reply reply) {
  reply.body(protocol::Body::ProducerReply, [&](flatbuffers::FlatBufferBuilder& builder) {
    ListPage page(builder);
    std::vector<flatbuffers::Offset<protocol::ProducerInfo>> infos;
    for (const NamedProducers::Entry& one : producers.entries) {
      if (!page.takes(1)) break;
      auto name = builder.CreateString(one.name);
      infos.push_back(protocol::CreateProducerInfo(builder, name, one.instance, one.id, one.epoch,
                                                   one.created_us, one.connected));
    }
    auto note = producers.note.empty() ? 0 : builder.CreateString(producers.note);
    return protocol::CreateProducerReply(builder, builder.CreateVector(infos),
                                         producers.more || page.more(), note);
  });
}

}  // namespace

void handle(Admitted<Action::kProducerCreate> admitted, const protocol::ProducerCreate& body,
            Reply reply) {
  create_named_producer(std::move(admitted), body.instance(),
                        then<NamedProducers>(std::move(reply), send));
}

void handle(Admitted<Action::kProducerDelete> admitted, const protocol::ProducerDelete&,
            Reply reply) {
  delete_named_producer(std::move(admitted), then_done(std::move(reply)));
}

void handle(Admitted<Action::kProducerList> admitted, const protocol::ProducerList& body,
            Reply reply) {
  list_named_producers(std::move(admitted),
                       body.after() == nullptr ? std::string() : body.after()->str(),
                       then<NamedProducers>(std::move(reply), send));
}

}  // namespace andyx::server
