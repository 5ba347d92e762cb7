package corvo_test

import (
	"context"
	"fmt"
	"io"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"corvo.dev/corvo"
	"corvo.dev/corvo/internal/servertest"
)

// counts counts the events of a worker by type.
type counts struct {
	changes
	mu sync.Mutex
	of map[corvo.WorkerEventType]int
}

func (c *counts) option() corvo.WorkerOption {
	c.of = make(map[corvo.WorkerEventType]int)
	return corvo.WithOnEvent(func(e corvo.WorkerEvent) {
		defer c.tell()
		c.mu.Lock()
		defer c.mu.Unlock()
		c.of[e.Type]++
	})
}

func (c *counts) get(event corvo.WorkerEventType) int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.of[event]
}

// reach waits for at least n events of a type.
func (c *counts) reach(t *testing.T, event corvo.WorkerEventType, n int) {
	t.Helper()
	c.await(t, fmt.Sprint(n, " times ", event), func() bool { return c.get(event) >= n })
}

// work adds jobs, does them while faults happen, and expects that each was acknowledged exactly once.
func work(t *testing.T, client *corvo.Client, jobs int, fault func(*counts)) {
	t.Helper()
	queue := queueName(t)
	var events counts
	var handled atomic.Int64
	worker := corvo.NewWorker(client, corvo.WithShutdownSignals(false), corvo.WithConcurrency(8), events.option())
	corvo.HandleQueue(worker, queue, func(_ context.Context, job *corvo.Job[int]) error {
		time.Sleep(2 * time.Millisecond)
		handled.Add(1)
		return job.SetResult(job.Payload)
	})
	var list []corvo.NewJob
	for n := range jobs {
		list = append(list, corvo.Add(corvo.To(queue, n)))
	}
	added, err := client.EnqueueMany(within(t), list...)
	must(t, err)
	stop := start(t, worker)
	fault(&events)
	events.reach(t, corvo.EventAcked, jobs)
	stop()
	var ids []string
	for _, job := range added {
		ids = append(ids, job.ID)
	}
	found, err := client.Jobs(within(t), ids...)
	must(t, err)
	for n, job := range found {
		if job.State != corvo.StateCompleted || job.Attempt != 1 || string(job.Result) != fmt.Sprint(n) {
			t.Errorf("job %d is %s after %d attempts with %s", n, job.State, job.Attempt, job.Result)
		}
	}
	if handled.Load() != int64(jobs) || events.get(corvo.EventAcked) != jobs || events.get(corvo.EventAckRefused) != 0 {
		t.Errorf("%d handled, events %v", handled.Load(), events.of)
	}
}

func TestAKilledServerLosesAndDoublesNoAcknowledgement(t *testing.T) {
	t.Parallel()
	server := servertest.Start(t, "--read-view=false")
	client := connectTo(t, server.URL)
	work(t, client, scaled(100, 300), func(events *counts) {
		for _, after := range scaled([]int{20}, []int{20, 120}) {
			events.reach(t, corvo.EventStarted, after)
			server.Kill()
			server.Start()
		}
	})
}

func TestASilentConnectionLosesAndDoublesNoAcknowledgement(t *testing.T) {
	t.Parallel()
	proxy := newProxy(t, strings.TrimPrefix(servertest.Shared(t).URL, "http://"))
	client := connectTo(t, "http://"+proxy.address, corvo.WithPing(200*time.Millisecond, 2*time.Second))
	work(t, client, 200, func(events *counts) {
		events.reach(t, corvo.EventStarted, 50)
		proxy.silence()
	})
}

// proxy passes connections on. silence keeps the open ones, but nothing gets through them any more.
type proxy struct {
	address string
	mu      sync.Mutex
	silent  *atomic.Bool
}

func newProxy(t *testing.T, to string) *proxy {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	t.Cleanup(func() { listener.Close() })
	p := &proxy{address: listener.Addr().String(), silent: new(atomic.Bool)}
	go func() {
		for {
			client, err := listener.Accept()
			if err != nil {
				return
			}
			server, err := net.Dial("tcp", to)
			if err != nil {
				client.Close()
				continue
			}
			p.mu.Lock()
			silent := p.silent
			p.mu.Unlock()
			go pass(client, server, silent)
			go pass(server, client, silent)
		}
	}()
	return p
}

func (p *proxy) silence() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.silent.Store(true)
	p.silent = new(atomic.Bool)
}

func pass(from, to net.Conn, silent *atomic.Bool) {
	defer to.Close()
	buffer := make([]byte, 32<<10)
	for {
		n, err := from.Read(buffer)
		if err != nil {
			return
		}
		if silent.Load() {
			_, _ = io.Copy(io.Discard, from)
			return
		}
		if _, err := to.Write(buffer[:n]); err != nil {
			return
		}
	}
}
