package batch

import (
	"encoding/binary"
	"fmt"
)

// Record is a message to be put into a batch. Key nil: none; an empty one is a key.
type Record struct {
	Key           []byte
	Payload       []byte
	Headers       []RecordHeader
	TimeUs        int64
	DeliverAtUs   int64
	MessageIDHash uint64 // 0: none
}

// SizeBytes counts as the limits of a message do.
func (r *Record) SizeBytes() int {
	size := len(r.Key) + len(r.Payload)
	for i := range r.Headers {
		size += len(r.Headers[i].Name) + len(r.Headers[i].Value)
	}
	return size
}

// Builder gathers records and makes a batch of them. It keeps its memory from batch to batch.
type Builder struct {
	Compression Compression
	// Of a batch, before compression. 0: MaxBatchBytes.
	MaxBytes int

	body        []byte
	positions   []uint32
	keyHashes   []uint32 // empty while no record has a key
	deliverAt   []int64  // empty while none is delayed
	messageIDs  []uint64 // empty while none has an id
	firstTimeUs int64
	lastTimeUs  int64
	hasNulls    bool
}

// Count gives the number of records.
func (b *Builder) Count() int { return len(b.positions) }

// SizeBytes gives the size of the batch as it is now, before compression.
func (b *Builder) SizeBytes() int {
	return HeaderBytes + keylessEntry*(len(b.positions)+len(b.keyHashes)) +
		deliverAtEntry*len(b.deliverAt) + messageIDEntry*len(b.messageIDs) + len(b.body)
}

func (b *Builder) maxBytes() int {
	if b.MaxBytes > 0 {
		return min(b.MaxBytes, MaxBatchBytes)
	}
	return MaxBatchBytes
}

// CheckRecord says whether a record is within the limits of every batch.
func CheckRecord(r *Record) error {
	if len(r.Headers) > MaxHeaders {
		return fmt.Errorf("%w: the message has %d headers, but the limit is %d", ErrBadArgument, len(r.Headers), MaxHeaders)
	}
	for i := range r.Headers {
		if n := len(r.Headers[i].Name); n == 0 || n > MaxHeaderName {
			return fmt.Errorf("%w: a header name has %d bytes, but must have 1 to %d", ErrBadArgument, n, MaxHeaderName)
		}
	}
	if size := r.SizeBytes(); size > MaxMessageBytes {
		return fmt.Errorf("%w: the message has %d bytes (key, headers and payload), but the limit is %d", ErrTooLarge, size, MaxMessageBytes)
	}
	return nil
}

// AddSimple appends a record that has at most a key beside its payload, as most have. False: Add has to do
// it, or says why it can't be done.
func (b *Builder) AddSimple(key, payload []byte, timeUs int64) bool {
	const most = 3 * maxVarintBytes
	count := len(b.positions)
	size := len(key) + len(payload) + most
	if count == 0 || IsNull(payload) || size > MaxMessageBytes || len(b.deliverAt)+len(b.messageIDs) > 0 || (key != nil) != (len(b.keyHashes) > 0) ||
		count == MaxRecords || HeaderBytes+(count+1)*keyedEntry+len(b.body)+size > b.maxBytes() {
		return false
	}
	if timeUs > b.lastTimeUs {
		b.lastTimeUs = timeUs
	}
	b.positions = append(b.positions, uint32(len(b.body)))
	body := binary.AppendUvarint(b.body, zigzag(timeUs-b.firstTimeUs))
	if key == nil {
		body = append(body, 0, 0)
	} else {
		b.keyHashes = append(b.keyHashes, KeyHash(key))
		body = binary.AppendUvarint(body, uint64(len(key))+1)
		body = append(body, key...)
		body = append(body, 0)
	}
	b.body = append(body, payload...)
	return true
}

// Add appends a record. ErrFull: it goes into the next batch.
func (b *Builder) Add(r *Record) error {
	most := len(r.Key) + len(r.Payload) + 3*maxVarintBytes
	if len(r.Headers) > 0 || most > MaxMessageBytes {
		if err := CheckRecord(r); err != nil {
			return err
		}
		most = r.SizeBytes() + maxVarintBytes*(3+2*len(r.Headers))
	}
	count := len(b.positions)
	entry := keylessEntry
	if r.Key != nil || len(b.keyHashes) > 0 {
		entry = keyedEntry
	}
	if r.DeliverAtUs != 0 || len(b.deliverAt) > 0 {
		entry += deliverAtEntry
	}
	if r.MessageIDHash != 0 || len(b.messageIDs) > 0 {
		entry += messageIDEntry
	}
	if count == 0 && HeaderBytes+entry+most > b.maxBytes() {
		return fmt.Errorf("%w: the message has %d bytes (key, headers and payload), but the batch size limit is %d", ErrTooLarge, r.SizeBytes(), b.maxBytes())
	}
	if count == MaxRecords || HeaderBytes+(count+1)*entry+len(b.body)+most > b.maxBytes() {
		return fmt.Errorf("%w: the batch is full: %d messages, %d bytes", ErrFull, count, b.SizeBytes())
	}
	if count == 0 {
		b.firstTimeUs, b.lastTimeUs = r.TimeUs, r.TimeUs
	} else if r.TimeUs > b.lastTimeUs {
		b.lastTimeUs = r.TimeUs
	}
	b.positions = append(b.positions, uint32(len(b.body)))

	body := binary.AppendUvarint(b.body, zigzag(r.TimeUs-b.firstTimeUs))
	if r.Key == nil {
		body = append(body, 0)
	} else {
		body = binary.AppendUvarint(body, uint64(len(r.Key))+1)
		body = append(body, r.Key...)
	}
	body = binary.AppendUvarint(body, uint64(len(r.Headers))+b.markIfNull(r.Payload, nullPayloadBit))
	for i := range r.Headers {
		body = binary.AppendUvarint(body, uint64(len(r.Headers[i].Name))+b.markIfNull(r.Headers[i].Value, nullValueBit))
		body = append(body, r.Headers[i].Name...)
		body = binary.AppendUvarint(body, uint64(len(r.Headers[i].Value)))
		body = append(body, r.Headers[i].Value...)
	}
	b.body = append(body, r.Payload...)
	if entry > keylessEntry {
		b.addColumns(r, count)
	}
	return nil
}

