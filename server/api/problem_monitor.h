// Keeps a node's list of problems current for its log and its metrics, even if nobody requests the
// list. The controller adds the problems of the cluster.
#pragma once

namespace andyx::server {

class CoreLoop;

// Starts a timer that runs until `loop` stops. Any thread.
void monitor_problems(CoreLoop& loop);

}  // namespace andyx::server
