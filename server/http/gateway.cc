#include "server/http/gateway.h"

#include <sys/resource.h>
#include <unistd.h>

#include <algorithm>
#include <iterator>
#include <tuple>
#include <utility>

#include "clients/cpp/src/inner_client.h"
#include "clients/text/choices.h"
#include "server/broker/loop/core_loop.h"
#include "server/http/messages/taken_messages.h"
#include "server/http/messages/topic_tail.h"

namespace andyx::server::http {
namespace {

constexpr unsigned kWaitingWorkers = 16, kQuickWorkers = 2, kOwnWorkers = 4;
constexpr std::size_t kMostQueued = 10'000;
constexpr std::size_t kMostCallers = 256, kMostProducers = 1'000, kMostTaken = 1'000;
constexpr std::size_t kMostFollowed = 500;  // partitions: each is a request that waits
constexpr std::uint64_t kUnusedMs = 60'000;
constexpr std::uint32_t kConnectMs = 2'000;

// Each read can need the largest batch, and its thread's allocator keeps about as much afterwards.
unsigned reading_threads(const MemoryGovernor& governor) {
  const std::size_t batches = governor.gate(Share::kSend).limit_bytes() / limits::kMaxBatchBytes;
  return static_cast<unsigned>(std::clamp<std::size_t>(batches, 2, kWaitingWorkers));
}

std::string key_of(const std::string& topic, client::Acks acks) {
  return std::string(tools::acks_choices().word_of(acks)) + ' ' + topic;
}

}  // namespace

bool tenant_has_quotas(const Image& image, std::string_view tenant) {
  const auto found = image.scopes.find(LevelPath{Level::kTenant, std::string(tenant)});
  return found && quotas_of(found->own.values) != Quotas{};
}

void come_later() { setpriority(PRIO_PROCESS, static_cast<id_t>(gettid()), 10); }

namespace {

// Of whom it is the same as before, though his token is a new one.
std::string name_of(const Session& session) {
  std::string name = session.encrypted() ? "encrypted" : "";
  if (!session.identity()) return name;
  name += '\n' + session.identity()->spec.name;
  for (const std::string& role : session.speaker().roles) name += '\n' + role;
  return name;
}

}  // namespace

// ---- Who asks ----

void Caller::speaks_as(const Speaker& speaker) {
  const std::lock_guard lock(speaking_);
  speaker_ = speaker;
  user_has_quotas_ = speaker.identity && speaker.identity->spec.quotas != Quotas{};
}

bool Caller::has_consumers() {
  const std::lock_guard lock(mutex_);
  return !taken_.empty();
}

bool Caller::submit(ReadPool::Job job) {
  if (!has_quotas()) return workers_.waiting.submit(std::move(job));
  const std::lock_guard lock(mutex_);
  if (closed_) return false;
  if (!own_threads_) own_threads_ = std::make_unique<ReadPool>(kOwnWorkers, kMostQueued);
  return own_threads_->submit(std::move(job));
}

bool Caller::post_to_client(net::Task job) {
  return is_connected_ && client::InnerClient::try_post(*client_, std::move(job));
}

Status Caller::connect() {
  if (is_connected_) return {};  // close() holds the lock while it waits for the client's thread
  const std::lock_guard lock(connecting_);
  if (client_) return {};
  auto made =
      client::InnerClient::connect({.servers = {workers_.node.address.text()},
                                    .name = "http",
                                    .connect_timeout_ms = kConnectMs,
                                    .request_timeout_ms = kAnswerMs},
                                   [this]() -> Result<net::LooseConnection> {
                                     auto ends = net::loose_pair();
                                     if (!ends) return std::unexpected(ends.error());
                                     const std::lock_guard speaking(speaking_);
                                     workers_.node.take_inside(std::move(ends->second), speaker_);
                                     return std::move(ends->first);
                                   });
  if (!made) return std::unexpected(made.error());
  client_ = std::make_unique<client::Client>(std::move(*made));
  is_connected_ = true;
  return {};
}

void Caller::close() {
  std::unique_ptr<ReadPool> threads;  // joined last, when their jobs have nothing to wait for
  std::map<std::string, Producing> producers;
  std::map<std::string, std::shared_ptr<TakenMessages>> taken;
  {
    const std::lock_guard lock(mutex_);
    closed_ = true;
    threads = std::move(own_threads_);
    producers = std::exchange(producers_, {});
    taken = std::exchange(taken_, {});
  }
  const Error stops{ErrorCode::kShuttingDown, "the node is shutting down"};
  for (const auto& [key, producing] : producers)
    for (const UseProducer& use : producing.waiting) use(std::unexpected(stops));
  const std::lock_guard lock(connecting_);
  if (client_) client_->close();
}

void Caller::with_producer(const std::string& topic, client::Acks acks, const UseProducer& use) {
  const std::string key = key_of(topic, acks);
  std::shared_ptr<client::Producer> open, ended;  // the latter ends without the lock
  bool known = false, refused = false;
  {
    const std::lock_guard lock(mutex_);
    known = producers_.contains(key);
    if (!known && producers_.size() >= kMostProducers) ended = release_unused_producer();
    refused = closed_ || (!known && producers_.size() >= kMostProducers);
    if (!refused) {
      Producing& producing = producers_[key];
      producing.used_ms = now_ms();
      open = producing.producer;
      if (!open) producing.waiting.push_back(use);
    }
  }
  if (refused)
    return use(fail(ErrorCode::kOverloaded,
                    "too many topics are being produced to over HTTP at the same time"));
  if (open) return use(open);
  if (known) return;  // it is being opened
  client::InnerClient::open(
      *client_,
      client::ProducerOptions{
          .topic = topic, .acks = acks, .linger_ms = 0, .delivery_timeout_ms = kAnswerMs},
      [this, key](const auto& producer) { opened(key, producer); });
}

// The one that nobody has used for longest; null where all are in use.
std::shared_ptr<client::Producer> Caller::release_unused_producer() {
  auto longest = producers_.end();
  for (auto at = producers_.begin(); at != producers_.end(); ++at) {
    if (at->second.producer.use_count() != 1) continue;
    if (longest == producers_.end() || at->second.used_ms < longest->second.used_ms) longest = at;
  }
  if (longest == producers_.end()) return nullptr;
  auto producer = std::move(longest->second.producer);
  producers_.erase(longest);
  return producer;
}

// The client's thread, which ends before this does.
void Caller::opened(const std::string& key,
                    const Result<std::shared_ptr<client::Producer>>& producer) {
  std::vector<UseProducer> waiting;
  {
    const std::lock_guard lock(mutex_);
    const auto found = producers_.find(key);
    if (found == producers_.end()) return;
    waiting = std::exchange(found->second.waiting, {});
    if (producer)
      found->second.producer = *producer;
    else
      producers_.erase(found);
  }
  for (const UseProducer& use : waiting) use(producer);
}

void Caller::drop_producer(const std::string& topic, client::Acks acks,
                           const std::shared_ptr<client::Producer>& producer) {
  std::shared_ptr<client::Producer> dropped;  // ends without the lock
  const std::lock_guard lock(mutex_);
  const auto found = producers_.find(key_of(topic, acks));
  if (found == producers_.end() || found->second.producer != producer) return;
  dropped = std::move(found->second.producer);
  producers_.erase(found);
}

std::shared_ptr<TakenMessages> Caller::taken(const std::string& topic,
                                             const std::string& subscription) {
  std::shared_ptr<TakenMessages> ended;  // without the lock
  const std::lock_guard lock(mutex_);
  if (closed_) return nullptr;
  const std::string key = topic + ' ' + subscription;
  const auto found = taken_.find(key);
  if (found != taken_.end() && !found->second->ended()) return found->second;
  if (taken_.size() >= kMostTaken) return nullptr;
  std::shared_ptr<TakenMessages>& taken = taken_[key];
  ended = std::move(taken);
  return taken = std::make_shared<TakenMessages>(workers_, topic, subscription);
}

Result<std::shared_ptr<TopicTail>> Caller::tail(const std::string& topic, std::size_t partitions) {
  const std::lock_guard lock(mutex_);
  std::erase_if(followed_, [](const auto& entry) { return entry.second.tail.expired(); });
  Followed& followed = followed_[topic];
  if (auto there = followed.tail.lock()) return there;
  std::size_t all = partitions;
  for (const auto& [name, other] : followed_) all += other.partitions;
  if (all > kMostFollowed) {
    followed_.erase(topic);
    return fail(
        ErrorCode::kLimitReached,
        "at most " + std::to_string(kMostFollowed) +
            " partitions can be streamed or waited for at the same time",
        "Select one partition with the query parameter 'partition', or close other streams.");
  }
  auto tail = std::make_shared<TopicTail>(workers_, admin(), topic);
  followed = {.tail = tail, .partitions = partitions};
  return tail;
}

void Caller::close_unused(std::uint64_t now) {
  std::vector<std::shared_ptr<void>> unused;  // ends without the lock
  const std::lock_guard lock(mutex_);
  std::erase_if(producers_, [&](const auto& entry) {
    const Producing& producing = entry.second;
    if (producing.producer.use_count() != 1 || now < producing.used_ms + kUnusedMs) return false;
    unused.push_back(producing.producer);
    return true;
  });
  std::erase_if(taken_, [&](const auto& entry) {
    if (entry.second.use_count() != 1 || !entry.second->unused(now)) return false;
    unused.push_back(entry.second);
    return true;
  });
}

// ---- All of them ----

Gateway::Gateway(Node& node, CoreLoop& loop)
    : workers_(new Workers{.node = node,
                           .loop = loop,
                           .memory = {node.memory, *node.governor},
                           .waiting = {kWaitingWorkers, kMostQueued},
                           .reading = {reading_threads(*node.governor), kMostQueued},
                           .quick = {kQuickWorkers, kMostQueued}}),
      searches_(node.config.cores) {}

void Gateway::close() {
  std::vector<std::shared_ptr<Caller>> callers;
  {
    const std::lock_guard lock(mutex_);
    closed_ = true;
    for (auto& [name, known] : callers_) callers.push_back(known.caller);
  }
  for (const auto& caller : callers) caller->close();
  workers_->quick.stop();
  workers_->reading.stop();
  workers_->waiting.stop();
}

std::shared_ptr<Caller> Gateway::caller_of(const Session& session, std::string_view tenant) {
  const bool of_tenant =
      session.access().tenants_have_quotas() && tenant_has_quotas(session.image(), tenant);
  const std::string name = std::string(of_tenant ? tenant : "") + '/' + name_of(session);
  const std::lock_guard lock(mutex_);
  if (closed_) return nullptr;
  auto found = callers_.find(name);
  if (found == callers_.end()) {
    if (callers_.size() >= kMostCallers && !make_room()) return nullptr;
    found = callers_.emplace(name, Known{std::make_shared<Caller>(*workers_, of_tenant)}).first;
  }
  found->second.used_ms = now_ms();
  found->second.caller->speaks_as(session.speaker());
  return found->second.caller;
}

// Of those for whom nothing is under way, the one that has asked for nothing for longest goes.
// One with consumers goes last, because its leases end with it.
bool Gateway::make_room() {
  const auto rank = [](const Known& known) {
    return std::tuple(known.caller->has_consumers(), known.used_ms);
  };
  auto oldest = callers_.end();
  for (auto at = callers_.begin(); at != callers_.end(); ++at) {
    if (at->second.caller.use_count() > 1) continue;
    if (oldest == callers_.end() || rank(at->second) < rank(oldest->second)) oldest = at;
  }
  if (oldest == callers_.end()) return false;
  workers_->waiting.submit([caller = std::move(oldest->second.caller)] { caller->close(); });
  callers_.erase(oldest);
  return true;
}

struct Gateway::Job {
  std::shared_ptr<Caller> caller;
  Request request;
  Respond respond;
  Kind kind{};
  Task work;
  HttpMemory::RequestCharge body;
  std::uint64_t session = 0;

