package andyx

// minPlausibleTimeUs is the start of the year 2001. A current time in seconds or milliseconds is far below it.
const minPlausibleTimeUs = 978_307_200_000_000

// applyDelay replaces a message's Delay with the corresponding DeliverAtUs.
func (m *OutMessage) applyDelay(clock *clusterClock) *Error {
	switch {
	case m.Delay == 0:
		return nil
	case m.Delay < 0:
		return fail(ErrBadArgument, "Delay cannot be negative")
	case m.DeliverAtUs != 0:
		return fail(ErrBadArgument, "a message cannot have both Delay and DeliverAtUs").withRemedy("Set only one of them.")
	}
	m.DeliverAtUs, m.Delay = clock.nowUs()+m.Delay.Microseconds(), 0
	return nil
}

// warnOfTimeUnit logs the producer's first delivery time that is probably not in microseconds.
func (p *producerImpl) warnOfTimeUnit(deliverAtUs int64) {
	if deliverAtUs != 0 && deliverAtUs < minPlausibleTimeUs && p.warnedOfTimeUnit.CompareAndSwap(false, true) {
		p.core.logger().Warn("andyx: DeliverAtUs is before the year 2001, so the message is delivered immediately. "+
			"Specify microseconds since the Unix epoch, or use Delay.", "code", "deliver_at_in_past", "topic", p.topic, "deliver_at_us", deliverAtUs)
	}
}
