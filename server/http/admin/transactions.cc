// The routes that list, describe and abort Kafka transactions.
#include "server/api/transactions.h"
#include "clients/cpp/src/admin_values.h"
#include "clients/text/show_text.h"
#include "clients/text/show_transaction.h"
#include "server/broker/loop/core_loop.h"
#include "server/http/admin_call.h"
#include "server/http/input.h"

namespace andyx::server::http {
namespace {

using FoundTransactions = Result<std::vector<StoredTransaction>>;

void get_transactions(AdminCall& call) {
  Input query = Input::query(call.request);
  const TransactionQuery wanted{.name_space = query.text("namespace").value_or(""),
                                .open_only = !query.flag("all").value_or(false)};
  const auto topic = query.text("topic");
  if (call.failed(query.finish())) return;
  const auto show = [topic](AdminCall& same, FoundTransactions found) {
    const Session* const session = same.session();
    if (same.failed(found) || session == nullptr) return;
    if (topic) {
      const auto named = session->image().topic_named(*topic);
      const TopicId id = named && session->access().shows(*session, **named) ? (*named)->id : 0;
      std::erase_if(*found, [id](const StoredTransaction& each) {
        return std::ranges::count(each.participants, id, &ParticipantId::topic) == 0;
      });
    }
    same.respond(json(cli::transactions_json(
        client_value(client::transaction_listing, session->image(), *found, nullptr))));
  };
  call.run(list_transactions, show, wanted, TransactionScope::kCluster);
}

void get_transaction(AdminCall& call) {
  const auto show = [](AdminCall& same, const FoundTransactions& found) {
    const Session* const session = same.session();
    if (same.failed(found) || session == nullptr) return;
    if (found->empty())
      return same.respond(
          problem({ErrorCode::kUnknownTransaction, same.path + " has no such transactional id"}));
    const auto listing =
        client_value(client::transaction_listing, session->image(), *found, session);
    same.respond(json(cli::described_transaction_json(listing.transactions.front())));
  };
  call.run(list_transactions, show, TransactionQuery{.name_space = call.path, .id = call.name},
           TransactionScope::kCluster);
}

void post_transaction_abort(AdminCall& call) {
  const auto show = [](AdminCall& same) {
    same.respond(json(cli::json_line({{"aborted", same.name}, {"namespace", same.path}})));
  };
  call.run(abort_transaction, then_continue(show), TransactionProducer{});
}

}  // namespace

void add_transactions(std::vector<Route>& routes) {
  const std::string one = below(kComponent, "/transactions/{transactional_id}");
  routes.insert(routes.end(),
                {{"GET", "/api/v3/transactions", by_api<get_transactions>,
                  "List the open Kafka transactions, the oldest first", "namespace on_topic all",
                  "", "transactions"},
                 {"GET", one, by_api<get_transaction>,
                  "Describe the transaction and its partitions", "", "", "transaction"},
                 {"POST", one + "/abort", by_api<post_transaction_abort>,
                  "Abort the open transaction and fence its producer", "", "", "aborted"}});
}

}  // namespace andyx::server::http
