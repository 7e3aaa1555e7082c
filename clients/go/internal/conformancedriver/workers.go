package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"sync"

	andyx "github.com/andyx/andyx/clients/go"
)

// worker is a call of Client.Work whose handlers wait for the scenario to choose their outcome.
type worker struct {
	stop     context.CancelFunc
	abandon  chan struct{} // It is closed at the end of the input.
	returned chan struct{}
	err      error // It is set when returned is closed.

	mutex   sync.Mutex
	started int
	running []*handlerCall
}

type handlerCall struct {
	ctx     context.Context
	job     *andyx.Job
	outcome chan error
}

func (w *worker) handle(ctx context.Context, job *andyx.Job) error {
	call := &handlerCall{ctx, job, make(chan error, 1)}
	w.mutex.Lock()
	w.started++
	w.running = append(w.running, call)
	w.mutex.Unlock()
	select {
	case err := <-call.outcome:
		return err
	case <-w.abandon:
		return errors.New("the driver is exiting")
	}
}

func (d *driver) workStart(ctx context.Context, r *request) (any, error) {
	var options struct {
		Topic, Subscription, Name string
		Concurrency               int
		TimeLimitMs               int64  `json:"time_limit_ms"`
		ShutdownTimeoutMs         int64  `json:"shutdown_timeout_ms"`
		KeyOrdered                bool   `json:"key_ordered"`
		AckTimeoutMs              int64  `json:"ack_timeout_ms"`
		MaxDeliveries             uint32 `json:"max_deliveries"`
	}
	if err := json.Unmarshal(r.Options, &options); err != nil {
		return nil, err
	}
	client, w := d.clients[r.On], &worker{abandon: make(chan struct{}), returned: make(chan struct{})}
	ctx, w.stop = context.WithCancel(ctx)
	d.workers[r.As] = w
	go func() {
		defer close(w.returned)
		w.err = client.Work(ctx, andyx.WorkOptions{
			Topic: options.Topic, Subscription: options.Subscription, Concurrency: options.Concurrency,
			TimeLimit: milliseconds(options.TimeLimitMs), ShutdownTimeout: milliseconds(options.ShutdownTimeoutMs),
			KeyOrdered: options.KeyOrdered, Name: options.Name, AckTimeout: milliseconds(options.AckTimeoutMs), MaxDeliveries: options.MaxDeliveries,
		}, w.handle)
	}()
	return object{}, nil
}

func (d *driver) workStatus(_ context.Context, r *request) (any, error) {
	w := d.workers[r.On]
	w.mutex.Lock()
	defer w.mutex.Unlock()
	slices.SortStableFunc(w.running, func(a, b *handlerCall) int {
		return cmp.Or(cmp.Compare(a.job.Partition, b.job.Partition), cmp.Compare(a.job.Offset, b.job.Offset))
	})
	running := []object{}
	for _, call := range w.running {
		fields := messageFields(&call.job.Message)
		fields["cancelled"] = call.ctx.Err() != nil
		running = append(running, fields)
	}
	return object{"started": w.started, "running": running}, nil
}

func (d *driver) workFinish(_ context.Context, r *request) (any, error) {
	cause := errors.New(r.Text)
	outcome, known := map[string]error{
		"succeed": nil, "fail": cause, "retry": andyx.Retry(cause, milliseconds(r.DelayMs)), "reject": andyx.Reject(cause),
	}[r.Outcome]
	if !known {
		return nil, fmt.Errorf("%q is not an outcome", r.Outcome)
	}
	outputs, err := r.outputs()
	if err != nil {
		return nil, err
	}
	w := d.workers[r.On]
	w.mutex.Lock()
	defer w.mutex.Unlock()
	at := slices.IndexFunc(w.running, func(call *handlerCall) bool {
		return call.job.Partition == uint32(r.partition(0)) && call.job.Offset == r.Offset
	})
	if at < 0 {
		return nil, &andyx.Error{Code: andyx.ErrBadArgument, Message: "the job is not running"}
	}
	call := w.running[at]
	w.running = slices.Delete(w.running, at, at+1)
	call.job.Outputs = outputs
	call.outcome <- outcome
	return object{}, nil
}

func (d *driver) workStop(_ context.Context, r *request) (any, error) {
	d.workers[r.On].stop()
	return object{}, nil
}

func (d *driver) workWait(_ context.Context, r *request) (any, error) {
	w := d.workers[r.On]
	<-w.returned
	return object{}, w.err
}

func (d *driver) abandonWorkers() {
	for _, w := range d.workers {
		w.stop()
		close(w.abandon)
	}
}
