package main

import "fmt"

type rule string

const (
	abortedRead   rule = "aborted read"
	lostWrite     rule = "lost write"
	torn          rule = "torn transaction"
	duplicate     rule = "duplicate"
	inconsistent  rule = "inconsistent offset"
	reordered     rule = "wrong order"
	wentBack      rule = "reader went back"
	offsetReset   rule = "offset reset"
	missed        rule = "missed record"
	notFenced     rule = "commit by a fenced producer"
	hanging       rule = "hanging transaction"
	foreignRecord rule = "record that nobody wrote"
)

type finding struct {
	rule rule
	text string
}

// A slot identifies the original of a record, or its copy.
type slot struct {
	id     recordID
	isCopy bool
}

func (o observation) slot() slot { return slot{o.id, o.topic == copiesTopic} }

type checker struct {
	*history
	findings []finding
}

func (c *checker) report(r rule, format string, arguments ...any) {
	c.findings = append(c.findings, finding{r, fmt.Sprintf(format, arguments...)})
}

func check(h *history) []finding {
	c := checker{history: h}
	c.checkOffsets()
	c.checkReads()
	c.checkAtomicity()
	c.checkOrder()
	c.checkProgress()
	for at, err := range h.resets {
		c.report(offsetReset, "%s lost its position in %s/%d: %v", kafkaReader, at.topic, at.partition, err)
	}
	for _, id := range uncopied(h, finalReader) {
		c.report(lostWrite, "%v was not copied", id)
	}
	for _, reader := range []witness{kafkaReader, nativeReader} {
		for _, o := range unseen(h, reader) {
			c.report(missed, "%s never received %v at %v", reader, o.id, o.place)
		}
	}
	return c.findings
}

// checkOffsets requires that all witnesses agree on one record for each offset, and one offset for each record.
func (c *checker) checkOffsets() {
	ids, places := map[place]recordID{}, map[slot]place{}
	for w, observations := range c.seen {
		for _, o := range observations {
			if other, known := ids[o.place]; known && other != o.id {
				c.report(inconsistent, "%v is %v for %s, but also %v", o.place, o.id, w, other)
			}
			if other, known := places[o.slot()]; known && other != o.place {
				c.report(duplicate, "%v is at %v for %s, but also at %v", o.id, o.place, w, other)
			}
			ids[o.place], places[o.slot()] = o.id, o.place
		}
	}
}

// checkReads requires that whatever was read may have been committed, and is still there at the end. The
// original of a copy must be there too, because a copier has read it.
func (c *checker) checkReads() {
	final := slotsOf(c.seen[finalReader])
	for _, reader := range []witness{kafkaReader, nativeReader, finalReader} {
		for _, o := range c.seen[reader] {
			switch t := c.transactionOf(o.id); {
			case t == nil:
				c.report(foreignRecord, "%s received %v at %v", reader, o.id, o.place)
			case t.outcome == aborted || !final[o.slot()] || !final[slot{id: o.id}]:
				c.report(abortedRead, "%s received %v at %v", reader, o.id, o.place)
			}
		}
	}
}

func (c *checker) checkAtomicity() {
	final := slotsOf(c.seen[finalReader])
	for _, t := range c.transactions {
		present := 0
		for index := range t.size {
			if final[slot{id: recordID{t.number, index}}] {
				present++
			}
		}
		switch {
		case t.outcome == committedWhileFenced:
			c.report(notFenced, "transaction %d", t.number)
		case present > 0 && present < t.size:
			c.report(torn, "transaction %d has %d of its %d records", t.number, present, t.size)
		case present == 0 && t.outcome == committed:
			c.report(lostWrite, "transaction %d was committed, and has no records", t.number)
		}
	}
}

// checkOrder requires that the records of a writer are in each partition in the order in which it sent them.
func (c *checker) checkOrder() {
	type stream struct {
		topic     string
		partition int32
		writer    int
	}
	last := map[stream]recordID{}
	for _, o := range c.seen[finalReader] {
		t := c.transactionOf(o.id)
		if t == nil || o.topic == copiesTopic {
			continue
		}
		s := stream{o.topic, o.partition, t.writer}
		before := last[s]
		if o.id.transaction < before.transaction || o.id.transaction == before.transaction && o.id.index < before.index {
			c.report(reordered, "%v at %v follows %v", o.id, o.place, before)
		}
		last[s] = o.id
	}
}

// checkProgress requires that the Kafka readers never go back. A native subscription may deliver a record again.
func (c *checker) checkProgress() {
	for _, reader := range []witness{kafkaReader, finalReader} {
		next := map[place]int64{} // by topic and partition
		for _, o := range c.seen[reader] {
			partition := place{topic: o.topic, partition: o.partition}
			if o.offset < next[partition] {
				c.report(wentBack, "%s received %v after offset %d", reader, o.place, next[partition]-1)
			}
			next[partition] = o.offset + 1
		}
	}
}

func (c *checker) transactionOf(id recordID) *transaction {
	if id.transaction < 0 || id.transaction >= len(c.transactions) || id.index < 0 ||
		id.index >= c.transactions[id.transaction].size {
		return nil
	}
	return c.transactions[id.transaction]
}

func slotsOf(observations []observation) map[slot]bool {
	slots := map[slot]bool{}
	for _, o := range observations {
		slots[o.slot()] = true
	}
	return slots
}

// uncopied returns the final records of plainTopic whose copy the reader has not received.
func uncopied(h *history, reader witness) (ids []recordID) {
	received := slotsOf(h.seen[reader])
	for _, o := range h.seen[finalReader] {
		if o.topic == plainTopic && !received[slot{o.id, true}] {
			ids = append(ids, o.id)
		}
	}
	return ids
}

// unseen returns the final records that the reader has not received.
func unseen(h *history, reader witness) (missing []observation) {
	received := slotsOf(h.seen[reader])
	for _, o := range h.seen[finalReader] {
		if !received[o.slot()] {
			missing = append(missing, o)
		}
	}
	return missing
}
