// producer commands: one request, one answer printed.
#include "clients/text/show.h"
#include "clients/text/show_text.h"
#include "tools/cli/confirmation.h"
#include "tools/cli/print_result.h"
#include "tools/cli/session.h"

namespace andyx::cli {

Outcome run_command(Session& session, const ProducerCreate& command) {
  const auto created =
      session.client.admin().create_producer(command.topic, command.producer, command.instance);
  return show(session, created, &producer_json, &producer_table);
}

Outcome run_command(Session& session, const ProducerList& command) {
  const auto producers = session.client.admin().list_producers(command.topic);
  return show(session, producers, &producers_json, &producers_table);
}

Outcome run_command(Session& session, const ProducerDelete& command) {
  const std::string topic = topic_url(command.topic);
  const std::string consequences = "This deletes the producer " + command.producer + " of " +
                                   topic +
                                   ". Its connected instances can no longer send messages.\n";
  return run_confirmed(session, consequences, [&]() -> Outcome {
    const Status deleted = session.client.admin().delete_producer(command.topic, command.producer);
    if (!deleted) return std::unexpected(deleted.error());
    return print(session.json() ? json_line({{"deleted", command.producer}, {"topic", topic}})
                                : "deleted producer " + command.producer + " of " + topic + '\n');
  });
}

}  // namespace andyx::cli
