package batch

import (
	"encoding/binary"
	"fmt"
)

// Reader reads the records of one batch in place.
type Reader struct {
	BaseOffset   uint64
	AppendTimeUs int64
	Count        uint32
	Compression  Compression
	Stamp        Stamp
	SizeBytes    int
	firstTimeUs  int64
	lastTimeUs   int64
	table        []byte // one entry for each record
	entry        uint32
	deliverAt    []byte // empty: no such column
	messageIDs   []byte
	packed       []byte
	body         []byte // nil: see Unpack
	bodyBytes    uint32
	keyless      bool
	hasNulls     bool
}

// Decoded is a record as it lies in its batch. Headers are of the caller's memory, which is used again.
type Decoded struct {
	Key           []byte // nil: none
	Payload       []byte
	Headers       []RecordHeader
	TimeUs        int64
	DeliverAtUs   int64
	MessageIDHash uint64
}

// LastOffset gives the offset of the last record.
func (r *Reader) LastOffset() uint64 { return r.BaseOffset + uint64(r.Count) - 1 }

// SizeOf tells how long the batch is that `bytes` begins with.
func SizeOf(bytes []byte) (int, error) {
	if len(bytes) < HeaderBytes {
		return 0, bad("%d bytes are too few for a header", len(bytes))
	}
	size := int(binary.LittleEndian.Uint32(bytes[atSizeBytes:]))
	if size < HeaderBytes || size > len(bytes) || size > MaxBatchBytes {
		return 0, bad("size_bytes is %d, but the data has %d bytes", size, len(bytes))
	}
	return size, nil
}

// Open checks header and checksum, and decompresses the body. What the records say is checked as they
// are read.
func Open(b []byte) (Reader, error) {
	r, err := OpenPacked(b)
	if err == nil {
		err = r.Unpack()
	}
	return r, err
}

// OpenPacked leaves the body as it is: Unpack goes before Read.
func OpenPacked(b []byte) (Reader, error) {
	var r Reader
	size, err := SizeOf(b)
	if err != nil {
		return r, err
	}
	if size != len(b) {
		return r, bad("size_bytes is %d, but the data has %d bytes", size, len(b))
	}
	flags := b[atFlags]
	switch {
	case b[0] != formatVersion:
		return r, bad("version %d is unknown", b[0])
	case b[1]|b[2]|b[3]|b[reservedAfterTag]|b[reservedAfterTag+1] != 0 || binary.LittleEndian.Uint32(b[atProducerEpoch+4:]) != 0:
		return r, bad("a reserved field is not 0")
	case flags&^(flagDeliverAt|flagMessageIDs|flagNoKeys|flagLost|flagNulls) != 0:
		return r, bad("flags %#x are unknown", flags)
	case flags&flagLost != 0:
		return r, bad("flag bit 3 (lost messages) is valid only between servers")
	case checksum(b) != binary.LittleEndian.Uint64(b[atChecksum:]):
		return r, fmt.Errorf("%w: record batch: the stored checksum is %016x, but the computed one is %016x", ErrBadChecksum,
			binary.LittleEndian.Uint64(b[atChecksum:]), checksum(b))
	}
	r = Reader{
		BaseOffset:   binary.LittleEndian.Uint64(b[atBaseOffset:]),
		AppendTimeUs: int64(binary.LittleEndian.Uint64(b[atAppendTime:])),
		Count:        binary.LittleEndian.Uint32(b[atCount:]),
		Compression:  Compression(b[atCompression]),
		SizeBytes:    size,
		Stamp: Stamp{
			ProducerID:    binary.LittleEndian.Uint64(b[atProducerID:]),
			ProducerEpoch: binary.LittleEndian.Uint32(b[atProducerEpoch:]),
			Sequence:      binary.LittleEndian.Uint64(b[atSequence:]),
		},
		firstTimeUs: int64(binary.LittleEndian.Uint64(b[atFirstTime:])),
		lastTimeUs:  int64(binary.LittleEndian.Uint64(b[atLastTime:])),
		bodyBytes:   binary.LittleEndian.Uint32(b[atBodyBytes:]),
		keyless:     flags&flagNoKeys != 0,
		hasNulls:    flags&flagNulls != 0,
		entry:       keyedEntry,
	}
	if r.keyless {
		r.entry = keylessEntry
	}
	if r.Count == 0 || r.Count > MaxRecords || r.bodyBytes > MaxBatchBytes {
		return r, bad("it has %d records and a body of %d bytes", r.Count, r.bodyBytes)
	}
	rest := b[HeaderBytes:]
	take := func(bytes uint32) []byte {
		if uint64(bytes)*uint64(r.Count) > uint64(len(rest)) {
			err = bad("its record table extends beyond its end")
			return nil
		}
		column := rest[:bytes*r.Count]
		rest = rest[bytes*r.Count:]
		return column
	}
	r.table = take(r.entry)
	if flags&flagDeliverAt != 0 {
		r.deliverAt = take(deliverAtEntry)
	}
	if flags&flagMessageIDs != 0 {
		r.messageIDs = take(messageIDEntry)
	}
	if err != nil {
		return r, err
	}
	if r.Compression == None && len(rest) != int(r.bodyBytes) {
		return r, bad("body_bytes is %d, but the body has %d bytes", r.bodyBytes, len(rest))
	}
	r.packed = rest
	return r, nil
}

