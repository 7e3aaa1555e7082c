#include "server/api/epoch_end.h"

#include <utility>

#include "server/broker/assembly/broker_loop.h"
#include "server/broker/replication/hand_overs.h"

namespace andyx::server {

void find_epoch_end(FromNode admitted, PartitionId partition, MainEpoch epoch, Done<Offset> done) {
  CoreLoop& here = admitted.loop();
  CoreLoop& owner = here.node().loop_of(partition);
  owner.run_or_post([&here, &owner, partition, epoch, done = std::move(done)]() mutable {
    here.run_or_post(
        [end = committed_end_of_epoch(broker_of(owner).replication().logs, partition, epoch),
         done = std::move(done)]() mutable { done(std::move(end)); });
  });
}

}  // namespace andyx::server
