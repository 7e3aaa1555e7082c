// The C++ client's driver for the conformance suite (clients/conformance/README.md): one JSON
// object a line, each answered with one.
#include <condition_variable>
#include <cstdio>
#include <deque>
#include <functional>
#include <iostream>
#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <thread>
#include <variant>

#include "protocol/batch/key_hash.h"
#include "tests/clients/conformance/formats.h"
#include "tests/clients/conformance/scripted_worker.h"
#include "tests/clients/conformance/values.h"

namespace andyx::test::conformance {
namespace {

using Answer = Result<Json>;

Answer done(const Status& status) {
  if (!status) return std::unexpected(status.error());
  return Json::object();
}

std::string text(const Json& request, const char* name) {
  return request.at(name).get<std::string>();
}

template <typename T>
void take_optional(const Json& from, const char* name, std::optional<T>& to) {
  if (from.contains(name)) to = from.at(name).get<T>();
}

DeliverySettings delivery_of(const Json& request) {
  DeliverySettings settings;
  take_optional(request, "ack_timeout_ms", settings.ack_timeout_ms);
  take_optional(request, "max_deliveries", settings.max_deliveries);
  take_optional(request, "backoff_ms", settings.backoff_ms);
  take_optional(request, "max_backoff_ms", settings.max_backoff_ms);
  take_optional(request, "where", settings.where);
  take_optional(request, "filter_key", settings.key);
  take_optional(request, "delete_after_idle_ms", settings.delete_after_idle_ms);
  take_optional(request, "max_unconfirmed_acks", settings.max_unconfirmed_acks);
  take_optional(request, "max_rate", settings.max_rate);
  take_optional(request, "max_age_ms", settings.max_age_ms);
  take_optional(request, "dead_letter_expired", settings.dead_letter_expired);
  return settings;
}

DeadLetterFilter filter_of(const Json& request) {
  DeadLetterFilter filter;
  take_optional(request, "subscription", filter.subscription);
  take_optional(request, "count", filter.count);
  if (!request.contains("ids")) return filter;
  filter.ids.emplace();
  for (const Json& id : request.at("ids"))
    filter.ids->push_back({id.at(0).get<std::uint32_t>(), id.at(1).get<Offset>()});
  return filter;
}

Answer count_of(const DeadLetterOutcome& outcome) {
  if (!outcome.status) return std::unexpected(outcome.status.error());
  return Json{{"count", outcome.count}};
}

std::optional<Offset> condition_of(const Json& message) {
  if (message.value("if_absent", false)) return kKeyAbsent;
  if (message.value("if_present", false)) return kKeyPresent;
  std::optional<Offset> offset;
  take_optional(message, "if_offset", offset);
  return offset;
}

// The error of a write has more fields than an Answer can carry, so they are under "error".
Json show_written(const KeyWriteOutcome& outcome) {
  if (outcome) return show(SendOutcome(*outcome));
  Json out = show(SendOutcome(std::unexpected<SendError>(outcome.error())));
  if (outcome.error().offset != kKeyAbsent) out["error"]["offset"] = outcome.error().offset;
  if (const auto index = outcome.error().index) out["error"]["index"] = *index;
  return out;
}

// What was sent without waiting, with the outcomes in the order of the messages.
struct Sender {
  client::Producer producer;
  std::mutex mutex;
  std::condition_variable changed;
  std::deque<std::optional<SendOutcome>> outcomes;
  std::size_t open = 0;

