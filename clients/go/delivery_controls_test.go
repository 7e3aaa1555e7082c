package andyx_test

import (
	"errors"
	"strconv"
	"testing"
	"time"

	andyx "github.com/andyx/andyx/clients/go"
)

func TestATTLSetsOneHeaderAndCountsFromTheDueTime(t *testing.T) {
	client := connect(t, andyx.ClientOptions{})
	topic, ctx := newTopic(t, client, 1), within(t, patience)
	headers := []andyx.Header{{Name: "andyx-expires", Value: []byte("1")}, {Name: "other"}}
	before := time.Now()
	due := before.Add(24 * time.Hour)
	dueTimes := []int64{0, 1, due.UnixMicro()}
	fill(t, client, topic, len(dueTimes), func(i int) andyx.OutMessage {
		return andyx.OutMessage{Headers: headers, DeliverAtUs: dueTimes[i], TTL: time.Hour}
	})
	after := time.Now()
	if headers[0].Name != "andyx-expires" || string(headers[0].Value) != "1" {
		t.Errorf("the caller's headers have changed to %v", headers)
	}
	for offset, bounds := range [][2]time.Time{{before, after}, {before, after}, {due, due}} {
		var m andyx.Message
		must(client.Admin().Read(ctx, topic, 0, uint64(offset), 0, 0))(t).Messages.Next(&m)
		if len(m.Headers) != 2 || m.Headers[0].Name != "other" || m.Headers[1].Name != "andyx-expires" {
			t.Fatalf("offset %d has the headers %v", offset, m.Headers)
		}
		startMs := must(strconv.ParseInt(string(m.Headers[1].Value), 10, 64))(t) - time.Hour.Milliseconds()
		if startMs < bounds[0].UnixMilli() || startMs > bounds[1].UnixMilli() {
			t.Errorf("the TTL of offset %d counts from %v, want %v", offset, time.UnixMilli(startMs), bounds)
		}
	}
}

func errorOf[T any](_ T, err error) error { return err }

func expectErrors(t *testing.T, want error, all ...error) {
	t.Helper()
	for i, err := range all {
		if !errors.Is(err, want) {
			t.Errorf("call %d returned %v, want %v", i, err, want)
		}
	}
}

func TestInvalidControlsAreRejected(t *testing.T) {
	client := connect(t, andyx.ClientOptions{})
	topic, ctx, admin := newTopic(t, client, 1), within(t, patience), client.Admin()
	expectErrors(t, andyx.ErrBadArgument,
		openProducer(t, client, andyx.ProducerOptions{Topic: topic}).TrySend(andyx.OutMessage{TTL: -time.Second}, nil),
		errorOf(admin.PauseSubscription(ctx, topic, "s", -time.Second)),
		errorOf(admin.CreateSubscription(ctx, topic, "s", andyx.SubscriptionSpec{Delivery: andyx.DeliverySettings{MaxRate: -2}})),
		errorOf(admin.CreateSubscription(ctx, topic, "s", andyx.SubscriptionSpec{Delivery: andyx.DeliverySettings{MaxAge: 30}})))
}
