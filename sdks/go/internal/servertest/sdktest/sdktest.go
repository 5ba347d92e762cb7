// Package sdktest has the helpers of the tests that use the SDK through its public API. Tests import it with a dot.
package sdktest

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"strings"
	"sync"
	"testing"
	"time"

	"corvo.dev/corvo"
	"corvo.dev/corvo/admin"
	"corvo.dev/corvo/internal/servertest"
)

// Connect returns a client of the shared server, and a queue of the test's own.
func Connect(t *testing.T, options ...corvo.ClientOption) (*corvo.Client, string) {
	t.Helper()
	return ConnectTo(t, servertest.Shared(t).URL, options...), QueueName(t)
}

// CaughtUp returns a client whose searches include all earlier writes, even if the search index is slow.
func CaughtUp(t *testing.T, client *corvo.Client) *corvo.Client {
	t.Helper()
	status, err := admin.New(client).Status(Within(t))
	Must(t, err)
	return client.AtLeast(status.AppliedIndex)
}

func ConnectTo(t *testing.T, url string, options ...corvo.ClientOption) *corvo.Client {
	t.Helper()
	client, err := corvo.Connect(append([]corvo.ClientOption{corvo.WithURL(url)}, options...)...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(client.Close)
	return client
}

func QueueName(t *testing.T) string {
	return fmt.Sprintf("%s-%d", strings.ToLower(strings.ReplaceAll(t.Name(), "/", "-")), time.Now().UnixNano())
}

// Start runs a worker until the test ends or stop is called.
func Start(t *testing.T, worker *corvo.Worker) (stop func()) {
	t.Helper()
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan error, 1)
	go func() { ended <- worker.Run(ctx) }()
	var once bool
	stop = func() {
		if once {
			return
		}
		once = true
		cancel()
		select {
		case err := <-ended:
			if err != nil {
				t.Errorf("Run: %v", err)
			}
		case <-time.After(40 * time.Second):
			t.Error("Run did not return")
		}
	}
	t.Cleanup(stop)
	return stop
}

func Must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// Within limits what a test waits for. Busy machines are slow.
func Within(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(context.Background(), 60*time.Second)
	t.Cleanup(cancel)
	return ctx
}

// Changes lets a test wait for a state without looking at the clock: whatever can change that state calls Tell.
type Changes struct {
	mu   sync.Mutex
	next chan struct{}
}

func (c *Changes) Tell() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.next != nil {
		close(c.next)
		c.next = nil
	}
}

func (c *Changes) Await(t *testing.T, what string, holds func() bool) {
	t.Helper()
	for ctx := Within(t); ; {
		c.mu.Lock()
		if c.next == nil {
			c.next = make(chan struct{})
		}
		next := c.next
		c.mu.Unlock()
		if holds() {
			return
		}
		select {
		case <-next:
		case <-ctx.Done():
			t.Fatal("timed out: ", what)
		}
	}
}

func Receive[T any](t *testing.T, from <-chan T) (value T) {
	t.Helper()
	select {
	case value = <-from:
	case <-Within(t).Done():
		t.Fatal("nothing has come")
	}
	return value
}

// Counts counts the events of a worker by type.
type Counts struct {
	Changes
	mu sync.Mutex
	of map[corvo.WorkerEventType]int
}

func (c *Counts) Option() corvo.WorkerOption {
	c.of = make(map[corvo.WorkerEventType]int)
	return corvo.WithOnEvent(func(e corvo.WorkerEvent) {
		defer c.Tell()
		c.mu.Lock()
		defer c.mu.Unlock()
		c.of[e.Type]++
	})
}

func (c *Counts) Get(event corvo.WorkerEventType) int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.of[event]
}

// Reach waits for at least n events of a type.
func (c *Counts) Reach(t *testing.T, event corvo.WorkerEventType, n int) {
	t.Helper()
	c.Await(t, fmt.Sprint(n, " times ", event), func() bool { return c.Get(event) >= n })
}

func AddJob(t *testing.T, client *corvo.Client, queue string) string {
	t.Helper()
	added, err := client.Enqueue(Within(t), corvo.To(queue, 1))
	Must(t, err)
	return added.ID
}

func CancelJob(t *testing.T, client *corvo.Client, id string) {
	t.Helper()
	if _, err := client.Cancel(Within(t), id); err != nil {
		t.Error(err)
	}
}

func ExpectReason(t *testing.T, err error, wanted corvo.Reason) {
	t.Helper()
	if e := new(corvo.Error); !errors.As(err, &e) || e.Reason != wanted {
		t.Errorf("%s, not %s: %v", string(e.Reason), string(wanted), err)
	}
}

func ExpectEqual(t *testing.T, got, want any) {
	t.Helper()
	if !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, want %+v", got, want)
	}
}