  void send(const Json& message) {
    std::optional<SendOutcome>* outcome = nullptr;
    {
      const std::lock_guard lock(mutex);
      outcome = &outcomes.emplace_back();
      ++open;
    }
    const auto settle = [this, outcome](const SendOutcome& told) {
      const std::lock_guard lock(mutex);
      *outcome = told;
      --open;
      changed.notify_all();
    };
    const Outgoing outgoing(message);
    if (const auto sent = producer.send(outgoing.out(), settle); !sent)
      settle(std::unexpected(SendError{sent.error(), Storedness::kNotStored}));
  }
  Json take_results() {
    std::unique_lock lock(mutex);
    changed.wait(lock, [this] { return open == 0; });
    Json results = Json::array();
    for (const auto& outcome : outcomes) results.push_back(show(*outcome));
    outcomes.clear();
    return {{"results", std::move(results)}};
  }
};

struct Receiver {
  client::Consumer consumer;
  MessageBatch batch;  // taken from it as the suite asks for them
  std::shared_ptr<std::pair<std::mutex, std::vector<std::uint32_t>>> assigned;
};

class Driver {
 public:
  Answer handle(const Json& request) {
    using Handler = Answer (Driver::*)(const Json&);
    static const std::map<std::string, Handler> handlers{
        {"hello", &Driver::hello},
        {"connect", &Driver::connect},
        {"close", &Driver::close},
        {"warnings", &Driver::warnings},
        {"create_topic", &Driver::create_topic},
        {"alter_topic", &Driver::alter_topic},
        {"delete_topic", &Driver::delete_topic},
        {"list_topics", &Driver::list_topics},
        {"describe_topic", &Driver::describe_topic},
        {"cancel_message", &Driver::cancel_message},
        {"create_subscription", &Driver::create_subscription},
        {"alter_subscription", &Driver::alter_subscription},
        {"pause_subscription", &Driver::pause_subscription},
        {"resume_subscription", &Driver::resume_subscription},
        {"delete_subscription", &Driver::delete_subscription},
        {"list_subscriptions", &Driver::list_subscriptions},
        {"describe_subscription", &Driver::describe_subscription},
        {"reset_subscription", &Driver::reset_subscription},
        {"lookup_offset", &Driver::lookup_offset},
        {"read", &Driver::read},
        {"producer", &Driver::producer},
        {"send", &Driver::send},
        {"results", &Driver::results},
        {"flush", &Driver::flush},
        {"subscribe", &Driver::subscribe},
        {"receive", &Driver::receive},
        {"answer", &Driver::answer},
        {"acknowledge", &Driver::acknowledge},
        {"flush_answers", &Driver::flush_answers},
        {"assigned", &Driver::assigned},
        {"work_start", &Driver::work_start},
        {"work_status", &Driver::work_status},
        {"work_finish", &Driver::work_finish},
        {"work_stop", &Driver::work_stop},
        {"work_wait", &Driver::work_wait},
        {"list_dead_letters", &Driver::list_dead_letters},
        {"redrive_dead_letters", &Driver::redrive_dead_letters},
        {"discard_dead_letters", &Driver::discard_dead_letters},
        {"key_get", &Driver::key_get},
        {"key_put", &Driver::key_put},
        {"key_delete", &Driver::key_delete},
        {"key_write", &Driver::key_write},
        {"key_history", &Driver::key_history},
        {"key_watch", &Driver::key_watch},
        {"key_next", &Driver::key_next},
        {"key_update", &Driver::key_update},
        {"partition_of", &Driver::partition_of},
        {"encode_batch", &Driver::encode},
        {"decode_batch", &Driver::decode},
        {"decode_frame", &Driver::look_at_frame},
    };
    const auto found = handlers.find(text(request, "do"));
    if (found == handlers.end())
      return fail(ErrorCode::kBadArgument, "there is no '" + text(request, "do") + "'");
    return (this->*found->second)(request);
  }

 private:
  client::Admin admin(const Json& request) { return clients_.at(text(request, "on")).admin(); }
  Sender& sender(const Json& request) { return *senders_.at(text(request, "on")); }
  Receiver& receiver(const Json& request) { return receivers_.at(text(request, "on")); }

  Answer hello(const Json&) {
    return Json{{"client", "cpp"}, {"version", ANDYX_VERSION}, {"lacks", Json::array()}};
  }

