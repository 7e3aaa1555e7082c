#include "tests/sim/cluster/native/topic.h"

namespace andyx::simulation::native {
namespace {

constexpr std::uint32_t kReadBytes = 1U << 20U;
constexpr std::size_t kMaxOutboxMessages = 100;

}  // namespace

Topic::Topic(World& world, client::Admin& admin, TopicPlan plan)
    : world_(world), plan_(std::move(plan)), clients_(world) {
  milestone("topic {}: {} partitions, replication factor {}, async {}, message ids {}, delays {}",
            plan_.name, plan_.spec.partitions, plan_.spec.replication_factor, plan_.spec.async,
            plan_.has_message_ids, plan_.has_delays);
  path_ = must("create topic", admin.create_topic(plan_.name, plan_.spec)).topic;
  if (plan_.has_message_ids)
    must("set settings", admin.scopes().set_settings(path_, {{"dedup-window-ms", "600000"}}));
  if (plan_.min_in_sync != 0) {
    must("set min-in-sync",
         admin.scopes().set_settings(path_, {{"min-in-sync", std::to_string(plan_.min_in_sync)}}));
  }
  on_server_log([this](std::string_view line) {
    is_loss_logged_ |= line.contains("discarded acknowledged") && line.contains(path_);
  });
  for (std::uint32_t i = 0; i < plan_.spec.partitions; ++i) {
    partitions_.push_back(
        {Ledger(fmt::format("{}/{}", plan_.name, i)), expect_progress("reader", i)});
    clients_.start(fmt::format("{}-reader{}", plan_.name, i), ClientGroup::Crashes::kNever,
                   [this, i](client::Client& client, Rng& rng) { follow(client.admin(), i, rng); });
  }
  for (const client::Acks acks : plan_.producers) {
    const std::string name = fmt::format("producer{}", outboxes_.size());
    Outbox& outbox = outboxes_.emplace_back(Outbox{acks});
    for (std::uint32_t i = 0; i < plan_.spec.partitions; ++i)
      outbox.progress.push_back(&expect_progress(name, i));
    clients_.start(
        fmt::format("{}-{}", plan_.name, name), ClientGroup::Crashes::kSometimes,
        [this, &outbox](client::Client& client, Rng& rng) { produce(client, outbox, rng); });
  }
}

Progress& Topic::expect_progress(std::string_view activity, std::uint32_t partition) const {
  return world_.expect_progress(fmt::format("{}/{} {}", plan_.name, partition, activity),
                                plan_.spec.async || plan_.spec.replication_factor != 0);
}

// Applies the durability tables of docs/concepts/guarantees.md.
bool Topic::may_lose(client::Acks acks) const {
  const Plan& run = world_.plan();
  if (acks == client::Acks::kNone) return run.profile != Profile::kCalm;
  const bool can_fail_over =
      plan_.spec.replication_factor != 1 && !plan_.spec.async && !run.hits_only_followers;
  return acks == client::Acks::kMain && run.profile == Profile::kFaulty && can_fail_over;
}

// ---- Producers ----

client::ProducerOptions Topic::producer_options(client::Acks acks, Rng& rng) const {
  client::ProducerOptions options{.topic = path_, .acks = acks};
  options.on_batch = [this, acks](const client::BatchOutcome& batch) {
    if (batch.error != nullptr) {
      // A partition that has lost all of a producer's batches does not know the producer.
      const bool may_be_unknown = acks == client::Acks::kNone && may_lose(acks);
      if (batch.error->code == ErrorCode::kUnknownProducer && may_be_unknown) return;
      // After a day without traffic, it cannot tell whether a resent batch is a duplicate.
      if (batch.error->code == ErrorCode::kUnknownProducer && world_.plan().skips_days &&
          batch.error->stored == Storedness::kMaybeStored)
        return;
      return check_error(world_, "send", *batch.error);
    }
    note("{}/{}: {} acknowledged at {}", plan_.name, batch.partition, batch.count,
         static_cast<std::int64_t>(batch.base_offset));
  };
  if (!rng.one_in(3)) return options;
  options.compression = static_cast<client::Compression>(rng.below(3));
  options.linger_ms = rng.one_in(2) ? 0 : 20;
  // Few outages last long enough for a send to fail with the default timeout.
  if (world_.plan().profile == Profile::kFaulty) options.delivery_timeout_ms = 1'500;
  return options;
}

void Topic::produce(client::Client& client, Outbox& outbox, Rng& rng) {
  if (!plan_.has_message_ids) outbox.entries.clear();
  for (auto& [id, entry] : outbox.entries) {
    entry.is_in_flight = false;
    entry.message->is_resent = true;
  }
  client::ProducerOptions options = producer_options(outbox.acks, rng);
  if (plan_.has_single_producers) {
    options.name = current_process()->host();
    options.instance = client::ProducerInstance::kSingle;
  }
  auto producer = client.producer(std::move(options));
  // The server may not have noticed the end of the previous instance yet.
  if (!producer && producer.error().code == ErrorCode::kProducerBusy) return;
  if (!producer) return check_error(world_, "open producer", producer.error());
  const std::uint64_t producer_id = ++last_id_;
  for (std::uint64_t burst = 0; !clients_.is_stopping();) {
    if (burst == 0 && rng.one_in(30)) burst = rng.between(5, 20);
    sleep(rng.below(burst > 0 ? 2 * kMs : 400 * kMs));
    if (burst > 0) --burst;
    if (world_.is_idle()) continue;
    for (auto n = rng.between(1, 3); n > 0 && outbox.entries.size() < kMaxOutboxMessages; --n)
      compose(outbox, producer_id, rng);
    std::vector<std::uint64_t> due;  // The entries can change while a send blocks.
    for (const auto& [id, entry] : outbox.entries)
      if (!entry.is_in_flight) due.push_back(id);
    for (const std::uint64_t id : due) send(*producer, outbox, id);
  }
  static_cast<void>(producer->close());  // on_batch has checked the errors.
  for (const auto& [id, entry] : outbox.entries)
    if (entry.is_in_flight) violation("no-outcome", "message {}", entry.message->number);
}

void Topic::compose(Outbox& outbox, std::uint64_t producer, Rng& rng) {
  const auto partition = static_cast<std::uint32_t>(rng.below(plan_.spec.partitions));
  SentMessage message{.producer = producer,
                      .key = fmt::format("{}-{}", partition, rng.below(5)),
                      .may_be_lost = may_lose(outbox.acks)};
  if (plan_.has_busy_key && !rng.one_in(5)) message.key = fmt::format("{}-0", partition);
  const std::uint64_t bytes =
      rng.below(plan_.has_large_messages && rng.one_in(100) ? 100'000 : 200);
  while (message.payload.size() < bytes) message.payload += std::to_string(rng.next());
  if (plan_.has_delays && rng.one_in(10))
    message.deliver_at_us = net::wall_time_us() + static_cast<TimeUs>(rng.below(8 * kSecond));
  outbox.entries.insert({++last_id_, {partition, &ledger(partition).add(std::move(message))}});
}

void Topic::send(client::Producer& producer, Outbox& outbox, std::uint64_t id) {
  Outbox::Entry& entry = outbox.entries.at(id);
  const std::string message_id = std::to_string(id);
  client::OutMessage message{.key = entry.message->key,
                             .payload = entry.message->payload,
                             .deliver_at_us = entry.message->deliver_at_us,
                             .partition = entry.partition};
  if (plan_.has_message_ids) message.message_id = message_id;
  const auto completed = [this, &outbox, &entry, id](const client::SendOutcome& outcome) {
    entry.is_in_flight = false;
    ledger(entry.partition).completed(*entry.message, outcome);
    if (outcome) outbox.progress[entry.partition]->advance();
    const bool is_repeated_anyway = outcome && id % 50 == 0 && !entry.message->is_resent;
    if (plan_.has_message_ids && (entry.message->fate == Fate::kMaybeStored || is_repeated_anyway))
      entry.message->is_resent = true;
    else
      outbox.entries.erase(id);
  };
  entry.is_in_flight = true;
  must("send", producer.send(message, completed));
}

// ---- Readers ----

void Topic::follow(client::Admin admin, std::uint32_t partition, Rng& rng) {
  for (Offset next = 0; !clients_.is_stopping(); sleep(rng.below(600 * kMs))) {
    const Offset before = next;
    Offset earlier = rng.below(next + 1);
    const auto committed = rng.one_in(8) ? read(admin, partition, earlier, 2'000)
                                         : read(admin, partition, next, kReadBytes);
    if (!committed) check_error(world_, "read", committed.error());
    if (next > before) partitions_[partition].reads.advance();
  }
}

Result<Offset> Topic::read(client::Admin& admin, std::uint32_t partition, Offset& next,
                           std::uint32_t max_bytes) {
  Ledger& log = ledger(partition);
  next = std::max(next, log.start());
  auto result = admin.read(path_, partition, next, max_bytes, 500);
  if (!result && result.error().code == ErrorCode::kOffsetOutOfRange) {
    if (!log.may_be_deleted(next))
      violation("committed-unreadable", "{}: {}", log.name(), result.error().message);
    const auto bounds = admin.lookup_offset(path_, partition, client::Start::earliest());
    if (!bounds) return std::unexpected(bounds.error());
    log.saw_bounds(bounds->start_offset, bounds->committed_offset);
    next = std::max(next, log.start());
    return bounds->committed_offset;
  }
  if (!result) return std::unexpected(result.error());
  for (client::Message message; result->messages.next(message); ++next) {
    if (message.offset != next)
      violation("read-gap", "{}: got offset {} instead of {}", log.name(), message.offset, next);
    log.received(message);
  }
  must("decode", result->messages.status());
  count("native.read", result->messages.count());
  log.saw_bounds(result->start_offset, result->committed_offset);
  return result->committed_offset;
}

// ---- The end of a run ----

void Topic::finish(client::Admin& admin) {
  clients_.stop();
  sleep(kSecond);  // Messages with weak acks are committed after their acknowledgement.
  for (std::uint32_t i = 0; i < plan_.spec.partitions; ++i) {
    Offset next = 0, committed = 0;
    const bool is_read = eventually(kFinishTimeout, [&] {
      committed = must("read", read(admin, i, next, kReadBytes));
      return next >= committed;
    });
    if (!is_read) violation("committed-unreadable", "{}: offset {}", ledger(i).name(), next);
    check_loss_counts(admin, i, ledger(i).finish(committed, !world_.plan().loses_disks));
  }
}

void Topic::check_loss_counts(client::Admin& admin, std::uint32_t partition,
                              std::uint64_t lost) const {
  const auto info = must("describe topic", admin.describe_topic(path_)).partitions.at(partition);
  if (info.lost > 0) violation("not-repaired", "{}: {} messages are corrupt", path_, info.lost);
  bool is_at_risk = false;
  for (const client::Acks acks : plan_.producers)
    is_at_risk |= acks == client::Acks::kMain && may_lose(acks);
  if (info.discarded > 0 && !is_at_risk)
    violation("false-loss-report", "{} counts {} discarded messages", path_, info.discarded);
  if (lost == 0) return;
  const std::uint64_t total = must("cluster status", admin.cluster_status()).discarded;
  if (info.discarded < lost || total < lost || !is_loss_logged_) {
    violation("loss-not-counted", "{} lost {} messages; it counts {}, the cluster {}; logged: {}",
              path_, lost, info.discarded, total, is_loss_logged_);
  }
  const std::string metric = fmt::format("andyx_discarded_messages_total {}\n", total);
  if (!must("diagnostics", admin.node_diagnostics()).metrics.contains(metric))
    violation("loss-not-counted", "the metrics lack {}", metric);
  count("native.reported-losses", lost);
}

}  // namespace andyx::simulation::native
