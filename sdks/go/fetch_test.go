package corvo_test

import (
	"context"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"corvo.dev/corvo"
)

// backlog grants jobs of a fake server until none is left.
type backlog struct {
	jobs    int
	granted atomic.Int64
}

func (b *backlog) grant(f *frame) *frameAnswer {
	var numbers []uint64
	for len(numbers) < int(f.FetchCount) && b.taken() < b.jobs {
		numbers = append(numbers, uint64(b.granted.Add(1)))
	}
	if numbers == nil {
		return nil
	}
	return leased(numbers...)
}

func (b *backlog) taken() int { return int(b.granted.Load()) }

func TestNothingIsFetchedWhileTooMuchIsUnacknowledged(t *testing.T) {
	for name, c := range map[string]struct{ bound, jobs, concurrency, bytes int }{
		"2,000 results": {bound: 2_000, jobs: 2_500, concurrency: 100, bytes: 1},
		"64 MiB":        {bound: 256, jobs: 280, concurrency: 1, bytes: 256<<10 - 2},
	} {
		t.Run(name, func(t *testing.T) {
			jobs, through := &backlog{jobs: c.jobs}, make(chan struct{})
			client := connectToFake(t, func(f *frame) *frameAnswer {
				if len(f.Acks) == 0 {
					return jobs.grant(f)
				}
				<-through
				return acked(f)
			})
			var events counts
			worker := corvo.NewWorker(client, corvo.WithSignals(false), corvo.WithConcurrency(c.concurrency), events.option())
			corvo.HandleQueue(worker, "q", func(_ context.Context, job *corvo.Job[any]) error {
				return job.SetResult(strings.Repeat("x", c.bytes))
			})
			worker.OnNoRoom(events.tell)
			start(t, worker)
			letThrough := sync.OnceFunc(func() { close(through) })
			defer letThrough()
			events.await(t, "the worker stops fetching", func() bool {
				granted := jobs.taken()
				started := events.get(corvo.EventStarted)
				running, _ := worker.InHand()
				idle := started == granted && running == 0
				return granted == c.jobs || (idle && worker.Room() == 0 && jobs.taken() == granted)
			})
			// A slot is free a moment before the bytes of its result count, so a few more jobs can come.
			if granted := jobs.taken(); granted < c.bound || granted >= c.bound+c.concurrency+8 {
				t.Errorf("%d jobs were fetched without an acknowledgement", granted)
			}
			letThrough()
			events.reach(t, corvo.EventAcked, c.jobs)
		})
	}
}

func TestPrefetchedJobsWaitForASlot(t *testing.T) {
	jobs, asked := &backlog{jobs: 10}, make(chan int32, 20)
	client := connectToFake(t, func(f *frame) *frameAnswer {
		if len(f.Acks) > 0 {
			return acked(f)
		}
		asked <- f.FetchCount
		return jobs.grant(f)
	})
	worker := corvo.NewWorker(client, corvo.WithSignals(false), corvo.WithConcurrency(2), corvo.WithPrefetch(3))
	finish := make(chan struct{})
	corvo.HandleQueue(worker, "q", func(context.Context, *corvo.Job[any]) error {
		<-finish
		return nil
	})
	var full changes
	worker.OnNoRoom(full.tell)
	start(t, worker)
	defer close(finish)
	expect := func(count int32) {
		t.Helper()
		if got := receive(t, asked); got != count {
			t.Fatalf("it asks for %d jobs, not %d", got, count)
		}
		full.await(t, "2 jobs run and 3 wait", func() bool {
			running, waiting := worker.InHand()
			return running == 2 && waiting == 3
		})
	}
	expect(5)
	finish <- struct{}{}
	expect(1)
}

func TestTheOrderOfQueues(t *testing.T) {
	for name, c := range map[string]struct {
		options []corvo.WorkerOption
		wanted  []string
	}{
		"fair":   {nil, []string{"z", "a", "z", "a", "z", "a"}},
		"strict": {[]corvo.WorkerOption{corvo.WithStrictOrder()}, []string{"z", "z", "z", "a", "a", "a"}},
	} {
		t.Run(name, func(t *testing.T) {
			client, prefix := connect(t)
			for _, queue := range []string{"a", "a", "a", "z", "z", "z"} {
				_, err := client.Enqueue(within(t), corvo.To(prefix+queue, queue))
				must(t, err)
			}
			worker := corvo.NewWorker(client, append(c.options, corvo.WithSignals(false), corvo.WithConcurrency(1))...)
			handled := make(chan string, len(c.wanted))
			for _, queue := range []string{"z", "a"} {
				corvo.HandleQueue(worker, prefix+queue, func(_ context.Context, job *corvo.Job[string]) error {
					handled <- job.Payload
					return nil
				})
			}
			start(t, worker)
			var order []string
			for range c.wanted {
				order = append(order, receive(t, handled))
			}
			if !slices.Equal(order, c.wanted) {
				t.Error(order)
			}
		})
	}
}
