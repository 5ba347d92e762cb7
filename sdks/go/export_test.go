package corvo

import "time"

// WithPing sets after which silence a connection is checked, and how long the answer may take.
func WithPing(after, timeout time.Duration) ClientOption {
	return func(o *clientOptions) { o.pingAfter, o.pingTimeout = after, timeout }
}

// PendingAcks is the number of acknowledgements that wait for the next frame.
func (w *Worker) PendingAcks() int {
	w.acks.mu.Lock()
	defer w.acks.mu.Unlock()
	return len(w.acks.pending)
}
