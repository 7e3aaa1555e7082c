package andyx

import (
	"sync"
	"testing"
)

func TestLoopRunsTasksOneAtATimeAndInOrderOnAnyGoroutine(t *testing.T) {
	const senders, tasks = 8, 2000
	l := newLoop()
	var next [senders]int
	total := 0 // the race detector reports tasks that overlap
	var group sync.WaitGroup
	for sender := range senders {
		group.Add(1)
		go func() {
			defer group.Done()
			for i := range tasks {
				task := func() {
					if next[sender] != i {
						t.Errorf("task %d of sender %d ran in position %d", i, sender, next[sender])
					}
					next[sender]++
					total++
				}
				if (i+sender)%3 == 0 {
					l.post(task)
				} else {
					l.do(task)
				}
			}
		}()
	}
	group.Wait()
	l.do(l.end)
	<-l.done
	if total != senders*tasks || l.post(func() {}) {
		t.Errorf("%d of %d tasks ran, or the loop accepts tasks after its end", total, senders*tasks)
	}
}

func TestLoopReleasesACallerWhoseTaskKeepsPosting(t *testing.T) {
	l := newLoop()
	released := make(chan struct{})
	var again func()
	again = func() {
		select {
		case <-released:
			l.end()
		default:
			l.post(again)
		}
	}
	l.do(again)
	close(released)
	<-l.done
}
