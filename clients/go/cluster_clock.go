package andyx

import (
	"sync/atomic"
	"time"
)

const clockToleranceUs = 1_000_000

var steadyOrigin = time.Now()

// clockReading holds this machine's clocks at one instant.
type clockReading struct{ wallUs, steadyUs int64 }

func readClocks() clockReading {
	now := time.Now()
	return clockReading{now.UnixMicro(), now.Sub(steadyOrigin).Microseconds()}
}

// clusterClock estimates the cluster's time, to which a client adds delays and TTLs. It is this machine's own clock
// unless a node has shown that to be wrong. It is safe for concurrent use.
type clusterClock struct {
	offsets atomic.Pointer[clockReading] // of the cluster's time from each clock
}

func (c *clusterClock) nowUs() int64 { return c.estimate(readClocks()) }

func (c *clusterClock) estimate(now clockReading) int64 {
	offsets := c.offsets.Load()
	if offsets == nil {
		return now.wallUs
	}
	expectedUs := now.steadyUs + offsets.steadyUs
	if max(now.wallUs-expectedUs, expectedUs-now.wallUs) <= clockToleranceUs {
		return now.wallUs
	}
	// If the two clocks have diverged since the last response, either the wall clock was set or the machine was
	// suspended. The later time makes nothing due or expire early.
	return max(expectedUs, now.wallUs+offsets.wallUs)
}

// learn takes the time in a node's response to a request that was sent at the given reading, and ignores 0. A slow
// response only bounds the time, so the estimate moves no further than those bounds require.
func (c *clusterClock) learn(clusterUs int64, sent, now clockReading) {
	if clusterUs <= 0 {
		return
	}
	latestUs := clusterUs + now.steadyUs - sent.steadyUs
	timeUs := now.wallUs
	if timeUs < clusterUs-clockToleranceUs || timeUs > latestUs+clockToleranceUs {
		timeUs = min(max(c.estimate(now), clusterUs), latestUs)
	}
	c.offsets.Store(&clockReading{timeUs - now.wallUs, timeUs - now.steadyUs})
}
