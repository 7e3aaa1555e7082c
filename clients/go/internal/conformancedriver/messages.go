package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"sync"
	"time"

	andyx "github.com/andyx/andyx/clients/go"
)

// ---- Producing ----

type sentMessage struct {
	Key         *hexBytes
	Payload     hexBytes
	Headers     [][2]json.RawMessage
	TimeUs      int64     `json:"time_us"`
	DeliverAtUs int64     `json:"deliver_at_us"`
	MessageID   *hexBytes `json:"message_id"`
	Partition   *uint32
	TTLMs       int64 `json:"ttl_ms"`
	DelayMs     int64 `json:"delay_ms"`
}

// Nil only where there is none: an empty key is a key.
func present(bytes *hexBytes) []byte {
	if bytes == nil {
		return nil
	}
	return append([]byte{}, *bytes...)
}

func (m *sentMessage) headers() ([]andyx.Header, error) {
	var headers []andyx.Header
	for _, pair := range m.Headers {
		var header andyx.Header
		var value hexBytes
		if err := errors.Join(json.Unmarshal(pair[0], &header.Name), json.Unmarshal(pair[1], &value)); err != nil {
			return nil, err
		}
		header.Value = value
		headers = append(headers, header)
	}
	return headers, nil
}

func (m *sentMessage) out() (andyx.OutMessage, error) {
	headers, err := m.headers()
	out := andyx.OutMessage{
		Key: present(m.Key), Payload: m.Payload, Headers: headers, TimeUs: m.TimeUs, DeliverAtUs: m.DeliverAtUs, MessageID: present(m.MessageID),
		TTL: milliseconds(m.TTLMs), Delay: milliseconds(m.DelayMs),
	}
	if m.Partition != nil {
		out.Partition = andyx.ToPartition(*m.Partition)
	}
	return out, err
}

type producer struct {
	*andyx.Producer
	sent    sync.WaitGroup
	results []*object // of what was sent since they were told last
}

func (d *driver) openProducer(ctx context.Context, r *request) (any, error) {
	var options struct {
		Topic, Name, Instance string
		Session               uint64
		Acks, Compression     string
		LingerMs              *int64 `json:"linger_ms"`
		BatchBytes            int    `json:"batch_bytes"`
		MaxInFlightBatches    int    `json:"max_in_flight_batches"`
		BufferBytes           int    `json:"buffer_bytes"`
		DeliveryTimeoutMs     int64  `json:"delivery_timeout_ms"`
		Idempotent            *bool
	}
	if err := json.Unmarshal(r.Options, &options); err != nil {
		return nil, err
	}
	instance, err := choose(options.Instance, andyx.ProducerMultiple, instances)
	if err != nil {
		return nil, err
	}
	ack, err := choose(options.Acks, andyx.AcksDefault, acks)
	if err != nil {
		return nil, err
	}
	compression, err := choose(options.Compression, andyx.CompressionNone, compressions)
	if err != nil {
		return nil, err
	}
	linger := time.Duration(0)
	if options.LingerMs != nil {
		if linger = milliseconds(*options.LingerMs); linger == 0 {
			linger = -1
		}
	}
	opened, err := d.clients[r.On].Producer(ctx, andyx.ProducerOptions{
		Topic: options.Topic, Name: options.Name, Instance: instance, Session: options.Session, Acks: ack, Compression: compression,
		Linger: linger, BatchBytes: options.BatchBytes, MaxInFlightBatches: options.MaxInFlightBatches, BufferBytes: options.BufferBytes,
		DeliveryTimeout: milliseconds(options.DeliveryTimeoutMs), NotIdempotent: options.Idempotent != nil && !*options.Idempotent,
	})
	if err != nil {
		return nil, err
	}
	d.producers[r.As] = &producer{Producer: opened}
	return object{}, nil
}

func (d *driver) send(ctx context.Context, r *request) (any, error) {
	var messages []sentMessage
	if err := json.Unmarshal(r.Messages, &messages); err != nil {
		return nil, err
	}
	p := d.producers[r.On]
	for i := range messages {
		m := &messages[i]
		result := new(object)
		out, err := m.out()
		if err != nil {
			return nil, err
		}
		p.results = append(p.results, result)
		p.sent.Add(1)
		err = p.Send(ctx, out, func(delivered andyx.Delivered, err error) {
			defer p.sent.Done()
			if err != nil {
				*result = object{"error": errorFields(err)}
				return
			}
			*result = object{"partition": delivered.Partition, "offset": delivered.Offset, "duplicate": delivered.Duplicate, "copies": delivered.Copies}
		})
		if err != nil {
			*result = object{"error": errorFields(err)}
			p.sent.Done()
		}
	}
	if r.Wait != nil && !*r.Wait {
		return object{}, nil
	}
	return d.results(ctx, r)
}

// When all have one.
func (d *driver) results(_ context.Context, r *request) (any, error) {
	p := d.producers[r.On]
	p.sent.Wait()
	results := p.results
	p.results = nil
	return object{"results": results}, nil
}

func (d *driver) flush(ctx context.Context, r *request) (any, error) {
	return object{}, d.producers[r.On].Flush(ctx)
}

