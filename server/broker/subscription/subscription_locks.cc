// A queue's main grants or extends a lock only under a lease or after a proof. The next main then
// knows when the workers of its predecessors have given up their jobs (roster.h).
#include <algorithm>
#include <utility>

#include "server/broker/subscription/subscribed_log.h"
#include "server/broker/subscription/subscription.h"

namespace andyx::server {

bool Subscription::may_grant_locks() {
  return !record_->delivery.queue || !MainProofs::is_needed(partition_) ||
         partition_.replicated_log(false).heard_controller() ||
         net::boottime_ms() < proved_until_ms_;
}

// No other main had been elected when the proof began, so it is worth a lease from that moment.
void Subscription::prove_main(StatusDone done) {
  const std::uint64_t until_ms =
      net::boottime_ms() + partition_.loop().node().config.failure_timeout.ms;
  partition_.main_proofs().prove(partition_, [this, alive = std::weak_ptr(alive_), until_ms,
                                              done = std::move(done)](Status proved) mutable {
    if (!proved && proved.error().code != ErrorCode::kNotMain)
      proved = fail(ErrorCode::kNotMain, proved.error().message);
    if (alive.expired()) return done(std::move(proved));
    if (proved) {
      proved_until_ms_ = std::max(proved_until_ms_, until_ms);
    } else if (!may_grant_locks()) {
      end_all_streams(proved.error());
      note_changes();
    }
    done(std::move(proved));
  });
}

bool Subscription::await_proof() {
  if (may_grant_locks()) return false;
  if (std::exchange(awaits_proof_, true)) return true;
  prove_main([this, alive = std::weak_ptr(alive_)](const Status&) {
    if (alive.expired()) return;
    awaits_proof_ = false;
    pump_later();
  });
  return true;
}

void Subscription::leave(std::uint64_t session, StatusDone done) {
  end_stream(core_.leave(session, now()),
             {ErrorCode::kStaleAttach, "the worker has left subscription " + record_->name});
  partition_.cursor_log().changed(core_.id(), std::move(done));
  pump_later();
}

}  // namespace andyx::server
