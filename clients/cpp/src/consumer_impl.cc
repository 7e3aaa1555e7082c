#include "clients/cpp/src/consumer_impl.h"

#include <algorithm>
#include <limits>
#include <utility>

#include "protocol/base/backoff.h"
#include "protocol/base/limits.h"
#include "protocol/base/names.h"
#include "protocol/base/try.h"

namespace andyx::client {
namespace {

constexpr std::uint32_t kHandlerPollMs = 60'000;
constexpr std::uint32_t kLooksPerAckTimeout = 4;
constexpr std::uint32_t kReopenMs = 20;
constexpr std::uint32_t kExpireEveryMs = 1'000;     // in case the application takes no messages
constexpr std::uint32_t kRefusalsBeforeAttach = 3;  // of one partition, in a row
constexpr std::size_t kMaxReasonBytes = 512;
constexpr std::uint32_t kExtendJobsEveryMs = 1'000;

Status check(const ConsumerOptions& options) {
  if (auto good = check_name(options.subscription, "subscription"); !good) return good;
  if (options.credit_bytes < 1 || options.credit_bytes > limits::kMaxCreditBytes) {
    return option_out_of_range("credit_bytes", options.credit_bytes,
                               "from 1 to " + std::to_string(limits::kMaxCreditBytes));
  }
  if (options.credit_messages < 1 || options.credit_messages > limits::kMaxCreditMessages) {
    return option_out_of_range("credit_messages", options.credit_messages,
                               "from 1 to " + std::to_string(limits::kMaxCreditMessages));
  }
  if (options.ack_timeout_ms > limits::kMaxAckTimeoutMs) {
    return option_out_of_range("ack_timeout_ms", options.ack_timeout_ms,
                               "at most " + std::to_string(limits::kMaxAckTimeoutMs));
  }
  const bool queue = options.type == SubscriptionType::kQueue;
  if (options.key_ordered && options.type && options.type != SubscriptionType::kShared && !queue)
    return fail(ErrorCode::kBadArgument, "only a shared subscription or a queue can be key-ordered",
                "Use the subscription type shared or queue, or turn key order off.");
  if (queue && options.mode == SubscriptionMode::kResilient)
    return fail(ErrorCode::kBadArgument, "a queue cannot have the mode resilient",
                "Omit the mode. For one message at a time, use the type unique or failover.");
  return {};
}

}  // namespace

std::string_view truncated_reason(std::string_view reason) {
  if (reason.size() <= kMaxReasonBytes) return reason;
  std::size_t size = kMaxReasonBytes;
  while (size > 0 && (static_cast<unsigned char>(reason[size]) & 0xC0U) == 0x80U) --size;
  return reason.substr(0, size);
}

// ---- Opening and ending ----

ConsumerImpl::ConsumerImpl(std::shared_ptr<ClientImpl> client, ConsumerOptions options,
                           std::string topic, std::optional<WorkerRole> worker)
    : client_(std::move(client)),
      options_(std::move(options)),
      topic_(std::move(topic)),
      buffer_(options_, *this, worker),
      links_(*this),
      attachment_(*client_, options_, topic_, links_, *this, worker.has_value()) {}

ConsumerImpl::~ConsumerImpl() {
  if (handler_thread_.joinable())
    handler_thread_.detach();  // it is the one that drops the last reference
}

Result<std::shared_ptr<ConsumerImpl>> ConsumerImpl::make(const std::shared_ptr<ClientImpl>& client,
                                                         ConsumerOptions options,
                                                         std::optional<WorkerRole> worker) {
  if (auto good = check(options); !good) return std::unexpected(good.error());
  auto topic = TopicName::parse(options.topic);
  if (!topic) return std::unexpected(topic.error());
  return std::shared_ptr<ConsumerImpl>(
      new ConsumerImpl(client, std::move(options), topic->path(), worker));
}

Result<std::shared_ptr<ConsumerImpl>> ConsumerImpl::open(const std::shared_ptr<ClientImpl>& client,
                                                         ConsumerOptions options) {
  auto made = make(client, std::move(options));
  if (!made) return made;
  const std::shared_ptr<ConsumerImpl>& impl = *made;
  auto attached = client->wait<bool>([impl](auto done) { impl->begin(std::move(done)); });
  if (!attached) return std::unexpected(attached.error());
  const std::lock_guard lock(impl->handler_thread_mutex_);
  if (impl->options_.handler)
    impl->handler_thread_ = net::Thread([impl] { impl->handle_messages(); });
  return made;
}

void ConsumerImpl::open(const std::shared_ptr<ClientImpl>& client, ConsumerOptions options,
                        OnMade done) {
  const auto impl = make(client, std::move(options));
  if (!impl) return done(impl);
  client->begin<bool>([impl = *impl](auto attached) { impl->begin(std::move(attached)); },
                      [impl = *impl, done = std::move(done)](const Result<bool>& attached) {
                        attached ? done(impl) : done(std::unexpected(attached.error()));
                      });
}

Result<std::shared_ptr<ConsumerImpl>> ConsumerImpl::start_worker(
    const std::shared_ptr<ClientImpl>& client, ConsumerOptions options, WorkerRole role,
    std::function<void(Result<bool>)> done) {
  auto made = make(client, std::move(options), role);
  if (made)
    client->begin<bool>([impl = *made](auto attached) { impl->begin(std::move(attached)); },
                        std::move(done));
  return made;
}

void ConsumerImpl::begin(std::move_only_function<void(Result<bool>)> done) {
  on_attached_ = std::move(done);
  reopen_timer_ = client_->loop().timer();
  gather_timer_ = client_->loop().timer();
  unseen_timer_ = client_->loop().timer();
  deadline_timer_ = client_->loop().timer();
  constexpr std::uint32_t kCheckReadableMs = 2'000;
  unreadable_timer_ = client_->loop().timer();
  unreadable_timer_->start(kCheckReadableMs, kCheckReadableMs, [this] { warn_if_unreadable(); });
  expiry_timer_ = client_->loop().timer();
  expiry_timer_->start(kExpireEveryMs, kExpireEveryMs, [this] {
    buffer_.expire_received();
    report_jobs();  // A summary may have become due.
  });
  job_timer_ = client_->loop().timer();
  client_->remember(shared_from_this());
  attachment_.begin();
}

void ConsumerImpl::check_complete() {
  if (complete_ || attachment_.coordinator() == nullptr) return;
  const auto is_open = [this](const auto& assigned_partition) {
    const auto found = streams_.find(assigned_partition.first);
    return found != streams_.end() && found->second->is_open() &&
           found->second->serves(assigned_partition.second);
  };
  complete_ = std::ranges::all_of(assignment_, is_open);
  // One partition that is offline must not keep a worker from starting.
  if (!complete_ &&
      !(on_attached_ && buffer_.is_worker() && std::ranges::any_of(assignment_, is_open)))
    return;
  if (!on_attached_) {
    ++reconnects_;
    return;
  }
  attachment_.completed();
  std::exchange(on_attached_, nullptr)(true);
}

// What the server and we know of the streams does not fit together.
void ConsumerImpl::start_over(const Error& error, bool retriable) {
  if (ended_) return;
  drop_streams(retriable ? Claims::kKeep : Claims::kRelease);
  attachment_.start_over(error, retriable);
}

void ConsumerImpl::drop_streams(Claims claims) {
  auto unseen = buffer_.take_unseen();
  for (auto& [partition, stream] : std::exchange(streams_, {})) {
    claims == Claims::kKeep ? stream->make_way(std::move(unseen[partition]))
                            : stream->close(Answers::kKeep, std::move(unseen[partition]));
  }
  assignment_.clear();
  refused_.clear();
  retries_.clear();
  reopen_timer_->stop();
}

bool ConsumerImpl::can_leave_rosters() const {
  return std::ranges::all_of(assignment_, [this](const auto& assigned) {
    const auto stream = streams_.find(assigned.first);
    if (stream != streams_.end() && stream->second->is_open()) return true;
    return !buffer_.takes_claims(assigned.first);
  });
}

// Only StreamClose on an open stream removes a session from a queue's roster. If a main is moving,
// each of its successors would otherwise wait for this consumer before it delivers anything.
void ConsumerImpl::await_streams(std::optional<net::Instant> deadline) {
  constexpr std::chrono::seconds kReopenTime(1);
  if (!may_wait()) return;
  std::optional<net::Promise<>> can_leave;
  client_->run_and_wait([&] {
    if (!can_leave_rosters()) can_leave = can_leave_.emplace();
  });
  const net::Instant latest = net::steady_now() + kReopenTime;
  if (can_leave) can_leave->wait_until(std::min(deadline.value_or(latest), latest));
}

// For good: they tell what the application has answered, and what it never got.
void ConsumerImpl::leave_streams() {
  buffer_.all_answers_due();
  do_work();
  for (const auto& [partition, stream] : auto(streams_))  // which can change
    stream->send_answers(std::numeric_limits<std::size_t>::max());
  drop_streams();
}

// StreamClose can reach a main that has just been replaced, whose successor would then wait for the
// whole lock limit. This request follows the main, and its response follows the commit.
void ConsumerImpl::leave_rosters(const net::Promise<>& left) {
  const std::vector<std::uint32_t> partitions = buffer_.partitions_with_lock_limit();
  if (partitions.empty()) return left.set();
  const auto open = std::make_shared<std::size_t>(partitions.size());
  for (const std::uint32_t partition : partitions) {
    client_->cluster().call(
        partition < routes_.size() ? routes_[partition].node() : 0,
        [topic = topic_id_, partition, subscription = attachment_.subscription_id(),
         session = attachment_.session()](flatbuffers::FlatBufferBuilder& builder) {
          protocol::StreamOpenBuilder body(builder);
          body.add_topic_id(topic);
          body.add_partition(partition);
          body.add_subscription_id(subscription);
          body.add_session(session);
          body.add_leave(true);
          return body_of(protocol::Body::StreamOpen, body.Finish());
        },
        Cluster::Repeat::kYes,
        [open, left](const Reply&) {
          if (--*open == 0) left.set();
        });
  }
}

void ConsumerImpl::stop(const Error& reason) {
  if (std::exchange(ended_, true)) return;
  attachment_.stop();
  drop_streams();
  links_.clear();
  reopen_timer_.reset();
  unseen_timer_.reset();
  gather_timer_.reset();
  deadline_timer_.reset();
  unreadable_timer_.reset();
  expiry_timer_.reset();
  job_timer_.reset();
  buffer_.fail(reason);
  if (buffer_.is_worker()) report_jobs();  // A client that is closing runs no further task.
  if (on_attached_) std::exchange(on_attached_, nullptr)(std::unexpected(reason));
  client_->forget(shared_from_this());
}

void ConsumerImpl::end(const Error& reason) {
  if (!ended_) {
    leave_streams();
    attachment_.detach([] {});
  }
  stop(reason);
  buffer_.fail(reason);
}

Status ConsumerImpl::close(std::optional<net::Instant> deadline) {
  if (client_->inherited()) return ForkGuard::error();
  // The first call reports unconfirmed answers even if the client was closed before it.
  if (close_called_.exchange(true) && buffer_.closed()) return {};
  await_streams(deadline);
  auto flushed = flush_answers(deadline);
  // Detached when this returns, so that the next consumer finds the subscription free.
  const net::Promise<> left;
  const auto detach = [self = shared_from_this(), left](const auto& done) {
    if (self->ended_) {
      left.set();
    } else {
      self->leave_streams();
      self->leave_rosters(left);
    }
    self->attachment_.detach([done] { done(true); });
  };
  if (deadline) {
    const net::Promise<> detached;
    client_->begin<bool>(detach, [detached](const Result<bool>&) { detached.set(); });
    detached.wait_until(*deadline);
    constexpr std::chrono::seconds kLeaveTime(2);
    if (!client_->is_closing())
      left.wait_until(std::min(*deadline, net::steady_now() + kLeaveTime));
  } else {
    static_cast<void>(client_->wait<bool>(detach));
  }
  abandon();
  return flushed;
}

void ConsumerImpl::abandon() {
  if (client_->inherited()) return;
  client_->run_and_wait([self = shared_from_this()] { self->end(closed_error("consumer")); });
  std::unique_lock lock(handler_thread_mutex_);
  if (handler_thread_.id() == net::current_thread()) return;
  net::Thread handler = std::move(handler_thread_);
  lock.unlock();
  handler.join();
}

// ---- Messages and answers ----

Result<MessageBatch> ConsumerImpl::poll(std::uint32_t timeout_ms) {
  if (auto allowed = client_->check_may_wait(); !allowed) return std::unexpected(allowed.error());
  auto received = buffer_.take(timeout_ms);
  if (!received) return std::unexpected(received.error());
  if (received->ranges.empty()) return MessageBatch{};
  auto batch =
      received->split
          ? received->split->message_at(received->ranges.front().first)
          : MessageBatch::open(received->partition, std::move(received->batches),
                               std::move(received->ranges), std::move(received->redeliveries));
  if (batch && batch->count() > 1)
    received->progress->controls().buffer =
        std::shared_ptr<ReceiveBuffer>(shared_from_this(), &buffer_);
  if (batch) batch->progress_ = std::move(received->progress);
  return batch;
}

Status ConsumerImpl::acknowledge(const Message& input, std::span<const Output> outputs, bool waits,
                                 bool* queued) {
  if (queued != nullptr) *queued = false;
  ANDYX_TRY(client_->check_may_wait());
  const auto encoded = std::make_shared<Outputs>();
  ANDYX_TRY(encode_outputs(*client_, input.partition, outputs, *encoded));
  encoded->is_awaited = waits;
  ANDYX_TRY(buffer_.acknowledge(input.partition, input.offset, encoded));
  if (queued != nullptr) *queued = true;
  return waits ? buffer_.await(*encoded) : Status{};
}

void ConsumerImpl::dead_letter(std::uint32_t partition, OffsetRange range,
                               std::string_view reason) {
  if (client_->inherited()) return;
  buffer_.answer(AnswerKind::kDeadLetter, partition, range, 0, truncated_reason(reason));
}

void ConsumerImpl::handle_messages() {
  const auto keep = shared_from_this();
  Consumer face(keep, false);
  for (;;) {
    auto batch = poll(kHandlerPollMs);
    if (!batch) {
      const bool asked_to_end = batch.error().code == ErrorCode::kShuttingDown;
      if (!asked_to_end && options_.on_error) options_.on_error(batch.error());
      return;
    }
    if (!batch->empty()) options_.handler(face, *batch);
  }
}

Status ConsumerImpl::flush_answers(std::optional<net::Instant> deadline) {
  if (auto allowed = client_->check_may_wait(); !allowed) return std::unexpected(allowed.error());
  return buffer_.flush_answers(deadline);
}

ConsumerStats ConsumerImpl::stats() const {
  if (client_->inherited()) return {};
  auto stats = buffer_.stats();
  stats.reconnects = reconnects_;
  return stats;
}

void ConsumerImpl::work_due() {
  client_->post([self = shared_from_this()] {
    if (self->do_work()) self->report_jobs();
  });
}

// Returns true if report_jobs() is due, which calls the application.
bool ConsumerImpl::do_work() {
  const auto work = buffer_.take_work();
  if (work.gathers && !ended_)
    gather_timer_->start(ReceiveBuffer::kGatherMs, 0, [this] { buffer_.all_answers_due(); });
  for (const auto partition : work.answers) {
    if (const auto found = streams_.find(partition); found != streams_.end()) {
      found->second->send_answers();
    } else if (attachment_.coordinator() != nullptr && !assignment_.contains(partition)) {
      // Answered too late: the partition is somebody else's, who gets the messages again.
      buffer_.drop_answers(partition);
    }  // else when it is open again; or when an attachment says whether it is still ours
  }
  for (const auto partition : work.credit) {
    if (const auto found = streams_.find(partition); found != streams_.end())
      found->second->grant_credit();
  }
  return work.reports;
}

// The timeout can come from the subscription, so it is known only when a stream has opened.
void ConsumerImpl::watch_ack_timeouts() {
  const std::uint32_t timeout_ms = buffer_.ack_timeout_ms();
  if (std::exchange(watched_timeout_ms_, timeout_ms) == timeout_ms) return;
  if (timeout_ms == 0) return unseen_timer_->stop();
  const auto every_ms = std::max(timeout_ms / kLooksPerAckTimeout, 1u);
  unseen_timer_->start(every_ms, every_ms, [this] { extend_unseen(); });
}

void ConsumerImpl::check_deadlines() {
  if (const auto wait_ms = buffer_.check_deadlines(ReceiveBuffer::clock_ms()))
    deadline_timer_->start(*wait_ms, 0, [this] { check_deadlines(); });
}

// Extends the jobs of a worker, whatever its handlers do, and enforces their deadlines.
void ConsumerImpl::supervise_jobs() {
  const std::uint64_t now_ms = ReceiveBuffer::clock_ms();
  const std::uint64_t check_in_ms = buffer_.check_runs(now_ms);
  const std::uint32_t timeout_ms = buffer_.ack_timeout_ms();
  const std::uint32_t every_ms =
      timeout_ms == 0 ? kExtendJobsEveryMs
                      : std::clamp(timeout_ms / kLooksPerAckTimeout, 1U, kExtendJobsEveryMs);
  if (now_ms >= jobs_extended_ms_ + every_ms) {
    jobs_extended_ms_ = now_ms;
    for (const auto& [partition, stream] : streams_) stream->extend_jobs();
  }
  job_timer_->start(std::min(check_in_ms, jobs_extended_ms_ + every_ms - now_ms), 0,
                    [this] { supervise_jobs(); });
}

void ConsumerImpl::report_jobs() {
  const auto keep = shared_from_this();  // a callback may drop the consumer
  JobReports::Due due = buffer_.take_reports();
  for (Warning& warning : due.warnings) {
    warning.topic = topic_;
    client_->warn(warning);
  }
  for (const auto& run : due.cancelled) run->cancellation.request_stop();
}

void ConsumerImpl::post_warning(Warning warning) {
  warning.topic = topic_;
  client_->post([client = client_.get(), warning = std::move(warning)] { client->warn(warning); });
}

// Ack timeouts run from when the application got a message.
void ConsumerImpl::extend_unseen() {
  auto unseen = buffer_.to_extend(client_->loop().now_ms());
  for (std::uint32_t i = 0; i < unseen.size(); ++i) {
    if (const auto found = streams_.find(i); found != streams_.end())
      found->second->answer_apart(AnswerKind::kExtend, std::move(unseen[i]));
  }
}

// ---- The partitions that are ours ----

void ConsumerImpl::attached(TopicId topic_id, const SubscriptionKind& kind) {
  if (kind != buffer_.kind()) {
    drop_streams();  // They were opened under other rules.
    buffer_.set_kind(kind);
  }
  if (topic_id != topic_id_) routes_.assign(routes_.size(), {});  // it was made anew
  topic_id_ = topic_id;
  retries_.clear();
}

void ConsumerImpl::lease_renewed(const NodeLink& link, std::uint64_t until_ms) {
  if (&link == attachment_.coordinator()) buffer_.set_attachment_lease(until_ms);
  for (const auto& [partition, stream] : streams_)
    if (&stream->link() == &link) buffer_.extend_stream_lease(partition, until_ms);
}

void ConsumerImpl::detached() {
  complete_ = learning_ = false;
  buffer_.set_attachment_lease(0);
}

void ConsumerImpl::assigned(Attachment::Assignment partitions) {
  const auto keep = shared_from_this();  // the callback may drop the consumer
  assignment_ = std::move(partitions);
  buffer_.all_answers_due();  // This drops those of partitions that are no longer assigned.
  if (options_.on_assigned) {
    std::vector<std::uint32_t> numbers;
    for (const auto& [partition, epoch] : assignment_) numbers.push_back(partition);
    options_.on_assigned(numbers);
  }
  apply_assignment();
}

void ConsumerImpl::apply_assignment() {
  if (ended_ || attachment_.coordinator() == nullptr) return;
  for (const auto& [partition, stream] : auto(streams_)) {  // which changes
    const auto found = assignment_.find(partition);
    if (found == assignment_.end()) {
      stream->retire();
    } else if (!stream->serves(found->second) || stream->retiring()) {
      streams_.erase(partition);
      stream->make_way();
    }
  }
  if (!assignment_.empty() && assignment_.rbegin()->first >= routes_.size())
    return learn_partitions();
  open_missing();
}

// The topic has grown.
void ConsumerImpl::learn_partitions() {
  if (std::exchange(learning_, true)) return;
  client_->cluster().refresh(topic_, [self = shared_from_this(), attempt = attachment_.attempt()](
                                         const Result<TopicMetadata>& topic) {
    if (self->attachment_.attempt() != attempt || self->ended_) return;
    self->learning_ = false;
    const auto before = self->routes_.size();
    if (topic) self->learned(*topic);
    if (self->routes_.size() > before) return self->apply_assignment();
    self->start_over(
        topic
            ? Error{ErrorCode::kUnknownPartition,
                    "the consumer was assigned a partition that the topic's metadata does not list"}
            : topic.error(),
        true);
  });
}

// Each partition that is ours, as soon as its main is known and connected. Called again whenever
// something of that has changed. A stream with claims cannot wait for the coordinator.
void ConsumerImpl::open_missing() {
  const bool is_attached = attachment_.coordinator() != nullptr;
  if (ended_ || (!is_attached && buffer_.kind().type != SubscriptionType::kQueue)) return;
  if (is_attached && attachment_.is_overdue())
    return buffer_.is_worker() ? end(last_error_) : stop(last_error_);
  buffer_.grow(routes_.size());  // Any refresh of the metadata can have added partitions.
  const auto now_ms = client_->loop().now_ms();
  std::uint64_t next_ms = ~0ull;
  bool unknown = false;
  for (const auto& [partition, epoch] : assignment_) {
    if (partition >= routes_.size() || streams_.contains(partition)) continue;
    if (!is_attached && !buffer_.takes_claims(partition)) continue;
    const auto retry = retries_.find(partition);
    if (retry != retries_.end() && retry->second.not_before_ms > now_ms) {
      next_ms = std::min(next_ms, retry->second.not_before_ms);
      continue;
    }
    auto* link = link_of(partition);
    if (link == nullptr) {
      unknown = true;
      continue;
    }
    links_.add(*link);
    if (link->up()) open_stream(partition, epoch, *link);  // else link_up() comes here again
  }
  if (next_ms != ~0ull) reopen_timer_->start(next_ms - now_ms, 0, [this] { open_missing(); });
  if (unknown) refresh();
  check_complete();
}

void ConsumerImpl::open_stream(std::uint32_t partition, std::uint64_t epoch, NodeLink& link) {
  auto& stream = streams_[partition];
  stream = std::make_shared<PartitionStream>(*client_, buffer_, *this, partition, epoch, link,
                                             routes_[partition].node());
  const bool claims = buffer_.kind().type == SubscriptionType::kQueue && client_->claims_jobs();
  stream->open(topic_id_, attachment_.subscription_id(), options_, attachment_.lease_ms(),
               claims ? attachment_.session() : 0);
}

// A worker also detaches, so that its next attempt or a plain consumer can have the same name.
void ConsumerImpl::stream_failed(std::uint32_t partition, const Error& error) {
  // The next attachment shows whether the subscription still exists.
  if (attachment_.coordinator() == nullptr && buffer_.takes_claims(partition))
    return stream_lost(partition, error);
  buffer_.is_worker() ? end(error) : start_over(error, false);
}

void ConsumerImpl::stream_opened(std::uint32_t partition) {
  refused_.erase(partition);
  retries_.erase(partition);
  watch_ack_timeouts();
  check_deadlines();
  if (buffer_.is_worker()) supervise_jobs();
  if (can_leave_ && can_leave_rosters()) std::exchange(can_leave_, std::nullopt)->set();
  check_complete();
}

// The subscription was reset, or the partition is being taken away and Assigned says so soon: the
// same again, if it is still ours then. Who is refused again and again attaches anew.
void ConsumerImpl::stream_refused(std::uint32_t partition, const Error& error) {
  const auto stream = streams_.extract(partition).mapped();
  // The next attachment will say what is ours.
  if (attachment_.coordinator() == nullptr)
    return stream->end(stream->takes_claims() ? Answers::kDrop : Answers::kKeep);
  // What was given speaks of the past: after a reset these messages come again.
  stream->end(Answers::kDrop);
  if (++refused_[partition] > kRefusalsBeforeAttach) return start_over(error, true);
  retries_[partition].not_before_ms = client_->loop().now_ms() + kReopenMs;
  open_missing();
}

// The partition is still ours: it goes on where its main is now, the others are not disturbed. A
// first redirect is followed at once, later ones with a back-off: two nodes may point at each other
// for a while.
void ConsumerImpl::stream_lost(std::uint32_t partition, const Error& error) {
  const auto stream = streams_.extract(partition).mapped();
  if (stream->retiring()) return stream->end(Answers::kDrop);
  auto& route = routes_[partition];
  if (error.code == ErrorCode::kNotMain) {
    route.redirected(stream->node(), error.node);
  } else if (error.code == ErrorCode::kConnectionLost) {
    route.unreachable(stream->node());
  }
  stream->end(Answers::kKeep);
  complete_ = false;
  last_error_ = error;
  const auto& options = client_->options();
  auto random = client_->cluster().random();
  auto& retry = retries_[partition];
  const bool first = retry.failures++ == 0 && error.node != 0;
  const auto pause_ms =
      first ? 0
            : backoff_ms(retry.failures, options.backoff_min_ms, options.backoff_max_ms, random);
  retry.not_before_ms = client_->loop().now_ms() + pause_ms;
  // The stream opens even while the store is down, which resets the count of failures.
  if (error.code == ErrorCode::kObjectStoreUnavailable)
    retry.not_before_ms += options.backoff_max_ms;
  refresh();
  open_missing();
}

// ---- Where their mains are ----

// Returns an empty string if all nodes that this consumer needs are connected.
std::string ConsumerImpl::why_unreadable() const {
  if (attachment_.coordinator() == nullptr)
    return topic_ + " cannot be read, because the subscription's coordinator is unavailable";
  for (const auto& [partition, epoch] : assignment_) {
    if (partition >= routes_.size() || streams_.contains(partition)) continue;
    if (const NodeLink* link = link_of(partition); link != nullptr && link->up()) continue;
    return topic_ + " partition " + std::to_string(partition) +
           " cannot be read, because it has no reachable main";
  }
  return {};
}

// Warns once about each outage that lasts longer than a failover.
void ConsumerImpl::warn_if_unreadable() {
  constexpr std::uint32_t kChecksBeforeWarning = 4;
  const std::string why = why_unreadable();
  unreadable_checks_ = why.empty() ? 0 : unreadable_checks_ + 1;
  if (!why.empty() && last_error_.code == ErrorCode::kTimedOut) last_error_.message = why;
  if (unreadable_checks_ != kChecksBeforeWarning) return;
  const auto keep = shared_from_this();  // the callback may drop the consumer
  client_->warn({.code = "unreachable", .topic = topic_, .message = why + "; still trying"});
}

void ConsumerImpl::refresh() {
  if (ended_ || std::exchange(refreshing_, true)) return;
  client_->cluster().refresh(
      topic_, [self = shared_from_this()](const Result<TopicMetadata>& topic) {
        self->refreshing_ = false;
        if (self->ended_) return;
        if (!topic) {
          return self->reopen_timer_->start(self->client_->options().backoff_max_ms, 0,
                                            [impl = self.get()] { impl->open_missing(); });
        }
        self->learned(*topic);
        self->leave_replaced();
        self->links_.drop_unused([&](const NodeLink* link) {
          const auto leads_there = [&](const auto& entry) {
            return entry.first < self->routes_.size() && self->link_of(entry.first) == link;
          };
          return link == self->attachment_.coordinator() ||
                 std::ranges::any_of(self->assignment_, leads_there) ||
                 std::ranges::any_of(self->streams_,
                                     [&](const auto& one) { return &one.second->link() == link; });
        });
        self->open_missing();
      });
}

void ConsumerImpl::learned(const TopicMetadata& topic) {
  if (topic.topic_id < topic_id_) return;  // from before it was made anew
  if (topic.topic_id > topic_id_) routes_.clear();
  topic_id_ = topic.topic_id;
  if (routes_.size() < topic.partitions.size()) routes_.resize(topic.partitions.size());
  for (std::size_t i = 0; i < topic.partitions.size(); ++i) {
    const auto& main = topic.partitions[i];
    routes_[i].learned(main.main, main.epoch, main.version);
  }
}

NodeLink* ConsumerImpl::link_of(std::uint32_t partition) const {
  return client_->cluster().link_to(routes_[partition].node());
}

// What silent nodes had and others have now. Of a node that is heard, its own word is waited for:
// it may still confirm answers.
void ConsumerImpl::leave_replaced() {
  for (const auto& [partition, stream] : auto(streams_)) {  // which changes
    const auto* link = link_of(partition);
    if (!stream->link().silent() || link == nullptr || link == &stream->link()) continue;
    if (!streams_.contains(partition)) continue;
    stream_lost(partition, {.code = ErrorCode::kNotMain,
                            .message = "the partition's main moved to another node",
                            .node = routes_[partition].node()});
  }
  // The coordinator is the main of one of the partitions.
  const auto* coordinator = attachment_.coordinator();
  if (coordinator == nullptr || !coordinator->silent()) return;
  const bool leads = std::ranges::any_of(routes_, [&](const PartitionRoute& route) {
    return client_->cluster().link_to(route.node()) == coordinator;
  });
  if (!leads)
    attachment_.lost({ErrorCode::kNotMain, "the subscription's coordinator moved to another node"});
}

void ConsumerImpl::link_silent(NodeLink& link) {
  if (refreshing_) return;
  client_->cluster().doubt(link);
  refresh();
}

// Only what was on this link is lost.
void ConsumerImpl::link_down(NodeLink& link, const Error& reason) {
  if (&link == attachment_.coordinator()) attachment_.lost({reason.code, reason.message});
  for (const auto& [partition, stream] : auto(streams_)) {  // which changes
    if (&stream->link() == &link && streams_.contains(partition))
      stream_lost(partition, {ErrorCode::kConnectionLost, reason.message});
  }
  // Those that waited for this link; metadata may name another main by now.
  bool waited = false;
  for (const auto& [partition, epoch] : assignment_) {
    if (partition >= routes_.size() || streams_.contains(partition)) continue;
    if (link_of(partition) != &link) continue;
    routes_[partition].unreachable(routes_[partition].node());
    waited = true;
  }
  if (!waited) return;
  last_error_ = reason;
  refresh();
}

// ---- The handle ----

Consumer::Consumer(std::shared_ptr<ConsumerImpl> impl, bool owns)
    : impl_(std::move(impl)), owns_(owns) {}
Consumer::Consumer(Consumer&&) noexcept = default;

Consumer& Consumer::operator=(Consumer&& other) noexcept {
  release();
  impl_ = std::move(other.impl_);
  owns_ = other.owns_;
  return *this;
}

Consumer::~Consumer() { release(); }

void Consumer::release() {
  if (impl_ != nullptr && owns_) impl_->abandon();
}

Result<MessageBatch> Consumer::poll(std::uint32_t timeout_ms) { return impl_->poll(timeout_ms); }
void Consumer::answer(AnswerKind kind, std::uint32_t partition, OffsetRange range,
                      std::uint32_t delay_ms) {
  impl_->answer(kind, partition, range, delay_ms);
}
void Consumer::answer(AnswerKind kind, const MessageBatch& batch, std::uint32_t delay_ms) {
  impl_->answer(kind, batch, delay_ms);
}
Status Consumer::acknowledge(const Message& m, std::span<const Output> outputs) {
  return impl_->acknowledge(m, outputs, false, nullptr);
}
Status Consumer::acknowledge_and_wait(const Message& m, std::span<const Output> outputs,
                                      bool* queued) {
  return impl_->acknowledge(m, outputs, true, queued);
}
void Consumer::dead_letter(std::uint32_t partition, OffsetRange range, std::string_view reason) {
  impl_->dead_letter(partition, range, reason);
}
std::uint32_t Consumer::ack_timeout_ms() const { return impl_->ack_timeout_ms(); }
Status Consumer::flush_answers() { return impl_->flush_answers(); }
Status Consumer::close() { return impl_->close(); }
ConsumerStats Consumer::stats() const { return impl_->stats(); }

}  // namespace andyx::client