  void reject() {
    respond(problem({ErrorCode::kOverloaded, "too many HTTP requests are in progress"}));
  }
};

void Gateway::ask(const Session& session, Request request, Respond respond, Kind kind, Task work) {
  auto caller = caller_of(session, request.place("tenant"));
  auto body = memory().charge_request(request.body.size());
  const auto job =
      std::make_shared<Job>(Job{std::move(caller), std::move(request), std::move(respond), kind,
                                std::move(work), std::move(body), session.id()});
  if (!job->caller || (kind == Kind::kReading && waiting_reads_.size() >= kMostQueued))
    return job->reject();
  if (kind != Kind::kReading) return submit(job);
  waiting_reads_.push_back(job);
  start_reads();
}

void Gateway::submit(const std::shared_ptr<Job>& job) {
  const auto run = [this, job] {
    thread_local const bool later = (come_later(), true);  // clients inherit it
    (void)later;
    if (job->kind == Kind::kReading && memory().limits_responses()) {
      workers_->loop.net_loop().post([this, job] { waiting_reads_.push_back(job); });
    } else if (const auto connected = job->caller->connect(); !connected) {
      job->respond(problem(connected.error()));
    } else {
      job->work(job->caller, job->request, std::move(job->respond));
    }
  };
  // Such a request is parsed in less time than it takes to wake another thread.
  constexpr std::size_t kMaxSmallBodyBytes = 4'096;
  if (job->kind == Kind::kQuick && job->request.body.size() <= kMaxSmallBodyBytes &&
      job->caller->post_to_client(run))
    return;
  const bool taken = job->kind == Kind::kQuick ? workers_->quick.submit(run)
                     : job->kind == Kind::kReading && !job->caller->has_quotas()
                         ? workers_->reading.submit(run)
                         : job->caller->submit(run);
  if (!taken) job->reject();
}

// Reads reserve nothing from the node's share for responses, because the partition needs that share
// to serve them. The number of their threads bounds their memory instead.
void Gateway::start_reads() {
  if (waiting_reads_.empty() || memory().limits_responses()) return;
  for (const auto& job : std::exchange(waiting_reads_, {})) {
    if (workers_->loop.find_session(job->session) != nullptr) submit(job);
  }
}

void Gateway::every_second() {
  const std::uint64_t now = now_ms();
  const std::lock_guard lock(mutex_);
  for (auto at = callers_.begin(); at != callers_.end();) {
    const auto& [caller, used_ms] = at->second;
    const bool unused = caller.use_count() == 1 && now > used_ms + 5 * kUnusedMs;
    workers_->waiting.submit([caller, unused, now] {
      if (unused)
        caller->close();
      else
        caller->close_unused(now);
    });
    at = unused ? callers_.erase(at) : std::next(at);
  }
}

}  // namespace andyx::server::http