  Answer connect(const Json& request) {
    const Json options = request.value("options", Json::object());
    ClientOptions to;
    take(options, "servers", to.servers);
    take(options, "front_door", to.front_door);
    take(options, "cluster_id", to.cluster_id);
    take(options, "request_timeout_ms", to.request_timeout_ms);
    take(options, "ping_timeout_ms", to.ping_timeout_ms);
    take(options, "user", to.credentials.user);
    take(options, "password", to.credentials.password);
    take(options, "token", to.credentials.token);
    take(options, "tls_ca", to.tls.ca_file);
    take(options, "tls_certificate", to.tls.certificate_file);
    take(options, "tls_key", to.tls.key_file);
    to.tls.enabled = options.contains("tls_ca");
    to.on_warning = [this, name = text(request, "as")](const client::Warning& warning) {
      const std::lock_guard lock(warnings_mutex_);
      warnings_[name].push_back(warning.code);
    };
    auto connected = client::Client::connect(std::move(to));
    if (!connected) return std::unexpected(connected.error());
    clients_.insert_or_assign(text(request, "as"), std::move(*connected));
    return Json::object();
  }

  Answer warnings(const Json& request) {
    const std::lock_guard lock(warnings_mutex_);
    return Json{{"warnings", warnings_[text(request, "on")]}};
  }

  Answer close(const Json& request) {
    const std::string name = text(request, "on");
    if (const auto found = senders_.find(name); found != senders_.end()) {
      const Status closed = found->second->producer.close();
      senders_.erase(found);
      return done(closed);
    }
    if (const auto found = receivers_.find(name); found != receivers_.end()) {
      const Status closed = found->second.consumer.close();
      receivers_.erase(found);
      return done(closed);
    }
    clients_.at(name).close();
    clients_.erase(name);
    return Json::object();
  }

  // ---- Topics ----

  static Answer show_topic(const Result<TopicInfo>& topic) {
    if (!topic) return std::unexpected(topic.error());
    return Json{{"topic", topic->topic}, {"partitions", topic->partitions.size()}};
  }
  Answer create_topic(const Json& request) {
    TopicSpec spec;
    take(request, "partitions", spec.partitions);
    take(request, "replication_factor", spec.replication_factor);
    take(request, "main_only", spec.async);
    take(request, "compacted", spec.compacted);
    return show_topic(admin(request).create_topic(text(request, "topic"), spec));
  }
  Answer alter_topic(const Json& request) {
    return show_topic(admin(request).alter_topic(text(request, "topic"),
                                                 request.at("partitions").get<std::uint32_t>()));
  }
  Answer delete_topic(const Json& request) {
    return done(admin(request).delete_topic(text(request, "topic")));
  }
  Answer list_topics(const Json& request) {
    const auto topics = admin(request).list_topics(request.value("prefix", ""));
    if (!topics) return std::unexpected(topics.error());
    Json names = Json::array();
    for (const TopicInfo& topic : *topics) names.push_back(topic.topic);
    return Json{{"topics", std::move(names)}};
  }
  Answer describe_topic(const Json& request) {
    const auto topic = admin(request).describe_topic(text(request, "topic"));
    if (!topic) return std::unexpected(topic.error());
    Json partitions = Json::array();
    for (const PartitionInfo& one : topic->partitions) {
      partitions.push_back({{"partition", one.partition},
                            {"main", one.main},
                            {"start_offset", one.start_offset},
                            {"committed_offset", one.committed_offset}});
    }
    return Json{{"topic", topic->topic}, {"partitions", std::move(partitions)}};
  }
  Answer cancel_message(const Json& request) {
    return done(admin(request).cancel_message(text(request, "topic"),
                                              request.at("partition").get<std::uint32_t>(),
                                              request.at("offset").get<Offset>()));
  }

  // ---- Subscriptions ----

