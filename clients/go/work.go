package andyx

import (
	"context"
	"errors"
	"fmt"
	"runtime/debug"
	"time"
)

const (
	maxWorkConcurrency = 10_000
	cancelledWait      = 3 * time.Second         // for handlers to return after Work has cancelled them
	closeWait          = 3900 * time.Millisecond // from the shutdown timeout to the end of the flush, so that Work returns within 4 s
)

// WorkOptions configures Client.Work. Fields with a zero value use their defaults.
type WorkOptions struct {
	Topic        string
	Subscription string
	// Concurrency is the maximum number of handlers that run at the same time, from 1 to 10,000. Default: 1.
	Concurrency int
	// TimeLimit is how long a job can run. After that, its handler is cancelled and its lock is no longer extended.
	// Default: 1 hour.
	TimeLimit time.Duration
	// ShutdownTimeout is how long running jobs can continue after the context has ended. Default: 25 s.
	ShutdownTimeout time.Duration
	// KeyOrdered makes the jobs of each key run one at a time, in order. If it is false, an existing queue keeps its
	// setting.
	KeyOrdered bool
	// Name, AckTimeout and MaxDeliveries are as in ConsumerOptions. The ack timeout does not limit a job, because
	// Work extends it.
	Name          string
	AckTimeout    time.Duration
	MaxDeliveries uint32
}

func (o *WorkOptions) complete() *Error {
	o.Concurrency = orDefault(o.Concurrency, 1)
	o.TimeLimit = orDefault(o.TimeLimit, time.Hour)
	o.ShutdownTimeout = orDefault(o.ShutdownTimeout, 25*time.Second)
	switch {
	case o.Concurrency < 1 || o.Concurrency > maxWorkConcurrency:
		return fail(ErrBadArgument, "Concurrency must be from 1 to %d", maxWorkConcurrency)
	case o.TimeLimit < time.Millisecond:
		return fail(ErrBadArgument, "TimeLimit must be 0, or at least 1 ms")
	case o.ShutdownTimeout < 0:
		return fail(ErrBadArgument, "ShutdownTimeout cannot be negative")
	}
	return nil
}

// Work runs the jobs of a queue until the context ends. It waits for the topic, creates a missing queue at Earliest,
// and continues through outages. Each job runs on its own goroutine, and stays locked while its handler runs.
//
// If the handler returns nil, the job is acknowledged, even after a cancellation. An error or a panic is logged, and
// the job is retried after the queue's back-off. Return Retry to choose the delay, or Reject to create a dead letter.
//
// The handler's context has the values of ctx, but does not end with it. It ends at the time limit, at the shutdown
// timeout, if another worker has finished the job, if the queue is reset, or if the job's lock is lost in a key-ordered
// queue. context.Cause returns the reason.
//
// When ctx ends, Work takes no more jobs and waits up to ShutdownTimeout for the running ones. It then cancels their
// handlers, waits up to 3 more seconds, and returns nil once the server has confirmed its acknowledgements. A handler
// that ignores its context can therefore outlive the call. If acknowledgements are still unconfirmed 4 seconds after
// the shutdown timeout, Work returns ErrTimedOut.
//
// Work fails if it cannot continue; see Consumer.Poll for these errors. It returns ErrSubscriptionConflict if the
// subscription is not a queue.
func (c *Client) Work(ctx context.Context, options WorkOptions, handler func(context.Context, *Job) error) error {
	if err := options.complete(); err != nil {
		return err
	}
	if handler == nil {
		return fail(ErrBadArgument, "Work requires a handler")
	}
	w := &worker{client: c, options: options, handler: handler, slots: make(chan struct{}, options.Concurrency)}
	w.interruption = fail(ErrShuttingDown, "the worker is shutting down").withRemedy("Stop processing the job. It is redelivered.")
	w.open, w.end = context.WithCancelCause(context.WithoutCancel(ctx))
	defer w.end(nil)
	if err := w.subscribe(ctx); w.consumer == nil {
		return err
	}
	w.dispatch(ctx)
	return w.shutDown()
}

