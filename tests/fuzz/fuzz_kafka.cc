// Any bytes as a Kafka request and as a Kafka record batch. Decoding stays within the frame, and a
// batch that the server accepts can be read in full by both protocols, also after compaction. Any
// bytes as a stored batch do no harm either.
#include <algorithm>
#include <cstdint>
#include <type_traits>
#include <vector>

#include "kafka_messages_generated.h"
#include "protocol/batch/batch_reader.h"
#include "protocol/batch/byte_order.h"
#include "protocol/batch/checksum.h"
#include "server/core/batch/batch_editor.h"
#include "server/core/batch/kafka_batch.h"
#include "server/core/batch/views.h"
#include "server/kafka/wire/reader.h"
#include "server/kafka/wire/writer.h"
#include "storage/files/crc32c.h"
#include "tests/fuzz/fuzz_check.h"

namespace {

using namespace andyx;
namespace wire = server::kafka::wire;

// Removes the records that the bits of the checksum select.
void check_compaction(const SharedBytes& stored) {
  batch::BatchEditor editor;
  if (!editor.open(stored)) return;
  const batch::Header header = editor.header();
  std::vector<Offset> kept, found;
  for (batch::RecordKey& record : editor.records()) {
    record.keep = (header.checksum >> record.offset % 64 & 1) != 0;
    if (record.keep) kept.push_back(record.offset);
  }
  std::vector<SharedBytes> rewritten;
  if (!editor.rewrite({.clear_transactional = true}, rewritten)) return;
  for (const SharedBytes& bytes : rewritten) {
    FUZZ_CHECK(editor.open(bytes));
    for (const batch::RecordKey& record : editor.records()) found.push_back(record.offset);
    FUZZ_CHECK(batch::kafka_view(bytes.span()));
    (void)batch::native_view(bytes);
    (void)batch::batch_part(bytes, editor.header().last_offset(), editor.header().end_offset());
  }
  FUZZ_CHECK(found == kept);
}

void check_native_view(const batch::WrappedBatch& wrapped) {
  const auto view = batch::native_view(wrapped.bytes);
  FUZZ_CHECK(view);
  std::uint32_t count = 0;
  for (const SharedBytes& converted : *view) {
    FUZZ_CHECK(batch::verify_batch(converted.span()));
    const auto reader = batch::BatchReader::open(converted.span());
    FUZZ_CHECK(reader);
    batch::Record record;
    for (std::uint32_t i = 0; i < reader->count(); ++i) FUZZ_CHECK(reader->read(i, record));
    count += reader->count();
    const auto back = batch::kafka_view(converted.span());
    FUZZ_CHECK(back);
    check_compaction(converted);
  }
  FUZZ_CHECK(count == wrapped.header.count);
}

// Corrects the size and the checksum of a stored batch of any kind.
void check_stored_batch(ByteSpan bytes) {
  if (bytes.size() < batch::kHeaderBytes) return;
  SharedBytes stored = SharedBytes::copy_of(bytes);
  batch::patch_server_fields(stored.mutable_data(), 1, 0, 0);
  batch::store(stored.mutable_data() + batch::at::kSize, static_cast<std::uint32_t>(bytes.size()));
  batch::store(stored.mutable_data() + batch::at::kChecksum,
               batch::checksum64(stored.span().subspan(batch::kChecksumFrom)));
  if (!batch::read_header(stored.span())) return;
  (void)batch::deliver_at_us(stored.span(), 0);
  (void)batch::message_id_hash(stored.span(), 0);
  (void)batch::native_view(stored);
  (void)batch::kafka_view(stored.span());
  check_compaction(stored);
}

void check_batch(ByteSpan produced) {
  const batch::KafkaRules rules{.allow_transactional = true,
                                .delays = {.max_delay_us = batch::DelayRules::kNoLimit}};
  const auto wrapped = batch::wrap_kafka_batch(produced, rules);
  if (!wrapped) return;
  check_native_view(*wrapped);
  const ByteSpan stored = wrapped->bytes.span();
  const auto fetched = batch::kafka_view(stored);
  FUZZ_CHECK(fetched && fetched->size() == batch::kafka_view_bytes(wrapped->header));
  const auto again = batch::wrap_kafka_batch(fetched->span(), rules);
  FUZZ_CHECK(again && again->header.count == wrapped->header.count);
  FUZZ_CHECK(batch::first_with_max_timestamp(stored, 0));
  FUZZ_CHECK(batch::batch_part(wrapped->bytes, wrapped->header.count / 2, wrapped->header.count));
  check_compaction(wrapped->bytes);
}

// Corrects the length and the CRC, which a fuzzer hardly finds by itself.
void check_sealed_batch(ByteSpan produced) {
  constexpr std::size_t kLengthAt = 8, kCountedFrom = 12, kCrcAt = 17, kCrcFrom = 21;
  if (produced.size() < kCrcFrom) return;
  std::vector<std::uint8_t> bytes(produced.begin(), produced.end());
  wire::store(bytes.data() + kLengthAt, static_cast<std::uint32_t>(bytes.size() - kCountedFrom));
  wire::store(bytes.data() + kCrcAt,
              files::extend_crc32c(0, reinterpret_cast<const char*>(bytes.data()) + kCrcFrom,
                                   bytes.size() - kCrcFrom));
  check_batch(bytes);
}

template <typename Request>
void check_request(const SharedBytes& frame) {
  wire::Reader reader(frame);
  if (reader.header().key != Request::kApi.key) return;
  reader.start(Request::kApi);
  Request request;
  decode(reader, request);
  if constexpr (std::is_same_v<Request, wire::ProduceRequest>) {
    if (!reader.status()) return;
    for (const auto& topic : request.topic_data) {
      for (const auto& partition : topic.partition_data) check_batch(partition.records.span());
    }
  }
}

template <typename... Requests>
void check_requests(const SharedBytes& frame, wire::TypeList<Requests...>) {
  (check_request<Requests>(frame), ...);
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  const ByteSpan bytes(data, size);
  check_requests(SharedBytes::copy_of(bytes), wire::Requests{});
  check_batch(bytes);
  check_sealed_batch(bytes);
  check_stored_batch(bytes);
  return 0;
}