  Answer create_subscription(const Json& request) {
    SubscriptionSpec spec;
    take(request, "type", spec.type, type_of);
    take(request, "mode", spec.mode, mode_of);
    take(request, "key_ordered", spec.key_ordered);
    if (request.contains("start")) spec.start = start_of(request.at("start"));
    spec.delivery = delivery_of(request);
    const auto created =
        admin(request).create_subscription(text(request, "topic"), text(request, "name"), spec);
    if (!created) return std::unexpected(created.error());
    return Json::object();
  }
  Answer alter_subscription(const Json& request) {
    SubscriptionChange change{.delivery = delivery_of(request)};
    take(request, "type", change.type, type_of);
    take(request, "mode", change.mode, mode_of);
    take_optional(request, "key_ordered", change.key_ordered);
    const auto altered =
        admin(request).alter_subscription(text(request, "topic"), text(request, "name"), change);
    if (!altered) return std::unexpected(altered.error());
    return Json::object();
  }
  Answer pause_subscription(const Json& request) {
    const auto paused =
        admin(request).pause_subscription(text(request, "topic"), text(request, "name"),
                                          request.value("duration_ms", std::uint64_t{0}));
    if (!paused) return std::unexpected(paused.error());
    return Json::object();
  }
  Answer resume_subscription(const Json& request) {
    const auto resumed =
        admin(request).resume_subscription(text(request, "topic"), text(request, "name"));
    if (!resumed) return std::unexpected(resumed.error());
    return Json::object();
  }
  Answer delete_subscription(const Json& request) {
    return done(admin(request).delete_subscription(text(request, "topic"), text(request, "name")));
  }
  Answer list_subscriptions(const Json& request) {
    const auto subscriptions = admin(request).list_subscriptions(text(request, "topic"));
    if (!subscriptions) return std::unexpected(subscriptions.error());
    Json names = Json::array();
    for (const SubscriptionInfo& one : *subscriptions) names.push_back(one.name);
    return Json{{"subscriptions", std::move(names)}};
  }
  Answer describe_subscription(const Json& request) {
    const auto info =
        admin(request).describe_subscription(text(request, "topic"), text(request, "name"));
    if (!info) return std::unexpected(info.error());
    constexpr const char* kTypes[] = {"unique", "failover", "shared", "queue"};
    Json out{{"type", kTypes[static_cast<std::size_t>(info->type)]},
             {"mode", info->mode == SubscriptionMode::kResilient ? "resilient" : "nonresilient"},
             {"key_ordered", info->key_ordered},
             {"ack_timeout_ms", info->delivery.ack_timeout_ms.value()},
             {"max_deliveries", info->delivery.max_deliveries.value()},
             {"backoff_ms", info->delivery.backoff_ms.value()},
             {"max_backoff_ms", info->delivery.max_backoff_ms.value()},
             {"where", info->delivery.where.value_or("")},
             {"filter_key", info->delivery.key.value_or("")},
             {"delete_after_idle_ms", info->delivery.delete_after_idle_ms.value_or(0)},
             {"max_unconfirmed_acks", info->delivery.max_unconfirmed_acks.value_or(0)},
             {"max_rate", info->delivery.max_rate.value_or(0)},
             {"max_age_ms", info->delivery.max_age_ms.value_or(0)},
             {"dead_letter_expired", info->delivery.dead_letter_expired.value_or(false)},
             {"paused", info->paused},
             {"paused_until_us", info->paused_until_us},
             {"consumers", Json::array()},
             {"partitions", Json::array()}};
    std::uint64_t lag = 0;
    for (const SubscriptionPartitionInfo& one : info->partitions) {
      lag += one.lag_messages;
      out["partitions"].push_back({{"partition", one.partition},
                                   {"floor", one.floor},
                                   {"lag_messages", one.lag_messages},
                                   {"filtered", one.filtered},
                                   {"ttl_expired", one.ttl_expired},
                                   {"cancelled", one.cancelled},
                                   {"paused_at_unconfirmed_acks", one.paused_at_unconfirmed_acks},
                                   {"paused_by_own_limit", one.paused_by_own_limit},
                                   {"dead_lettered", one.dead_lettered}});
    }
    out["lag_messages"] = lag;
    for (const ConsumerInfo& one : info->consumers) out["consumers"].push_back(one.name);
    return out;
  }
  Answer reset_subscription(const Json& request) {
    return done(admin(request).reset_subscription(text(request, "topic"), text(request, "name"),
                                                  start_of(request.at("to")),
                                                  request.value("partition", -1)));
  }

  // ---- Reading ----