// worker is the state of one call of Work. The caller's goroutine starts the handlers, and the client's loop extends
// their jobs; see job_runs.go.
type worker struct {
	client   *Client
	options  WorkOptions
	handler  func(context.Context, *Job) error
	consumer *Consumer
	slots    chan struct{} // It has one element for each running handler.

	open           context.Context // It ends if the consumer fails or is closed.
	end            context.CancelCauseFunc
	cancelHandlers context.CancelCauseFunc
	interruption   error // the cause of a cancellation at the shutdown timeout
}

func isOutage(err error) bool {
	var known *Error
	return errors.As(err, &known) && (known.Retriable || known.Code == ErrTimedOut || known.Code == ErrConnectionLost)
}

// subscribe sets the consumer, unless it fails or the context ends first.
func (w *worker) subscribe(ctx context.Context) error {
	options := ConsumerOptions{
		Topic: w.options.Topic, Subscription: w.options.Subscription, Name: w.options.Name, Type: SubscriptionQueue,
		Start: Earliest(), KeyOrdered: w.options.KeyOrdered, AckTimeout: w.options.AckTimeout, MaxDeliveries: w.options.MaxDeliveries,
	}
	for lastCode := Code(0); ; pause(ctx, topicPollInterval) {
		// A failed attempt also ends its consumer, so each has its own contexts.
		open, end := context.WithCancelCause(w.open)
		handlers, cancelHandlers := context.WithCancelCause(open)
		consumer, err := w.client.subscribe(ctx, options, &workerState{parent: handlers, timeLimit: w.options.TimeLimit, onFailed: end})
		if err == nil {
			w.consumer, w.open, w.end, w.cancelHandlers = consumer, open, end, cancelHandlers
			return nil
		}
		cancelHandlers(nil)
		end(nil)
		var known *Error
		switch {
		case ctx.Err() != nil:
			return nil
		case !errors.As(err, &known) || !(known.Code == ErrUnknownTopic || isOutage(err)):
			return err
		case known.Code != lastCode:
			lastCode = known.Code
			w.client.core.logger().Info("andyx: the worker is waiting for its queue: "+known.Message, "topic", options.Topic)
		}
	}
}

func pause(ctx context.Context, span time.Duration) {
	timer := time.NewTimer(span)
	defer timer.Stop()
	select {
	case <-timer.C:
	case <-ctx.Done():
	}
}

// dispatch starts a handler for each free slot, until the context ends or the consumer fails.
func (w *worker) dispatch(ctx context.Context) {
	for {
		select {
		case w.slots <- struct{}{}:
		case <-ctx.Done():
			return
		case <-w.open.Done():
			return
		}
		job, run := w.take(ctx)
		if job == nil {
			<-w.slots
			return
		}
		go w.run(job, run)
	}
}

// take waits for the next job. It returns nil if the worker must stop.
func (w *worker) take(ctx context.Context) (*Job, *jobRun) {
	if ctx.Err() != nil || w.open.Err() != nil {
		return nil, nil
	}
	out, err := w.consumer.impl.buffer.take(ctx)
	if err != nil {
		return nil, nil
	}
	job := &Job{}
	batch, err := out.received.openOne(out.offset)
	if err == nil && !batch.Next(&job.Message) {
		err = batch.err
	}
	if err != nil {
		w.end(err)
		return nil, nil
	}
	out.run.appendTimeUs.Store(job.AppendTimeUs)
	out.run.attempt = job.DeliveryCount
	return job, out.run
}

var errHandlerExited = errors.New("the handler has exited its goroutine")

// run calls the handler, answers its job and frees its slot.
func (w *worker) run(job *Job, run *jobRun) {
	ctx, cancel := context.WithTimeout(run.context, w.options.TimeLimit)
	err, stack := errHandlerExited, []byte(nil)
	defer func() {
		if value := recover(); value != nil {
			err, stack = fmt.Errorf("panic: %v", value), debug.Stack()
		}
		w.consumer.impl.buffer.finishRun(run, w.answerFor(ctx, job, run, err, stack))
		cancel()
		run.cancel(nil)
		<-w.slots
	}()
	err = w.handler(ctx, job)
}

