#include "server/metadata/controller.h"

#include <utility>
#include <vector>

#include "data_generated.h"
#include "server/core/metadata/subscription_rules.h"
#include "server/metadata/controller_shell.h"

namespace andyx::server {

Controller::Controller(net::Loop& loop, std::unique_ptr<MetadataLog> log, ControllerOptions options)
    : shell_(std::make_unique<Shell>(loop, std::move(log), std::move(options))) {}

Controller::~Controller() = default;

void Controller::on_image(ImageListener listener) {
  shell_->on_image_.push_back(std::move(listener));
}

void Controller::on_role(std::function<void(bool)> listener) {
  shell_->on_role_.push_back(std::move(listener));
}

void Controller::on_failed(std::function<void(const Error&)> listener) {
  shell_->on_failed_.push_back(std::move(listener));
}

void Controller::guard_removals(std::function<Status(NodeId)> guard) {
  shell_->removal_guard_ = std::move(guard);
}

void Controller::set_rooms(NodeRooms rooms) { shell_->core_.set_rooms(std::move(rooms)); }

void Controller::start(StatusDone ready) {
  shell_->loop_.post([shell = shell_.get(), ready = std::move(ready)]() mutable {
    shell->start(std::move(ready));
  });
}

void Controller::stop(std::move_only_function<void()> stopped) {
  shell_->loop_.post([shell = shell_.get(), stopped = std::move(stopped)]() mutable {
    shell->stop(std::move(stopped));
  });
}

void Controller::assume(std::shared_ptr<const Image> image) {
  shell_->loop_.post([shell = shell_.get(), image = std::move(image)]() mutable {
    shell->core_.assume(std::move(image));
    shell->act();
  });
}

// The others wait for the claim to expire before they take it.
void Controller::stand_aside() {
  shell_->log_->stand_aside(std::uint64_t{3} * shell_->options_.ttl_ms);
}

void Controller::give_up(Error error) {
  shell_->loop_.post([shell = shell_.get(), error = std::move(error)]() mutable {
    shell->core_.give_up(std::move(error));
    shell->act();
  });
}

std::shared_ptr<const Image> Controller::image() const {
  const std::lock_guard lock(shell_->image_mutex_);
  return shell_->image_;
}

bool Controller::leading() const { return shell_->leading_; }
ControllerEpoch Controller::epoch() const { return shell_->epoch_; }
NodeId Controller::leader() const { return shell_->leader_; }

void Controller::propose_for(const Uuid& command_id, ByteSpan wish, AnswerDone done) {
  auto decoded = decode_wish(wish);
  if (!decoded) return done(std::unexpected(std::move(decoded.error())));
  shell_->propose_for(command_id, std::move(*decoded), std::move(done));
}

namespace {

// The answers to each kind of proposal, from its completion.

auto topic_answer(TopicName name, Controller::TopicDone done) {
  return [name = std::move(name), done = std::move(done)](ControllerCompletion c) mutable {
    if (!c.status) return done(std::unexpected(std::move(c.status.error())));
    auto topic = c.image->find_topic(static_cast<TopicId>(c.result));
    if (topic) return done(std::move(topic));
    done(fail(ErrorCode::kUnknownTopic, "topic " + name.path() + " was deleted concurrently"));
  };
}

auto subscription_answer(TopicName topic, std::string name, Controller::SubscriptionDone done) {
  return [topic = std::move(topic), name = std::move(name),
          done = std::move(done)](ControllerCompletion c) mutable {
    if (!c.status) return done(std::unexpected(std::move(c.status.error())));
    const auto of = c.image->find_topic(topic);
    auto found = of ? of->subscriptions.find(std::string_view(name)) : nullptr;
    if (found && found->id == c.result) return done(std::move(found));
    done(fail(ErrorCode::kUnknownSubscription,
              "subscription " + name + " on topic " + topic.path() + " was deleted concurrently"));
  };
}

// What is asked for is there, as far as this node knows, and nobody can say otherwise now.
std::shared_ptr<const SubscriptionRecord> known_subscription(const ControllerCompletion& c,
                                                             const SubscriptionProposal& proposal) {
  if (proposal.if_exists != IfExists::kAnswer) return nullptr;
  if (c.status || c.status.error().code != ErrorCode::kNoController) return nullptr;
  const auto of = c.image->find_topic(proposal.topic);
  auto found = of ? of->subscriptions.find(std::string_view(proposal.spec.name)) : nullptr;
  return found && accepts(*found, proposal) ? found : nullptr;
}

// The same of a producer that needs no new epoch.
std::shared_ptr<const ProducerRecord> known_producer(const ControllerCompletion& c,
                                                     const TopicName& topic,
                                                     const ProducerSpec& spec) {
  if (c.status || c.status.error().code != ErrorCode::kNoController) return nullptr;
  const auto of = c.image->find_topic(topic);
  auto found = of ? of->producers.find(std::string_view(spec.name)) : nullptr;
  const bool same = found && found->instance == spec.instance &&
                    (spec.instance != protocol::ProducerInstance::single ||
                     (found->epoch > 0 && found->session == spec.session));
  return same ? found : nullptr;
}

auto status_answer(Controller::StatusDone done) {
  return [done = std::move(done)](ControllerCompletion c) mutable { done(std::move(c.status)); };
}

}  // namespace

void Controller::create_topic(TopicName name, std::uint32_t partitions, TopicDone done) {
  shell_->propose(TopicProposal{name, partitions, IfExists::kRefuse},
                  topic_answer(name, std::move(done)));
}

void Controller::ensure_topic(TopicName name, std::uint32_t partitions, TopicDone done) {
  shell_->propose(TopicProposal{name, partitions, IfExists::kAnswer},
                  topic_answer(name, std::move(done)));
}

void Controller::auto_create_topic(TopicName name, std::uint32_t default_partitions,
                                   TopicDone done) {
  shell_->propose(TopicProposal{name, default_partitions, IfExists::kAnswer, true},
                  topic_answer(name, std::move(done)));
}

void Controller::alter_topic(TopicName name, std::uint32_t partitions, TopicDone done) {
  shell_->propose(TopicAlteration{name, partitions}, topic_answer(name, std::move(done)));
}

void Controller::create_subscription(TopicName topic, SubscriptionSpec spec,
                                     SubscriptionDone done) {
  propose_subscription({std::move(topic), std::move(spec), IfExists::kRefuse}, std::move(done));
}

void Controller::ensure_subscription(TopicName topic, SubscriptionSpec spec,
                                     SubscriptionDone done) {
  propose_subscription({std::move(topic), std::move(spec), IfExists::kAnswer}, std::move(done));
}

void Controller::propose_subscription(SubscriptionProposal proposal, SubscriptionDone done) {
  shell_->propose(proposal, [proposal, done = std::move(done)](ControllerCompletion c) mutable {
    if (auto known = known_subscription(c, proposal)) return done(std::move(known));
    subscription_answer(std::move(proposal.topic), std::move(proposal.spec.name),
                        std::move(done))(std::move(c));
  });
}

void Controller::alter_subscription(SubscriptionAlteration alteration, SubscriptionDone done) {
  auto answer = subscription_answer(alteration.topic, alteration.name, std::move(done));
  shell_->propose(std::move(alteration), std::move(answer));
}

void Controller::open_producer(TopicName topic, ProducerSpec spec, ProducerDone done) {
  shell_->propose(ProducerOpening{topic, spec}, [topic, spec, done = std::move(done)](
                                                    ControllerCompletion c) mutable {
    if (auto known = known_producer(c, topic, spec))
      return done(OpenedProducer{known->producer_id, known});
    const std::string& name = spec.name;
    if (!c.status) return done(std::unexpected(std::move(c.status.error())));
    const auto of = c.image->find_topic(topic);
    auto record = of ? of->producers.find(std::string_view(name)) : nullptr;
    if (record) return done(OpenedProducer{c.result, std::move(record)});
    done(fail(ErrorCode::kUnknownProducer,
              "producer " + name + " on topic " + topic.path() + " was deleted concurrently",
              "Open the producer again."));
  });
}

void Controller::reserve_producer_ids(std::uint32_t count, IdDone done) {
  shell_->propose(ReserveProducerIdsCommand{count},
                  [done = std::move(done)](ControllerCompletion c) mutable {
                    if (!c.status) return done(std::unexpected(std::move(c.status.error())));
                    done(c.result);
                  });
}

void Controller::propose(Wish wish, StatusDone done) {
  shell_->propose(std::move(wish), status_answer(std::move(done)));
}

void Controller::decide(Wish wish, StatusDone done) {
  const ControllerEpoch epoch = shell_->epoch_;
  if (epoch == 0) {
    return done(fail(ErrorCode::kNotController, "this node is not the controller"));
  }
  shell_->propose(std::move(wish), status_answer(std::move(done)), epoch);
}

void Controller::create_topic(TopicProposal topic, TopicDone done) {
  TopicName name = topic.name;
  shell_->propose(std::move(topic), topic_answer(std::move(name), std::move(done)));
}

void Controller::alter_topic(TopicAlteration topic, TopicDone done) {
  TopicName name = topic.name;
  shell_->propose(std::move(topic), topic_answer(std::move(name), std::move(done)));
}

}  // namespace andyx::server
