// Package testseed provides the seed of randomized tests.
package testseed

import (
	"cmp"
	"math/rand"
	"os"
	"strconv"
	"testing"
)

// Get logs and returns ANDYX_SEED, which is 1 by default. For "random", it draws a seed.
func Get(t testing.TB) int64 {
	t.Helper()
	text := cmp.Or(os.Getenv("ANDYX_SEED"), "1")
	seed, err := strconv.ParseUint(text, 10, 64)
	if text == "random" {
		seed = uint64(rand.Uint32())
	} else if err != nil {
		t.Fatalf("ANDYX_SEED must be a number or random: %v", err)
	}
	t.Logf("ANDYX_SEED=%d", seed)
	return int64(seed)
}
