package transport

// This file chooses which server of a cluster receives the calls.

import (
	"context"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"sync"
	"time"

	"corvo.dev/corvo/internal/core"
)

// lostFor is how long a server that has failed a call or a probe is not followed as the leader.
const lostFor = 10 * time.Second

// servers chooses the node of a cluster that gets the calls. Any node takes any call, so the client stays with one until
// it fails or goes silent, and then moves on to the next configured URL. It also moves to the leader of its namespace when a node names
// it, which saves the cluster from forwarding every call.
type servers struct {
	urls []string // without slashes at their ends
	// probe reports whether the leader's URL can be used in place of the current one. If it is nil, the client does not
	// follow the leader.
	probe   func(ctx context.Context, leader, current string) bool
	probing sync.Mutex // is held during a probe
	proxy   proxySettings
	// serves reports whether a server serves calls. Without it, silent servers are not noticed.
	serves func(ctx context.Context, url string) bool

	mu        sync.Mutex
	current   string
	lost      string // the last server that failed
	lostUntil time.Time
	watches   map[string]*silenceWatch
}

// target is the server of one try.
type target struct {
	url  string
	kind requestKind
	// forwardFrames asks a follower to forward frames to the leader instead of rejecting them.
	forwardFrames bool
	// anonymous is true if the call is sent without the credential and without the application's own headers.
	anonymous bool
	// deadline is what the server is told instead of the context's deadline, unless it is 0.
	deadline time.Duration
	watch    *silenceWatch
}

// requestKind decides which connections a request can use.
type requestKind int

const (
	requestCall   requestKind = iota // is answered at once
	requestWait                      // stays open, like a long poll or a stream of events
	requestStream                    // streams in both directions, which needs HTTP/2
	requestCheck                     // must not share a connection with calls, which could hold it up
)

type targetKey struct{}

// onto returns the context of a call to a server. The transport sends the call there.
func onto(ctx context.Context, t target) context.Context {
	return context.WithValue(ctx, targetKey{}, t)
}

func newServers(list string) (*servers, error) {
	s := &servers{watches: map[string]*silenceWatch{}}
	for one := range strings.SplitSeq(list, ",") {
		one = strings.TrimRight(strings.TrimSpace(one), "/")
		if !isBaseURL(one) {
			withoutPassword := one[strings.LastIndex(one, "@")+1:]
			return nil, core.Invalid("url", fmt.Sprintf("must be a URL such as http://localhost:8080, not %.200q", withoutPassword))
		}
		s.urls = append(s.urls, one)
	}
	s.current = s.urls[0]
	return s, nil
}

func isBaseURL(text string) bool {
	u, err := url.Parse(text)
	return err == nil && (u.Scheme == "http" || u.Scheme == "https") && u.Host != ""
}

func isTLS(url string) bool { return strings.HasPrefix(strings.ToLower(url), "https:") }

func (s *servers) pick() target {
	s.mu.Lock()
	defer s.mu.Unlock()
	return target{url: s.current, watch: s.watchOf(s.current)}
}

// watchOf must be called with mu held.
func (s *servers) watchOf(url string) *silenceWatch {
	w, ok := s.watches[url]
	if ok {
		return w
	}
	others := slices.DeleteFunc(slices.Clone(s.urls), func(other string) bool { return other == url })
	if len(others) > 0 && s.serves != nil {
		w = &silenceWatch{url: url, others: others, servers: s}
		w.left, w.leave = context.WithCancel(context.Background())
	}
	s.watches[url] = w
	return w
}

// leaveSilent moves from a silent server to one that serves, and ends the calls that wait for the silent one.
func (s *servers) leaveSilent(w *silenceWatch, other string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.lost, s.lostUntil = w.url, time.Now().Add(lostFor)
	if s.current == w.url {
		s.current = other
	}
	delete(s.watches, w.url)
	w.leave()
}

// failed goes on to the next server if this one is gone, exits, or has found no leader for a while. Other calls may have
// noticed it before.
func (s *servers) failed(t target, err *core.Error) {
	if reason := core.LastReason(err); reason != core.Unavailable && reason != core.ShuttingDown && reason != core.NotLeader {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if t.url != s.current {
		return
	}
	s.lost, s.lostUntil = t.url, time.Now().Add(lostFor)
	s.current = s.urls[(slices.Index(s.urls, t.url)+1)%len(s.urls)]
}

// followInBackground moves to the leader to which a server has forwarded a call. Calls keep going to the current server
// during the probe, so a leader that is out of reach does not delay them.
func (s *servers) followInBackground(ctx context.Context, t target, leader string) {
	leader = strings.TrimRight(leader, "/")
	if leader != "" && s.probe != nil && s.mayFollow(t, leader) && s.probing.TryLock() {
		go func() {
			defer s.probing.Unlock()
			s.probeAndFollow(ctx, t, leader)
		}()
	}
}

func (s *servers) probeAndFollow(ctx context.Context, t target, leader string) {
	if s.probe(ctx, leader, t.url) {
		s.move(t, leader)
	} else if ctx.Err() == nil {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.lost, s.lostUntil = leader, time.Now().Add(lostFor)
	}
}

// mayFollow reports whether it is worth trying the leader that a server has named. Credentials never leave TLS,
// and a forward proxy that cannot read them now never gets to read them.
func (s *servers) mayFollow(t target, leader string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if t.url != s.current || leader == t.url || (isTLS(t.url) && !isTLS(leader)) {
		return false
	}
	isLost := leader == s.lost && time.Now().Before(s.lostUntil)
	return !isLost && isBaseURL(leader) && (!s.proxy.canRead(leader) || s.proxy.canRead(t.url))
}

// move makes the leader the current server, unless another call has left the server that named it.
func (s *servers) move(from target, leader string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if from.url == s.current {
		s.current = leader
	}
}
