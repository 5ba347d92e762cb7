package corvo

import (
	"time"
)

// WithPing sets after which silence a connection is checked, and how long the answer may take.
func WithPing(after, timeout time.Duration) ClientOption {
	return func(o *clientOptions) { o.PingAfter, o.PingTimeout = after, timeout }
}
