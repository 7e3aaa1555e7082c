package main

// This file has the requests for keys and outputs.

import (
	"context"
	"encoding/json"
	"errors"
	"strconv"

	andyx "github.com/andyx/andyx/clients/go"
)

type keyCondition struct {
	IfOffset  *uint64 `json:"if_offset"`
	IfAbsent  bool    `json:"if_absent"`
	IfPresent bool    `json:"if_present"`
}

func (c *keyCondition) condition() andyx.KeyCondition {
	switch {
	case c.IfOffset != nil:
		return andyx.IfOffset(*c.IfOffset)
	case c.IfAbsent:
		return andyx.IfAbsent()
	case c.IfPresent:
		return andyx.IfPresent()
	}
	return andyx.KeyCondition{}
}

// keyMessage is a message of key_write, or an output.
type keyMessage struct {
	sentMessage
	keyCondition
	Topic     string
	Tombstone bool
}

func (m *keyMessage) out() (andyx.OutMessage, error) {
	out, err := m.sentMessage.out()
	if m.Tombstone {
		out.Payload = andyx.Null()
	}
	return out, err
}

func (d *driver) keys(r *request) *andyx.Keys { return d.clients[r.On].Keys(r.Topic) }

func writtenFields(written andyx.KeyWritten, err error) (any, error) {
	return object{"partition": written.Partition, "offset": written.Offset, "duplicate": written.Duplicate}, err
}

func (d *driver) keyGet(ctx context.Context, r *request) (any, error) {
	entry, err := d.keys(r).Get(ctx, string(r.Key))
	if err != nil {
		return nil, err
	}
	return object{"message": messageFields(&entry.Message)}, nil
}

func (d *driver) keyPut(ctx context.Context, r *request) (any, error) {
	if len(r.Headers) == 0 {
		return writtenFields(d.keys(r).PutIf(ctx, string(r.Key), r.Payload, r.condition()))
	}
	out, err := (&sentMessage{Key: &r.Key, Payload: r.Payload, Headers: r.Headers}).out()
	if err != nil {
		return nil, err
	}
	return writtenFields(d.keys(r).Write(ctx, []andyx.KeyWrite{{Message: out, If: r.condition()}}, andyx.KeyWriteOptions{}))
}

func (d *driver) keyDelete(ctx context.Context, r *request) (any, error) {
	return writtenFields(d.keys(r).DeleteIf(ctx, string(r.Key), r.condition()))
}

func (d *driver) keyWrite(ctx context.Context, r *request) (any, error) {
	var messages []keyMessage
	if err := json.Unmarshal(r.Messages, &messages); err != nil {
		return nil, err
	}
	var writes []andyx.KeyWrite
	for _, m := range messages {
		out, err := m.out()
		if err != nil {
			return nil, err
		}
		writes = append(writes, andyx.KeyWrite{Message: out, If: m.condition()})
	}
	options := andyx.KeyWriteOptions{IfEnd: r.IfEnd}
	if r.Partition != nil {
		options.Partition = andyx.ToPartition(uint32(*r.Partition))
	}
	return writtenFields(d.keys(r).Write(ctx, writes, options))
}

func (d *driver) keyHistory(ctx context.Context, r *request) (any, error) {
	messages := []object{}
	err := d.keys(r).History(ctx, string(r.Key), r.From, func(entry *andyx.KeyEntry) bool {
		fields := messageFields(&entry.Message)
		if !entry.Exists() {
			fields["tombstone"] = true
		}
		messages = append(messages, fields)
		return true
	})
	return object{"messages": messages}, err
}

func (d *driver) keyWatch(_ context.Context, r *request) (any, error) {
	d.watches[r.As] = d.keys(r).Watch(string(r.Key))
	return object{}, nil
}

func (d *driver) keyNext(ctx context.Context, r *request) (any, error) {
	ctx, cancel := context.WithTimeout(ctx, milliseconds(r.TimeoutMs))
	defer cancel()
	entry, err := d.watches[r.On].Next(ctx)
	switch {
	case errors.Is(err, context.DeadlineExceeded):
		return object{"changed": false}, nil
	case err != nil:
		return nil, err
	case !entry.Exists():
		return object{"changed": true}, nil
	}
	return object{"changed": true, "message": messageFields(&entry.Message)}, nil
}

func (d *driver) keyUpdate(ctx context.Context, r *request) (any, error) {
	increment := func(current *andyx.KeyEntry) ([]byte, error) {
		if !current.Exists() {
			return []byte("1"), nil
		}
		count, err := strconv.Atoi(string(current.Payload))
		return []byte(strconv.Itoa(count + 1)), err
	}
	outcomes := make(chan error)
	for range r.Workers {
		go func() {
			var err error
			for i := 0; i < r.Times && err == nil; i++ {
				_, err = d.keys(r).Update(ctx, string(r.Key), increment)
			}
			outcomes <- err
		}()
	}
	var failed error
	for range r.Workers {
		failed = errors.Join(failed, <-outcomes)
	}
	return object{}, failed
}

func (r *request) outputs() ([]andyx.Output, error) {
	var outputs []andyx.Output
	for _, m := range r.Outputs {
		out, err := m.out()
		if err != nil {
			return nil, err
		}
		outputs = append(outputs, andyx.Output{Topic: m.Topic, Message: out})
	}
	return outputs, nil
}

func (d *driver) acknowledge(ctx context.Context, r *request) (any, error) {
	outputs, err := r.outputs()
	if err != nil {
		return nil, err
	}
	c := d.consumers[r.On]
	message := c.received[[2]uint64{uint64(r.partition(0)), r.Offset}]
	message.Partition, message.Offset = uint32(r.partition(0)), r.Offset
	return object{}, c.AcknowledgeWithOutputs(ctx, &message, outputs...)
}