  Answer lookup_offset(const Json& request) {
    const auto info = admin(request).lookup_offset(
        text(request, "topic"), request.value("partition", 0u), start_of(request.at("at")));
    if (!info) return std::unexpected(info.error());
    return Json{{"offset", info->offset},
                {"start_offset", info->start_offset},
                {"committed_offset", info->committed_offset}};
  }
  Answer read(const Json& request) {
    auto result = admin(request).read(
        text(request, "topic"), request.value("partition", 0u), request.value("offset", Offset{0}),
        request.value("max_bytes", 1'048'576u), request.value("max_wait_ms", 0u));
    if (!result) return std::unexpected(result.error());
    Json messages = Json::array();
    for (Message message; result->messages.next(message);) messages.push_back(show(message));
    return Json{{"messages", std::move(messages)}, {"next_offset", result->next_offset}};
  }

  // ---- Producing ----

  Answer producer(const Json& request) {
    const Json& options = request.at("options");
    ProducerOptions to{.topic = text(options, "topic")};
    take(options, "name", to.name);
    take(options, "instance", to.instance, instance_of);
    take(options, "session", to.session);
    take(options, "acks", to.acks, acks_of);
    take(options, "compression", to.compression, compression_of);
    take(options, "linger_ms", to.linger_ms);
    take(options, "batch_bytes", to.batch_bytes);
    take(options, "max_in_flight_batches", to.max_in_flight_batches);
    take(options, "buffer_bytes", to.buffer_bytes);
    take(options, "delivery_timeout_ms", to.delivery_timeout_ms);
    take(options, "idempotent", to.idempotent);
    auto opened = clients_.at(text(request, "on")).producer(std::move(to));
    if (!opened) return std::unexpected(opened.error());
    senders_[text(request, "as")] = std::make_unique<Sender>(std::move(*opened));
    return Json::object();
  }
  Answer send(const Json& request) {
    Sender& to = sender(request);
    for (const Json& message : request.at("messages")) to.send(message);
    return request.value("wait", true) ? to.take_results() : Json::object();
  }
  Answer results(const Json& request) { return sender(request).take_results(); }
  Answer flush(const Json& request) { return done(sender(request).producer.flush()); }

  // ---- Consuming ----

  Answer subscribe(const Json& request) {
    const Json& options = request.at("options");
    ConsumerOptions to{.topic = text(options, "topic"),
                       .subscription = text(options, "subscription")};
    take(options, "name", to.name);
    take(options, "type", to.type, type_of);
    take(options, "mode", to.mode, mode_of);
    take(options, "create", to.create);
    take(options, "key_ordered", to.key_ordered);
    take(options, "priority", to.priority);
    take(options, "take_over", to.take_over);
    take(options, "ack_timeout_ms", to.ack_timeout_ms);
    take(options, "max_deliveries", to.max_deliveries);
    take(options, "credit_bytes", to.credit_bytes);
    take(options, "credit_messages", to.credit_messages);
    take(options, "max_unconfirmed_acks", to.max_unconfirmed_acks);
    take(options, "delete_after_idle_ms", to.delete_after_idle_ms);
    take(options, "wait_for_topic_ms", to.wait_for_topic_ms);
    if (options.contains("start")) to.start = start_of(options.at("start"));
    auto assigned = std::make_shared<std::pair<std::mutex, std::vector<std::uint32_t>>>();
    to.on_assigned = [assigned](const std::vector<std::uint32_t>& partitions) {
      const std::lock_guard lock(assigned->first);
      assigned->second = partitions;
    };
    auto subscribed = clients_.at(text(request, "on")).subscribe(std::move(to));
    if (!subscribed) return std::unexpected(subscribed.error());
    receivers_.insert_or_assign(text(request, "as"),
                                Receiver{std::move(*subscribed), {}, std::move(assigned)});
    return Json::object();
  }
  Answer receive(const Json& request) {
    Receiver& from = receiver(request);
    const auto count = request.at("count").get<std::size_t>();
    const auto until = std::chrono::steady_clock::now() +
                       std::chrono::milliseconds(request.at("within_ms").get<std::uint32_t>());
    Json messages = Json::array();
    while (messages.size() < count) {
      if (Message message; from.batch.next(message)) {
        messages.push_back(show(message));
        continue;
      }
      const auto left = std::chrono::duration_cast<std::chrono::milliseconds>(
          until - std::chrono::steady_clock::now());
      auto batch =
          from.consumer.poll(static_cast<std::uint32_t>(std::max<std::int64_t>(left.count(), 0)));
      if (!batch) return std::unexpected(batch.error());
      if (batch->empty() && left.count() <= 0) break;
      from.batch = std::move(*batch);
    }
    return Json{{"messages", std::move(messages)}};
  }
  Answer answer(const Json& request) {
    const AnswerKind kind = answer_of(text(request, "kind"));
    for (const Json& range : request.at("messages")) {
      client::Consumer& consumer = receiver(request).consumer;
      const auto partition = range.at(0).get<std::uint32_t>();
      const OffsetRange offsets{range.at(1).get<Offset>(), range.at(2).get<Offset>()};
      if (kind == AnswerKind::kDeadLetter)
        consumer.dead_letter(partition, offsets, request.value("reason", ""));
      else
        consumer.answer(kind, partition, offsets, request.value("delay_ms", 0u));
    }
    return Json::object();
  }
  Answer acknowledge(const Json& request) {
    std::deque<Outgoing> owners;
    std::vector<Output> outputs;
    for (const Json& output : request.at("outputs"))
      outputs.push_back(
          {output.at("topic").get_ref<const std::string&>(), owners.emplace_back(output).out()});
    Message input;
    take(request, "partition", input.partition);
    take(request, "offset", input.offset);
    return done(receiver(request).consumer.acknowledge(input, outputs));
  }
  Answer flush_answers(const Json& request) {
    return done(receiver(request).consumer.flush_answers());
  }
  Answer assigned(const Json& request) {
    const auto& now = *receiver(request).assigned;
    const std::lock_guard lock(receiver(request).assigned->first);
    return Json{{"partitions", now.second}};
  }

