package transport

// This file retries failed requests, with random delays that grow after each failure.

import (
	"context"
	"log/slog"
	"time"

	"corvo.dev/corvo/internal/core"
)

// repeat retries a call until it succeeds, is rejected, or runs out of time or tries. The call must be safe to retry:
// it only reads, or it has a request ID or a fencing token.
func (c *Client) repeat(ctx context.Context, call func(context.Context) error) error {
	ctx, cancel := c.WithTimeLimit(ctx)
	defer cancel()
	return c.repeatTries(ctx, c.Tries, call)
}

// repeatTries is like repeat without the client's time limit. If tries is 0, it retries until the context is done.
func (c *Client) repeatTries(ctx context.Context, tries int, call func(context.Context) error) error {
	if c.Life.Err() != nil {
		return core.ContextError(c.Life)
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	stop := context.AfterFunc(c.Life, func() { cancel(context.Cause(c.Life)) })
	defer stop()
	wasUnknown := false
	for try := 1; ; try++ {
		if ctx.Err() != nil {
			return core.ContextError(ctx)
		}
		target := c.servers.pick()
		err := tryAt(ctx, target, call)
		if err == nil {
			c.NoteResponse()
			return nil
		}
		e := ToError(ctx, err)
		c.servers.failed(target, e)
		if !(e.Retryable() || e.OutcomeUnknown() || e.Reason == core.Behind) || !c.AwaitRetry(ctx, e, try, tries) {
			return core.OfCall(e, wasUnknown)
		}
		wasUnknown = wasUnknown || e.OutcomeUnknown()
	}
}

// NoteResponse records that the address is right, so that a later outage causes no warning.
func (c *Client) NoteResponse() {
	if !c.isQuiet.Load() {
		c.isQuiet.Store(true)
	}
}

// AwaitRetry waits after a failed try, counted from 1. It returns false at once if the call has no try or no time left.
// The wait ends early if the context ends or the client is closed, and the next try then reports that.
func (c *Client) AwaitRetry(ctx context.Context, e *core.Error, try, tries int) bool {
	if ctx.Err() != nil || c.Life.Err() != nil || try == tries {
		return false
	}
	wait := max(e.RetryAfter, c.Backoff.Wait(try-1))
	if deadline, ok := ctx.Deadline(); ok && time.Until(deadline) <= wait {
		return false
	}
	// The address may be wrong, so the program should not be silent while it retries.
	if !c.isQuiet.Swap(true) && e.Reason == core.Unavailable {
		slog.Warn(e.Error() + "; the client keeps trying")
	}
	timer := time.NewTimer(wait)
	defer timer.Stop()
	select {
	case <-timer.C:
	case <-ctx.Done():
	case <-c.Life.Done():
	}
	return true
}

// WithTimeLimit applies the client's time limit to a context that has no deadline.
func (c *Client) WithTimeLimit(ctx context.Context) (context.Context, context.CancelFunc) {
	if _, ok := ctx.Deadline(); ok {
		return ctx, func() {}
	}
	return context.WithTimeout(ctx, c.Timeout)
}