// ---- Consuming ----

type consumer struct {
	*andyx.Consumer
	batch    *andyx.MessageBatch         // what is left of it comes first
	received map[[2]uint64]andyx.Message // by partition and offset
}

func messageFields(m *andyx.Message) object {
	headers := [][2]any{}
	for _, header := range m.Headers {
		headers = append(headers, [2]any{header.Name, hexBytes(header.Value)})
	}
	fields := object{
		"partition": m.Partition, "offset": m.Offset, "payload": hexBytes(m.Payload), "headers": headers, "time_us": m.TimeUs,
		"append_time_us": m.AppendTimeUs,
	}
	if m.Key != nil {
		fields["key"] = hexBytes(m.Key)
	}
	if m.FirstDeliveredUs != 0 {
		fields["redelivered"] = m.DeliveryCount - 1
	}
	return fields
}

func (d *driver) subscribe(ctx context.Context, r *request) (any, error) {
	var options struct {
		Topic, Subscription, Name, Type, Mode string
		Start                                 startPosition
		Create                                *bool
		KeyOrdered                            bool `json:"key_ordered"`
		Priority                              int32
		TakeOver                              bool   `json:"take_over"`
		AckTimeoutMs                          int64  `json:"ack_timeout_ms"`
		MaxDeliveries                         uint32 `json:"max_deliveries"`
		CreditBytes                           int    `json:"credit_bytes"`
		CreditMessages                        int    `json:"credit_messages"`
		MaxUnconfirmedAcks                    *int64 `json:"max_unconfirmed_acks"`
		DeleteAfterIdleMs                     int64  `json:"delete_after_idle_ms"`
		WaitForTopicMs                        int64  `json:"wait_for_topic_ms"`
	}
	if err := json.Unmarshal(r.Options, &options); err != nil {
		return nil, err
	}
	kind, err := choose(options.Type, 0, types)
	if err != nil {
		return nil, err
	}
	mode, err := choose(options.Mode, 0, modes)
	if err != nil {
		return nil, err
	}
	opened, err := d.clients[r.On].Subscribe(ctx, andyx.ConsumerOptions{
		Topic: options.Topic, Subscription: options.Subscription, Name: options.Name, Type: kind, Mode: mode, Start: options.Start.Start,
		NoCreate: options.Create != nil && !*options.Create, KeyOrdered: options.KeyOrdered, Priority: options.Priority, TakeOver: options.TakeOver,
		AckTimeout: milliseconds(options.AckTimeoutMs), MaxDeliveries: options.MaxDeliveries, CreditBytes: options.CreditBytes,
		CreditMessages: options.CreditMessages, MaxUnconfirmedAcks: int(setting(options.MaxUnconfirmedAcks, 1)),
		ExactType: options.Type != "", ExactMode: options.Mode != "",
		DeleteAfterIdle: milliseconds(options.DeleteAfterIdleMs), WaitForTopic: milliseconds(options.WaitForTopicMs),
	})
	if err != nil {
		return nil, err
	}
	d.consumers[r.As] = &consumer{Consumer: opened, received: map[[2]uint64]andyx.Message{}}
	return object{}, nil
}

func (d *driver) receive(ctx context.Context, r *request) (any, error) {
	c := d.consumers[r.On]
	// Poll returns nothing if the context has already ended, even if a message is ready.
	ctx, cancel := context.WithTimeout(ctx, milliseconds(max(r.WithinMs, 20)))
	defer cancel()
	messages := []object{}
	var message andyx.Message
	for len(messages) < r.Count {
		if c.batch != nil && c.batch.Next(&message) {
			messages = append(messages, messageFields(&message))
			c.received[[2]uint64{uint64(message.Partition), message.Offset}] = message
			continue
		}
		if c.batch != nil && c.batch.Err() != nil {
			return nil, c.batch.Err()
		}
		batch, err := c.Poll(ctx)
		if errors.Is(err, context.DeadlineExceeded) {
			break
		}
		if err != nil {
			return nil, err
		}
		c.batch = batch
	}
	return object{"messages": messages}, nil
}

func (d *driver) answerMessages(_ context.Context, r *request) (any, error) {
	kind, known := answerKinds[r.Kind]
	if !known {
		return nil, fmt.Errorf("%q is no answer", r.Kind)
	}
	var ranges [][3]uint64
	if err := json.Unmarshal(r.Messages, &ranges); err != nil {
		return nil, err
	}
	for _, one := range ranges {
		partition, offsets := uint32(one[0]), andyx.OffsetRange{First: one[1], Last: one[2]}
		if kind == andyx.AnswerDeadLetter {
			d.consumers[r.On].DeadLetterRange(partition, offsets, r.Reason)
		} else {
			d.consumers[r.On].Answer(kind, partition, offsets, milliseconds(r.DelayMs))
		}
	}
	return object{}, nil
}

func (d *driver) flushAnswers(ctx context.Context, r *request) (any, error) {
	return object{}, d.consumers[r.On].FlushAnswers(ctx)
}

func (d *driver) assigned(_ context.Context, r *request) (any, error) {
	return object{"partitions": d.consumers[r.On].Assigned()}, nil
}
