// The metadata changes that wait until the controller's clock is confirmed. Pure; any thread.
#pragma once

#include "server/core/metadata/proposal.h"

namespace andyx::server {

// Returns whether `wish` would store the controller's time in `image`. Registrations, elections and
// reports of lost replicas are exempt, because partitions could not be read without them. So are
// producer ids, which follow the clock only to outlast a loss of the metadata.
inline bool needs_confirmed_time(const Image& image, const Wish& wish) {
  const auto resolved = resolve(image, wish);
  if (!resolved || !resolved->write) return false;
  const auto is_any_of = [&command = resolved->command]<typename... Commands>() {
    return (command.template holds<Commands>() || ...);
  };
  return is_any_of.operator()<CreateTopicCommand, RestoreTopicCommand, SalvageTopicCommand,
                              CreateSubscriptionCommand, CreateScopeCommand, CreateIdentityCommand,
                              CreateProducerCommand, OpenProducerCommand, SetSettingsCommand,
                              ConfigureTopicCommand, ConfigureClusterCommand, MuteProblemsCommand,
                              ReportDiscardedCommand, NoteAcksMainCommand>();
}

}  // namespace andyx::server
