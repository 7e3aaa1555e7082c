package main

import (
	"fmt"
	"sync"
	"time"
)

type outcome int

const (
	aborted outcome = iota // no valid commit was requested
	unknown                // the commit was requested, and failed or has not returned
	committed
	committedWhileFenced
)

type transaction struct {
	number, writer, size int
	outcome              outcome
}

// A recordID is the value of a record. Transactions are numbered in the order in which they begin.
type recordID struct{ transaction, index int }

func (id recordID) String() string { return fmt.Sprintf("%d.%d", id.transaction, id.index) }

type place struct {
	topic     string
	partition int32
	offset    int64
}

func (p place) String() string { return fmt.Sprintf("%s/%d@%d", p.topic, p.partition, p.offset) }

// A witness says which record is at which offset.
type witness string

const (
	acknowledgements witness = "an acknowledgement"
	kafkaReader      witness = "the Kafka reader"
	nativeReader     witness = "the native reader"
	finalReader      witness = "the final reader"
)

type observation struct {
	place
	id recordID
}

// history is safe for concurrent use. The checker reads it when everything else has ended, or inside await.
type history struct {
	mutex        sync.Mutex
	transactions []*transaction
	seen         map[witness][]observation
	progressed   map[int]bool    // the writers that have committed in this round
	resets       map[place]error // the first offset reset of the Kafka reader, by topic and partition
}

func newHistory() *history {
	return &history{seen: map[witness][]observation{}, progressed: map[int]bool{}, resets: map[place]error{}}
}

func (h *history) begin(writer, size int) *transaction {
	h.mutex.Lock()
	defer h.mutex.Unlock()
	t := &transaction{number: len(h.transactions), writer: writer, size: size}
	h.transactions = append(h.transactions, t)
	return t
}

// setOutcome returns whether all writers have committed since it last returned true.
func (h *history) setOutcome(t *transaction, o outcome) bool {
	h.mutex.Lock()
	defer h.mutex.Unlock()
	t.outcome = o
	if o == committed {
		h.progressed[t.writer] = true
	}
	if len(h.progressed) < writers {
		return false
	}
	clear(h.progressed)
	return true
}

func (h *history) observe(w witness, at place, value []byte) {
	if string(value) == endValue {
		return
	}
	var id recordID
	if _, err := fmt.Sscanf(string(value), "%d.%d", &id.transaction, &id.index); err != nil {
		id.transaction = -1
	}
	h.mutex.Lock()
	defer h.mutex.Unlock()
	h.seen[w] = append(h.seen[w], observation{at, id})
}

// observeFetchError records an error of the Kafka reader if it is an offset reset. Faults may cause other errors.
func (h *history) observeFetchError(topic string, partition int32, err error) {
	h.mutex.Lock()
	defer h.mutex.Unlock()
	if at := (place{topic: topic, partition: partition}); isOffsetReset(err) && h.resets[at] == nil {
		h.resets[at] = err
	}
}

// await returns when the condition holds or its time is up. The checker reports what is still missing.
func (h *history) await(condition func() bool) {
	holds := func() bool {
		h.mutex.Lock()
		defer h.mutex.Unlock()
		return condition()
	}
	for end := time.Now().Add(finalStepWithin); time.Now().Before(end) && !holds(); {
		time.Sleep(retryPause)
	}
}

func (h *history) summary() string {
	counts := map[outcome]int{}
	for _, t := range h.transactions {
		counts[t.outcome]++
	}
	return fmt.Sprintf("transactions: %d committed, %d aborted, %d unknown; records: %d at the end, %d read with Kafka, %d natively",
		counts[committed], counts[aborted], counts[unknown],
		len(h.seen[finalReader]), len(h.seen[kafkaReader]), len(h.seen[nativeReader]))
}
