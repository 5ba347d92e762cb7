package corvo_test

import (
	"context"
	"fmt"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"corvo.dev/corvo"
	"corvo.dev/corvo/admin"
	"corvo.dev/corvo/internal/servertest"
)

// program runs instead of the tests in a process that a test has started.
var program func()

func TestMain(m *testing.M) {
	if program != nil {
		program()
		return
	}
	servertest.Main(m)
}

// scaled chooses between the value for an ordinary run and the value for npm run prove, as tools/scale.ts does.
func scaled[T any](inTest, inProof T) T {
	if seconds := os.Getenv("CORVO_PROVE_SECONDS"); seconds != "" && seconds != "0" {
		return inProof
	}
	return inTest
}

// connect returns a client of the shared server, and a queue of the test's own.
func connect(t *testing.T, options ...corvo.ClientOption) (*corvo.Client, string) {
	t.Helper()
	return connectTo(t, servertest.Shared(t).URL, options...), queueName(t)
}

// caughtUp returns a client whose searches include all earlier writes, even if the search index is slow.
func caughtUp(t *testing.T, client *corvo.Client) *corvo.Client {
	t.Helper()
	status, err := admin.New(client).Status(within(t))
	must(t, err)
	return client.AtLeast(status.AppliedIndex)
}

func connectTo(t *testing.T, url string, options ...corvo.ClientOption) *corvo.Client {
	t.Helper()
	client, err := corvo.Connect(append([]corvo.ClientOption{corvo.WithURL(url)}, options...)...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(client.Close)
	return client
}

func queueName(t *testing.T) string {
	return fmt.Sprintf("%s-%d", strings.ToLower(strings.ReplaceAll(t.Name(), "/", "-")), time.Now().UnixNano())
}

// start runs a worker until the test ends or stop is called.
func start(t *testing.T, worker *corvo.Worker) (stop func()) {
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

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// within limits what a test waits for. Busy machines are slow.
func within(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(context.Background(), 60*time.Second)
	t.Cleanup(cancel)
	return ctx
}

// changes lets a test wait for a state without looking at the clock: whatever can change that state calls tell.
type changes struct {
	mu   sync.Mutex
	next chan struct{}
}

func (c *changes) tell() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.next != nil {
		close(c.next)
		c.next = nil
	}
}

func (c *changes) await(t *testing.T, what string, holds func() bool) {
	t.Helper()
	for ctx := within(t); ; {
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

func receive[T any](t *testing.T, from <-chan T) (value T) {
	t.Helper()
	select {
	case value = <-from:
	case <-within(t).Done():
		t.Fatal("nothing has come")
	}
	return value
}
