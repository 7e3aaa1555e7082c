// The delivery times that follow a stored Kafka batch.
#include <doctest/doctest.h>

#include "protocol/batch/run_writer.h"
#include "server/core/batch/batch_editor.h"
#include "server/core/batch/gaps_and_markers.h"
#include "server/core/batch/kafka_records.h"
#include "server/core/batch/views.h"
#include "tests/server/core/batch/kafka_samples.h"

namespace andyx::test::kafka_delays_test {
namespace {

using Times = std::vector<TimeUs>;

constexpr batch::DelayRules kAnyDelay{.now_us = 5'000, .max_delay_us = batch::DelayRules::kNoLimit};

KafkaMessage due_at(const std::vector<Nullable>& values) {
  KafkaMessage message{.timestamp_ms = 2, .key = "k"};
  for (const Nullable& value : values) message.headers.emplace_back("andyx-deliver-at", value);
  return message;
}

std::string sample(const KafkaShape& shape = {}) {
  return kafka_batch({due_at({"7"}), due_at({}), due_at({"9"}), due_at({"8"})}, shape);
}

batch::WrappedBatch wrap(const std::string& sent,
                         const batch::KafkaRules& rules = {.delays = kAnyDelay}) {
  return batch::wrap_kafka_batch(span_of(sent), rules).value();
}

// Also checks what a Kafka consumer would receive.
Times times_of(const SharedBytes& stored) {
  const batch::Header header = batch::read_header(stored.span()).value();
  CHECK(batch::verify_checksum(stored.span(), header));
  const SharedBytes view = batch::kafka_view(stored.span()).value();
  CHECK(batch::kafka_crc_matches(view.span().subspan(batch::kKafkaPrefixBytes)));
  if (header.is_kafka()) CHECK(view.size() == batch::kafka_view_bytes(header));
  Times times(header.count);
  for (std::uint32_t i = 0; i < header.count; ++i)
    times[i] = batch::deliver_at_us(stored.span(), i);
  return times;
}

TEST_CASE("kafka delays: the last valid header counts if it is in the future") {
  const auto wrapped = wrap(kafka_batch(
      {due_at({"9", "006"}), due_at({"9", "5"}), due_at({"7", "x"}),
       due_at({"", "-9", "+9", "9 ", "9.0", std::nullopt}), due_at({std::string(30, '9')})}));
  CHECK(times_of(wrapped.bytes) == Times{6'000, 0, 7'000, 0, INT64_MAX});
  CHECK(wrapped.malformed_delays == 1);
  CHECK(wrapped.undelayed == 0);
  CHECK(wrap(kafka_batch({due_at({"5"}), due_at({})})).header.flags == 0);
}

TEST_CASE("kafka delays: native readers get the times, and Kafka consumers the original bytes") {
  for (const Codec codec : kCodecs) {
    const std::string sent = sample({.codec = codec, .leader_epoch = 0});
    const SharedBytes stored = wrap(sent).bytes;
    CHECK(times_of(batch::native_view(stored)->front()) == Times{7'000, 0, 9'000, 8'000});

    SharedBytes both = SharedBytes::copy_of(span_of(text_of(stored) + text_of(stored)));
    batch::patch_server_fields(both.mutable_data() + stored.size(), 0, 4, 0);
    batch::RunWriter writer(batch::Form::kPacked);
    writer.use(both);
    writer.copy(both.data());
    writer.copy(both.data() + stored.size());
    const auto pieces = batch::fetch_pieces(writer.take());
    std::string fetched;
    for (const SharedBytes& piece : pieces.value()) fetched += text_of(piece);
    CHECK(fetched == sent + sample({.codec = codec, .base_offset = 4, .leader_epoch = 0}));
  }
}

TEST_CASE("kafka delays: every rewrite keeps the times of the remaining records") {
  batch::KafkaRules rules{
      .log_append_time = true, .allow_transactional = true, .delays = kAnyDelay};
  rules.topic.codec = std::to_underlying(batch::KafkaCodec::kGzip);
  auto wrapped = wrap(
      sample({.producer_id = 7, .producer_epoch = 0, .sequence = 0, .attributes = 0x10}), rules);
  const Times all{7'000, 0, 9'000, 8'000};
  CHECK(times_of(wrapped.bytes) == all);
  batch::stamp_log_append_time(wrapped.bytes, wrapped.header);
  CHECK(times_of(wrapped.bytes) == all);
  CHECK(times_of(batch::batch_part(wrapped.bytes, 1, 3).value()) == Times{0, 9'000});

  batch::BatchEditor editor;
  REQUIRE(editor.open(wrapped.bytes));
  std::vector<SharedBytes> out;
  REQUIRE(editor.rewrite({.clear_transactional = true}, out));
  CHECK(times_of(out.back()) == all);
  editor.records()[2].keep = false;
  REQUIRE(editor.rewrite({}, out));
  CHECK(times_of(out.back()) == Times{7'000, 0, 0, 8'000});
  CHECK(times_of(batch::native_view(out.back())->back()) == Times{8'000});
  CHECK(times_of(batch::make_empty_batch(wrapped.header)) == Times(4));
}

TEST_CASE("kafka delays: only the records beyond a limit lose their delay") {
  for (const batch::DelayRules& limited :
       {batch::DelayRules{5'000, 3'000}, batch::DelayRules{5'000, 9'000, 6'000}}) {
    const auto wrapped = wrap(sample(), {.is_mirrored = true, .delays = limited});
    CHECK(times_of(wrapped.bytes) == Times{7'000, 0, 0, 8'000});
    CHECK(wrapped.undelayed == 1);
  }
  const auto plain = wrap(sample(), {.delays = {.now_us = 5'000}});
  CHECK(plain.header.flags == 0);
  CHECK(plain.undelayed == 3);
}

TEST_CASE("kafka delays: the times must fit into the batch") {
  KafkaMessages messages(4, due_at({"7"}));
  for (KafkaMessage& each : messages) each.value = std::string(limits::kMaxBatchBytes / 5, 'v');
  const std::size_t room =
      limits::kMaxBatchBytes - batch::kHeaderBytes - kafka_batch(messages).size();
  messages[0].value->append(room, 'v');
  const std::string sent = kafka_batch(messages);
  const auto rejected = batch::wrap_kafka_batch(span_of(sent), {.delays = kAnyDelay});
  REQUIRE_FALSE(rejected);
  CHECK(rejected.error().fault == batch::KafkaFault::kTooLarge);
  CHECK(wrap(sent, {.is_mirrored = true, .delays = kAnyDelay}).undelayed == 4);

  auto wrapped = wrap(kafka_batch({{.value = ""}}));
  for (SharedBytes stored : {wrapped.bytes, batch::make_empty_batch(wrapped.header)}) {
    batch::store(stored.mutable_data() + batch::at::kFlags, batch::kFlagDeliverAt);
    CHECK_FALSE(batch::read_header(stored.span()));
  }
}

TEST_CASE(
    "kafka delays: the gap of an aborted batch covers delays, but that of a marker does not") {
  const auto gap_covers_delays = [](const SharedBytes& stored) {
    const SharedBytes gap = batch::make_gap(batch::read_header(stored.span()).value());
    return batch::covers_delays(batch::read_header(gap.span()).value());
  };
  CHECK(gap_covers_delays(wrap(sample()).bytes));
  CHECK_FALSE(gap_covers_delays(batch::make_marker({.producer_id = 7, .transaction_number = 1})));
}

}  // namespace
}  // namespace andyx::test::kafka_delays_test
