// Any bytes as a Kafka request and as a Kafka record batch. Decoding stays within the frame, and a
// batch that the server accepts can be read in full by both protocols.
#include <algorithm>
#include <cstdint>
#include <type_traits>
#include <vector>

#include "kafka_messages_generated.h"
#include "protocol/batch/batch_reader.h"
#include "server/core/batch/kafka_batch.h"
#include "server/core/batch/views.h"
#include "server/kafka/wire/reader.h"
#include "server/kafka/wire/writer.h"
#include "storage/files/crc32c.h"
#include "tests/fuzz/fuzz_check.h"

namespace {

using namespace andyx;
namespace wire = server::kafka::wire;

void check_native_view(const batch::WrappedBatch& wrapped, bool nulls) {
  const auto view = batch::native_view(wrapped.bytes, {.nulls = nulls});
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
  }
  FUZZ_CHECK(count == wrapped.header.count);
}

void check_batch(ByteSpan produced) {
  const auto wrapped = batch::wrap_kafka_batch(produced);
  if (!wrapped) return;
  check_native_view(*wrapped, true);
  check_native_view(*wrapped, false);
  const ByteSpan stored = wrapped->bytes.span();
  const auto fetched = batch::kafka_view(stored);
  FUZZ_CHECK(fetched && fetched->size() == batch::kafka_view_bytes(wrapped->header));
  const auto again = batch::wrap_kafka_batch(fetched->span());
  FUZZ_CHECK(again && again->header.count == wrapped->header.count);
  FUZZ_CHECK(batch::first_with_max_timestamp(stored, 0));
  FUZZ_CHECK(batch::kafka_batch_part(stored, wrapped->header.count / 2, wrapped->header.count));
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
  return 0;
}
