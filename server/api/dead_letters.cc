#include "server/api/dead_letters.h"

#include <utility>

#include "protocol/auth/dead_letter_topic.h"
#include "protocol/base/try.h"
#include "protocol/base/try_done.h"
#include "server/api/redrive.h"
#include "server/api/released_calls.h"
#include "server/broker/assembly/routing.h"
#include "server/broker/calls/ask.h"
#include "server/broker/loop/core_loop.h"
#include "server/broker/session/session.h"
#include "server/broker/subscription/subscription_start.h"
#include "server/core/metadata/apply_commands.h"
#include "server/core/metadata/protection.h"

namespace andyx::server {
namespace {

using protocol::DeadLetterAction;

Status check_request(const Image& image, const Topic& source, const DeadLetterRequest& request) {
  if (request.action > DeadLetterAction::MAX) {
    return fail(ErrorCode::kBadArgument, "the action for dead letters is unknown",
                "Use the action list, redrive or discard.");
  }
  if (request.offsets.first > request.offsets.last) {
    return fail(ErrorCode::kBadArgument, "the offsets of the dead letters are not a valid range",
                "Specify the lower offset first.");
  }
  if (request.action == DeadLetterAction::redrive && source.effective.compaction.enabled()) {
    return fail(ErrorCode::kBadArgument,
                "dead letters cannot be redriven to the compacted topic " + source.name.path() +
                    ", because an old message would replace a newer value or a tombstone",
                "Produce the current value of each key again, then discard the dead letters.");
  }
  if (request.action == DeadLetterAction::redrive) ANDYX_TRY(check_writable(image, source));
  return check_active(source);
}

// Requires what a client would need to do the same work itself.
Status check_permissions(Session& session, TopicId source, const std::string& dead_path,
                         DeadLetterAction action) {
  const auto consume =
      admit<Action::kSubscribe>(session, {.path = dead_path, .name = kRedriveSubscription});
  if (!consume) return std::unexpected(consume.error());
  if (action != DeadLetterAction::redrive) return {};
  const auto produce = admit<Action::kProduce>(session, {.topic = source});
  if (produce) return {};
  if (produce.error().code != ErrorCode::kOverloaded) return std::unexpected(produce.error());
  // The request is authorized and has already waited for the quotas. Its own charge may have
  // exhausted them again, as it would on every retry, so only the session's next request waits.
  if (auto held = session.loop().node().hold.reason()) return std::unexpected(std::move(*held));
  return {};
}

// Calls `ready` on `here` when the subscription that tracks handled dead letters exists.
void ensure_redrive_subscription(CoreLoop& here, const Topic& dead, StatusDone ready) {
  if (dead.subscriptions.find(kRedriveSubscription)) return ready({});
  here.node().controller->propose_subscription(
      {.topic = dead.name,
       .spec = {.name = std::string(kRedriveSubscription),
                .type = protocol::SubscriptionType::unique,
                .mode = protocol::SubscriptionMode::nonresilient,
                .start_kind = protocol::StartKind::earliest},
       .if_exists = IfExists::kAnswer,
       .adopt_type = true,
       .adopt_mode = true},
      [&here, name = dead.name,
       ready = std::move(ready)](Result<std::shared_ptr<const SubscriptionRecord>> record) mutable {
        if (!record) return ready(std::unexpected(record.error()));
        when_started(here, std::move(name), *record, std::move(ready));
      });
}

}  // namespace

void resolve_dead_letters(Admitted<Action::kDeadLetterResolve> admitted, DeadLetterRequest request,
                          Done<DeadLettersResolved> done) {
  CoreLoop& here = admitted.loop();
  const auto found = here.image().topic_named(admitted.resource().path);
  if (!found) return done(std::unexpected(found.error()));
  const Topic& source = **found;
  TopicName dead_name = source.name;
  dead_name.topic = dead_letter_topic(dead_name.topic);
  Status allowed =
      check_permissions(admitted.session(), source.id, dead_name.path(), request.action);
  if (allowed) allowed = check_request(here.image(), source, request);
  if (!allowed) return done(std::unexpected(allowed.error()));

  const auto dead = here.image().find_topic(dead_name);
  if (!dead) return done(DeadLettersResolved{});
  const ResolveRequest resolve{*found, dead, std::move(request)};
  if (resolve.letters.forwarded) return resolve_here(here, resolve, std::move(done));
  auto call = kResolveCall;
  call.rules.is_repeatable = resolve.letters.action == DeadLetterAction::list;
  ask_main(here, call, dead->id, resolve.letters.partition, resolve, std::move(done));
}

void resolve_here(CoreLoop& here, const ResolveRequest& request, Done<DeadLettersResolved> done) {
  StatusDone resolve = [&here, request, done = std::move(done)](const Status& ready) mutable {
    ANDYX_TRY_DONE(done, ready);
    with_partition(here, request.dead->id, request.letters.partition,
                   [request, done = std::move(done)](Result<Partition*> partition) mutable {
                     ANDYX_TRY_DONE(done, partition);
                     resolve_on_main(**partition, request.source->id, request.letters,
                                     std::move(done));
                   });
  };
  // An unknown partition, or one without a main, gets its error from with_partition().
  const PartitionRecord* record =
      here.image().find_partition(request.dead->id, request.letters.partition);
  if (request.letters.action == DeadLetterAction::list || record == nullptr || record->main == 0)
    return resolve({});
  ensure_redrive_subscription(here, *request.dead, std::move(resolve));
}

}  // namespace andyx::server
