#include "tools/cli/transaction_options.h"

#include <memory>

#include "tools/cli/transaction_commands.h"

namespace andyx::cli {
namespace {

void add_transaction_call(CLI::App& group, const std::string& name, const std::string& what,
                          Chosen& chosen, Outcome (*run)(Session&, const TransactionName&)) {
  const auto named = std::make_shared<TransactionName>();
  const auto given = std::make_shared<std::string>();
  CLI::App& command = add_call(group, name, what, chosen, [named, given, run](Session& s) {
    const std::string& name_space = given->empty() ? s.options.name_space : *given;
    if (!name_space.empty()) named->name_space = name_space;
    return run(s, *named);
  });
  command.add_option("ID", named->id, "The producer's transactional.id")->required()->type_name("");
  command
      .add_option(
          "--namespace", *given,
          "The producer's Kafka namespace (default: the default namespace, if there is one, otherwise default/default/default)")
      ->type_name("PATH");
}

}  // namespace

void add_transaction_commands(CLI::App& app, Chosen& chosen) {
  CLI::App& group =
      add_group(app, "transaction", "List, describe and abort the transactions of Kafka producers");
  const auto options = std::make_shared<TransactionListOptions>();
  CLI::App& list = add_call(group, "list", "List the open transactions, the oldest first", chosen,
                            [options](Session& s) {
                              std::string& name_space = options->filter.name_space;
                              if (name_space.empty() && options->topic.empty())
                                name_space = s.options.name_space;
                              return list_transactions(s, *options);
                            });
  list.add_flag("--all", options->filter.all,
                "Include transactional ids without an open transaction");
  list.add_option("--namespace", options->filter.name_space,
                  "List only this Kafka namespace, given as TENANT/PRODUCT/COMPONENT")
      ->type_name("PATH");
  list.add_option("--topic", options->topic,
                  "List only the open transactions that include this topic")
      ->type_name("TOPIC");
  add_transaction_call(group, "describe", "Show a transaction and its partitions", chosen,
                       describe_transaction);
  add_transaction_call(group, "abort", "Abort an open transaction and fence its producer", chosen,
                       abort_transaction);
}

}  // namespace andyx::cli