// markIfNull returns bit and flags the batch if value is null. Otherwise it returns 0.
func (b *Builder) markIfNull(value []byte, bit uint64) uint64 {
	if !IsNull(value) {
		return 0
	}
	b.hasNulls = true
	return bit
}

// A column comes into being for all records once one needs it.
func (b *Builder) addColumns(r *Record, count int) {
	if r.Key != nil || len(b.keyHashes) > 0 {
		if len(b.keyHashes) == 0 {
			b.keyHashes = append(b.keyHashes, make([]uint32, count)...)
		}
		hash := uint32(0)
		if r.Key != nil {
			hash = KeyHash(r.Key)
		}
		b.keyHashes = append(b.keyHashes, hash)
	}
	if r.DeliverAtUs != 0 || len(b.deliverAt) > 0 {
		if len(b.deliverAt) == 0 {
			b.deliverAt = append(b.deliverAt, make([]int64, count)...)
		}
		b.deliverAt = append(b.deliverAt, r.DeliverAtUs)
	}
	if r.MessageIDHash != 0 || len(b.messageIDs) > 0 {
		if len(b.messageIDs) == 0 {
			b.messageIDs = append(b.messageIDs, make([]uint64, count)...)
		}
		b.messageIDs = append(b.messageIDs, r.MessageIDHash)
	}
}

// Build makes the batch, in `into` where that is large enough, and begins anew. There has to be at
// least one record.
func (b *Builder) Build(stamp Stamp, into []byte) []byte {
	size := b.SizeBytes()
	if cap(into) < size {
		into = make([]byte, size)
	}
	out := into[:size]
	flags := b.putTable(out)
	bodyAt := size - len(b.body)
	used := None
	packed := 0
	if b.Compression != None {
		packed = compress(b.Compression, b.body, out[bodyAt:size-1])
	}
	if packed > 0 {
		used = b.Compression
		out = out[:bodyAt+packed]
	} else {
		copy(out[bodyAt:], b.body)
	}

	clear(out[:checksumFrom])
	out[0] = formatVersion
	binary.LittleEndian.PutUint32(out[atSizeBytes:], uint32(len(out)))
	binary.LittleEndian.PutUint32(out[atCount:], uint32(len(b.positions)))
	out[atCompression] = byte(used)
	out[atFlags] = flags
	out[reservedAfterTag], out[reservedAfterTag+1] = 0, 0
	binary.LittleEndian.PutUint32(out[atBodyBytes:], uint32(len(b.body)))
	binary.LittleEndian.PutUint32(out[atProducerEpoch+4:], 0)
	binary.LittleEndian.PutUint64(out[atFirstTime:], uint64(b.firstTimeUs))
	binary.LittleEndian.PutUint64(out[atLastTime:], uint64(b.lastTimeUs))
	Restamp(out, stamp)
	b.Reset()
	return out
}

func (b *Builder) putTable(out []byte) (flags byte) {
	at := HeaderBytes
	if b.hasNulls {
		flags |= flagNulls
	}
	if len(b.keyHashes) == 0 {
		flags |= flagNoKeys
		for _, position := range b.positions {
			binary.LittleEndian.PutUint32(out[at:], position)
			at += keylessEntry
		}
	} else {
		for i, position := range b.positions {
			binary.LittleEndian.PutUint32(out[at:], position)
			binary.LittleEndian.PutUint32(out[at+4:], b.keyHashes[i])
			at += keyedEntry
		}
	}
	if len(b.deliverAt) > 0 {
		flags |= flagDeliverAt
		for _, us := range b.deliverAt {
			binary.LittleEndian.PutUint64(out[at:], uint64(us))
			at += deliverAtEntry
		}
	}
	if len(b.messageIDs) > 0 {
		flags |= flagMessageIDs
		for _, id := range b.messageIDs {
			binary.LittleEndian.PutUint64(out[at:], id)
			at += messageIDEntry
		}
	}
	return flags
}

// Reset drops all records and keeps the memory.
func (b *Builder) Reset() {
	b.hasNulls = false
	b.body = b.body[:0]
	b.positions = b.positions[:0]
	b.keyHashes = b.keyHashes[:0]
	b.deliverAt = b.deliverAt[:0]
	b.messageIDs = b.messageIDs[:0]
}
