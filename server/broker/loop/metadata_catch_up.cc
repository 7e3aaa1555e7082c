#include "server/broker/loop/metadata_catch_up.h"

#include <cstdint>
#include <memory>
#include <utility>
#include "server/broker/loop/core_loop.h"

namespace andyx::server {

void MetadataCatchUp::request(StatusDone done) {
  waiting_.push_back(std::move(done));
  if (!round_) start();
}

void MetadataCatchUp::start() {
  constexpr std::uint64_t kCatchUpMs = 3'000;
  in_flight_ = std::exchange(waiting_, {});
  round_ = std::make_shared<bool>(true);
  loop_.deadlines().add(loop_.net_loop().now_ms() + kCatchUpMs, round_, [this] { finish(false); });
  // The controller has posted the image before it completes the request, so the loop has it by
  // then.
  auto answered = [this, &loop = loop_, round = std::weak_ptr(round_)](const Status& status) {
    loop.net_loop().post([this, round, succeeded = status.has_value()] {
      if (!round.expired()) finish(succeeded);
    });
  };
  loop_.node().controller->propose(CatchUpProposal{}, StatusDone(std::move(answered)));
}

void MetadataCatchUp::finish(bool is_current) {
  Status status;
  if (!is_current)
    status = fail(ErrorCode::kOverloaded,
                  "this node cannot reach the controller to check whether its metadata is current",
                  "Try again. If the error persists, check the status of the cluster.");
  for (StatusDone& done : std::exchange(in_flight_, {})) done(status);
  round_.reset();
  if (!waiting_.empty()) start();
}

}  // namespace andyx::server
