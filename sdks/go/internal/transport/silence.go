package transport

// This file notices a node that has stopped responding, and moves the calls to another node.

import (
	"context"
	"errors"
	"sync"
	"time"

	"connectrpc.com/connect"
	corvov1 "corvo.dev/corvo/gen/go/corvo/v1"
	"corvo.dev/corvo/internal/core"
)

// The SDKs for TypeScript and Python use the same times.
const (
	suspectAfter = 500 * time.Millisecond // a node is checked when calls have waited this long without any response
	headStart    = 400 * time.Millisecond // the other nodes are asked only if it has not responded after this time
	suspectGrace = 300 * time.Millisecond // it has this long after another one: both may have waited for the same leader
	checkTimeout = 10 * time.Second       // as long as a node waits for a leader
	recheckAfter = 2 * time.Second        // between two checks while a call is merely slow
)

var errSilent = errors.New("the node stopped responding, so the client switched to another node")

// silenceWatch notices a node that has gone silent, because its machine has frozen or it is cut off from its cluster. Such
// a node closes no connection, and it may even answer PINGs. A slow response alone proves nothing either, so the client
// leaves a node only if another one serves a call while this one does not.
//
// It is nil if there is no other node to go to, and its methods then do nothing.
type silenceWatch struct {
	url     string
	others  []string
	servers *servers
	left    context.Context // ends when the client has left the node for its silence
	leave   context.CancelFunc

	mu          sync.Mutex
	waiting     int
	silentSince time.Time // is zero if every call has received a response
	isLooking   bool      // a timer is set, or a check runs
	endCheck    context.CancelFunc
}

// sent counts a request that should get a response at once. Call ended afterwards.
func (w *silenceWatch) sent() {
	if w == nil {
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.waiting++
	if w.silentSince.IsZero() {
		w.silentSince = time.Now()
	}
	if !w.isLooking {
		w.isLooking = true
		time.AfterFunc(suspectAfter, w.look)
	}
}

// ended keeps the node under suspicion if the request has timed out, so that short time limits do not hide its silence.
func (w *silenceWatch) ended(timedOut bool) {
	if w == nil {
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.waiting--
	if timedOut {
		return
	}
	w.silentSince = time.Time{}
	if w.waiting > 0 {
		w.silentSince = time.Now()
	}
	if w.endCheck != nil {
		w.endCheck()
	}
}

// onLeft calls abort when the client leaves the node, unless stop is called before.
func (w *silenceWatch) onLeft(abort func()) (stop func() bool) {
	if w == nil {
		return func() bool { return true }
	}
	return context.AfterFunc(w.left, abort)
}

func (w *silenceWatch) look() {
	w.mu.Lock()
	defer w.mu.Unlock()
	isSuspect := !w.silentSince.IsZero() && time.Since(w.silentSince) >= suspectAfter
	if isSuspect {
		ctx, cancel := context.WithTimeout(context.Background(), checkTimeout)
		w.endCheck = cancel
		w.mu.Unlock()
		if other := w.check(ctx, cancel); other != "" {
			w.servers.leaveSilent(w, other)
		}
		w.mu.Lock()
		w.endCheck = nil
		if w.waiting == 0 {
			w.silentSince = time.Time{}
		}
	}
	if w.isLooking = !w.silentSince.IsZero() && w.left.Err() == nil; !w.isLooking {
		return
	}
	wait := suspectAfter - time.Since(w.silentSince)
	if isSuspect && wait <= 0 {
		wait = recheckAfter
	}
	time.AfterFunc(wait, w.look)
}

// check returns the node to move to, or "" if there is none.
func (w *silenceWatch) check(ctx context.Context, cancel context.CancelFunc) string {
	defer cancel()
	go func() {
		if w.servers.serves(ctx, w.url) {
			cancel()
		}
	}()
	if !core.Pause(ctx, headStart) {
		return ""
	}
	serving := make(chan string, len(w.others))
	for _, other := range w.others {
		go func() {
			if !w.servers.serves(ctx, other) {
				other = ""
			}
			serving <- other
		}()
	}
	for range w.others {
		if other := <-serving; other != "" && core.Pause(ctx, suspectGrace) {
			return other
		}
	}
	return ""
}

// serves reports whether a node serves a read, for which it needs the leader. The call avoids the connection of other
// calls, because large requests can hold that up.
func (c *Client) serves(ctx context.Context, url string) bool {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(c.Life, cancel)()
	request := connect.NewRequest(&corvov1.GetServerInfoRequest{})
	_, err := c.Worker.GetServerInfo(onto(ctx, target{url: url, kind: requestCheck}), request)
	return err == nil
}

// tryAt makes one try of a call, which ends early if the client leaves its server for being silent.
func tryAt(ctx context.Context, t target, call func(context.Context) error) error {
	if t.watch == nil {
		return call(onto(ctx, t))
	}
	try, cancel := context.WithCancel(onto(ctx, t))
	defer cancel()
	defer t.watch.onLeft(cancel)()
	err := call(try)
	if err != nil && err != errLeft && ctx.Err() == nil && try.Err() != nil {
		return errSilent
	}
	return err
}
