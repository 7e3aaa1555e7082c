package andyx_test

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	flatbuffers "github.com/google/flatbuffers/go"

	andyx "github.com/andyx/andyx/clients/go"
	"github.com/andyx/andyx/clients/go/internal/protocol"
)

// newInputs returns a topic with this many messages, and an empty one.
func newInputs(t *testing.T, client *andyx.Client, count int) (source, target string) {
	source, target = newTopic(t, client, 1), newTopic(t, client, 1)
	must(client.Keys(source).Write(within(t, patience), make([]andyx.KeyWrite, count), andyx.KeyWriteOptions{Partition: andyx.ToPartition(0)}))(t)
	return source, target
}

func TestOutputsKeepTheirOrderAndAreWrittenOnceAcrossReconnects(t *testing.T) {
	const count = 60
	for _, mode := range []andyx.SubscriptionMode{andyx.SubscriptionResilient, andyx.SubscriptionNonresilient} {
		direct, ctx := connect(t, andyx.ClientOptions{}), within(t, patience)
		source, target := newInputs(t, direct, count)
		var answers atomic.Int32
		client := connectIntercepted(t, func(kind protocol.Body, _ flatbuffers.Table) bool {
			return kind != protocol.BodyAnswer || !slices.Contains([]int32{7, 30}, answers.Add(1))
		})
		consumer := must(client.Subscribe(ctx, andyx.ConsumerOptions{Topic: source, Subscription: "s", Start: andyx.Earliest(), Mode: mode}))(t)
		for m := (andyx.Message{}); m.Offset < count-1; {
			for batch := must(consumer.Poll(ctx))(t); batch.Next(&m); {
				var outputs []andyx.Output // Plain acknowledgements lie between the others.
				if m.Offset%3 != 0 {
					outputs = []andyx.Output{{Topic: target, Message: andyx.OutMessage{Payload: fmt.Append(nil, m.Offset)}}}
				}
				if err := consumer.AcknowledgeWithOutputs(ctx, &m, outputs...); err != nil {
					t.Fatal(err)
				}
			}
		}
		if err := consumer.FlushAnswers(ctx); err != nil {
			t.Fatal(err)
		}
		var got, want []string
		for offset := range count {
			if offset%3 != 0 {
				want = append(want, fmt.Sprint(offset))
			}
		}
		var m andyx.Message
		for found := must(direct.Admin().Read(ctx, target, 0, 0, 1<<20, 0))(t); found.Messages.Next(&m); {
			got = append(got, string(m.Payload))
		}
		if !slices.Equal(got, want) {
			t.Errorf("mode %v wrote %v", mode, got)
		}
	}
}

func TestOutputsKeepTheirOrderIfTheClientForgetsTheirTopicBetweenThem(t *testing.T) {
	const rounds, cachedTopics = 30, 1024 // The order of a map is random, so one round could pass by chance.
	direct, ctx := connect(t, andyx.ClientOptions{}), within(t, patience)
	source, target := newInputs(t, direct, 1)
	other := newTopic(t, direct, 1)
	output := func(topic, payload string) andyx.Output {
		return andyx.Output{Topic: topic, Message: andyx.OutMessage{Payload: []byte(payload)}}
	}
	var m andyx.Message
	for round := range rounds {
		client := connect(t, andyx.ClientOptions{})
		for i := range cachedTopics - 1 {
			client.Keys(fmt.Sprint("unused-", i))
		}
		options := andyx.ConsumerOptions{Topic: source, Subscription: fmt.Sprint("s", round), Start: andyx.Earliest()}
		consumer := must(client.Subscribe(ctx, options))(t)
		must(consumer.Poll(ctx))(t).Next(&m)
		err := consumer.AcknowledgeWithOutputs(ctx, &m, output(target, "a"), output(other, "x"), output(target, "b"))
		if err := errors.Join(err, consumer.FlushAnswers(ctx)); err != nil {
			t.Fatal(err)
		}
	}
	got := ""
	for found := must(direct.Admin().Read(ctx, target, 0, 0, 1<<20, 0))(t); found.Messages.Next(&m); {
		got += string(m.Payload)
	}
	if got != strings.Repeat("ab", rounds) {
		t.Fatalf("the topic has %s", got)
	}
}

