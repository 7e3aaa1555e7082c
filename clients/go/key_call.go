package andyx

// This file decides whether a failed key request is sent again. It runs on the caller's goroutine.

import (
	"context"
	"math/rand/v2"
	"time"

	"github.com/andyx/andyx/clients/go/internal/wire"
)

// keyCall is one request and its retries, which end at the request timeout.
type keyCall struct {
	keyRequest
	ctx         context.Context
	router      *keyRouter
	creates     bool // A missing topic is created, as for a producer.
	deadlineMs  int64
	isFresh     bool // The metadata was requested during this call.
	failures    int
	lastError   *Error
	maybeStored bool
}

func (k *Keys) newCall(ctx context.Context, creates bool, waitMs uint32) (keyCall, *Error) {
	r := &k.router
	call := keyCall{ctx: ctx, router: r, creates: creates}
	call.deadlineMs = r.core.loop.now() + r.core.options.RequestTimeout.Milliseconds() + int64(waitMs)
	switch call.topic = r.metadata.Load(); {
	case k.invalid != nil:
		return call, k.invalid
	case ctx.Err() != nil:
		return call, errorOfContext(ctx)
	case call.topic == nil:
		err := call.reload()
		return call, err
	}
	return call, nil
}

// awaitInTime calls wait with a context that also ends at the call's deadline.
func (c *keyCall) awaitInTime(wait func(context.Context) error) *Error {
	ctx, cancel := context.WithTimeout(c.ctx, time.Duration(c.deadlineMs-c.router.core.loop.now())*time.Millisecond)
	defer cancel()
	err, _ := wait(ctx).(*Error)
	if err != nil && ctx.Err() != nil && c.ctx.Err() == nil {
		return orDefault(c.lastError, fail(ErrTimedOut, "no response within %v", c.router.core.options.RequestTimeout))
	}
	return err
}

func (c *keyCall) reload() *Error {
	c.isFresh = true
	return c.awaitInTime(func(ctx context.Context) error {
		topic, err := c.router.load(ctx, c.creates && !c.maybeStored)
		if err == nil {
			c.topic = topic
		}
		return err
	})
}

func (c *keyCall) exchange() (any, *Error) {
	body, err := c.router.exchange(c.ctx, &c.keyRequest, c.deadlineMs)
	c.maybeStored = c.maybeStored || (c.batch != nil && err != nil && err.MaybeStored)
	return body, err
}

// prepareRetry returns nil when the request can be sent again, or else the error that ends the call.
func (c *keyCall) prepareRetry(err *Error) *Error {
	switch err.Code {
	case ErrBadArgument, ErrUnknownPartition, ErrUnknownTopic, ErrMessageTooLarge:
		// A node can hear of a topic after the client, so only the metadata shows that the topic is gone.
		isEarly := err.Code == ErrUnknownTopic
		if !isEarly && (c.isFresh || c.maybeStored) {
			return err
		}
		before := c.topic
		if failed := c.reload(); failed != nil {
			return failed
		}
		if c.maybeStored && c.topic.TopicID != before.TopicID {
			return err
		}
		if !routesAlike(before, c.topic) {
			return nil
		}
		if !isEarly {
			return err
		}
	case ErrDiskFull:
		return err
	case ErrTimedOut:
		if c.ctx.Err() != nil {
			return errorOfContext(c.ctx)
		}
		err = orDefault(c.lastError, err)
	default:
		if !err.Retriable {
			return err
		}
	}
	if err.Code == ErrConnectionLost || err.Code == ErrUnreachable {
		err = fail(ErrTimedOut, "%s", err.Message)
	}
	c.lastError = err
	if c.failures++; c.failures == 1 && err.node != 0 {
		return nil
	}
	core, jitter := c.router.core, random(rand.Uint64())
	pauseMs := max(core.backoff.after(c.failures, &jitter), min(err.RetryAfter.Milliseconds(), core.backoff.maxMs))
	if ended := core.pause(c.ctx, min(pauseMs, c.deadlineMs-core.loop.now())); ended != nil {
		ended.Message += "; last error: " + err.Code.Error() + ": " + err.Message
		return ended
	}
	if core.loop.now() >= c.deadlineMs {
		return err
	}
	return nil
}

// routesAlike reports whether a request would be the same with either metadata.
func routesAlike(a, b *wire.TopicMetadata) bool {
	return a.TopicID == b.TopicID && a.Partitioner == b.Partitioner && len(a.Partitions) == len(b.Partitions) &&
		a.MaxMessageBytes == b.MaxMessageBytes
}

// pause waits, and returns an error if the context ends or the client is closed first.
func (c *core) pause(ctx context.Context, ms int64) *Error {
	timer := time.NewTimer(time.Duration(ms) * time.Millisecond)
	defer timer.Stop()
	select {
	case <-timer.C:
		return nil
	case <-ctx.Done():
		return errorOfContext(ctx)
	case <-c.loop.done:
		return fail(ErrShuttingDown, "the client is closed")
	}
}
