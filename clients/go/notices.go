package andyx

import (
	"context"
	"errors"
)

// This file has a consumer's warnings about jobs that may repeat or be skipped. The buffer counts the events under its
// mutex, and the loop logs them.

const noticeEveryMs = 10_000 // between two warnings of one kind

type notice int

const (
	noticeLockLost notice = iota
	noticeLockUnconfirmed
	noticeTimeLimit
	noticeLateAck
	noticeWrongConsumer
	noticeKinds
)

type noticeCounts [noticeKinds]uint64

var noticeTexts = [noticeKinds]struct{ code, text string }{
	noticeLockLost:        {"lock_lost", "the lock of a running job was lost, so the job may run again"},
	noticeLockUnconfirmed: {"lock_unconfirmed", "the server has not confirmed the lock of a running job in time, so the job may run again"},
	noticeTimeLimit:       {"time_limit_exceeded", "a job has exceeded its time limit, so its handler was cancelled"},
	noticeLateAck:         {"ack_too_late", "an acknowledgement came too late to count, so its message may be redelivered"},
	noticeWrongConsumer:   {"wrong_consumer", "an answer was ignored because its job belongs to another topic"},
}

// note counts events for the next warning. The caller holds the mutex.
func (b *receiveBuffer) note(kind notice, count uint64) {
	if count > 0 {
		b.work.notices[kind] += count
		b.tellWork()
	}
}

// noticeLog limits the rate of one consumer's warnings. It belongs to the loop.
type noticeLog struct {
	unlogged noticeCounts
	nextMs   [noticeKinds]int64
	timer    *timer
}

// logNotices logs each kind of event immediately, or as a total if it was logged recently.
func (c *consumerImpl) logNotices(counts noticeCounts) {
	if c.ended { // Answers after Close are dropped as documented, but the last totals are still logged.
		counts = noticeCounts{}
	}
	log, now := &c.notices, c.core.loop.now()
	waitMs := nothingToWaitFor
	for kind, count := range counts {
		log.unlogged[kind] += count
		switch {
		case log.unlogged[kind] == 0:
		case now < log.nextMs[kind] && !c.ended:
			waitMs = min(waitMs, log.nextMs[kind]-now)
		default:
			c.core.logger().Warn("andyx: "+noticeTexts[kind].text, "code", noticeTexts[kind].code,
				"topic", c.topic, "subscription", c.options.Subscription, "count", log.unlogged[kind])
			log.unlogged[kind], log.nextMs[kind] = 0, now+noticeEveryMs
		}
	}
	if waitMs != nothingToWaitFor {
		log.timer.start(waitMs, func() { c.logNotices(noticeCounts{}) })
	}
}

// checkOrigin rejects an answer to a job of another topic, which would finish an unrelated job at the same offset.
func (b *receiveBuffer) checkOrigin(origin *string) *Error {
	if origin == nil || origin == b.topic || *origin == *b.topic {
		return nil
	}
	return fail(ErrBadArgument, "the job belongs to topic %s, but this consumer reads %s", *origin, *b.topic).
		withRemedy("Answer each job on the consumer that has received it.")
}

// rejectsOrigin applies checkOrigin to a call that cannot return an error, so that the next flush reports it. The caller
// holds the mutex.
func (b *receiveBuffer) rejectsOrigin(origin *string) bool {
	err := b.checkOrigin(origin)
	if err != nil {
		b.unreported = err
		b.stats.AnswersRefused++
		b.note(noticeWrongConsumer, 1)
	}
	return err != nil
}

// warnOfSkippedJobs logs a warning if Subscribe is about to create a queue after the end of a topic that has messages.
func (c *Client) warnOfSkippedJobs(ctx context.Context, options *ConsumerOptions) {
	if options.Type != SubscriptionQueue || options.Start != Latest() || options.NoCreate {
		return
	}
	if _, err := c.Admin().DescribeSubscription(ctx, options.Topic, options.Subscription); !errors.Is(err, ErrUnknownSubscription) {
		return
	}
	topic, err := c.Admin().DescribeTopic(ctx, options.Topic)
	if err != nil {
		return
	}
	skipped := uint64(0)
	for _, partition := range topic.Partitions {
		skipped += partition.CommittedOffset - min(partition.StartOffset, partition.CommittedOffset)
	}
	if skipped > 0 {
		c.core.logger().Warn("andyx: the new queue starts at the end of its topic, and skips the earlier jobs. To run them, reset the subscription to earliest.",
			"code", "jobs_skipped", "topic", topic.Topic, "subscription", options.Subscription, "count", skipped)
	}
}
