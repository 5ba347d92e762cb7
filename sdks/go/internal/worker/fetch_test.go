package worker_test

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"corvo.dev/corvo"
	"corvo.dev/corvo/internal/core"
	. "corvo.dev/corvo/internal/servertest/sdktest"
	inner "corvo.dev/corvo/internal/worker"
)

// backlog grants jobs of a fake server until none is left.
type backlog struct {
	jobs    int
	granted atomic.Int64
}

func (b *backlog) grant(f *Frame) *FrameAnswer {
	var numbers []uint64
	for len(numbers) < int(f.FetchCount) && b.taken() < b.jobs {
		numbers = append(numbers, uint64(b.granted.Add(1)))
	}
	if numbers == nil {
		return nil
	}
	return Leased(numbers...)
}

func (b *backlog) taken() int { return int(b.granted.Load()) }

// serve acknowledges and fetches like a real server. It sends each frame with a fetch to a channel, if there is one.
func (b *backlog) serve(fetches chan<- *Frame) func(*Frame) *FrameAnswer {
	return func(f *Frame) *FrameAnswer {
		if f.FetchCount > 0 && fetches != nil {
			fetches <- f
		}
		jobs := b.grant(f)
		if len(f.Acks) == 0 {
			return jobs
		}
		answer := Acked(f)
		answer.Jobs = jobs.GetJobs()
		return answer
	}
}

func awaitState(t *testing.T, worker *corvo.Worker, what string, holds func(inner.State) bool) {
	t.Helper()
	if !core.Reveal(worker).AwaitState(Within(t), holds) {
		t.Fatal("timed out: ", what)
	}
}

func TestNothingIsFetchedWhileTooMuchIsUnacknowledged(t *testing.T) {
	for name, c := range map[string]struct{ bound, jobs, perFetch, bytes int }{
		"2,000 results": {bound: 2_000, jobs: 2_500, perFetch: 50, bytes: 1},
		"64 MiB":        {bound: 256, jobs: 280, perFetch: 2, bytes: 256<<10 - 2},
	} {
		t.Run(name, func(t *testing.T) {
			jobs, through := &backlog{jobs: c.jobs}, make(chan struct{})
			var finished Changes
			var handled atomic.Int64
			client := ConnectToFake(t, func(f *Frame) *FrameAnswer {
				if len(f.Acks) > 0 {
					<-through
					return Acked(f)
				}
				finished.Await(t, "the jobs have run", func() bool { return int(handled.Load()) == jobs.taken() })
				f.FetchCount = int32(c.perFetch) // fewer than the free slots, so the worker keeps long-polling
				return jobs.grant(f)
			})
			var events Counts
			worker := corvo.NewWorker(client, corvo.WithConcurrency(1000), events.Option())
			corvo.HandleQueue(worker, "q", func(_ context.Context, job *corvo.Job[any]) error {
				defer finished.Tell()
				defer handled.Add(1)
				return job.SetResult(strings.Repeat("x", c.bytes))
			})
			Start(t, worker)
			letThrough := sync.OnceFunc(func() { close(through) })
			defer letThrough()
			events.Reach(t, corvo.EventStarted, c.bound)
			awaitState(t, worker, "the worker stops fetching", func(s inner.State) bool {
				return s.Polls == 0 || jobs.taken() == c.jobs
			})
			if granted := jobs.taken(); granted > c.bound+4*c.perFetch {
				t.Errorf("%d jobs were fetched without an acknowledgement", granted)
			}
			letThrough()
			events.Reach(t, corvo.EventAcked, c.jobs)
		})
	}
}

// steppedWorker runs a worker whose handlers report their job's fence and return when the test says so.
type steppedWorker struct {
	*corvo.Worker
	events  Counts
	started chan uint64
	finish  chan struct{}
	// handlerTime replaces the worker's measurement before a handler returns.
	handlerTime time.Duration
}

func startStepped(t *testing.T, client *corvo.Client, options ...corvo.WorkerOption) *steppedWorker {
	w := &steppedWorker{started: make(chan uint64, 1000), finish: make(chan struct{})}
	w.Worker = corvo.NewWorker(client, append(options, w.events.Option())...)
	corvo.HandleQueue(w.Worker, "q", func(_ context.Context, job *corvo.Job[any]) error {
		w.started <- job.Fence
		select {
		case <-w.finish:
			core.Reveal(w.Worker).AssumeHandlerTime(w.handlerTime)
		case <-t.Context().Done():
		}
		return nil
	})
	Start(t, w.Worker)
	return w
}

