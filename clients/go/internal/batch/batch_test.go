package batch

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"runtime"
	"testing"

	"github.com/klauspost/compress/zstd"
	"github.com/zeebo/xxh3"
)

// The same as tests/protocol/sample_messages.h.
const sampleTimeUs = 1_704_164_645_000_000

var sampleStamp = Stamp{ProducerID: 0x1122334455667788, ProducerEpoch: 7, Sequence: 42}

// Other clients make such frames: without the size of their content, for a window that is larger than a batch.
func TestZstdWindowsMayBeLarge(t *testing.T) {
	content := bytes.Repeat([]byte("a few words, and again "), 50_000)
	var packed bytes.Buffer
	encoder, err := zstd.NewWriter(&packed, zstd.WithEncoderCRC(false), zstd.WithWindowSize(1<<20))
	if err != nil {
		t.Fatal(err)
	}
	_, _ = encoder.Write(content)
	_ = encoder.Close()
	frame := packed.Bytes()
	const descriptor, windowAt = 4, 5
	if frame[descriptor]&0xe0 != 0 {
		t.Fatalf("the frame has its size, or no window: %x", frame[descriptor])
	}
	for _, log := range []byte{20, 25, 27, 31} {
		frame[windowAt] = (log - 10) << 3
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		out, err := decompress(Zstd, frame, len(content))
		runtime.ReadMemStats(&after)
		if err != nil || !bytes.Equal(out, content) {
			t.Errorf("window 2^%d: %v", log, err)
		}
		if taken := after.TotalAlloc - before.TotalAlloc; taken > 16<<20 {
			t.Errorf("window 2^%d: it takes %d bytes", log, taken)
		}
		if _, err := decompress(Zstd, frame, len(content)-1); err == nil {
			t.Error("it gives more than the batch says")
		}
	}
}

func plain() []Record { return []Record{{Payload: []byte("hello"), TimeUs: sampleTimeUs}} }

func rich() []Record {
	return []Record{
		{Key: []byte("order-1"), Headers: []RecordHeader{{"type", []byte("created")}}, Payload: []byte(`{"id":1}`), TimeUs: sampleTimeUs},
		{Key: []byte{}, Payload: []byte("\x00\xff"), TimeUs: sampleTimeUs + 250},
		{Key: []byte("Grüße"), Headers: []RecordHeader{{"a", []byte{}}, {"trace", []byte("00-ab-01")}}, Payload: []byte{}, TimeUs: sampleTimeUs - 70},
		{Payload: bytes.Repeat([]byte("x"), 200), TimeUs: sampleTimeUs + 90_000_000},
	}
}

func delayed() []Record {
	records := rich()
	records[1].DeliverAtUs = sampleTimeUs + 60_000_000
	records[3].DeliverAtUs = sampleTimeUs + 3_600_000_000
	return records
}

func identified() []Record {
	records := delayed()
	records[0].MessageIDHash = HashMessageID([]byte("order-1/created"))
	records[3].MessageIDHash = HashMessageID([]byte("x"))
	return records
}

func many() []Record {
	var records []Record
	for i := 0; i < 40; i++ {
		number := fmt.Sprint(i)
		records = append(records, Record{Key: []byte(fmt.Sprintf("key-%d", i%5)), Headers: []RecordHeader{{"n", []byte(number)}},
			Payload: []byte("message number " + number), TimeUs: sampleTimeUs + int64(i)*1000})
	}
	return records
}

func golden(t testing.TB, name string) []byte {
	t.Helper()
	content, err := os.ReadFile(filepath.Join("..", "..", "..", "..", "tests", "protocol", "golden", name))
	if err != nil {
		t.Skip("the golden batches are not here: ", err)
	}
	return content
}

func build(t testing.TB, compression Compression, records []Record) []byte {
	t.Helper()
	builder := Builder{Compression: compression}
	for i := range records {
		if err := builder.Add(&records[i]); err != nil {
			t.Fatal(err)
		}
	}
	return builder.Build(sampleStamp, nil)
}

