package andyx

import (
	"context"
	"strconv"
	"time"

	"github.com/andyx/andyx/clients/go/internal/protocol"
)

const (
	expiresHeader   = "andyx-expires"
	maxSpan         = 100 * 366 * 24 * time.Hour // of a TTL, a maximum age or a pause
	maxDeliveryRate = 1_000_000_000
)

// The values of PauseChange in the schema.
const (
	changePause  uint8 = 1
	changeResume uint8 = 2
)

// spanMs rounds a TTL or a pause up to milliseconds, so that a short one does not become unlimited.
func spanMs(name string, span time.Duration) (int64, *Error) {
	if span < 0 || span > maxSpan {
		return 0, fail(ErrBadArgument, "%s must be from 0 to %v, but is %v", name, maxSpan, span)
	}
	return (span + time.Millisecond - 1).Milliseconds(), nil
}

// PauseSubscription stops deliveries for the duration, or until ResumeSubscription if that is 0. Consumers stay
// connected, and can acknowledge the messages that they hold.
func (a *Admin) PauseSubscription(ctx context.Context, topic, name string, duration time.Duration) (*SubscriptionInfo, error) {
	pauseMs, err := spanMs("the duration of a pause", duration)
	if err != nil {
		return nil, err
	}
	return a.alterPause(ctx, topic, name, changePause, uint64(pauseMs))
}

// ResumeSubscription ends a pause. It has no effect if the subscription is not paused.
func (a *Admin) ResumeSubscription(ctx context.Context, topic, name string) (*SubscriptionInfo, error) {
	return a.alterPause(ctx, topic, name, changeResume, 0)
}

func (a *Admin) alterPause(ctx context.Context, topic, name string, change uint8, pauseMs uint64) (*SubscriptionInfo, error) {
	path, invalid := topicPath(topic)
	if invalid != nil {
		return nil, invalid
	}
	// The omitted fields are those of AlterSubscription.
	return askOne(ctx, a.core, again, readSubscriptions, protocol.BodySubscriptionAlter, path, name, nil, nil, nil, nil, nil, nil, nil, nil, change, pauseMs)
}

// CancelMessage makes every subscription skip a delayed message. It is idempotent, and returns ErrAlreadyDue if a
// consumer has received the message or will receive it.
func (a *Admin) CancelMessage(ctx context.Context, topic string, partition uint32, offset uint64) error {
	path, invalid := topicPath(topic)
	if invalid != nil {
		return invalid
	}
	return askDone(ctx, a.core, again, protocol.BodyTopicCancel, path, partition, offset)
}

// applyTTL gives the message a new slice of headers, in which its expiry time replaces any earlier one.
func (m *OutMessage) applyTTL(clock *clusterClock) *Error {
	ttlMs, err := spanMs("TTL", m.TTL)
	if err != nil {
		return err
	}
	expiresMs := max(clock.nowUs(), m.DeliverAtUs)/1000 + ttlMs
	headers := make([]Header, 0, len(m.Headers)+1)
	for _, header := range m.Headers {
		if header.Name != expiresHeader {
			headers = append(headers, header)
		}
	}
	m.Headers = append(headers, Header{expiresHeader, strconv.AppendInt(nil, expiresMs, 10)})
	return nil
}
