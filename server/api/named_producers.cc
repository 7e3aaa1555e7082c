#include "server/api/named_producers.h"

#include <algorithm>
#include <utility>

#include "protocol/base/try.h"
#include "protocol/base/try_done.h"
#include "server/api/released_calls.h"
#include "server/broker/assembly/broker_loop.h"
#include "server/broker/calls/ask.h"
#include "server/broker/calls/over_mains.h"
#include "server/broker/loop/across_loops.h"
#include "server/broker/session/session.h"

namespace andyx::server {
namespace {

using protocol::ProducerInstance;

// The loop that keeps the places of a topic's producers: that of its first partition, on the node
// that is its main.
CoreLoop& producer_home(Node& node, const Topic& topic) {
  return node.loop_of(topic.partitions().front().partition_id);
}

Status check_producer_home(const Node& node, const Topic& topic) {
  return check_main(topic.partitions().front(), node.config.node_id,
                    "the registry of the topic's named producers");
}

// ---- Opening ----

struct Opening {
  CoreLoop* here = nullptr;  // the session's
  CoreLoop* home = nullptr;  // the places'
  TopicName topic;
  ProducerKey key;
  ProducerSpec spec;
  ProducerPlaces::Holder who;
  ProducerId resumed_id = 0;  // reconnect
  std::uint32_t resumed_epoch = 0;

