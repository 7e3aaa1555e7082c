package andyx_test

import (
	"errors"
	"strings"
	"testing"
	"time"

	andyx "github.com/andyx/andyx/clients/go"
)

func fill(t *testing.T, client *andyx.Client, topic string, count int, message func(int) andyx.OutMessage) {
	t.Helper()
	producer := openProducer(t, client, andyx.ProducerOptions{Topic: topic})
	ctx := within(t, patience)
	for i := range count {
		if err := producer.Send(ctx, message(i), nil); err != nil {
			t.Fatal(err)
		}
	}
	if err := producer.Close(ctx); err != nil {
		t.Fatal(err)
	}
}

func emptyMessage(int) andyx.OutMessage { return andyx.OutMessage{} }

func TestTheDefaultHandlerGetsEveryMessageInOrderDespiteRetries(t *testing.T) {
	const count = 5000
	client := connect(t, andyx.ClientOptions{})
	topic := newTopic(t, client, 3)
	fill(t, client, topic, count, emptyMessage)
	var next [3]uint64
	done := make(chan struct{})
	consumer := must(client.Subscribe(within(t, patience), andyx.ConsumerOptions{
		Topic: topic, Subscription: "s", Start: andyx.Earliest(),
		Handler: func(consumer *andyx.Consumer, batch *andyx.MessageBatch) {
			var m andyx.Message
			if !batch.Next(&m) || batch.Count() != 1 || m.Offset != next[m.Partition] {
				t.Errorf("got %v of partition %d, want offset %d", batch.Ranges(), m.Partition, next[m.Partition])
			}
			if m.Offset%500 == 100 && m.DeliveryCount == 1 {
				consumer.Unacknowledge(&m, 0)
				return
			}
			consumer.AcknowledgeBatch(batch)
			if next[m.Partition]++; next[0]+next[1]+next[2] == count {
				close(done)
			}
		},
	}))(t)
	select {
	case <-done:
	case <-within(t, patience).Done():
		t.Error("not all messages have arrived")
	}
	if err := consumer.Close(within(t, patience)); err != nil {
		t.Error(err)
	}
}

func TestZeroValuesAdoptASubscriptionUnlessTheyAreExact(t *testing.T) {
	client := connect(t, andyx.ClientOptions{})
	topic, ctx := newTopic(t, client, 1), within(t, patience)
	must(client.Admin().CreateSubscription(ctx, topic, "s", andyx.SubscriptionSpec{Type: andyx.SubscriptionQueue}))(t)
	if got := must(client.Subscribe(ctx, andyx.ConsumerOptions{Topic: topic, Subscription: "s"}))(t).AckTimeout(); got != time.Minute {
		t.Errorf("the ack timeout is %v", got)
	}
	for _, options := range []andyx.ConsumerOptions{{ExactType: true}, {ExactMode: true}, {Type: andyx.SubscriptionUnique}, {Mode: andyx.SubscriptionResilient}} {
		options.Topic, options.Subscription = topic, "s"
		if _, err := client.Subscribe(ctx, options); !errors.Is(err, andyx.ErrSubscriptionConflict) {
			t.Errorf("%+v: %v", options, err)
		}
	}
}

func TestDeliverySettingsDistinguishUnchangedFromOff(t *testing.T) {
	client := connect(t, andyx.ClientOptions{})
	topic, ctx, admin := newTopic(t, client, 1), within(t, patience), client.Admin()
	must(admin.CreateSubscription(ctx, topic, "s", andyx.SubscriptionSpec{Type: andyx.SubscriptionQueue}))(t)
	change := andyx.SubscriptionChange{Delivery: andyx.DeliverySettings{AckTimeout: andyx.Off, MaxDeliveries: 3}}
	info := must(admin.AlterSubscription(ctx, topic, "s", change))(t)
	want := andyx.DeliverySettings{MaxDeliveries: 3, Backoff: time.Second, MaxBackoff: time.Minute}
	if info.Delivery != want || info.Type != andyx.SubscriptionQueue {
		t.Errorf("%+v", info)
	}
	for _, invalid := range []andyx.DeliverySettings{{AckTimeout: 30}, {AckTimeout: 25 * time.Hour}, {Backoff: -time.Second}, {MaxDeliveries: -2}} {
		if _, err := admin.AlterSubscription(ctx, topic, "s", andyx.SubscriptionChange{Delivery: invalid}); !errors.Is(err, andyx.ErrBadArgument) {
			t.Errorf("%+v: %v", invalid, err)
		}
	}
}

// The topic's name is too long for a suffix, and the dead letters need several requests.
func TestManyDeadLettersOfATopicWithALongName(t *testing.T) {
	const count = 1200
	client := connect(t, andyx.ClientOptions{})
	topic, ctx := strings.Repeat("x", 128), within(t, 2*patience)
	fill(t, client, topic, count, emptyMessage)
	letters := client.DeadLetters(topic)
	list := func(filter andyx.DeadLetterFilter) (all []andyx.DeadLetter) {
		t.Helper()
		if err := letters.List(ctx, filter, func(one andyx.DeadLetter) bool { all = append(all, one); return true }); err != nil {
			t.Fatal(err)
		}
		return all
	}
	consumer := subscribe(t, client, andyx.ConsumerOptions{Topic: topic})
	for seen := 0; seen < count; {
		batch := must(consumer.Poll(ctx))(t)
		for m := (andyx.Message{}); batch.Next(&m); seen++ {
			consumer.DeadLetter(&m, "x"+strings.Repeat("é", 300))
		}
	}
	if err := consumer.Close(ctx); err != nil {
		t.Fatal(err)
	}
	all := list(andyx.DeadLetterFilter{})
	for ; len(all) < count; all = list(andyx.DeadLetterFilter{}) { // the server copies them in the background
		time.Sleep(10 * time.Millisecond)
	}
	if first := all[0]; first.Reason != "x"+strings.Repeat("é", 255) || first.Subscription != "s" {
		t.Errorf("%+v", first)
	}
	if n, err := letters.Discard(ctx); n != 0 || err != nil {
		t.Errorf("without ids, Discard returned %d, %v", n, err)
	}
	if n, err := letters.Discard(ctx, all[5].ID, andyx.DeadLetterID{Offset: count}); n != 1 || !errors.Is(err, andyx.ErrOffsetOutOfRange) {
		t.Errorf("Discard returned %d, %v", n, err)
	}
	if n := must(letters.Redrive(ctx, andyx.DeadLetterFilter{Count: 1100}, andyx.RedriveOptions{}))(t); n != 1100 {
		t.Errorf("%d were redriven", n)
	}
	if left := list(andyx.DeadLetterFilter{}); len(left) != 99 || left[0].ID != all[1101].ID {
		t.Errorf("%d are left", len(left))
	}
}
