//go:build unix

package andyx_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	andyx "github.com/andyx/andyx/clients/go"
)

// keyOrdered stores one message for each key, in one batch, and returns a key-ordered consumer for them.
func keyOrdered(t *testing.T, client *andyx.Client, keys ...string) *andyx.Consumer {
	t.Helper()
	topic := newTopic(t, client, 1)
	producer := openProducer(t, client, andyx.ProducerOptions{Topic: topic, Linger: time.Hour})
	for _, key := range keys {
		if err := producer.TrySend(andyx.OutMessage{Key: []byte(key)}, nil); err != nil {
			t.Fatal(err)
		}
	}
	if err := producer.Close(within(t, patience)); err != nil {
		t.Fatal(err)
	}
	return subscribe(t, client, andyx.ConsumerOptions{Topic: topic, Type: andyx.SubscriptionShared, KeyOrdered: true})
}

// finish acknowledges messages and returns their offsets in the order of their first arrival.
func finish(t *testing.T, consumer *andyx.Consumer, count int) string {
	t.Helper()
	var offsets []uint64
	for len(offsets) < count {
		batch := must(consumer.Poll(within(t, patience)))(t)
		for m := (andyx.Message{}); batch.Next(&m); consumer.Acknowledge(&m) {
			if !slices.Contains(offsets, m.Offset) {
				offsets = append(offsets, m.Offset)
			}
		}
	}
	return fmt.Sprint(offsets)
}

func TestLaterMessagesOfAKeyWaitThroughAnOutage(t *testing.T) {
	pause := func(s *server) {
		_ = s.process.Process.Signal(syscall.SIGSTOP)
		_, _ = syscall.Wait4(s.process.Process.Pid, nil, syscall.WUNTRACED, nil) // until all its threads have stopped
	}
	resume := func(s *server) { _ = s.process.Process.Signal(syscall.SIGCONT) }
	for name, outage := range map[string][2]func(*server){
		"pause":   {pause, resume},
		"restart": {(*server).stop, (*server).start},
	} {
		for _, kind := range []andyx.AnswerKind{andyx.AnswerUnacknowledge, andyx.AnswerGiveBack} {
			t.Run(fmt.Sprint(name, kind), func(t *testing.T) {
				s := startServer(t)
				consumer := keyOrdered(t, connect(t, andyx.ClientOptions{Servers: []string{s.address}}), "a", "a", "a", "a")
				batch := must(consumer.Poll(within(t, patience)))(t)
				var m andyx.Message
				batch.Next(&m)
				outage[0](s)
				consumer.Answer(kind, 0, andyx.OffsetRange{}, 0)
				if batch.Next(&m) {
					t.Fatalf("offset %d was handed out before the retry", m.Offset)
				}
				// Release 0.2.0 stopped waiting after one second.
				if _, err := consumer.Poll(within(t, 1500*time.Millisecond)); !errors.Is(err, context.DeadlineExceeded) {
					t.Fatalf("Poll returned %v during the outage", err)
				}
				outage[1](s)
				if got := finish(t, consumer, 4); got != "[0 1 2 3]" {
					t.Errorf("finished in the order %s", got)
				}
			})
		}
	}
}

func TestOtherKeysContinueAfterARetry(t *testing.T) {
	consumer := keyOrdered(t, connect(t, andyx.ClientOptions{}), "a", "a", "b", "b")
	var m andyx.Message
	must(consumer.Poll(within(t, patience)))(t).Next(&m)
	consumer.Unacknowledge(&m, time.Hour)
	if got := finish(t, consumer, 2); got != "[2 3]" {
		t.Errorf("finished %s", got)
	}
	if err := consumer.Close(within(t, patience)); err != nil {
		t.Error(err)
	}
}

func TestAnAcknowledgementOfAMessageThatWasTakenBackIsReported(t *testing.T) {
	consumer := keyOrdered(t, connect(t, andyx.ClientOptions{}), "a", "a")
	batch := must(consumer.Poll(within(t, patience)))(t)
	var first, second andyx.Message
	if !batch.Next(&first) || !batch.Next(&second) {
		t.Fatal("the batch has fewer than two messages")
	}
	consumer.Unacknowledge(&first, time.Hour)
	consumer.Acknowledge(&second)
	if err := consumer.FlushAnswers(within(t, patience)); !errors.Is(err, andyx.ErrNotYours) {
		t.Errorf("FlushAnswers returned %v", err)
	}
	if err := consumer.FlushAnswers(within(t, patience)); err != nil {
		t.Errorf("it was reported twice: %v", err)
	}
}

func TestAnAcknowledgementAfterATakeOverIsReported(t *testing.T) {
	client := connect(t, andyx.ClientOptions{})
	topic := newTopic(t, client, 1)
	must(openProducer(t, client, andyx.ProducerOptions{Topic: topic}).SendAndWait(within(t, patience), andyx.OutMessage{}))(t)
	first := subscribe(t, client, andyx.ConsumerOptions{Topic: topic})
	batch := must(first.Poll(within(t, patience)))(t)
	subscribe(t, connect(t, andyx.ClientOptions{}), andyx.ConsumerOptions{Topic: topic, TakeOver: true})
	if _, err := first.Poll(within(t, patience)); !errors.Is(err, andyx.ErrStaleAttach) {
		t.Fatal(err)
	}
	first.AcknowledgeBatch(batch)
	if err := first.Close(within(t, patience)); !errors.Is(err, andyx.ErrNotYours) {
		t.Errorf("Close returned %v", err)
	}
}

func TestIgnoredMessageIDsCauseOneWarning(t *testing.T) {
	for window, want := range map[string]int{"0": 1, "60000": 0} {
		var logged bytes.Buffer
		client := connect(t, andyx.ClientOptions{Logger: slog.New(slog.NewTextHandler(&logged, nil))})
		topic, ctx := newTopic(t, client, 1), within(t, patience)
		must(client.Admin().Scopes().SetSettings(ctx, "default/default/default/"+topic, []andyx.Setting{{Key: "dedup-window-ms", Value: window}}))(t)
		producer := openProducer(t, client, andyx.ProducerOptions{Topic: topic})
		must(producer.SendAndWait(ctx, andyx.OutMessage{}))(t)
		if logged.Len() > 0 {
			t.Errorf("a message without an id caused %s", &logged)
		}
		for i := 0; i < 3; i++ {
			must(producer.SendAndWait(ctx, andyx.OutMessage{MessageID: []byte("order-1")}))(t)
		}
		if got := strings.Count(logged.String(), "code=message_id_ignored"); got != want {
			t.Errorf("%d warnings with a window of %s ms, want %d", got, window, want)
		}
	}
}
