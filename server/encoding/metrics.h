// The metrics of this node as text, for /metrics and for support bundles.
#pragma once

#include <functional>
#include <string>

#include "server/api/admission.h"

namespace andyx::server::metrics {

struct MetricsFormat {
  bool open_metrics = false;    // instead of the Prometheus text format
  bool each_partition = false;  // adds the series of single partitions
};

struct Rendered {
  std::string type;  // the media type of `body`
  std::string body;
};
using Respond = std::move_only_function<void(Rendered)>;

// Calls `respond` on the session's loop with the metrics that the session may see, unless it has
// ended by then.
void render_metrics(Admitted<Action::kMetrics> admitted, MetricsFormat format, Respond respond);

}  // namespace andyx::server::metrics