// Unpack decompresses the body.
func (r *Reader) Unpack() (err error) {
	r.body, err = decompress(r.Compression, r.packed, int(r.bodyBytes))
	return err
}

// Pack lets go of what Unpack has made.
func (r *Reader) Pack() { r.body = nil }

// A varint of one byte is by far the most frequent.
func uvarint(b []byte) (value uint64, rest []byte, ok bool) {
	if len(b) > 0 && b[0] < 0x80 {
		return uint64(b[0]), b[1:], true
	}
	value, n := binary.Uvarint(b)
	if n <= 0 {
		return 0, nil, false
	}
	return value, b[n:], true
}

func (r *Reader) position(index uint32) uint32 {
	return binary.LittleEndian.Uint32(r.table[index*r.entry:])
}

// Read decodes one record. It doesn't allocate, but for the headers' memory in `out` and their names.
func (r *Reader) Read(index uint32, out *Decoded) error {
	begin, end := r.position(index), r.bodyBytes
	if index+1 < r.Count {
		end = r.position(index + 1)
	}
	if end <= begin || end > r.bodyBytes || (index == 0 && begin != 0) {
		return bad("record %d of %d: its position is out of order or outside the body", index, r.Count)
	}
	rest := r.body[begin:end:end]
	var time uint64
	ok := true
	if len(rest) > 1 && rest[1] < 0x80 && rest[0] >= 0x80 { // the most frequent ones
		time, rest = uint64(rest[0]&0x7f)|uint64(rest[1])<<7, rest[2:]
	} else if time, rest, ok = uvarint(rest); !ok {
		return r.badRecord(index, "its timestamp is truncated")
	}
	out.TimeUs = r.firstTimeUs + unzigzag(time)
	if len(rest) > 1 && rest[0]|rest[1] == 0 { // neither key nor headers
		out.Key, out.Headers, out.Payload = nil, out.Headers[:0], rest[2:]
		r.readColumns(index, out)
		return nil
	}
	keyBytes, rest, ok := uvarint(rest)
	if !ok || keyBytes > uint64(len(rest))+1 {
		return r.badRecord(index, "its key is truncated")
	}
	out.Key = nil
	if keyBytes > 0 {
		out.Key = rest[: keyBytes-1 : keyBytes-1]
		rest = rest[keyBytes-1:]
	}
	headers, rest, ok := uvarint(rest)
	nullPayload := r.hasNulls && headers >= nullPayloadBit
	if nullPayload {
		headers -= nullPayloadBit
	}
	if !ok || headers > MaxHeaders {
		return r.badRecord(index, "its header count is truncated or too large")
	}
	out.Headers = out.Headers[:0]
	for ; headers > 0; headers-- {
		var nameBytes uint64
		nameBytes, rest, ok = uvarint(rest)
		nullValue := r.hasNulls && nameBytes >= nullValueBit
		if nullValue {
			nameBytes -= nullValueBit
		}
		if !ok || nameBytes == 0 || nameBytes > MaxHeaderName || nameBytes > uint64(len(rest)) {
			return r.badRecord(index, "a header name has an invalid length")
		}
		name := rest[:nameBytes]
		var value []byte
		if value, rest, ok = sized(rest[nameBytes:]); !ok {
			return r.badRecord(index, "a header value is truncated")
		}
		if nullValue {
			if len(value) > 0 {
				return r.badRecord(index, "a null header value has bytes")
			}
			value = Null()
		}
		out.Headers = append(out.Headers, RecordHeader{Name: string(name), Value: value})
	}
	if nullPayload {
		if len(rest) > 0 {
			return r.badRecord(index, "a null payload has bytes")
		}
		rest = Null()
	}
	out.Payload = rest
	r.readColumns(index, out)
	return nil
}

