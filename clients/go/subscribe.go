package andyx

import (
	"context"
	"errors"
	"time"
)

const topicPollInterval = 250 * time.Millisecond

// prepareSubscribe checks that the server supports DeleteAfterIdle, and waits for the topic if that is requested.
// If the topic is still missing or the context has ended, the next step reports it.
func (c *Client) prepareSubscribe(ctx context.Context, options *ConsumerOptions) error {
	if idle := options.DeleteAfterIdle; idle != 0 {
		if idle < time.Second || idle > maxIdleTime {
			return fail(ErrBadArgument, "DeleteAfterIdle must be 0, or from 1s to %v", maxIdleTime)
		}
	}
	for began := time.Now(); time.Since(began) < options.WaitForTopic && ctx.Err() == nil; {
		if _, err := c.Admin().DescribeTopic(ctx, options.Topic); !errors.Is(err, ErrUnknownTopic) {
			break
		}
		// The first message usually creates the topic, and must not be skipped.
		if options.Start == Latest() {
			options.Start = Earliest()
		}
		select {
		case <-ctx.Done():
		case <-time.After(topicPollInterval):
		}
	}
	return nil
}