func expectFetch(t *testing.T, fetches <-chan *Frame, acks int, count int32, free uint32) {
	t.Helper()
	if f := Receive(t, fetches); len(f.Acks) != acks || f.FetchCount != count || f.FreeSlots == nil || *f.FreeSlots != free {
		t.Fatalf("the frame is %v, but should have %d acks and fetch %d jobs for %d free slots", f, acks, count, free)
	}
}

func TestAFixedNumberOfJobsWaitsForASlotAndIsReleasedOnShutdown(t *testing.T) {
	fetches := make(chan *Frame, 100)
	free, err := net.Listen("tcp", "127.0.0.1:0")
	Must(t, errors.Join(err, free.Close()))
	w := startStepped(t, ConnectToFake(t, (&backlog{jobs: 10}).serve(fetches)),
		corvo.WithConcurrency(2), corvo.WithPrefetch(3), corvo.WithHealth(free.Addr().String()))
	full := func(s inner.State) bool { return s.Running == 2 && s.Waiting == 3 }
	expectFetch(t, fetches, 0, 5, 2)
	awaitState(t, w.Worker, "2 jobs run and 3 wait", full)
	page, err := http.Get("http://" + free.Addr().String() + "/metrics")
	Must(t, err)
	defer page.Body.Close()
	if metrics, _ := io.ReadAll(page.Body); !strings.Contains(string(metrics), "corvo_worker_waiting 3\n") {
		t.Errorf("%s", metrics)
	}
	w.finish <- struct{}{}
	expectFetch(t, fetches, 1, 1, 0)
	awaitState(t, w.Worker, "2 jobs run and 3 wait again", full)
	go w.Stop(t.Context())
	w.events.Reach(t, corvo.EventReleased, 3) // while both handlers still run
	w.finish <- struct{}{}
	w.events.Reach(t, corvo.EventAcked, 2)
	if started := w.events.Get(corvo.EventStarted); started != 3 {
		t.Error(started, "jobs have started")
	}
}

func TestSlowHandlersGetOneJobForEachAcknowledgement(t *testing.T) {
	fetches := make(chan *Frame, 100)
	w := startStepped(t, ConnectToFake(t, (&backlog{jobs: 10}).serve(fetches)), corvo.WithConcurrency(1))
	w.handlerTime = time.Second
	expectFetch(t, fetches, 0, 1, 1)
	for range 3 {
		w.finish <- struct{}{}
		expectFetch(t, fetches, 1, 1, 1)
	}
}

func TestAJobThatMustStartNowGoesFirstAndEndsPrefetching(t *testing.T) {
	fetches := make(chan *Frame, 100)
	var polled atomic.Bool
	client := ConnectToFake(t, func(f *Frame) *FrameAnswer {
		if len(f.Acks) > 0 {
			fetches <- f
			return Acked(f)
		}
		if polled.Swap(true) {
			return nil
		}
		answer := Leased(1, 2, 3)
		answer.Jobs[1].StartNow, answer.Jobs[2].StartNow = true, true
		return answer
	})
	w := startStepped(t, client, corvo.WithConcurrency(1), corvo.WithPrefetch(10))
	w.events.Reach(t, corvo.EventReleased, 1)
	for _, fence := range []uint64{2, 1} {
		if started := Receive(t, w.started); started != fence {
			t.Fatalf("job %d has started, not job %d", started, fence)
		}
		w.finish <- struct{}{}
		if f := Receive(t, fetches); f.FetchCount != int32(f.GetFreeSlots()) {
			t.Error("it fetches ahead:", f)
		}
	}
}

func TestFetchWithoutWaitGivesASlowServerMoreTime(t *testing.T) {
	t.Parallel()
	client := ConnectToHandler(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if ms, _ := strconv.Atoi(r.Header.Get("Connect-Timeout-Ms")); ms >= 500 {
			w.Header().Set("Content-Type", "application/proto")
			return
		}
		w.Header().Set("Content-Type", "application/json")
		w.WriteHeader(http.StatusGatewayTimeout)
		_, _ = w.Write([]byte(`{"code":"deadline_exceeded"}`))
	}))
	_, err := client.Fetch(Within(t), corvo.FetchOptions{Queues: []string{"q"}, Wait: -1})
	Must(t, err)
}