func TestGoldenBatchesAreReadAndWritten(t *testing.T) {
	for _, sample := range []struct {
		file        string
		compression Compression
		records     []Record
		written     bool // byte for byte; compressors of others may choose other bytes
	}{
		{"plain.bin", None, plain(), true},
		{"plain_with_key_hashes.bin", None, plain(), false},
		{"keys_and_headers.bin", None, rich(), true},
		{"deliver_at.bin", None, delayed(), true},
		{"message_ids.bin", None, identified(), true},
		{"lz4.bin", LZ4, many(), false},
		{"zstd.bin", Zstd, many(), false},
	} {
		t.Run(sample.file, func(t *testing.T) {
			stored := golden(t, sample.file)
			built := build(t, sample.compression, sample.records)
			if sample.written {
				// The server writes these.
				copy(built[4:24], stored[4:24])
				if !bytes.Equal(built, stored) {
					t.Errorf("built\n%x\nwant\n%x", built, stored)
				}
			}
			for _, one := range [][]byte{stored, built} {
				reader, err := Open(one)
				if err != nil {
					t.Fatal(err)
				}
				if err := reader.Verify(); err != nil {
					t.Error(err)
				}
				if reader.Compression != sample.compression || reader.Stamp != sampleStamp || int(reader.Count) != len(sample.records) {
					t.Errorf("header: %+v", reader)
				}
				for i, want := range sample.records {
					var got Decoded
					if err := reader.Read(uint32(i), &got); err != nil {
						t.Fatal(err)
					}
					if !bytes.Equal(got.Key, want.Key) || (got.Key == nil) != (want.Key == nil) || !bytes.Equal(got.Payload, want.Payload) ||
						got.TimeUs != want.TimeUs || got.DeliverAtUs != want.DeliverAtUs || got.MessageIDHash != want.MessageIDHash {
						t.Errorf("record %d: got %+v, want %+v", i, got, want)
					}
					if len(want.Headers) > 0 && !reflect.DeepEqual(got.Headers, want.Headers) {
						t.Errorf("headers of %d: got %v, want %v", i, got.Headers, want.Headers)
					}
				}
			}
			if reader, _ := Open(stored); reader.BaseOffset != 1000 || reader.AppendTimeUs != sampleTimeUs+1500 {
				t.Errorf("server's fields: %+v", reader)
			}
		})
	}
}

func TestKeysGoToThePartitionsOfTheProtocolPage(t *testing.T) {
	for _, row := range []struct {
		key  string
		hash uint64
		of   [5]uint32 // of 1, 2, 3, 4 and 16 partitions
	}{
		{"", 0x2d06800538d394c2, [5]uint32{0, 0, 1, 2, 2}},
		{"a", 0xe6c632b61e964e1f, [5]uint32{0, 1, 1, 3, 15}},
		{"order-1", 0x5fc46503368e2876, [5]uint32{0, 0, 2, 2, 6}},
		{"order-2", 0x1180871cd943115c, [5]uint32{0, 0, 2, 0, 12}},
		{"Grüße", 0xb40c17e2196d97d8, [5]uint32{0, 0, 0, 0, 8}},
		{"日本語", 0x11fec42c806050b7, [5]uint32{0, 1, 2, 3, 7}},
		{"customer-0000000042", 0x120501161ff9efc9, [5]uint32{0, 1, 1, 1, 9}},
		{"aefdnkmdh", 0x15b8d9c800000000, [5]uint32{0, 0, 1, 0, 0}},
	} {
		key := []byte(row.key)
		if hash := xxh3.Hash(key); hash != row.hash {
			t.Errorf("%q: hash %x, want %x", row.key, hash, row.hash)
		}
		for i, partitions := range []uint32{1, 2, 3, 4, 16} {
			if got := PartitionOfKey(key, partitions); got != row.of[i] {
				t.Errorf("%q of %d partitions: %d, want %d", row.key, partitions, got, row.of[i])
			}
		}
	}
	if KeyHash([]byte("aefdnkmdh")) != 1 {
		t.Error("a key hash of 0 is not replaced by 1")
	}
}

