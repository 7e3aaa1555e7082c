package andyx

import "github.com/andyx/andyx/clients/go/internal/wire"

// AnswerKind is a consumer's response to a message.
type AnswerKind uint8

// The kinds of answers. Their values are part of the protocol.
const (
	AnswerAcknowledge   AnswerKind = iota // the message was processed
	AnswerSkip                            // acknowledge it and count it as skipped
	AnswerUnacknowledge                   // redeliver it and count a failed delivery
	AnswerExtend                          // it is still being processed; restart its ack timeout
	AnswerGiveBack                        // it was not processed; redeliver it without counting a failure
	AnswerDeadLetter                      // move it to the dead-letter topic without further retries
)

// The client gives this answer itself, and only on the stream that delivered the message.
const answerExpired AnswerKind = 6

func (k AnswerKind) settles() bool {
	return k == AnswerAcknowledge || k == AnswerSkip || k == AnswerDeadLetter
}

func (k AnswerKind) retries() bool { return k == AnswerUnacknowledge || k == AnswerGiveBack }

const maxRangesPerAnswer = 10_000

// answer is what a consumer responds to a message. Equal answers can share a request.
type answer struct {
	kind    AnswerKind
	delayMs uint32     // for AnswerUnacknowledge
	reason  string     // for AnswerDeadLetter and AnswerUnacknowledge
	outputs *outputSet // for AnswerAcknowledge; each call has its own, so it equals no other answer
}

// Answers that are sent in one request.
type answerGroup struct {
	answer
	ranges []wire.Range // in the order of arrival, joined with the last one where possible
	given  uint64       // messages answered, counted as often as they were

	isRefused bool // The server has rejected it, so it is not repeated on the next stream.
}

// answerQueue has the answers of one partition on their way to the server: neighbours are joined, order
// between kinds is kept, what was sent and not confirmed can be put back. Pure; the consumer's mutex
// guards it.
type answerQueue struct{ groups []answerGroup }

func (q *answerQueue) empty() bool { return len(q.groups) == 0 }

func (q *answerQueue) add(given answer, r wire.Range) {
	if len(q.groups) == 0 || q.groups[len(q.groups)-1].answer != given {
		q.groups = append(q.groups, answerGroup{answer: given})
	}
	group := &q.groups[len(q.groups)-1]
	group.given += r.Count()
	if last := len(group.ranges) - 1; last >= 0 && group.ranges[last].Last+1 == r.First {
		group.ranges[last].Last = r.Last
	} else {
		group.ranges = append(group.ranges, r)
	}
}

// The next request: one kind and delay. Not when it is empty.
func (q *answerQueue) take() answerGroup {
	front := &q.groups[0]
	front.ranges = wire.Join(front.ranges)
	if len(front.ranges) <= maxRangesPerAnswer {
		group := *front
		q.groups = q.groups[1:]
		return group
	}
	group := answerGroup{answer: front.answer, ranges: front.ranges[:maxRangesPerAnswer:maxRangesPerAnswer]}
	front.ranges = front.ranges[maxRangesPerAnswer:]
	group.given = min(wire.CountOf(group.ranges), front.given)
	front.given -= group.given
	return group
}

// In front of everything.
func (q *answerQueue) putBack(groups ...answerGroup) {
	q.groups = append(append([]answerGroup(nil), groups...), q.groups...)
}

// In two: the server refuses all of a request for one message in it that is not ours. False: it is about
// one message, and not put back.
func (q *answerQueue) putBackHalves(group answerGroup) bool {
	messages := wire.CountOf(group.ranges)
	if messages < 2 {
		return false
	}
	half := messages / 2
	first := answerGroup{answer: group.answer, given: min(half, group.given)}
	second := answerGroup{answer: group.answer, given: group.given - first.given}
	for _, r := range group.ranges {
		before := min(half, r.Count())
		if before > 0 {
			first.ranges = append(first.ranges, wire.Range{First: r.First, Last: r.First + before - 1})
		}
		if before < r.Count() {
			second.ranges = append(second.ranges, wire.Range{First: r.First + before, Last: r.Last})
		}
		half -= before
	}
	q.putBack(first, second)
	return true
}

// clear empties the queue and returns what it held.
func (q *answerQueue) clear() []answerGroup {
	groups := q.groups
	q.groups = nil
	return groups
}
