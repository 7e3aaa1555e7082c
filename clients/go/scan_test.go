package andyx_test

import (
	"bytes"
	"errors"
	"fmt"
	"testing"

	andyx "github.com/andyx/andyx/clients/go"
)

// The messages fill several reads, so that memory is reused, and their timestamps have encodings of every length.
func TestScanVisitsEveryMessageOnce(t *testing.T) {
	const count, from = 6000, 7
	client := connect(t, andyx.ClientOptions{})
	topic, admin := newTopic(t, client, 1), client.Admin()
	message := func(i int) andyx.OutMessage {
		return andyx.OutMessage{Payload: bytes.Repeat([]byte(fmt.Sprint(i)), i%500), TimeUs: 1_000_000 + int64(i%7)<<(i%16)}
	}
	fill(t, client, topic, count, message)
	next := from
	end := must(admin.Scan(within(t, patience), topic, 0, from, func(batch *andyx.MessageBatch) bool {
		for m := (andyx.Message{}); batch.Next(&m); next++ {
			if want := message(next); m.Offset != uint64(next) || m.TimeUs != want.TimeUs || !bytes.Equal(m.Payload, want.Payload) {
				t.Fatalf("message %d is %+v", next, m)
			}
		}
		return true
	}))(t)
	if next != count || end != count {
		t.Errorf("it visited up to %d and returned %d", next, end)
	}
	visits := 0
	stop := func(*andyx.MessageBatch) bool { visits++; return false }
	if end := must(admin.Scan(within(t, patience), topic, 0, 0, stop))(t); visits != 1 || end == 0 || end >= count {
		t.Errorf("%d visits, and it returned %d", visits, end)
	}
	if end := must(admin.Scan(within(t, patience), topic, 0, count, stop))(t); visits != 1 || end != count {
		t.Errorf("at the end, it returned %d", end)
	}
	if _, err := admin.Scan(within(t, patience), topic, 0, count+1, stop); !errors.Is(err, andyx.ErrOffsetOutOfRange) {
		t.Errorf("past the end, it returned %v", err)
	}
}