// answerFor converts the outcome of a handler into an answer, and logs a failure.
func (w *worker) answerFor(ctx context.Context, job *Job, run *jobRun, err error, stack []byte) answer {
	if err == nil {
		outputs, failed := w.encodeOutputs(run, job.Outputs)
		if failed == nil {
			return answer{kind: AnswerAcknowledge, outputs: outputs}
		}
		err = fmt.Errorf("cannot write the job's outputs: %w", failed)
	}
	text := fmt.Sprint(err) // Unlike err.Error, this survives a nil pointer in the interface.
	given, outcome := answer{kind: AnswerUnacknowledge, reason: truncateReason(text)}, "a job has failed"
	var retry *RetryError
	var reject *RejectError
	switch {
	case errors.As(err, &reject):
		given.kind, outcome = AnswerDeadLetter, "a job was rejected"
	case context.Cause(ctx) == w.interruption && stack == nil: // shutDown logs it.
		return answer{kind: AnswerGiveBack}
	case errors.Is(ctx.Err(), context.Canceled): // The job is not at fault, unlike at its time limit.
		given, outcome = answer{kind: AnswerGiveBack}, "a job was cancelled"
		text += " (" + context.Cause(ctx).Error() + ")"
	case errors.As(err, &retry) && retry != nil && retry.Delay > 0:
		given.delayMs = max(delayMs(retry.Delay), 1)
	}
	attributes := []any{
		"code", "job_failed", "topic", w.consumer.impl.topic, "subscription", w.options.Subscription,
		"partition", run.partition, "offset", run.offset, "attempt", job.DeliveryCount, "error", text,
	}
	if stack != nil {
		attributes = append(attributes, "stack", string(stack))
	}
	w.client.core.logger().Warn("andyx: "+outcome, attributes...)
	return given
}

// encodeOutputs waits through outages until the job's time limit, because a failure would repeat a successful job.
func (w *worker) encodeOutputs(run *jobRun, outputs []Output) (*outputSet, *Error) {
	if len(outputs) == 0 {
		return nil, nil
	}
	buffer := &w.consumer.impl.buffer
	for {
		set, err := w.client.core.encodeOutputs(w.open, run.partition, outputs)
		if err == nil {
			err = buffer.awaitOutputRoom(w.open)
		}
		if err == nil || !isOutage(err) || w.open.Err() != nil || buffer.now()-run.startedAt >= w.options.TimeLimit {
			return set, err
		}
		pause(w.open, topicPollInterval)
	}
}

// shutDown waits for the handlers, closes the consumer, and returns the result of Work.
func (w *worker) shutDown() error {
	closing, cancel := context.WithDeadline(context.Background(), time.Now().Add(w.options.ShutdownTimeout).Add(closeWait))
	defer cancel()
	w.consumer.impl.buffer.drain()
	running := w.awaitHandlers(w.open, w.options.Concurrency, w.options.ShutdownTimeout)
	interrupted := w.consumer.impl.buffer.uncancelledRuns()
	w.cancelHandlers(w.interruption)
	for _, run := range interrupted {
		w.client.core.logger().Warn("andyx: a job was cancelled by the shutdown", "code", "job_interrupted", "topic", w.consumer.impl.topic,
			"subscription", w.options.Subscription, "partition", run.partition, "offset", run.offset, "attempt", run.attempt)
	}
	if w.awaitHandlers(closing, running, cancelledWait) > 0 {
		w.client.core.logger().Warn("andyx: the worker has stopped although some handlers are still running, so their jobs will run again",
			"code", "jobs_abandoned", "topic", w.consumer.impl.topic, "subscription", w.options.Subscription)
	}
	failure := context.Cause(w.open)
	if err := w.consumer.Close(closing); failure == nil {
		return err
	}
	return failure
}

// awaitHandlers occupies this many slots as they become free, and returns how many it did not get in time.
func (w *worker) awaitHandlers(ctx context.Context, slots int, timeout time.Duration) int {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	for ; slots > 0; slots-- {
		select {
		case w.slots <- struct{}{}:
		case <-ctx.Done():
			return slots
		}
	}
	return 0
}
