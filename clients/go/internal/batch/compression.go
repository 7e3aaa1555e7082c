package batch

import (
	"encoding/binary"
	"fmt"
	"sync"

	"github.com/klauspost/compress/zstd"
	"github.com/pierrec/lz4/v4"
)

var lz4Compressors = sync.Pool{New: func() any { return new(lz4.Compressor) }}

// They run on the goroutine that calls them, and start none.
var zstdEncoder = sync.OnceValue(func() *zstd.Encoder {
	encoder, err := zstd.NewWriter(nil, zstd.WithEncoderCRC(false))
	if err != nil {
		panic(err) // the options are constants
	}
	return encoder
})

var zstdDecoder = sync.OnceValue(func() *zstd.Decoder {
	// Frames may name a window of up to 2 GiB, of which no more is needed than there is to decompress: that is
	// bounded by the room that it gets.
	const mostWindow = 4 << 30
	decoder, err := zstd.NewReader(nil, zstd.WithDecoderMaxMemory(mostWindow), zstd.WithDecoderMaxWindow(mostWindow),
		zstd.WithDecodeAllCapLimit(true), zstd.WithDecoderConcurrency(0))
	if err != nil {
		panic(err) // likewise
	}
	return decoder
})

// Number of bytes written to `out`; 0: it doesn't become smaller.
func compress(kind Compression, in, out []byte) int {
	if len(in) < 2 {
		return 0
	}
	switch kind {
	case LZ4:
		compressor := lz4Compressors.Get().(*lz4.Compressor)
		defer lz4Compressors.Put(compressor)
		written, err := compressor.CompressBlock(in, out)
		if err != nil {
			return 0
		}
		return written
	case Zstd:
		packed := zstdEncoder().EncodeAll(in, make([]byte, 0, len(in)))
		if len(packed) > len(out) {
			return 0
		}
		return copy(out, packed)
	default:
		return 0
	}
}

func decompress(kind Compression, in []byte, size int) ([]byte, error) {
	switch kind {
	case None:
		return in, nil
	case LZ4:
		out := make([]byte, size)
		got, err := lz4.UncompressBlock(in, out)
		if err != nil || got != size {
			return nil, fmt.Errorf("%w: LZ4 input of %d bytes does not decompress to %d bytes", ErrDecompression, len(in), size)
		}
		return out, nil
	case Zstd:
		if len(in) < 4 || binary.LittleEndian.Uint32(in) != 0xfd2fb528 {
			return nil, fmt.Errorf("%w: the body is not a Zstd frame", ErrDecompression)
		}
		out, err := zstdDecoder().DecodeAll(in, make([]byte, 0, size))
		if err != nil || len(out) != size {
			return nil, fmt.Errorf("%w: Zstd input of %d bytes does not decompress to %d bytes (%v)", ErrDecompression, len(in), size, err)
		}
		return out, nil
	default:
		return nil, bad("compression %d is unknown", kind)
	}
}
