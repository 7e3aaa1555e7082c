package main

import (
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

var allReaders = []witness{kafkaReader, nativeReader, finalReader}

func see(h *history, topic string, offset int64, value string, witnesses ...witness) {
	for _, w := range witnesses {
		h.observe(w, place{topic, 0, offset}, []byte(value))
	}
}

// correctHistory has the committed transaction 0, the aborted transaction 1, and transaction 2, whose commit failed.
func correctHistory() *history {
	h := newHistory()
	h.setOutcome(h.begin(0, 2), committed)
	h.begin(0, 1)
	h.setOutcome(h.begin(0, 2), unknown)
	see(h, plainTopic, 0, "0.0", append(allReaders, acknowledgements)...)
	see(h, compactedTopic, 0, "0.1", append(allReaders, acknowledgements)...)
	see(h, copiesTopic, 0, "0.0", allReaders...)
	see(h, compactedTopic, 2, "1.0", acknowledgements)
	h.observeFetchError(plainTopic, 0, kerr.NotLeaderForPartition)
	return h
}

func TestCorrectHistoryHasNoFindings(t *testing.T) {
	h := correctHistory()
	if found := check(h); len(found) > 0 {
		t.Errorf("with the unknown transaction aborted: %v", found)
	}
	see(h, compactedTopic, 4, "2.0", allReaders...)
	see(h, compactedTopic, 5, "2.1", allReaders...)
	if found := check(h); len(found) > 0 {
		t.Errorf("with the unknown transaction committed: %v", found)
	}
}

func TestEachAnomalyIsFound(t *testing.T) {
	for name, c := range map[string]struct {
		expected rule
		damage   func(*history)
	}{
		"an aborted record is read":          {abortedRead, func(h *history) { see(h, compactedTopic, 2, "1.0", allReaders...) }},
		"a record is read and vanishes":      {abortedRead, func(h *history) { see(h, compactedTopic, 4, "2.0", nativeReader) }},
		"an uncommitted record is copied":    {abortedRead, func(h *history) { see(h, copiesTopic, 4, "2.0", allReaders...) }},
		"a reader gets a record again":       {wentBack, func(h *history) { see(h, plainTopic, 0, "0.0", kafkaReader) }},
		"a committed transaction is missing": {lostWrite, func(h *history) { h.transactions[2].outcome = committed }},
		"half a transaction is visible":      {torn, func(h *history) { see(h, compactedTopic, 4, "2.0", allReaders...) }},
		"a record is stored twice":           {duplicate, func(h *history) { see(h, compactedTopic, 9, "0.1", allReaders...) }},
		"a record is copied twice":           {duplicate, func(h *history) { see(h, copiesTopic, 9, "0.0", allReaders...) }},
		"an offset has two records":          {inconsistent, func(h *history) { see(h, plainTopic, 0, "2.0", acknowledgements) }},
		"a fenced producer commits":          {notFenced, func(h *history) { h.transactions[1].outcome = committedWhileFenced }},
		"a record is damaged":                {foreignRecord, func(h *history) { see(h, plainTopic, 9, "?", kafkaReader) }},
		"a reader skips a record":            {missed, func(h *history) { h.seen[nativeReader] = h.seen[nativeReader][1:] }},
		"an offset is out of range":          {offsetReset, func(h *history) { h.observeFetchError(plainTopic, 0, kerr.OffsetOutOfRange) }},
		"a reader detects truncation":        {offsetReset, func(h *history) { h.observeFetchError(plainTopic, 0, &kgo.ErrDataLoss{}) }},
		"a record is not copied": {lostWrite, func(h *history) {
			see(h, plainTopic, 4, "2.0", allReaders...)
			see(h, compactedTopic, 4, "2.1", allReaders...)
		}},
		"records change places": {reordered, func(h *history) {
			see(h, compactedTopic, 4, "2.1", allReaders...)
			see(h, compactedTopic, 5, "2.0", allReaders...)
		}},
	} {
		h := correctHistory()
		c.damage(h)
		found := check(h)
		if len(found) == 0 || slices.ContainsFunc(found, func(f finding) bool { return f.rule != c.expected }) {
			t.Errorf("%s: expected only %q, found %v", name, c.expected, found)
		}
	}
}
