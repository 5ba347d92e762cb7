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
	. "corvo.dev/corvo/internal/servertest/sdktest"
)

// work adds jobs, does them while faults happen, and expects that each was acknowledged exactly once.
func work(t *testing.T, client *corvo.Client, jobs int, fault func(*Counts)) {
	t.Helper()
	queue := QueueName(t)
	var events Counts
	var handled atomic.Int64
	worker := corvo.NewWorker(client, corvo.WithConcurrency(8), events.Option())
	corvo.HandleQueue(worker, queue, func(_ context.Context, job *corvo.Job[int]) error {
		time.Sleep(2 * time.Millisecond)
		handled.Add(1)
		return job.SetResult(job.Payload)
	})
	var list []corvo.NewJob
	for n := range jobs {
		list = append(list, corvo.Add(corvo.To(queue, n)))
	}
	added, err := client.EnqueueMany(Within(t), list...)
	Must(t, err)
	stop := Start(t, worker)
	fault(&events)
	events.Reach(t, corvo.EventAcked, jobs)
	stop()
	var ids []string
	for _, job := range added {
		ids = append(ids, job.ID)
	}
	found, err := client.Jobs(Within(t), ids...)
	Must(t, err)
	for n, job := range found {
		if job.State != corvo.StateCompleted || job.Attempt != 1 || string(job.Result) != fmt.Sprint(n) {
			t.Errorf("job %d is %s after %d attempts with %s", n, job.State, job.Attempt, job.Result)
		}
	}
	if handled.Load() != int64(jobs) || events.Get(corvo.EventAcked) != jobs || events.Get(corvo.EventAckRefused) != 0 {
		t.Errorf("%d handled, %d acknowledged, %d refused", handled.Load(), events.Get(corvo.EventAcked), events.Get(corvo.EventAckRefused))
	}
}

func TestASilentConnectionLosesAndDoublesNoAcknowledgement(t *testing.T) {
	t.Parallel()
	proxy := newProxy(t, strings.TrimPrefix(servertest.Shared(t).URL, "http://"))
	client := ConnectTo(t, "http://"+proxy.address, corvo.WithPing(200*time.Millisecond, 2*time.Second))
	work(t, client, 200, func(events *Counts) {
		events.Reach(t, corvo.EventStarted, 50)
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
	Must(t, err)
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
