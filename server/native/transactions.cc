// The administration of Kafka transactions.
#include "server/api/transactions.h"

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "server/broker/loop/core_loop.h"
#include "server/broker/session/session.h"
#include "server/encoding/descriptions.h"
#include "server/native/handlers.h"

namespace andyx::server {

void handle(Admitted<Action::kTransactionList> admitted, const protocol::TransactionList& body,
            Reply reply) {
  TransactionQuery query{.name_space = std::string(field_text(body.name_space())),
                         .open_only = !body.all(),
                         .id = std::string(field_text(body.id()))};
  auto encode = [&here = admitted.loop(), session_id = admitted.session().id(),
                 is_single = !query.id.empty()](const std::vector<StoredTransaction>& found,
                                                Reply to) {
    const Session* session = is_single ? here.find_session(session_id) : nullptr;
    to.body(protocol::Body::TransactionReply, [&](flatbuffers::FlatBufferBuilder& builder) {
      return make_info(builder, here.image(), found, session);
    });
  };
  list_transactions(std::move(admitted), std::move(query), TransactionScope::kCluster,
                    then<std::vector<StoredTransaction>>(std::move(reply), encode));
}

void handle(Admitted<Action::kTransactionAbort> admitted, const protocol::TransactionAbort&,
            Reply reply) {
  abort_transaction(std::move(admitted), {}, then_done(std::move(reply)));
}

}  // namespace andyx::server