// ReadPlain is a faster Read for the most common kind of record, which has no key, no headers, no delivery time, and a
// timestamp close to that of the batch. For any other record, or a corrupt one, it returns false; use Read then.
func (r *Reader) ReadPlain(index uint32) (timeUs int64, payload []byte, ok bool) {
	if !r.keyless || r.deliverAt != nil || index == 0 || index+1 >= r.Count {
		return 0, nil, false
	}
	positions := binary.LittleEndian.Uint64(r.table[index*keylessEntry:])
	begin, end := uint64(uint32(positions)), positions>>32
	if begin+4 > end || end > uint64(len(r.body)) {
		return 0, nil, false
	}
	record := r.body[begin:end:end]
	switch head := binary.LittleEndian.Uint32(record); {
	case head&0xffff80 == 0: // a timestamp of one byte, then two zeros
		return r.firstTimeUs + unzigzag(uint64(head&0x7f)), record[3:], true
	case head&0xffff8080 == 0x80: // one of two bytes
		return r.firstTimeUs + unzigzag(uint64(head&0x7f|head>>8<<7)), record[4:], true
	}
	return 0, nil, false
}

func (r *Reader) readColumns(index uint32, out *Decoded) {
	out.DeliverAtUs, out.MessageIDHash = 0, 0
	if r.deliverAt != nil {
		out.DeliverAtUs = int64(binary.LittleEndian.Uint64(r.deliverAt[index*deliverAtEntry:]))
	}
	if r.messageIDs != nil {
		out.MessageIDHash = binary.LittleEndian.Uint64(r.messageIDs[index*messageIDEntry:])
	}
}

func sized(b []byte) (field, rest []byte, ok bool) {
	size, rest, ok := uvarint(b)
	if !ok || size > uint64(len(rest)) {
		return nil, nil, false
	}
	return rest[:size:size], rest[size:], true
}

func (r *Reader) badRecord(index uint32, what string) error {
	return bad("record %d of %d: %s", index, r.Count, what)
}

// Verify checks everything that a server checks before it stores a batch.
func (r *Reader) Verify() error {
	var record Decoded
	last := r.firstTimeUs
	for i := uint32(0); i < r.Count; i++ {
		if err := r.Read(i, &record); err != nil {
			return err
		}
		if i == 0 && record.TimeUs != r.firstTimeUs {
			return r.badRecord(i, "its timestamp differs from first_time_us")
		}
		last = max(last, record.TimeUs)
		if r.keyless {
			if record.Key != nil {
				return r.badRecord(i, "it has a key although flag bit 2 (no keys) is set")
			}
			continue
		}
		hash := uint32(0)
		if record.Key != nil {
			hash = KeyHash(record.Key)
		}
		if binary.LittleEndian.Uint32(r.table[i*r.entry+4:]) != hash {
			return r.badRecord(i, "its key_hash does not match its key")
		}
	}
	if last != r.lastTimeUs {
		return bad("last_time_us is not the largest time of the records")
	}
	return nil
}

// OffsetsOf gives the first and last offset of a batch whose size was checked by SizeOf.
func OffsetsOf(b []byte) (first, last uint64) {
	first = binary.LittleEndian.Uint64(b[atBaseOffset:])
	return first, first + uint64(max(binary.LittleEndian.Uint32(b[atCount:]), 1)) - 1
}
