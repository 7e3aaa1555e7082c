package andyx

import (
	"context"

	"github.com/andyx/andyx/clients/go/internal/wire"
)

// Scan reads a partition without a subscription, from offset to its current end, and calls visit for each batch
// until visit returns false. It returns the offset after the last batch that it has visited. Its errors are those of
// Read.
//
// Scan is faster than Read, because it reads ahead and reuses memory. A batch and its messages are therefore valid
// only until visit returns; copy what you need to keep.
func (a *Admin) Scan(ctx context.Context, topic string, partition uint32, offset uint64, visit func(*MessageBatch) bool) (uint64, error) {
	type chunk struct {
		*ReadResult
		reply *wire.ReadReply
		err   error
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	chunks, stopped := make(chan chunk, 1), make(chan struct{})
	defer close(stopped)
	go func(at uint64) {
		defer close(chunks)
		for end := NoOffset; at < end; {
			result, reply, err := a.read(ctx, topic, partition, at, 0, 0)
			if err == nil && result.NextOffset == at {
				return
			}
			select {
			case chunks <- chunk{result, reply, err}:
			case <-stopped:
				return
			}
			if err != nil {
				return
			}
			at, end = result.NextOffset, min(end, result.CommittedOffset)
		}
	}(offset)
	for one := range chunks {
		if one.err != nil {
			return offset, one.err
		}
		more := visit(one.Messages)
		if err := one.Messages.Err(); err != nil {
			return offset, err
		}
		one.reply.Release()
		if offset = one.NextOffset; !more {
			break
		}
	}
	return offset, nil
}
