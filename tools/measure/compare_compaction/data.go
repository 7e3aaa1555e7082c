package main

import (
	"fmt"
	"iter"
	"math/rand/v2"
)

const (
	keyBytes = 16
	minSize  = keyBytes + 1
	maxSize  = 512 << 10
	poolSize = 4 << 20
	seed     = 1
)

// A dataSet is the same on every run. Its messages have uniformly random keys and incompressible values.
type dataSet struct {
	messages, keys int64
	size           int
}

// all yields the index of each message, which is also its offset, and the number of its key.
func (d dataSet) all() iter.Seq2[int64, int64] {
	return func(yield func(int64, int64) bool) {
		random := rand.New(rand.NewPCG(seed, seed))
		for index := range d.messages {
			if !yield(index, random.Int64N(d.keys)) {
				return
			}
		}
	}
}

func keyOf(number int64) []byte { return fmt.Appendf(nil, "%0*d", keyBytes, number) }

var pool = func() []byte {
	bytes := make([]byte, poolSize+maxSize)
	_, _ = rand.NewChaCha8([32]byte{seed}).Read(bytes) // never fails
	return bytes
}()

// valueOf returns the value of a message. The caller must not change it.
func (d dataSet) valueOf(index int64) []byte {
	start := index * int64(d.size|1) % poolSize
	return pool[start : start+int64(d.size-keyBytes)]
}