func TestUnconfirmedOutputsAreBounded(t *testing.T) {
	source, target := newInputs(t, connect(t, andyx.ClientOptions{}), 20)
	released := make(chan struct{})
	defer close(released)
	client := connectIntercepted(t, func(kind protocol.Body, _ flatbuffers.Table) bool {
		if kind == protocol.BodyAnswer {
			<-released
		}
		return kind != protocol.BodyAnswer
	})
	consumer, ctx := subscribe(t, client, andyx.ConsumerOptions{Topic: source, AnswerTimeout: patience / 300}), within(t, patience)
	output := andyx.Output{Topic: target, Message: andyx.OutMessage{Payload: make([]byte, 500_000)}}
	var m andyx.Message
	var err error
	for batch := must(consumer.Poll(ctx))(t); err == nil && batch.Next(&m); {
		wantError(t, consumer.AcknowledgeWithOutputs(ctx, &m, output, output, output), andyx.ErrMessageTooLarge, false)
		err = consumer.AcknowledgeWithOutputs(ctx, &m, output, output)
	}
	if wantError(t, err, andyx.ErrTimedOut, false); m.Offset != 9 {
		t.Errorf("it accepted %d MB", m.Offset)
	}
}

func TestAMessageWhoseRepeatedOutputsCameTooLateIsRedelivered(t *testing.T) {
	direct, ctx := connect(t, andyx.ClientOptions{}), within(t, patience)
	source, target := newTopic(t, direct, 1), newTopic(t, direct, 1)
	must(direct.Keys(source).Write(ctx, []andyx.KeyWrite{{Message: andyx.OutMessage{Key: []byte("a")}}, {Message: andyx.OutMessage{Key: []byte("b")}}}, andyx.KeyWriteOptions{}))(t)
	var answers atomic.Int32
	client := connectIntercepted(t, func(kind protocol.Body, _ flatbuffers.Table) bool {
		return kind != protocol.BodyAnswer || answers.Add(1) > 1
	})
	consumer := must(client.Subscribe(ctx, andyx.ConsumerOptions{
		Topic: source, Subscription: "s", Start: andyx.Earliest(), Type: andyx.SubscriptionShared, Mode: andyx.SubscriptionNonresilient, KeyOrdered: true,
	}))(t)
	receiveSecond := func() (m andyx.Message) {
		for m.Offset != 1 {
			for batch := must(consumer.Poll(ctx))(t); m.Offset != 1 && batch.Next(&m); {
			}
		}
		return m
	}
	// The new stream does not hold the message, and the first one is unanswered.
	for _, want := range []error{andyx.ErrNotYours, nil} {
		m := receiveSecond()
		err := consumer.AcknowledgeWithOutputs(ctx, &m, andyx.Output{Topic: target})
		if err == nil {
			err = consumer.FlushAnswers(ctx)
		}
		if !errors.Is(err, want) {
			t.Fatalf("got %v, want %v", err, want)
		}
	}
}

func TestRejectedOutputsCauseOneWarning(t *testing.T) {
	ctx, warnings := within(t, patience), warningCounter{code: "outputs_rejected"}
	client := connect(t, andyx.ClientOptions{Logger: warnings.logger()})
	source, target := newInputs(t, client, 1)
	consumer := subscribe(t, client, andyx.ConsumerOptions{Topic: source})
	// The server rejects this, because it is due too far in the future.
	output := andyx.Output{Topic: target, Message: andyx.OutMessage{DeliverAtUs: 1 << 60}}
	for attempt := 0; attempt < 3; attempt++ {
		var m andyx.Message
		must(consumer.Poll(ctx))(t).Next(&m)
		if err := consumer.AcknowledgeWithOutputs(ctx, &m, output); err != nil {
			t.Fatal(err)
		}
		if consumer.FlushAnswers(ctx) == nil {
			t.Fatal("the output was accepted")
		}
	}
	if got := warnings.Load(); got != 1 {
		t.Errorf("%d warnings, want 1", got)
	}
}
