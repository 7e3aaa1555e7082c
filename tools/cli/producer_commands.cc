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
  if (!created) return std::unexpected(created.error());
  return print(session.json() ? producer_json(*created) : producer_table(*created));
}

Outcome run_command(Session& session, const ProducerList& command) {
  const auto producers = session.client.admin().list_producers(command.topic);
  if (!producers) return std::unexpected(producers.error());
  return print(session.json() ? producers_json(*producers) : producers_table(*producers));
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
