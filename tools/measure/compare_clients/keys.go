package main

// This file has the actions on keys. Every value names its key and its generation, so that each result can be verified.

import (
	"bytes"
	"context"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"golang.org/x/sync/errgroup"
)

// staleWithin is how long a system whose gets can be stale may take to return the latest value.
const staleWithin = 5 * time.Second

// keyStore is a topic with a key index, or a bucket. It is safe for concurrent use.
type keyStore interface {
	get(ctx context.Context, key string) (value []byte, version uint64, err error)
	put(ctx context.Context, key string, value []byte) (version uint64, err error)
	putIf(ctx context.Context, key string, value []byte, expected uint64) (version uint64, err error)
	canBeStale() bool
}

// withKeys adapts an action on keys, which uses one connection.
func withKeys(run func(context.Context, *options, keyStore) (result, error)) action {
	return func(ctx context.Context, o *options, connections []connection) (result, error) {
		c, ok := connections[0].(interface {
			keys(context.Context) (keyStore, error)
		})
		if !ok {
			return result{}, errors.New("only andyx and nats support keys")
		}
		if o.size < 16 || o.keys < uint64(o.callers) {
			return result{}, errors.New("keys need a -size of at least 16, and at least as many -keys as -callers")
		}
		store, err := c.keys(ctx)
		if err != nil {
			return result{}, err
		}
		return run(ctx, o, store)
	}
}

// keyOf returns the name of a key. An odd factor keeps the names distinct, and scatters their order.
func keyOf(number uint64) string {
	var scattered [8]byte
	binary.BigEndian.PutUint64(scattered[:], number*0x9e3779b97f4a7c15)
	return hex.EncodeToString(scattered[:])
}

func valueOf(o *options, number, generation uint64) []byte {
	value := make([]byte, o.size)
	binary.BigEndian.PutUint64(value, number)
	binary.BigEndian.PutUint64(value[8:], generation)
	return value
}

// getExpected returns the version of a key, or an error unless it has the value of this generation.
func getExpected(ctx context.Context, o *options, store keyStore, number, generation uint64) (uint64, error) {
	value, version, err := store.get(ctx, keyOf(number))
	if err == nil && !bytes.Equal(value, valueOf(o, number, generation)) {
		err = fmt.Errorf("key %s has the value %.16x instead of generation %d", keyOf(number), value, generation)
	}
	return version, err
}

// awaitExpected is like getExpected, but retries if the system's gets can be stale.
func awaitExpected(ctx context.Context, o *options, store keyStore, number, generation uint64) (uint64, error) {
	for begin := time.Now(); ; time.Sleep(10 * time.Millisecond) {
		version, err := getExpected(ctx, o, store, number, generation)
		if err == nil || !store.canBeStale() || time.Since(begin) > staleWithin {
			return version, err
		}
	}
}

// forEachKey visits the keys with all callers.
func forEachKey(o *options, visit func(number uint64) error) error {
	var group errgroup.Group
	for caller := range uint64(o.callers) {
		group.Go(func() (err error) {
			for number := caller; number < o.keys && err == nil; number += uint64(o.callers) {
				err = visit(number)
			}
			return err
		})
	}
	return group.Wait()
}

// fillKeys writes generation 0 of each key, with one call each.
func fillKeys(ctx context.Context, o *options, store keyStore) (result, error) {
	begin := time.Now()
	err := forEachKey(o, func(number uint64) error {
		_, err := store.put(ctx, keyOf(number), valueOf(o, number, 0))
		if err == nil {
			_, err = awaitExpected(ctx, o, store, number, 0)
		}
		return err
	})
	return result{Messages: o.keys, ElapsedS: time.Since(begin).Seconds(), Stored: o.keys}, err
}

// getKeys reports as stored the number of gets, because each has returned the right value.
func getKeys(_ context.Context, o *options, store keyStore) (result, error) {
	found, err := timeCalls(o, o.callers, func(int) error {
		_, err := getExpected(context.Background(), o, store, rand.Uint64N(o.keys), 0)
		return err
	})
	found.Stored = found.Messages
	return found, err
}

// putKeys lets each caller update its own keys in turn. It then reads every key back, and reports as stored the sum of
// their generations.
func putKeys(isConditional bool) action {
	return withKeys(func(ctx context.Context, o *options, store keyStore) (result, error) {
		versions, generations := make([]uint64, o.keys), make([]uint64, o.keys)
		if err := forEachKey(o, func(number uint64) (err error) {
			versions[number], err = awaitExpected(ctx, o, store, number, 0)
			return err
		}); err != nil {
			return result{}, err
		}
		callers := uint64(o.callers)
		turns := make([]uint64, callers)
		found, err := timeCalls(o, o.callers, func(caller int) (err error) {
			number := uint64(caller) + turns[caller]*callers
			if turns[caller]++; number+callers >= o.keys {
				turns[caller] = 0
			}
			generations[number]++
			key, value := keyOf(number), valueOf(o, number, generations[number])
			if isConditional {
				versions[number], err = store.putIf(context.Background(), key, value, versions[number])
			} else {
				versions[number], err = store.put(context.Background(), key, value)
			}
			return err
		})
		if err != nil {
			return result{}, err
		}
		for _, generation := range generations {
			found.Stored += generation
		}
		return found, forEachKey(o, func(number uint64) error {
			version, err := awaitExpected(ctx, o, store, number, generations[number])
			if err == nil && version != versions[number] {
				err = fmt.Errorf("key %s has version %d instead of %d", keyOf(number), version, versions[number])
			}
			return err
		})
	})
}
