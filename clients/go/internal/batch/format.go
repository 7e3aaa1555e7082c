// Package batch encodes and decodes record batches, the unit in which messages are produced, stored
// and delivered: version 1 of the section "Record batch" in docs/protocol.md. It does no I/O.
package batch

import (
	"encoding/binary"
	"errors"
	"fmt"
	"unsafe"

	"github.com/zeebo/xxh3"
)

// Sizes and limits of the format.
const (
	HeaderBytes      = 88
	MaxBatchBytes    = 9 << 20
	MaxRecords       = 1 << 20
	MaxMessageBytes  = 8 << 20
	MaxHeaders       = 1000
	MaxHeaderName    = 1024
	checksumFrom     = 32
	maxVarintBytes   = 10
	flagDeliverAt    = 1
	flagMessageIDs   = 2
	flagNoKeys       = 4
	flagLost         = 8
	flagNulls        = 16
	nullPayloadBit   = 1024 // in a record's number of headers
	nullValueBit     = 2048 // in the length of a header's name
	atBaseOffset     = 8
	atAppendTime     = 16
	atChecksum       = 24
	atSizeBytes      = 32
	atCount          = 36
	atCompression    = 40
	atFlags          = 41
	atBodyBytes      = 44
	atProducerID     = 48
	atSequence       = 56
	atProducerEpoch  = 64
	atFirstTime      = 72
	atLastTime       = 80
	formatVersion    = 1
	keylessEntry     = 4
	keyedEntry       = 8
	deliverAtEntry   = 8
	messageIDEntry   = 8
	reservedAfterTag = 42
)

// Compression of a batch's body.
type Compression uint8

// The numbers are on the wire.
const (
	None Compression = 0
	LZ4  Compression = 1
	Zstd Compression = 2
)

// What can be wrong with a batch, or with a message that is to go into one.
var (
	ErrBadBatch      = errors.New("bad_batch")
	ErrBadChecksum   = errors.New("bad_checksum")
	ErrDecompression = errors.New("decompression_failed")
	ErrTooLarge      = errors.New("message_too_large")
	ErrBadArgument   = errors.New("bad_argument")
	ErrFull          = errors.New("limit_reached")
)

func bad(format string, args ...any) error {
	return fmt.Errorf("%w: record batch: "+format, append([]any{ErrBadBatch}, args...)...)
}

// Stamp says who produced a batch, and which one of theirs it is.
type Stamp struct {
	ProducerID    uint64
	ProducerEpoch uint32
	Sequence      uint64
}

// RecordHeader is a name with a value, of a message.
type RecordHeader struct {
	Name  string
	Value []byte
}

var nullMark byte

// Null returns a null payload or header value: an empty slice that is recognized by its address. It has no capacity,
// so appending to it allocates.
func Null() []byte { return unsafe.Slice(&nullMark, 0) }

// IsNull reports whether value is Null.
func IsNull(value []byte) bool { return unsafe.SliceData(value) == &nullMark }

// HashMessageID gives what a batch holds of a message id.
func HashMessageID(id []byte) uint64 {
	if hash := xxh3.Hash(id); hash != 0 {
		return hash
	}
	return 1
}

// KeyHash gives the table's key_hash.
func KeyHash(key []byte) uint32 {
	if hash := uint32(xxh3.Hash(key)); hash != 0 {
		return hash
	}
	return 1
}

// PartitionOfKey gives the partition of a message with this key.
func PartitionOfKey(key []byte, partitions uint32) uint32 {
	return uint32(xxh3.Hash(key) % uint64(partitions))
}

func checksum(batch []byte) uint64 { return xxh3.Hash(batch[checksumFrom:]) }

// Restamp writes another stamp into a batch that was built here.
func Restamp(batch []byte, stamp Stamp) {
	binary.LittleEndian.PutUint64(batch[atProducerID:], stamp.ProducerID)
	binary.LittleEndian.PutUint64(batch[atSequence:], stamp.Sequence)
	binary.LittleEndian.PutUint32(batch[atProducerEpoch:], stamp.ProducerEpoch)
	binary.LittleEndian.PutUint64(batch[atChecksum:], checksum(batch))
}

func zigzag(n int64) uint64   { return uint64(n<<1) ^ uint64(n>>63) }
func unzigzag(n uint64) int64 { return int64(n>>1) ^ -int64(n&1) }