  // ---- Workers ----

  ScriptedWorker& worker(const Json& request) { return *workers_.at(text(request, "on")); }
  Answer work_start(const Json& request) {
    workers_[text(request, "as")] =
        std::make_unique<ScriptedWorker>(clients_.at(text(request, "on")), request.at("options"));
    return Json::object();
  }
  Answer work_status(const Json& request) { return worker(request).status(); }
  Answer work_finish(const Json& request) { return done(worker(request).finish(request)); }
  Answer work_stop(const Json& request) {
    worker(request).stop();
    return Json::object();
  }
  Answer work_wait(const Json& request) { return done(worker(request).wait()); }

  // ---- Dead letters ----

  DeadLetters dead_letters(const Json& request) {
    return clients_.at(text(request, "on")).dead_letters(text(request, "topic"));
  }
  Answer list_dead_letters(const Json& request) {
    Json messages = Json::array();
    const Status listed =
        dead_letters(request).list(filter_of(request), [&](const DeadLetter& letter) {
          messages.push_back(show(letter.message));
          messages.back().update({{"subscription", letter.subscription},
                                  {"reason", letter.reason},
                                  {"source_partition", letter.source_partition},
                                  {"source_offset", letter.source_offset},
                                  {"deliveries", letter.deliveries}});
          return true;
        });
    if (!listed) return std::unexpected(listed.error());
    return Json{{"messages", std::move(messages)}};
  }
  Answer redrive_dead_letters(const Json& request) {
    RedriveOptions options;
    take(request, "only_failed_subscription", options.only_failed_subscription);
    return count_of(dead_letters(request).redrive(filter_of(request), options));
  }
  Answer discard_dead_letters(const Json& request) {
    return count_of(dead_letters(request).discard(filter_of(request).ids.value()));
  }

  // ---- Keys ----

