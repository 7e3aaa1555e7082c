// The filter of a subscription. A batch is evaluated when delivery reaches it, and the core settles
// its rejected messages immediately before it takes the others.
#include <cassert>

#include "server/broker/loop/dropped.h"
#include "server/broker/schemas/loop_schemas.h"
#include "server/broker/subscription/subscribed_log.h"
#include "server/broker/subscription/subscription.h"
#include "server/core/group/group_settings.h"
#include "server/core/metadata/share_subscription.h"
#include "server/core/subscription/batch_filter.h"
#include "server/registry/topic_schemas.h"

namespace andyx::server {

namespace {

// Decodes for one evaluation, which it ends at a schema that may be too new for this node, or after
// a slice of time.
class SlicedDecoder {
 public:
  SlicedDecoder(CoreLoop& loop, const Topic& topic, Offset caught_up_end)
      : payloads_(loop.image_pointer(), topic.name, loop.node().schemas->cache()),
        keys_(loop.image_pointer(), topic.name, loop.node().schemas->cache(), formats::Part::kKey),
        is_validated_(topic.effective.schema_validation != SchemaValidation::kOff),
        caught_up_end_(caught_up_end) {}

  std::optional<tools::Decoding> operator()(Offset offset, formats::Part part,
                                            const formats::Framing& framing) {
    constexpr std::uint64_t kDecodingSliceNs = 20'000'000;
    // Both parts of a message are in one slice, or a slow key could prevent any progress.
    if (std::exchange(offset_, offset) != offset) {
      const std::uint64_t now_ns = net::monotonic_ns();
      if (deadline_ns_ == 0) deadline_ns_ = now_ns + kDecodingSliceNs;
      if (now_ns > deadline_ns_) return std::nullopt;
    }
    const bool is_key = part == formats::Part::kKey;
    if (is_key && keys_.is_plain_key(framing)) return tools::Decoding{};
    registry::TopicSchemas& schemas = is_key ? keys_ : payloads_;
    if (!schemas.select(framing)) {
      if (offset >= caught_up_end_) return std::nullopt;
      // A payload's schema may be imported later, and a rejected message would be lost by then.
      const bool may_have_schema =
          is_key ? keys_.was_deleted(framing) : is_validated_ || payloads_.is_registry_in_use();
      return tools::Decoding{.is_unknown = framing.is_in_header() || may_have_schema};
    }
    const auto json = formats::decoded_json(&schemas.decode(framing));
    return tools::Decoding{.json = json, .is_unknown = !json};
  }

