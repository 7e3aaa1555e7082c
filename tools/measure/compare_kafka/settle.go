package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand"
	"sync"
	"time"

	"github.com/andyx/andyx/tools/measure/kafkaadmin"
	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	settlePartitions = 1000
	settlePoll       = 5 * time.Millisecond
	// Heartbeats of a group tend to bunch after a rebalance, so each join waits for a random part of Kafka's interval.
	maxJoinDelay = 5 * time.Second
)

// assignment is what the members' callbacks have reported.
type assignment struct {
	sync.Mutex
	owners map[int32]int // the number of the member, by partition
	shared error
}

// settle forms a group with KIP-848, and lets one more member join and leave repeatedly. It measures the time from
// the start of that client until every partition has an owner and the members' shares differ by at most one.
func settle(ctx context.Context, o *options) (result, error) {
	o.partitions = settlePartitions
	admin, err := kgo.NewClient(o.seed())
	if err != nil {
		return result{}, err
	}
	defer admin.Close()
	if err := kafkaadmin.CreateTopic(ctx, admin, o.name, o.partitions, o.replicas); err != nil {
		return result{}, fmt.Errorf("cannot create %s: %w", o.name, err)
	}
	state := &assignment{owners: map[int32]int{}}
	var closing sync.WaitGroup
	defer closing.Wait()
	for number := range o.clients {
		member, err := state.join(o, number)
		if err != nil {
			return result{}, err
		}
		closing.Add(1)
		defer func() {
			go func() {
				defer closing.Done()
				member.Close()
			}()
		}()
	}

	var latencies []time.Duration
	var elapsed time.Duration
	if err := state.await(ctx, o.clients); err != nil {
		return result{}, err
	}
	for begin := time.Now(); len(latencies) == 0 || time.Since(begin) < o.duration; {
		time.Sleep(time.Duration(rand.Int63n(int64(maxJoinDelay))))
		latency, err := state.measureJoin(ctx, o)
		if err != nil {
			return result{}, err
		}
		latencies, elapsed = append(latencies, latency), elapsed+latency
		if err := state.await(ctx, o.clients); err != nil {
			return result{}, err
		}
	}
	return result{Messages: int64(len(latencies)), ElapsedS: elapsed.Seconds(), LatencyMs: percentiles(latencies)}, nil
}

func (a *assignment) measureJoin(ctx context.Context, o *options) (time.Duration, error) {
	begin := time.Now()
	member, err := a.join(o, o.clients)
	if err != nil {
		return 0, err
	}
	defer member.Close()
	err = a.await(ctx, o.clients+1)
	return time.Since(begin), err
}

func (a *assignment) join(o *options, member int) (*kgo.Client, error) {
	assigned := func(_ context.Context, _ *kgo.Client, topics map[string][]int32) {
		a.Lock()
		defer a.Unlock()
		for _, partition := range topics[o.name] {
			if owner, taken := a.owners[partition]; taken && owner != member {
				a.shared = fmt.Errorf("the members %d and %d both own partition %d", owner, member, partition)
			}
			a.owners[partition] = member
		}
	}
	revoked := func(_ context.Context, _ *kgo.Client, topics map[string][]int32) {
		a.Lock()
		defer a.Unlock()
		for _, partition := range topics[o.name] {
			if a.owners[partition] == member {
				delete(a.owners, partition)
			}
		}
	}
	return kgo.NewClient(o.seed(), kgo.ConsumerGroup(o.name), kgo.ConsumeTopics(o.name), kgo.ServerSideBalancer(),
		kgo.OnPartitionsAssigned(assigned), kgo.OnPartitionsRevoked(revoked), kgo.OnPartitionsLost(revoked))
}

// await returns when this number of members own all partitions in equal shares.
func (a *assignment) await(ctx context.Context, members int) error {
	for {
		if settled, err := a.isSettled(members); settled || err != nil {
			return err
		}
		select {
		case <-time.After(settlePoll):
		case <-ctx.Done():
			return errors.Join(fmt.Errorf("%d members have not settled", members), ctx.Err())
		}
	}
}

func (a *assignment) isSettled(members int) (bool, error) {
	a.Lock()
	defer a.Unlock()
	shares := map[int]int{}
	for _, owner := range a.owners {
		shares[owner]++
	}
	settled := len(a.owners) == settlePartitions && len(shares) == min(members, settlePartitions)
	for _, share := range shares {
		settled = settled && share >= settlePartitions/members && share <= (settlePartitions+members-1)/members
	}
	return settled, a.shared
}
