// The metrics of this node as text, for /metrics and for support bundles.
#pragma once

#include "server/api/admission.h"
#include "server/http/message.h"

namespace andyx::server::http {

struct MetricsFormat {
  bool open_metrics = false;    // instead of the Prometheus text format
  bool each_partition = false;  // adds the series of single partitions
};

// Calls `respond` on the session's loop with the metrics that the session may see, unless it has
// ended by then.
void render_metrics(Admitted<Action::kMetrics> admitted, MetricsFormat format, Respond respond);

}  // namespace andyx::server::http
