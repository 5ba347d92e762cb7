package core

// This file has the ways in which a goroutine waits: for a retry, for a time, and for another goroutine.

import (
	"context"
	"math/rand/v2"
	"time"
)

// Backoff makes random delays below a limit that doubles from Base to Max, so that clients do not all reconnect at
// once.
type Backoff struct{ Base, Max time.Duration }

// Wait returns the delay after this many failures in a row, counted from 0.
func (b Backoff) Wait(failures int) time.Duration {
	bound := b.Max
	if failures < 20 {
		bound = min(b.Max, b.Base<<failures)
	}
	return rand.N(bound + 1)
}

// Pause waits. It reports false if the context ended before.
func Pause(ctx context.Context, d time.Duration) bool {
	if ctx.Err() != nil {
		return false
	}
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
		return true
	case <-ctx.Done():
		return false
	}
}

// Notifier wakes one goroutine. Notifications that arrive while that goroutine is busy are merged into one.
type Notifier chan struct{}

func NewNotifier() Notifier { return make(Notifier, 1) }

func (b Notifier) Notify() {
	select {
	case b <- struct{}{}:
	default:
	}
}
