package andyx

import (
	"math"
	"slices"
	"time"

	flatbuffers "github.com/google/flatbuffers/go"

	"github.com/andyx/andyx/clients/go/internal/protocol"
	"github.com/andyx/andyx/clients/go/internal/wire"
)

// Off disables a setting whose zero value means the default. Use it in DeliverySettings and for
// ConsumerOptions.MaxUnconfirmedAcks.
const Off = -1

// DeliverySettings specifies how a subscription retries messages. A consumer's own values take precedence.
//
// In a SubscriptionSpec, a zero field means the default, which is Off except for a queue. In a SubscriptionChange,
// a zero field keeps the current value.
type DeliverySettings struct {
	// AckTimeout is how long a consumer has to acknowledge a message. Default for a queue: 60 s.
	AckTimeout time.Duration
	// MaxDeliveries is the number of failed deliveries after which a message moves to the dead-letter topic.
	// Default for a queue: 10.
	MaxDeliveries int
	// Backoff is the delay before the first retry. It doubles with each failure, up to MaxBackoff, or up to 60 s if
	// that is Off. Default for a queue: 1 s and 60 s.
	Backoff, MaxBackoff time.Duration
	// DeleteAfterIdle makes the subscription temporary: it is deleted after this long without a consumer.
	DeleteAfterIdle time.Duration
	// MaxUnconfirmedAcks is the default of ConsumerOptions.MaxUnconfirmedAcks, up to 100,000. Off restores 4,096.
	// A higher limit is faster on a slow network, but a crash can repeat that many messages per partition.
	MaxUnconfirmedAcks int
	// MaxRate is the limit in messages per second, over all consumers and partitions.
	MaxRate int
	// MaxAge makes a message expire this long after it was stored, or after it was due if it is delayed. An expired
	// message is not delivered.
	MaxAge time.Duration
}

// SubscriptionChange describes a change to a subscription. A nil or zero field keeps the current value.
type SubscriptionChange struct {
	Type       *SubscriptionType
	Mode       *SubscriptionMode
	KeyOrdered *bool
	Delivery   DeliverySettings
	Where, Key *string // as in SubscriptionSpec; an empty string removes that part of the filter

	DeadLetterExpired *bool // as in SubscriptionSpec
}

func valueOf[T any](pointer *T) (value T) {
	if pointer != nil {
		value = *pointer
	}
	return value
}

const (
	maxIdleTime             = 30 * 24 * time.Hour
	maxSubscriptionAckLimit = 100_000
)

func textField(text *string) any {
	if text == nil {
		return nil
	}
	return *text
}

func nilIfZero[T comparable](value T) *T {
	var zero T
	if value == zero {
		return nil
	}
	return &value
}

// field returns the settings as a field of a request, or nil if none is specified.
func (d DeliverySettings) field(where, key *string, deadLetterExpired *bool) (any, *Error) {
	if d == (DeliverySettings{}) && where == nil && key == nil && deadLetterExpired == nil {
		return nil, nil
	}
	var fields []any
	for _, setting := range []struct {
		name             string
		value, unit, max int64
	}{
		{"AckTimeout", int64(d.AckTimeout), int64(time.Millisecond), int64(maxAckTimeout)},
		{"Backoff", int64(d.Backoff), int64(time.Millisecond), int64(longestDelay)},
		{"MaxBackoff", int64(d.MaxBackoff), int64(time.Millisecond), int64(longestDelay)},
		{"MaxDeliveries", int64(d.MaxDeliveries), 1, math.MaxUint32},
		{"DeleteAfterIdle", int64(d.DeleteAfterIdle), int64(time.Millisecond), int64(maxIdleTime)},
		{"MaxUnconfirmedAcks", int64(d.MaxUnconfirmedAcks), 1, maxSubscriptionAckLimit},
		{"MaxRate", int64(d.MaxRate), 1, maxDeliveryRate},
		{"MaxAge", int64(d.MaxAge), int64(time.Millisecond), int64(maxSpan)},
	} {
		switch {
		case setting.value == 0:
			fields = append(fields, nil)
		case setting.value == Off:
			fields = append(fields, int64(0))
		case setting.value >= setting.unit && setting.value <= setting.max:
			fields = append(fields, setting.value/setting.unit)
		case setting.unit == 1:
			return nil, fail(ErrBadArgument, "%s must be 0, Off, or from 1 to %d", setting.name, setting.max)
		default:
			return nil, fail(ErrBadArgument, "%s must be 0, Off, or from 1 ms to %v", setting.name, time.Duration(setting.max))
		}
	}
	// In the schema, the filter follows the first four numbers.
	fields = slices.Insert(fields, 4, textField(where), textField(key))
	if deadLetterExpired != nil {
		fields = append(fields, *deadLetterExpired) // A bool is encoded like the byte 0 or 1.
	}
	return wire.Part(func(b *flatbuffers.Builder) flatbuffers.UOffsetT { return wire.Table(b, fields...) }), nil
}

func deliverySettings(in *protocol.DeliverySettings) DeliverySettings {
	if in == nil {
		return DeliverySettings{}
	}
	span := func(ms int64) time.Duration { return time.Duration(max(ms, 0)) * time.Millisecond }
	return DeliverySettings{
		AckTimeout: span(in.AckTimeoutMs()), MaxDeliveries: int(max(in.MaxDeliveries(), 0)),
		Backoff: span(in.BackoffMs()), MaxBackoff: span(in.MaxBackoffMs()), DeleteAfterIdle: span(in.DeleteAfterIdleMs()),
		MaxUnconfirmedAcks: int(max(in.MaxUnconfirmedAcks(), 0)), MaxRate: int(max(in.MaxRate(), 0)), MaxAge: span(in.MaxAgeMs()),
	}
}

// wireType returns a type and mode as the protocol has them, where a queue is a flag.
func wireType(kind SubscriptionType, mode SubscriptionMode) (wireKind, wireMode uint8, queue bool) {
	if kind == SubscriptionQueue {
		return uint8(SubscriptionShared), uint8(SubscriptionNonresilient), true
	}
	if kind == SubscriptionUnique {
		return uint8(protocol.SubscriptionTypeunique), mode.number(), false
	}
	return uint8(kind), mode.number(), false
}

func (m SubscriptionMode) number() uint8 {
	if m == SubscriptionResilient {
		return uint8(protocol.SubscriptionModeresilient)
	}
	return uint8(m)
}

func modeOf(wireMode uint8) SubscriptionMode {
	if wireMode == uint8(protocol.SubscriptionModeresilient) {
		return SubscriptionResilient
	}
	return SubscriptionMode(wireMode)
}

func typeOf(wireKind uint8, queue bool) SubscriptionType {
	if queue {
		return SubscriptionQueue
	}
	if wireKind == uint8(protocol.SubscriptionTypeunique) {
		return SubscriptionUnique
	}
	return SubscriptionType(wireKind)
}
