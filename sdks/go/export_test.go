package corvo

import (
	"time"

	"corvo.dev/corvo/internal/enqueue"
	"corvo.dev/corvo/internal/worker"
)

// WithPing sets after which silence a connection is checked, and how long the answer may take.
func WithPing(after, timeout time.Duration) ClientOption {
	return func(o *clientOptions) { o.PingAfter, o.PingTimeout = after, timeout }
}

// WithAnswerTime sets how long the answer to a frame may take beyond its wait.
func WithAnswerTime(d time.Duration) ClientOption {
	return func(o *clientOptions) { o.AnswerTime = d }
}

// Stopping is closed by Stop.
func (w *Worker) Stopping() <-chan struct{} { return w.inner.Stopping.Done() }

// SkipVersionCheck makes an enqueue the client's first request.
func (c *Client) SkipVersionCheck() *Client {
	c.enqueuer.Version.Passed.Store(true)
	return c
}

// These methods give the tests the controls of the internal packages.
func (c *Client) Enqueuer() *enqueue.Enqueuer { return c.enqueuer }
func (c *Client) Waiters() *enqueue.Waiters   { return c.waiters }
func (w *Worker) Inner() *worker.Worker       { return w.inner }