  bool single() const { return spec.instance == ProducerInstance::single; }
};
using OpenDone = Done<ProducerOpened>;

// A reconnect goes on only where nobody has opened the producer in between.
Status check_resumed(const Topic& topic, const Opening& opening) {
  if (opening.resumed_id == 0) return {};
  const auto fenced = [&](const std::string& why) {
    return fail(ErrorCode::kProducerFenced, "producer " + opening.key.name + ": " + why);
  };
  const auto fence = topic.fences.find(opening.resumed_id);
  if (fence && fence->epoch == kFencedForGood) return fenced("it was deleted");
  if (!opening.single()) return {};
  const auto record = topic.producers.find(std::string_view(opening.key.name));
  if (!record || record->producer_id != opening.resumed_id) return fenced("it was deleted");
  if (record->epoch != opening.resumed_epoch || record->session != opening.who.session) {
    return fenced("it has since been reopened with epoch " + std::to_string(record->epoch));
  }
  return {};
}

void release(const Opening& opening, ProducerId id) {
  opening.home->net_loop().post(
      [home = opening.home, key = opening.key, connection = opening.who.connection, id] {
        broker_of(*home).producer_places().release(key, connection, id);
      });
}

// On the session's loop, when everything is done.
void opened(const Opening& opening, const ProducerOpened& producer, OpenDone done) {
  auto* session = opening.here->find_session(opening.who.connection);
  if (session == nullptr) return release(opening, producer.id);  // it went meanwhile
  session->producers().push_back(
      {opening.home, opening.key.topic, opening.key.name, producer.id, opening.single()});
  done(producer);
}

// On the home loop, when every loop has applied the epoch.
void settle(Opening opening, const ProducerOpened& producer, OpenDone done) {
  auto& places = broker_of(*opening.home).producer_places();
  if (!opening.single()) {
    opening.who.producer_id = producer.id;
    places.add(opening.key, opening.who);
  } else if (!places.opened(opening.key, opening.who.connection, producer.id)) {
    // No other producer has fenced this one, so its client must retry instead of stopping.
    return done(fail(ErrorCode::kNotMain,
                     "producer " + opening.key.name +
                         ": its registry has moved, or its session has sent another request"));
  }
  opening.here->net_loop().post(
      [opening = std::move(opening), producer, done = std::move(done)]() mutable {
        opened(opening, producer, std::move(done));
      });
}

void refuse(const Opening& opening, const Error& error, OpenDone done) {
  if (opening.single()) release(opening, 0);
  done(std::unexpected(error));
}

// On the home loop, when it knows the epoch. An id that a multiple producer gets is new: there is
// nobody to be fenced.
void when_fenced(Opening opening, const ProducerOpened& producer, OpenDone done) {
  // A client knows an epoch only from an open that has already fenced all mains.
  const bool is_resumed =
      opening.resumed_id == producer.id && opening.resumed_epoch == producer.epoch;
  if (!opening.single() || is_resumed) return settle(std::move(opening), producer, std::move(done));
  CoreLoop& home = *opening.home;
  const TopicId topic = opening.key.topic;
  await_mains(home, topic, limits::kMainsAnswerMs,
              [opening = std::move(opening), producer,
               done = std::move(done)](const Status& fenced) mutable {
                if (fenced) return settle(std::move(opening), producer, std::move(done));
                refuse(
                    opening,
                    {.code = fenced.error().code,
                     .message = "producer " + opening.key.name +
                                ": the previous instance could not be fenced on all partitions: " +
                                fenced.error().message,
                     .specific_remedy = fenced.error().specific_remedy},
                    std::move(done));
              });
}

// Any thread: every loop here is to know the epoch.
void when_applied(Opening opening, const ProducerOpened& producer, OpenDone done) {
  CoreLoop& home = *opening.home;
  after_all_loops(home.node(), home,
                  [opening = std::move(opening), producer, done = std::move(done)]() mutable {
                    when_fenced(std::move(opening), producer, std::move(done));
                  });
}

// On the home loop, with the place taken where there is one.
void raise_epoch(Opening opening, OpenDone done) {
  auto topic = opening.home->image().find_topic(opening.key.topic);
  if (!topic) {
    return refuse(opening, {ErrorCode::kUnknownTopic, opening.topic.url() + " was deleted"},
                  std::move(done));
  }
  if (auto here = check_producer_home(opening.home->node(), *topic); !here)
    return refuse(opening, here.error(), std::move(done));
  if (auto resumed = check_resumed(*topic, opening); !resumed)
    return refuse(opening, resumed.error(), std::move(done));
  Node& node = opening.home->node();
  TopicName name = opening.topic;
  ProducerSpec spec = opening.spec;
  const auto known = topic->producers.find(std::string_view(spec.name));
  spec.known_epoch = known ? known->epoch : 0;
  node.controller->open_producer(
      std::move(name), std::move(spec),
      [&node, opening = std::move(opening),
       done = std::move(done)](Result<OpenedProducer> raised) mutable {
        if (!raised) return refuse(opening, raised.error(), std::move(done));
        ProducerOpened producer{raised->producer_id, raised->record->epoch};
        if (!opening.single() && opening.resumed_id != 0) producer.id = opening.resumed_id;
        if (producer.id != 0) return when_applied(std::move(opening), producer, std::move(done));
        node.producer_ids.take([opening = std::move(opening), producer,
                                done = std::move(done)](const Result<ProducerId>& id) mutable {
          if (!id) return refuse(opening, id.error(), std::move(done));
          producer.id = *id;
          when_applied(std::move(opening), producer, std::move(done));
        });
      });
}

Status check_request(const Admission& admitted, const NamedProducerRequest& request) {
  if (auto named = check_name(admitted.resource().name, "the producer name"); !named) return named;
  if (admitted.resource().path.empty())
    return fail(ErrorCode::kBadArgument, "a named producer requires a topic",
                "Specify the topic when you open a named producer.");
  if (request.instance > ProducerInstance::MAX)
    return fail(ErrorCode::kBadArgument, "the producer's instance type is unknown",
                "Specify the instance type single or multiple.");
  if (request.instance == ProducerInstance::single && request.session == 0)
    return fail(ErrorCode::kBadArgument, "a producer of instance type single requires a session id",
                "Specify a random session id other than 0.");
  if (admitted.session().producers().size() >= limits::kMaxNamedProducersPerConnection) {
    return fail(ErrorCode::kLimitReached,
                "this connection has reached its limit of " +
                    std::to_string(limits::kMaxNamedProducersPerConnection) +
                    " open named producers",
                "Close producers that you no longer need, or open the producer on "
                "another connection.");
  }
  return {};
}

}  // namespace

void open_producer(Admitted<Action::kProducerOpen> admitted, Done<ProducerOpened> done) {
  admitted.loop().node().producer_ids.take(
      [done = std::move(done)](const Result<ProducerId>& id) mutable {
        if (!id) return done(std::unexpected(id.error()));
        done(ProducerOpened{.id = *id});
      });
}

void open_named_producer(Admitted<Action::kProducerOpen> admitted, NamedProducerRequest request,
                         Done<ProducerOpened> done) {
  const std::string name(admitted.resource().name);
  Session& session = admitted.session();
  CoreLoop& here = admitted.loop();
  if (auto good = check_request(admitted, request); !good)
    return done(std::unexpected(good.error()));
  const auto found = here.image().topic_named(admitted.resource().path);
  if (!found) return done(std::unexpected(found.error()));
  const Topic& topic = **found;
  if (auto active = check_active(topic); !active) return done(std::unexpected(active.error()));
  if (auto home = check_producer_home(here.node(), topic); !home)
    return done(std::unexpected(home.error()));
  Opening opening{.here = &here,
                  .home = &producer_home(here.node(), topic),
                  .topic = topic.name,
                  .key = {topic.id, name},
                  .spec = {name, request.instance, request.session},
                  .who = {.connection = session.id(),
                          .session = request.session,
                          .peer = session.peer(),
                          .since_us = net::wall_time_us()},
                  .resumed_id = request.resumed_id,
                  .resumed_epoch = request.resumed_epoch};
  opening.home->net_loop().post([opening = std::move(opening), done = std::move(done)]() mutable {
    if (opening.single()) {
      auto taken = broker_of(*opening.home)
                       .producer_places()
                       .take(opening.key, opening.who, opening.who.since_us);
      if (!taken) return done(std::unexpected(taken.error()));
    }
    raise_epoch(std::move(opening), std::move(done));
  });
}

void close_producer(Admitted<Action::kProducerClose> admitted, ProducerId id, StatusDone done) {
  auto& producers = admitted.session().producers();
  const auto found = std::ranges::find(producers, id, &Session::Producer::producer_id);
  if (found == producers.end()) return done({});
  const Session::Producer producer = std::move(*found);
  std::erase_if(producers, [&](const auto& one) { return one.producer_id == id; });
  producer.home->net_loop().post(
      [producer, session_id = admitted.session().id(), done = std::move(done)]() mutable {
        broker_of(*producer.home)
            .producer_places()
            .release({producer.topic, producer.name}, session_id, producer.producer_id);
        done({});
      });
}

// ---- Creating, deleting, listing ----

namespace {

using Records = std::vector<std::shared_ptr<const ProducerRecord>>;

NamedProducers::Entry entry_of(const ProducerRecord& record, std::uint32_t connected) {
  return {record.name,  record.instance,   record.producer_id,
          record.epoch, record.created_us, connected};
}

// These records, and how many have each open. At the producers' home.
void describe(CoreLoop& here, const Topic& topic, Records records, Done<NamedProducers> done) {
  CoreLoop& home = producer_home(here.node(), topic);
  home.net_loop().post(
      [&home, id = topic.id, records = std::move(records), done = std::move(done)]() mutable {
        NamedProducers out;
        for (const auto& record : records) {
          out.entries.push_back(
              entry_of(*record, broker_of(home).producer_places().connected({id, record->name})));
        }
        done(std::move(out));
      });
}

Records records_behind(const Topic& topic, std::string_view after) {
  Records records;
  // One more than an answer has, so that it says that there is more.
  for (auto it = first_behind(topic.producers, after);
       it != topic.producers.end() && records.size() <= limits::kMaxTablesOfList; ++it)
    records.push_back(it.item());
  return records;
}

// Returns the topic if its producers have their home on this node.
Result<std::shared_ptr<const Topic>> topic_at_home(CoreLoop& here, const std::string& path) {
  auto topic = here.image().topic_named(path);
  ANDYX_TRY(topic);
  ANDYX_TRY(check_producer_home(here.node(), **topic));
  return topic;
}

// A request that a node has passed on is not passed on again.
template <typename Response>
void ask_producer_home(const Admission& admitted, const CallType<ProducerRequest, Response>& call,
                       std::string_view name, ProducerInstance instance, Done<Response> done) {
  CoreLoop& here = admitted.loop();
  ProducerRequest request{std::string(admitted.resource().path), std::string(name), instance};
  const auto topic = here.image().topic_named(request.topic);
  if (!topic || admitted.session().node_id() != 0)
    return call.serve(here, request, std::move(done));
  ask_main(here, call, (*topic)->id, 0, std::move(request), std::move(done));
}

}  // namespace

void create_named_producer(Admitted<Action::kProducerCreate> admitted, ProducerInstance instance,
                           Done<NamedProducers> done) {
  ask_producer_home(admitted, kProducerCreateCall, admitted.resource().name, instance,
                    std::move(done));
}

void create_producer_here(CoreLoop& here, const ProducerRequest& request,
                          Done<NamedProducers> done) {
  const auto topic = topic_at_home(here, request.topic);
  ANDYX_TRY_DONE(done, topic);
  here.node().controller->propose(
      ProducerProposal{(*topic)->name, request.name, request.instance},
      when_known(here, [&here, id = (*topic)->id, name = request.name,
                        done = std::move(done)](const Status& created) mutable {
        if (!created) return done(std::unexpected(created.error()));
        auto now = here.image().find_topic(id);
        auto record = now ? now->producers.find(std::string_view(name)) : nullptr;
        if (!record)
          return done(fail(ErrorCode::kUnknownProducer, "producer " + name + " was deleted",
                           "Create the producer again."));
        describe(here, *now, {std::move(record)}, std::move(done));
      }));
}

void delete_named_producer(Admitted<Action::kProducerDelete> admitted, StatusDone done) {
  ask_producer_home(admitted, kProducerDeleteCall, admitted.resource().name, {}, std::move(done));
}

void delete_producer_here(CoreLoop& here, const ProducerRequest& request, StatusDone done) {
  const auto topic = topic_at_home(here, request.topic);
  ANDYX_TRY_DONE(done, topic);
  CoreLoop& home = producer_home(here.node(), **topic);
  home.net_loop().post([&home, path = (*topic)->name, key = ProducerKey{(*topic)->id, request.name},
                        done = std::move(done)]() mutable {
    auto ids = broker_of(home).producer_places().open_ids(key);
    home.node().controller->propose(
        ProducerDeletion{std::move(path), key.name, ids},
        when_known(home, [&home, key, ids, done = std::move(done)](Status deleted) mutable {
          if (!deleted) return done(std::move(deleted));
          // Fenced at every main before the answer.
          broker_of(home).producer_places().forget(key, ids);
          await_mains(home, key.topic, limits::kMainsAnswerMs, std::move(done));
        }));
  });
}

// The records are known everywhere; who has one open, at home only.
void list_named_producers(Admitted<Action::kProducerList> admitted, const std::string& after,
                          Done<NamedProducers> done) {
  const auto found = admitted.image().topic_named(admitted.resource().path);
  ANDYX_TRY_DONE(done, found);
  ask_producer_home<NamedProducers>(
      admitted, kProducerListCall, after, {},
      [topic = *found, after, is_forwarded = admitted.session().node_id() != 0,
       done = std::move(done)](Result<NamedProducers> listed) mutable {
        if (listed || is_forwarded || !ask_again(listed.error().code))
          return done(std::move(listed));
        NamedProducers out;
        for (const auto& record : records_behind(*topic, after))
          out.entries.push_back(entry_of(*record, 0));
        out.note = "cannot determine which clients have these producers open: " +
                   main_is_silent(topic->partitions().front().main, listed.error());
        done(std::move(out));
      });
}

void list_producers_here(CoreLoop& here, const ProducerRequest& request,
                         Done<NamedProducers> done) {
  const auto topic = topic_at_home(here, request.topic);
  ANDYX_TRY_DONE(done, topic);
  describe(here, **topic, records_behind(**topic, request.name), std::move(done));
}

}  // namespace andyx::server