  Keys keys(const Json& request) {
    return clients_.at(text(request, "on")).keys(text(request, "topic"));
  }
  Answer key_get(const Json& request) {
    const auto entry = keys(request).get(from_hex(text(request, "key")));
    if (!entry) return std::unexpected(entry.error());
    return Json{{"message", show(entry->message)}};
  }
  Answer key_put(const Json& request) {
    const Outgoing owner(request);
    const OutMessage message = owner.out();
    return show_written(keys(request).put(message.key.value_or(""), message.payload,
                                          condition_of(request), message.headers));
  }
  Answer key_delete(const Json& request) {
    return show_written(keys(request).erase(from_hex(text(request, "key")), condition_of(request)));
  }
  Answer key_write(const Json& request) {
    std::deque<Outgoing> owners;
    std::vector<KeyWrite> messages;
    for (const Json& message : request.at("messages"))
      messages.push_back({owners.emplace_back(message).out(), condition_of(message)});
    KeyWriteOptions options;
    take_optional(request, "partition", options.partition);
    take_optional(request, "if_end", options.if_end);
    return show_written(keys(request).write(messages, options));
  }
  Answer key_history(const Json& request) {
    Json messages = Json::array();
    const auto visit = [&](const KeyEntry& entry) {
      messages.push_back(show(entry.message));
      return true;
    };
    const Status read = keys(request).history(from_hex(text(request, "key")), visit,
                                              request.value("from", Offset{0}));
    if (!read) return std::unexpected(read.error());
    return Json{{"messages", std::move(messages)}};
  }
  Answer key_watch(const Json& request) {
    watches_.insert_or_assign(text(request, "as"),
                              keys(request).watch(from_hex(text(request, "key"))));
    return Json::object();
  }
  Answer key_next(const Json& request) {
    const auto next = watches_.at(text(request, "on")).next(request.at("timeout_ms"));
    if (!next) return std::unexpected(next.error());
    Json out{{"changed", next->has_value()}};
    if (const auto& entry = *next; entry && entry->exists()) out["message"] = show(entry->message);
    return out;
  }
  Answer key_update(const Json& request) {
    const auto add_one = [](const KeyEntry& current) -> Result<std::optional<std::string>> {
      return std::to_string(current.exists() ? std::stoll(std::string(current.value())) + 1 : 1);
    };
    Keys shared = keys(request);
    const std::string key = from_hex(text(request, "key"));
    std::vector<KeyWriteOutcome> outcomes(request.value("workers", std::size_t{1}));
    std::vector<std::jthread> workers;
    workers.reserve(outcomes.size());
    for (KeyWriteOutcome& outcome : outcomes) {
      workers.emplace_back([&, times = request.value("times", 1)] {
        for (int i = 0; i < times && outcome; ++i) outcome = shared.update(key, add_one);
      });
    }
    workers.clear();
    for (const KeyWriteOutcome& outcome : outcomes)
      if (!outcome) return show_written(outcome);
    return Json::object();
  }

  // ---- Formats ----

  Answer partition_of(const Json& request) {
    return Json{{"partition", batch::partition_of_key(from_hex(text(request, "key")),
                                                      request.at("partitions"))}};
  }
  Answer encode(const Json& request) { return encode_batch(request); }
  Answer decode(const Json& request) { return decode_batch(request); }
  Answer look_at_frame(const Json& request) { return decode_frame(request); }

  std::mutex warnings_mutex_;
  std::map<std::string, std::vector<std::string>> warnings_;  // codes, by client
  // The clients go last: what was made from one ends before it.
  std::map<std::string, client::Client> clients_;
  std::map<std::string, std::unique_ptr<Sender>> senders_;
  std::map<std::string, Receiver> receivers_;
  std::map<std::string, KeyWatch> watches_;
  std::map<std::string, std::unique_ptr<ScriptedWorker>> workers_;
};

int run() {
  Driver driver;
  for (std::string line; std::getline(std::cin, line);) {
    Json out;
    if (const Answer answer = driver.handle(Json::parse(line)))
      out = answer->contains("error") ? *answer : Json{{"ok", *answer}};
    else
      out["error"] = show(answer.error());
    std::cout << out.dump() << std::endl;
  }
  return 0;
}

}  // namespace
}  // namespace andyx::test::conformance

int main() {
  // Otherwise, each byte of a request costs two locked calls, and some requests have 16 MB.
  std::ios::sync_with_stdio(false);
  try {
    return andyx::test::conformance::run();
  } catch (const std::exception& error) {  // a request that does not keep to the suite's words
    std::fprintf(stderr, "%s\n", error.what());
    return 1;
  }
}