func TestDamagedBatchesAreRefused(t *testing.T) {
	good := build(t, None, rich())
	change := func(at int, value byte, seal bool) []byte {
		batch := bytes.Clone(good)
		batch[at] = value
		if seal {
			binary.LittleEndian.PutUint64(batch[atChecksum:], checksum(batch))
		}
		return batch
	}
	for name, sample := range map[string]struct {
		batch []byte
		want  error
	}{
		"short":          {good[:50], ErrBadBatch},
		"trailing byte":  {append(bytes.Clone(good), 0), ErrBadBatch},
		"flipped bit":    {change(len(good)-1, 'y', false), ErrBadChecksum},
		"version":        {change(0, 2, false), ErrBadBatch},
		"unknown flag":   {change(atFlags, 0x20, true), ErrBadBatch},
		"lost":           {change(atFlags, flagLost, true), ErrBadBatch},
		"no records":     {change(atCount, 0, true), ErrBadBatch},
		"body_bytes":     {change(atBodyBytes, 1, true), ErrBadBatch},
		"compression":    {change(atCompression, 9, true), ErrBadBatch},
		"is not LZ4":     {change(atCompression, 1, true), ErrDecompression},
		"is not Zstd":    {change(atCompression, 2, true), ErrDecompression},
		"key_hash":       {change(HeaderBytes+4, 7, true), ErrBadBatch},
		"position":       {change(HeaderBytes+8, 0, true), ErrBadBatch},
		"last_time_us":   {change(atLastTime, 7, true), ErrBadBatch},
		"reserved field": {change(1, 7, false), ErrBadBatch},
	} {
		reader, err := Open(sample.batch)
		if err == nil {
			err = reader.Verify()
		}
		if !errors.Is(err, sample.want) {
			t.Errorf("%s: got %v, want %v", name, err, sample.want)
		}
	}
}

func TestSimpleRecordsAreWrittenAsOthersAre(t *testing.T) {
	for _, key := range [][]byte{nil, {}, []byte("key")} {
		var one, other Builder
		for i := 0; i < 100; i++ {
			record := Record{Key: key, Payload: bytes.Repeat([]byte("p"), i), TimeUs: sampleTimeUs - int64(i*i*i)}
			if err := one.Add(&record); err != nil {
				t.Fatal(err)
			}
			if added := other.AddSimple(key, record.Payload, record.TimeUs); added != (i > 0) {
				t.Fatalf("record %d: %v", i, added)
			}
			if i == 0 {
				_ = other.Add(&record)
			}
		}
		if other.AddSimple([]byte("k"), nil, 0) != (key != nil) {
			t.Error("a column for keys is made without a look at the records before")
		}
		if key != nil {
			_ = one.Add(&Record{Key: []byte("k")})
		}
		if a, b := one.Build(sampleStamp, nil), other.Build(sampleStamp, nil); !bytes.Equal(a, b) {
			t.Errorf("key %q:\n%x\n%x", key, a, b)
		}
	}
}

func TestRecordsOverTheLimitsAreRefused(t *testing.T) {
	var builder Builder
	for _, sample := range []struct {
		record Record
		want   error
	}{
		{Record{Payload: make([]byte, MaxMessageBytes+1)}, ErrTooLarge},
		{Record{Headers: []RecordHeader{{"", nil}}}, ErrBadArgument},
		{Record{Headers: make([]RecordHeader, MaxHeaders+1)}, ErrBadArgument},
	} {
		if err := builder.Add(&sample.record); !errors.Is(err, sample.want) {
			t.Errorf("got %v, want %v", err, sample.want)
		}
	}
	large := Record{Payload: make([]byte, 5<<20)}
	if err := builder.Add(&large); err != nil {
		t.Fatal(err)
	}
	if err := builder.Add(&large); !errors.Is(err, ErrFull) {
		t.Errorf("got %v, want %v", err, ErrFull)
	}
}

func FuzzOpen(f *testing.F) {
	for _, records := range [][]Record{plain(), rich(), identified(), many()} {
		f.Add(build(f, None, records))
		f.Add(build(f, LZ4, records))
	}
	f.Fuzz(func(_ *testing.T, data []byte) {
		if len(data) >= HeaderBytes { // so that more than the checksum is looked at
			binary.LittleEndian.PutUint64(data[atChecksum:], checksum(data))
		}
		if reader, err := Open(data); err == nil {
			_ = reader.Verify()
		}
	})
}

func BenchmarkAdd(b *testing.B) {
	var builder Builder
	record := Record{Payload: make([]byte, 100)}
	var into []byte
	b.ReportAllocs()
	for i := 0; i < b.N; i++ {
		record.TimeUs = int64(i)
		_ = builder.Add(&record)
		if builder.SizeBytes() >= 64<<10 {
			into = builder.Build(sampleStamp, into)
		}
	}
}
