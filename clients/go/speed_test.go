package andyx

import (
	"context"
	"testing"
	"time"

	"github.com/andyx/andyx/clients/go/internal/batch"
	"github.com/andyx/andyx/clients/go/internal/wire"
)

// What a message costs its sender, without the network.
func BenchmarkSend(b *testing.B) {
	options := ProducerOptions{Topic: "t"}
	if err := options.complete(); err != nil {
		b.Fatal(err)
	}
	p := Producer{&producerImpl{options: options}}
	a := &p.impl.accumulator
	*a = accumulator{options: &p.impl.options, lingerOn: func() {}, window: newSendWindow(options.BatchBytes, 0)}
	a.now = func() time.Duration { return 0 }
	a.ready = func() { // everything is answered at once
		for i := range a.sealed {
			one := &a.sealed[i]
			a.stats.BufferedBytes -= one.charged
			a.slots[one.partition].buffered -= one.charged
			a.slots[one.partition].outstanding--
			a.window.answered(one.flight, true, 0)
			a.spares = append(a.spares, one.bytes)
		}
		a.sealed = a.sealed[:0]
	}
	a.grow(1, batch.Stamp{}, 0)
	payload := make([]byte, 100)
	b.ReportAllocs()
	for i := 0; i < b.N; i++ {
		if err := p.Send(context.Background(), OutMessage{Payload: payload}, nil); err != nil {
			b.Fatal(err)
		}
	}
}

// What a message costs its receiver, without the network.
func BenchmarkReceive(b *testing.B) {
	const each = 5000
	var builder batch.Builder
	for i := 0; i < each; i++ {
		if err := builder.Add(&batch.Record{Payload: make([]byte, 100), TimeUs: int64(i)}); err != nil {
			b.Fatal(err)
		}
	}
	bytes := builder.Build(batch.Stamp{}, nil)
	options := ConsumerOptions{Topic: "t", Subscription: "s"}
	if err := options.complete(); err != nil {
		b.Fatal(err)
	}
	c := Consumer{&consumerImpl{options: options}}
	c.impl.buffer.init(&c.impl.options, func() time.Duration { return 0 }, func() {})
	c.impl.buffer.grow(1)
	var message Message
	b.ReportAllocs()
	for i := 0; i < b.N; {
		c.impl.buffer.add(receivedBatches{batches: bytes, ranges: []wire.Range{{First: 0, Last: each - 1}}})
		messages, err := c.Poll(context.Background())
		if err != nil {
			b.Fatal(err)
		}
		for messages.Next(&message) {
			c.Acknowledge(&message)
			i++
		}
		for some := true; some; _, some = c.impl.buffer.takeAnswers(0) {
		}
	}
}
