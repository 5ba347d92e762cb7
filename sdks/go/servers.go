package corvo

import (
	"context"
	"net/url"
	"strings"
	"sync"
	"time"
)

// lostFor is how long a leader that did not answer is not tried again.
const lostFor = 10 * time.Second

// servers chooses one of several servers of a cluster. Calls go to the same one until it does not answer, then to the
// next. Each of them takes any call; streams of workers go to the leader, whose address the others return.
type servers struct {
	urls []string // without slashes at their ends

	mu        sync.Mutex
	current   string
	lost      string // the last server that failed
	lostUntil time.Time
	proxied   bool // the leader is out of reach: the current server forwards streams
}

// target is the server of one try.
type target struct {
	url string
	// proxied: the server should forward a stream to the leader.
	proxied bool
	// deadline is what the server is told instead of the context's deadline. 0: the context's.
	deadline time.Duration
}

type targetKey struct{}

// onto returns the context of a call to a server. The transport sends the call there.
func onto(ctx context.Context, t target) context.Context {
	return context.WithValue(ctx, targetKey{}, t)
}

func newServers(list string) (*servers, error) {
	s := new(servers)
	for _, one := range strings.Split(list, ",") {
		one = strings.TrimRight(strings.TrimSpace(one), "/")
		if !isBaseURL(one) {
			return nil, invalid("url", `must be an address like http://localhost:8080, not "`+one+`"`)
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
	return target{url: s.current, proxied: s.proxied}
}

// failed goes on to the next server if this one is gone, exits, or has found no leader for a while. Other calls may have
// noticed it before.
func (s *servers) failed(t target, err *Error) {
	if err.Reason != Unavailable && err.Reason != ShuttingDown && err.Reason != NotLeader {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if t.url != s.current {
		return
	}
	s.lost, s.lostUntil, s.proxied = t.url, time.Now().Add(lostFor), false
	next := 0
	for i, one := range s.urls {
		if one == t.url {
			next = (i + 1) % len(s.urls)
		}
	}
	s.current = s.urls[next]
}

// follow goes to the leader that a server named. A leader out of reach is used through that server.
func (s *servers) follow(t target, leader string) {
	leader = strings.TrimRight(leader, "/")
	s.mu.Lock()
	defer s.mu.Unlock()
	if t.url != s.current || !isBaseURL(leader) {
		return
	}
	isLost := leader == s.lost && time.Now().Before(s.lostUntil)
	// Credentials do not leave TLS.
	s.proxied = isLost || (isTLS(t.url) && !isTLS(leader))
	if !s.proxied {
		s.current = leader
	}
}