 private:
  registry::TopicSchemas payloads_, keys_;
  bool is_validated_;
  Offset caught_up_end_, offset_ = kNoOffset;
  std::uint64_t deadline_ns_ = 0;
};

}  // namespace

struct Subscription::Filtering {
  DeliveryFilter source;
  Result<tools::MessageFilter> compiled;
  struct Lane {
    FilterResult result;
    MemoryCharge memory;
  };
  std::array<Lane, 2> lanes{};  // for fresh messages, and for redeliveries
  // The metadata is newer than the messages below this offset, so it lacks none of their schemas.
  Offset caught_up_end = 0;
  bool has_ended_early = false;  // Evaluations must then begin at the wanted message.
};

void Subscription::drop_filter() {
  filtering_.reset();
  filter_position_ = 0;
  drop_expiry_times();
}

// A share group's filter and key order are not among the terms of a request, because they can
// change during the wait.
void Subscription::follow_metadata() {
  const Image& image = partition_.loop().image();
  if (std::exchange(filter_position_, image.position) == image.position) return;
  DeliveryFilter filter = record_->delivery.filter();
  if (pulled_) {
    auto [name_space, id] = share_group_of(record_->name, partition_.topic().name);
    const GroupSettings settings =
        group_settings(image.group_configs, {std::move(name_space), std::move(id)});
    filter = settings.share_filter;
    group_orders_keys_ = settings.share_key_ordered;
  }
  if (filter.empty())
    filtering_.reset();
  else if (!filtering_ || filtering_->source != filter)
    filtering_ = std::make_shared<Filtering>(Filtering{filter, compile_filter(filter)});
}

// Returns true if the batch has to be evaluated first. The want stays pending until then.
bool Subscription::await_filter(const SubscriptionCore::Want& want, const SharedBytes& batch) {
  return await_evaluation(want, batch) || await_times(want, batch);
}

bool Subscription::await_evaluation(const SubscriptionCore::Want& want, const SharedBytes& batch) {
  // Evaluating this much takes less time than waking another thread.
  constexpr std::size_t kMaxBytesOnLoop = 2 * limits::kKiB;
  follow_metadata();
  if (!filtering_) return false;
  const batch::Header header = *batch::read_header(batch.span());
  Filtering::Lane& lane = filtering_->lanes[want.redelivery];
  if (header.records() == 0 || lane.result.covers(want.from)) return false;
  // Delayed messages can become due one by one, alternating between batches.
  constexpr Offset kMaturedLookAhead = 64;
  const bool is_sparse = want.redelivery && (header.flags & batch::kFlagDeliverAt) != 0;
  const OffsetRange wanted =
      is_sparse
          ? OffsetRange{want.from, std::max(want.from + kMaturedLookAhead, core_.run_at(want).last)}
          : OffsetRange{filtering_->has_ended_early ? want.from : header.base_offset,
                        end_offset() - 1};
  FilterQueue& queue = partition_.loop().filters();
  const std::string& tenant = partition_.topic().name.tenant;
  const FilterPace::Duration lag(net::wall_time_us() - header.append_time_us);
  if (filtering_->compiled && header.kind == batch::Kind::kNative &&
      header.body_bytes <= kMaxBytesOnLoop && !queue.is_paused(tenant)) {
    const auto no_decoder = [](Offset, formats::Part, const formats::Framing&) {
      return std::nullopt;
    };
    const std::uint64_t began_ns = net::monotonic_ns();
    auto result = apply_filter(*filtering_->compiled, {&batch, 1}, wanted, no_decoder);
    queue.charge(tenant, filter_time_since(began_ns), lag);
    if (result && result->covers(want.from)) {
      lane = {std::move(*result), {}};
      return false;
    }
  }
  auto finish = [this, want, alive = std::weak_ptr(alive_),
                 same = std::weak_ptr(filtering_)](Result<FilterResult> result) {
    if (alive.expired()) return;
    if (!result) return fetched(want, std::unexpected(result.error()));
    if (const auto filtering = same.lock()) {
      if (!result->covers(want.from) && std::exchange(filtering->has_ended_early, true))
        return await_schema(want);
      const std::size_t bytes =
          (result->rejected.capacity() + result->without_schema.capacity()) * sizeof(OffsetRange);
      filtering->lanes[want.redelivery] = {
          std::move(*result), partition_.loop().node().memory.charge(MemoryKind::kReads, bytes)};
    }
    core_.fetch_failed(want);
    pump();
  };
  std::vector<SharedBytes> batches = batches_to_filter(want, batch);
  std::size_t bytes = 0;
  for (const SharedBytes& each : batches) bytes += each.size();
  SlicedDecoder decoder(partition_.loop(), partition_.topic(), filtering_->caught_up_end);
  queue.add(tenant,
            [&queue, tenant, lag, filter = filtering_->compiled, batches = std::move(batches),
             wanted, finish, decoder = std::move(decoder),
             memory = partition_.loop().node().memory.charge(MemoryKind::kReads, bytes)]() mutable {
              const std::uint64_t began_ns = net::monotonic_ns();
              Result<FilterResult> result =
                  filter ? apply_filter(*filter, batches, wanted, std::ref(decoder))
                         : std::unexpected(filter.error());
              return [&queue, tenant, lag, finish, worked = filter_time_since(began_ns),
                      result = std::move(result)]() mutable {
                queue.charge(tenant, worked, lag);
                finish(std::move(result));
              };
            });
  return true;
}

// Evaluates the wanted message again once this node has caught up with the controller, or has
// failed to.
void Subscription::await_schema(const SubscriptionCore::Want& want) {
  partition_.loop().catch_up().request(
      [this, want, end = end_offset(), alive = std::weak_ptr(alive_)](const Status& status) {
        constexpr std::uint64_t kSchemaRetryMs = 500;
        if (alive.expired()) return;
        const auto resume = [this, want] {
          core_.fetch_failed(want);
          pump_later();
        };
        CoreLoop& loop = partition_.loop();
        if (!status)
          return loop.deadlines().add(loop.net_loop().now_ms() + kSchemaRetryMs, alive_, resume);
        if (filtering_) filtering_->caught_up_end = end;
        resume();
      });
}

// Returns `first` and some of the following batches, if they are in memory.
std::vector<SharedBytes> Subscription::batches_to_filter(const SubscriptionCore::Want& want,
                                                         const SharedBytes& first) {
  constexpr std::size_t kFilterRunBytes = 256 * limits::kKiB;
  std::vector<SharedBytes> batches{first};
  if (want.redelivery) return batches;
  if (const ReadAhead& ahead = read_ahead_[0];
      ahead.next != batch::Runs::end() && (*ahead.next).data() == first.data())
    return ahead.batches.from(want.from).split();
  for (std::size_t bytes = first.size(); bytes < kFilterRunBytes; bytes += batches.back().size()) {
    const Offset next = batch::read_header(batches.back().span())->end_offset();
    const CachedBatch* const cached =
        next < end_offset() ? partition_.reader().cached(next) : nullptr;
    if (cached == nullptr) break;
    batches.push_back(cached->bytes);
  }
  return batches;
}

// Settles rejected and expired messages, and limits `batch` to the part that has none left. Returns
// true if the wanted message was one of them. Only messages that match the filter can expire.
bool Subscription::filter_out(const SubscriptionCore::Want& want, SubscriptionCore::Batch& batch) {
  if (filtering_) {
    leave_out_rejected(want, batch);
    if (core_.is_left_out(want.from)) return true;
  }
  if (expired_.ranges.empty() && expired_.end == kNoOffset) return false;
  leave_out_expired(want, batch);
  return core_.is_left_out(want.from);
}

void Subscription::leave_out_rejected(const SubscriptionCore::Want& want,
                                      SubscriptionCore::Batch& batch) {
  Filtering::Lane& lane = filtering_->lanes[want.redelivery];
  assert(lane.result.covers(want.from));
  // A share consumer takes only one range at a time.
  const std::size_t max_ranges = pulled_ ? 1 : 1'024;
  const auto rejected = lane.result.rejected_from(want.from, max_ranges);
  const std::uint64_t before = core_.filtered();
  batch.limit = std::min(batch.limit, expired_.end);
  batch.limit = std::min({batch.limit, lane.result.end, core_.filter_out(want, batch, rejected)});
  if (rejected.size() == max_ranges) batch.limit = std::min(batch.limit, rejected.back().last + 1);
  const std::uint64_t filtered = core_.filtered() - before;
  partition_.loop().topic_counters().of(partition_.topic_id(), record_->id).filtered += filtered;
  // Some of these offsets may have been settled before.
  const std::uint64_t undecoded =
      std::min(filtered, lane.result.count_without_schema(want.from, batch.limit));
  if (undecoded > 0)
    report_skipped_without_schema(partition_.loop().node(), partition_.topic_id(), record_->name,
                                  undecoded);
}

}  // namespace andyx::server
