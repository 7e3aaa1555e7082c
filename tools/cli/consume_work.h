// `consume --exec` for a queue: the client's worker runs the commands on its threads, while the
// caller's thread watches for signals and the limits of the command line.
#pragma once

#include <memory>

#include "clients/cpp/src/worker.h"
#include "tools/cli/consume_arguments.h"
#include "tools/cli/session.h"

namespace andyx::cli {

// Attaches a worker whose consumer has these options.
Result<std::unique_ptr<client::Worker>> open_worker(Session& session, const Consume& command,
                                                    client::ConsumerOptions options);

// Works until --count, --idle-exit, a signal, an error, or until the reader of the output is gone.
// `has_backoff` says whether the queue delays retries.
Outcome run_worker(Session& session, const Consume& command, client::Worker& worker,
                   bool has_backoff);

}  // namespace andyx::cli
