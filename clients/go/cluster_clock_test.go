package andyx

import "testing"

func TestDurationsAreAddedToTheTimeOfTheCluster(t *testing.T) {
	const secondUs = 1_000_000
	at := func(wallS, steadyS int64) clockReading { return clockReading{wallS * secondUs, steadyS * secondUs} }
	for name, c := range map[string]struct {
		clusterS            int64
		sent, received, now clockReading
		wantS               int64
	}{
		"unconfirmed":   {0, at(700, 5), at(700, 5), at(710, 15), 710},
		"slow response": {1000, at(1000, 5), at(1030, 35), at(1031, 36), 1031},
		"behind":        {1000, at(700, 5), at(700, 5), at(710, 15), 1010},
		"ahead":         {1000, at(1300, 5), at(1300, 5), at(1310, 15), 1010},
		"corrected":     {1000, at(700, 5), at(700, 5), at(1010, 15), 1010},
		"set back":      {1000, at(1000, 5), at(1000, 5), at(1, 15), 1010},
		"suspended":     {1000, at(700, 5), at(700, 5), at(4300, 6), 4600},
	} {
		var clock clusterClock
		clock.learn(c.clusterS*secondUs, c.sent, c.received)
		if got := clock.estimate(c.now); got != c.wantS*secondUs {
			t.Errorf("%s: the time is %d µs, expected %d s", name, got, c.wantS)
		}
	}
}
