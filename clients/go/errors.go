package andyx

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/andyx/andyx/clients/go/internal/batch"
	"github.com/andyx/andyx/clients/go/internal/wire"
)

// Error is what every call of this package fails with. Use errors.Is with a code (ErrUnknownTopic and
// the others), or with context.Canceled and context.DeadlineExceeded; errors.As gives the rest.
type Error struct {
	Code    Code
	Message string // what happened, with the values
	Remedy  string // what to do about it

	// Of a message that was sent: it may be stored. Else it is not, and never will be.
	MaybeStored bool
	// The same may succeed later. The client tries again by itself where it can; what is told here has
	// taken too long.
	Retriable  bool
	RetryAfter time.Duration // as the server asks; 0: it doesn't
	// Of ErrCorrupt while reading: the next offset that can be read; 0: not known.
	GoOnAt uint64

	node       uint32 // to ask instead
	duplicates []wire.Duplicate
	limitBytes uint64
	cause      error
}

// Error gives the code, what happened and what to do.
func (e *Error) Error() string {
	text := e.Code.Error()
	if e.Message != "" {
		text += ": " + e.Message
	}
	if e.Remedy != "" {
		text += " — " + e.Remedy
	}
	return text
}

// Is makes errors.Is(err, andyx.ErrUnknownTopic) work.
func (e *Error) Is(target error) bool {
	code, ok := target.(Code)
	return ok && code == e.Code
}

// Unwrap gives the cause, as that of a context.
func (e *Error) Unwrap() error { return e.cause }

// Error gives the code's name: "unknown_topic".
func (c Code) Error() string {
	if text, ok := codes[c]; ok {
		return text.name
	}
	return fmt.Sprintf("code_%d", uint16(c))
}

// Meaning says in words what a code stands for.
func (c Code) Meaning() string { return codes[c].meaning }

func fail(code Code, format string, args ...any) *Error {
	text := codes[code]
	e := &Error{Code: code, Message: fmt.Sprintf(format, args...), Remedy: remedyOf(code, text.remedy), Retriable: text.retriable}
	if code == ErrShuttingDown { // not a node, but a part of this client
		e.Remedy, e.Retriable = "This program has closed it: open a new one to go on.", false
	}
	return e
}

const readToSee = "send it again if a duplicate does no harm, or read to see."

// Where the protocol's remedy is for authors of clients: this one has done that already.
func remedyOf(code Code, ofProtocol string) string {
	switch code {
	case ErrTimedOut:
		return "The client has tried for so long. What was sent may be stored: " + readToSee
	case ErrConnectionLost:
		return "What was sent may be stored: " + readToSee
	}
	return ofProtocol
}

// As it is told of a message.
func (e *Error) ofMessage(maybeStored bool) *Error {
	told := *e
	told.MaybeStored = maybeStored
	if !maybeStored && (e.Code == ErrTimedOut || e.Code == ErrConnectionLost) {
		told.Remedy = "The message is not stored: send it again."
	}
	return &told
}

// As an error, without the trap of a nil pointer in an interface.
func (e *Error) orNil() error {
	if e == nil {
		return nil
	}
	return e
}

// For a request that may have been carried out.
func (e *Error) unsure() *Error {
	other := *e
	other.MaybeStored = true
	return &other
}

func errorOf(reply *wire.ErrorReply) *Error {
	e := &Error{
		Code: Code(reply.Code), Message: reply.Message, Remedy: remedyOf(Code(reply.Code), reply.Remedy), MaybeStored: reply.MaybeStored,
		Retriable: reply.Retriable, RetryAfter: time.Duration(reply.RetryAfterMs) * time.Millisecond,
		GoOnAt: reply.GoOnAt, node: reply.Node, duplicates: reply.Duplicates, limitBytes: reply.LimitBytes,
	}
	if _, known := codes[e.Code]; !known {
		e.Message = reply.Name + ": " + reply.Message
	}
	return e
}

// counted returns a count with its noun, such as "1 message" or "2 messages".
func counted(count uint64, noun string) string {
	if count == 1 {
		return "1 " + noun
	}
	return fmt.Sprintf("%d %ss", count, noun)
}

// withRemedy replaces the remedy of a new error with one that fits its cause.
func (e *Error) withRemedy(remedy string) *Error {
	e.Remedy = remedy
	return e
}

func errorOfContext(ctx context.Context) *Error {
	return &Error{Code: ErrTimedOut, Message: "the caller's context has ended: " + context.Cause(ctx).Error(), cause: ctx.Err()}
}

func errorOfBatch(err error) *Error {
	for sentinel, code := range map[error]Code{
		batch.ErrBadBatch: ErrBadBatch, batch.ErrBadChecksum: ErrBadChecksum, batch.ErrDecompression: ErrDecompressionFailed,
		batch.ErrTooLarge: ErrMessageTooLarge, batch.ErrBadArgument: ErrBadArgument, batch.ErrFull: ErrLimitReached,
	} {
		if errors.Is(err, sentinel) {
			text := err.Error()
			return fail(code, "%s", text[min(len(text), len(sentinel.Error())+2):])
		}
	}
	return fail(ErrInternal, "%v", err)
}
