#include "server/core/batch/kafka_codecs.h"

#define ZLIB_CONST
#include <fmt/format.h>
#include <lz4frame.h>
#include <snappy.h>
#include <zlib.h>
#include <zstd.h>
#include <zstd_errors.h>

#include <algorithm>
#include <array>
#include <bit>
#include <memory>
#include <utility>

#include "protocol/base/limits.h"
#include "protocol/batch/batch_format.h"
#include "protocol/batch/compression.h"
#include "server/core/batch/big_endian.h"

namespace andyx::batch {
namespace {

constexpr std::size_t kFirstBufferBytes = 64 * limits::kKiB;

constexpr int kGzipWindowBits = 16 + MAX_WBITS;  // the 16 selects gzip framing

constexpr std::array<std::uint8_t, 8> kXerialMagic = {0x82, 'S', 'N', 'A', 'P', 'P', 'Y', 0};
constexpr std::size_t kXerialHeaderBytes = 16;  // the magic number and two versions
constexpr std::size_t kMaxSnappyRatio = 22;     // three bytes copy at most 64

constexpr std::array<std::uint8_t, 4> kLz4Magic = {0x04, 0x22, 0x4D, 0x18};
constexpr std::uint8_t kLz4IndependentBlocks = 0x20;
constexpr std::uint8_t kLz4Dictionary = 0x01;

bool starts_with(ByteSpan bytes, ByteSpan prefix) {
  return bytes.size() >= prefix.size() && std::ranges::equal(bytes.first(prefix.size()), prefix);
}

std::unexpected<Error> invalid_data(std::string_view codec, std::string_view why) {
  return fail(ErrorCode::kDecompressionFailed,
              fmt::format("the records are not valid {} data: {}", codec, why));
}

std::unexpected<Error> decompresses_too_far() {
  return fail(ErrorCode::kMessageTooLarge,
              fmt::format("the records decompress to more than {} bytes", kMaxKafkaRecordsBytes));
}

bool compress_gzip(ByteSpan input, std::vector<std::uint8_t>& output) {
  // The highest level without lazy matching. It is about twice as fast as the default.
  constexpr int kLevel = 3;
  constexpr int kMemoryLevel = 8;
  z_stream stream{};
  if (deflateInit2(&stream, kLevel, Z_DEFLATED, kGzipWindowBits, kMemoryLevel,
                   Z_DEFAULT_STRATEGY) != Z_OK) {
    return false;
  }
  const std::unique_ptr<z_stream, int (*)(z_stream*)> end(&stream, deflateEnd);
  output.resize(input.size());
  stream.next_in = input.data();
  stream.avail_in = static_cast<uInt>(input.size());
  stream.next_out = output.data();
  stream.avail_out = static_cast<uInt>(output.size());
  if (deflate(&stream, Z_FINISH) != Z_STREAM_END) return false;
  output.resize(stream.total_out);
  return true;
}

// Writes one block without xerial framing, as librdkafka does.
bool compress_snappy(ByteSpan input, std::vector<std::uint8_t>& output) {
  output.resize(::snappy::MaxCompressedLength(input.size()));
  std::size_t size = 0;
  ::snappy::RawCompress(reinterpret_cast<const char*>(input.data()), input.size(),
                        reinterpret_cast<char*>(output.data()), &size);
  output.resize(size);
  return true;
}

bool compress_lz4(ByteSpan input, std::vector<std::uint8_t>& output) {
  LZ4F_preferences_t preferences{};
  preferences.frameInfo.blockSizeID = LZ4F_max64KB;
  preferences.frameInfo.blockMode = LZ4F_blockIndependent;
  output.resize(LZ4F_compressFrameBound(input.size(), &preferences));
  const std::size_t size =
      LZ4F_compressFrame(output.data(), output.size(), input.data(), input.size(), &preferences);
  if (LZ4F_isError(size) != 0) return false;
  output.resize(size);
  return true;
}

// Java takes an empty block for the end of the frame.
bool has_early_empty_lz4_block(ByteSpan frame) {
  constexpr std::uint8_t kHasBlockChecksums = 0x10, kHasContentSize = 0x08;
  constexpr std::uint32_t kIsStored = 0x8000'0000;
  const std::uint8_t flags = frame[kLz4Magic.size()];
  bool follows_empty = false;
  for (std::size_t at = (flags & kHasContentSize) != 0 ? 15 : 7; at + 4 <= frame.size();) {
    const std::uint32_t word = std::byteswap(load_big<std::uint32_t>(frame.data() + at));
    if (word == 0) break;
    const bool is_empty = word == kIsStored || word == 1;
    if (follows_empty && !is_empty) return true;
    follows_empty = is_empty;
    at += (word & ~kIsStored) + ((flags & kHasBlockChecksums) != 0 ? 8 : 4);
  }
  return false;
}

// See RFC 8878, section 3.1.1.1.
bool has_large_zstd_window(ByteSpan frames) {
  constexpr std::array<std::uint8_t, 4> kMagic = {0x28, 0xB5, 0x2F, 0xFD};
  constexpr std::uint8_t kSingleSegment = 0x20, kMaxWindowDescriptor = (27 - 10) << 3;
  while (frames.size() > 5) {
    if (starts_with(frames, kMagic) && (frames[4] & kSingleSegment) == 0 &&
        frames[5] > kMaxWindowDescriptor)
      return true;
    frames = frames.subspan(
        std::min(frames.size(), ZSTD_findFrameCompressedSize(frames.data(), frames.size())));
  }
  return false;
}

}  // namespace

const char* find_unreadable_frame(KafkaCodec codec, ByteSpan input) {
  if (codec == KafkaCodec::kLz4 && has_early_empty_lz4_block(input))
    return "an empty LZ4 block precedes further data";
  if (codec == KafkaCodec::kZstd && has_large_zstd_window(input))
    return "a Zstd frame has a window of more than 128 MiB";
  return nullptr;
}

bool kafka_compress(KafkaCodec codec, ByteSpan input, std::vector<std::uint8_t>& output) {
  output.clear();
  bool done = false;
  switch (codec) {
    case KafkaCodec::kNone:
      break;
    case KafkaCodec::kGzip:
      done = compress_gzip(input, output);
      break;
    case KafkaCodec::kSnappy:
      done = compress_snappy(input, output);
      break;
    case KafkaCodec::kLz4:
      done = compress_lz4(input, output);
      break;
    case KafkaCodec::kZstd:
      done = compress(Compression::kZstd, input, output);
      break;
  }
  return done && output.size() < input.size();
}

Result<ByteSpan> KafkaDecompressor::decompress(KafkaCodec codec, ByteSpan input) {
  used_ = 0;
  Status done;
  switch (codec) {
    case KafkaCodec::kNone:
      return input;
    case KafkaCodec::kGzip:
      done = gzip(input);
      break;
    case KafkaCodec::kSnappy:
      done = snappy(input);
      break;
    case KafkaCodec::kLz4:
      done = lz4(input);
      break;
    case KafkaCodec::kZstd:
      done = zstd(input);
      break;
    default:
      return fail(ErrorCode::kDecompressionFailed, "the compression type is unknown");
  }
  if (!done) return std::unexpected(done.error());
  if (used_ > kMaxKafkaRecordsBytes) return decompresses_too_far();
  return ByteSpan(buffer_.data(), used_);
}

Status KafkaDecompressor::grow_beyond(std::size_t bytes) {
  if (bytes > kMaxKafkaRecordsBytes) return decompresses_too_far();
  if (bytes < buffer_.size()) return {};
  const std::size_t wanted = std::max({kFirstBufferBytes, 2 * buffer_.size(), bytes + 1});
  buffer_.grow(std::min(wanted, kMaxKafkaRecordsBytes + 1));
  return {};
}

Status KafkaDecompressor::gzip(ByteSpan input) {
  z_stream stream{};
  if (inflateInit2(&stream, kGzipWindowBits) != Z_OK) return invalid_data("gzip", "out of memory");
  const std::unique_ptr<z_stream, int (*)(z_stream*)> end(&stream, inflateEnd);
  stream.next_in = input.data();
  stream.avail_in = static_cast<uInt>(input.size());
  for (int result = Z_OK; result != Z_STREAM_END;) {
    if (Status grown = grow_beyond(used_); !grown) return grown;
    stream.next_out = buffer_.data() + used_;
    stream.avail_out = static_cast<uInt>(buffer_.size() - used_);
    result = inflate(&stream, Z_NO_FLUSH);
    used_ = buffer_.size() - stream.avail_out;
    if (result != Z_OK && result != Z_STREAM_END)
      return invalid_data("gzip", stream.msg != nullptr ? stream.msg : "it is truncated");
  }
  if (stream.avail_in != 0) return invalid_data("gzip", "unexpected bytes follow the first member");
  return {};
}

Status KafkaDecompressor::snappy(ByteSpan input) {
  if (!starts_with(input, kXerialMagic)) return snappy_block(input);
  if (input.size() < kXerialHeaderBytes) return invalid_data("Snappy", "its header is truncated");
  for (input = input.subspan(kXerialHeaderBytes); !input.empty();) {
    constexpr std::size_t kLengthBytes = sizeof(std::uint32_t);
    if (input.size() < kLengthBytes) return invalid_data("Snappy", "a block length is truncated");
    const std::size_t length = load_big<std::uint32_t>(input.data());
    input = input.subspan(kLengthBytes);
    if (length > input.size()) return invalid_data("Snappy", "a block is truncated");
    if (Status block = snappy_block(input.first(length)); !block) return block;
    input = input.subspan(length);
  }
  return {};
}

Status KafkaDecompressor::snappy_block(ByteSpan input) {
  const auto* const compressed = reinterpret_cast<const char*>(input.data());
  std::size_t size = 0;
  if (!::snappy::GetUncompressedLength(compressed, input.size(), &size) ||
      size > input.size() * kMaxSnappyRatio) {
    return invalid_data("Snappy", "a block declares an impossible size");
  }
  if (Status grown = grow_beyond(used_ + size); !grown) return grown;
  if (!::snappy::RawUncompress(compressed, input.size(),
                               reinterpret_cast<char*>(buffer_.data() + used_)))
    return invalid_data("Snappy", "a block is corrupt");
  used_ += size;
  return {};
}

Status KafkaDecompressor::lz4(ByteSpan input) {
  if (!starts_with(input, kLz4Magic) || input.size() == kLz4Magic.size())
    return invalid_data("LZ4", "it does not begin with a frame header");
  if ((input[kLz4Magic.size()] & (kLz4IndependentBlocks | kLz4Dictionary)) != kLz4IndependentBlocks)
    return invalid_data("LZ4", "Kafka requires independent blocks and no dictionary");
  using Context = std::unique_ptr<LZ4F_dctx, LZ4F_errorCode_t (*)(LZ4F_dctx*)>;
  thread_local Context kept(nullptr, LZ4F_freeDecompressionContext);
  // Only a context that has finished its frame is kept, because a failed one retains state.
  Context context = std::move(kept);
  if (!context) {
    LZ4F_dctx* created = nullptr;
    if (LZ4F_isError(LZ4F_createDecompressionContext(&created, LZ4F_VERSION)) != 0)
      return invalid_data("LZ4", "out of memory");
    context.reset(created);
  }
  for (std::size_t expected = 1; expected != 0;) {
    if (Status grown = grow_beyond(used_); !grown) return grown;
    std::size_t written = buffer_.size() - used_;
    std::size_t read = input.size();
    expected = LZ4F_decompress(context.get(), buffer_.data() + used_, &written, input.data(), &read,
                               nullptr);
    if (LZ4F_isError(expected) != 0) return invalid_data("LZ4", LZ4F_getErrorName(expected));
    if (expected != 0 && read == 0 && written == 0) return invalid_data("LZ4", "it is truncated");
    used_ += written;
    input = input.subspan(read);
  }
  kept = std::move(context);
  if (!input.empty()) return invalid_data("LZ4", "unexpected bytes follow the first frame");
  return {};
}

// Streaming would allocate a window of whatever size the frame declares. A single call needs none,
// at the price of starting again if the buffer is too small.
Status KafkaDecompressor::zstd(ByteSpan input) {
  thread_local const std::unique_ptr<ZSTD_DCtx, std::size_t (*)(ZSTD_DCtx*)> context(
      ZSTD_createDCtx(), ZSTD_freeDCtx);
  if (!context) return invalid_data("Zstd", "out of memory");
  for (std::size_t too_small = input.size();; too_small = buffer_.size()) {
    if (Status grown = grow_beyond(too_small); !grown) return grown;
    const std::size_t result = ZSTD_decompressDCtx(context.get(), buffer_.data(), buffer_.size(),
                                                   input.data(), input.size());
    if (ZSTD_isError(result) == 0) {
      used_ = result;
      return {};
    }
    if (ZSTD_getErrorCode(result) != ZSTD_error_dstSize_tooSmall)
      return invalid_data("Zstd", ZSTD_getErrorName(result));
  }
}

}  // namespace andyx::batch
