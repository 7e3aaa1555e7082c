// The incidents that take several steps of an operator, and check their own outcome. Each needs a
// healthy cluster to itself, while the workloads continue. README.md lists their rules.
#pragma once

#include "tests/sim/cluster/nodes/faults.h"

namespace andyx::simulation {

// accepted_loss.cc: the commands that may lose what they name, and nothing else.

// Gives up one disk after another on a node, and adds each again with its old content.
bool give_up_disks(const Fault& fault);
// Elects an outdated replica in one of two partitions whose main is down.
bool force_election(const Fault& fault);

// failed_disks.cc: the partitions that have an intact replica are restored, although others wait.

bool fail_two_disks(const Fault& fault);
bool hang_one_disk(const Fault& fault);

// outdated_disk.cc

// Returns one node's disk to an earlier state, while any of the other nodes crash too.
bool restore_outdated_disk(const Fault& fault);
// The same with a snapshot whose last record is of a later epoch, but was never committed.
bool restore_rival_snapshot(const Fault& fault);

// power_cuts.cc

// Stops the nodes up to a minute apart. One of them then returns late or never.
bool cut_power_in_turn(const Fault& fault);

// side_clusters.cc: each drill has a separate cluster.

// Returns all replicas of a key to snapshots, or creates its topic again.
bool roll_back_keys(const Fault& fault);
// Creates a topic while two of three brokers are down. The third then loses its disk.
bool leave_one_broker(const Fault& fault);
// Lets nodes join a first node that does not list them. That node then loses its disk.
bool omit_first_join(const Fault& fault);

// wrong_clocks.cc

// Starts a node twice, with a wrong clock and any kind of disk, while another may be absent.
bool start_with_wrong_clock(const Fault& fault);
// Sends jobs with a delay or a time to live from a host whose clock is wrong.
bool produce_with_wrong_clock(const Fault& fault);

// removed_node.cc: a removed node keeps running or starts again, with or without a network.

bool restart_removed_broker(const Fault& fault);  // it has only the broker role
bool restart_removed_node(const Fault& fault);

// sick_node.cc

// Makes one node unreachable, slow or unstable in some way, while it keeps running.
bool make_node_sick(const Fault& fault);
// Slows all nodes down alike, which must demote none.
bool slow_down_all_nodes(const Fault& fault);

// sick_links.cc

// Makes the links of one node fail or slow down one after another.
bool stagger_onset(const Fault& fault);
// Separates two nodes, which both reach all others.
bool cut_link(const Fault& fault);
// Slows a zone down, separates two zones, or checks the zone of Plan::distance.
bool disturb_zones(const Fault& fault);

// sick_restarts.cc: jobs are running meanwhile.

// Restarts a demoted node, its observers or the controller.
bool restart_while_sick(const Fault& fault);
// Cuts the main of a queue off from the other nodes, but not from its workers.
bool cut_off_queue(const Fault& fault);

// uneven_load.cc

// Saturates the disks of one or two partitions, and then makes one of them ten times slower.
bool load_unevenly(const Fault& fault);

// stalled_work.cc: work that stalls is listed as a problem, until its remedy is followed.

bool stall_consumer(const Fault& fault);
bool fill_queue(const Fault& fault);  // It requires a limit of two due jobs.
// Checks the opposite: a job that runs for minutes within its lock is not a problem.
bool run_long_job(const Fault& fault);
bool fail_long_job(const Fault& fault);
bool stall_repair(const Fault& fault);
bool stall_move(const Fault& fault);

// recreated_topic.cc

// Deletes a topic and creates it again, in some runs while a node is down.
bool recreate_topic(const Fault& fault);

}  // namespace andyx::simulation
