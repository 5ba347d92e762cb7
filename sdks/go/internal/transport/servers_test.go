package transport

import (
	"context"
	"strings"
	"testing"
	"time"

	"corvo.dev/corvo/internal/core"
)

func TestServers(t *testing.T) {
	gone := &core.Error{Reason: core.Unavailable}
	s, err := newServers(" http://a:1/ ,http://b:1,http://c:1")
	if err != nil {
		t.Fatal(err)
	}
	s.probe = func(_ context.Context, leader, _ string) bool { return leader != "http://e:1" }
	follow := func(from, leader string) {
		s.followInBackground(t.Context(), target{url: from}, leader)
		s.probing.Lock() // waits for a probe, if one has started
		defer s.probing.Unlock()
	}
	expect := func(url string) {
		t.Helper()
		if got := s.pick(); got.url != url {
			t.Fatalf("%s, not %s", got.url, url)
		}
	}
	expect("http://a:1")
	s.failed(target{url: "http://a:1"}, &core.Error{Reason: core.NotFound}) // an answer
	expect("http://a:1")
	s.failed(target{url: "http://a:1"}, gone)
	s.failed(target{url: "http://a:1"}, gone) // another call has noticed it, too
	expect("http://b:1")
	follow("http://b:1", "http://a:1") // which has just failed
	expect("http://b:1")
	s.lostUntil = time.Now()
	follow("http://b:1", "http://d:1/") // a leader that is not on the list
	expect("http://d:1")
	s.failed(target{url: "http://d:1"}, gone)
	expect("http://a:1")
	follow("http://a:1", "not an address")
	expect("http://a:1")
	follow("http://a:1", "http://e:1") // which fails its probe
	expect("http://a:1")

	for _, secure := range []string{"https://a:1", "HTTPS://a:1"} {
		s, _ = newServers(secure)
		s.probe = func(context.Context, string, string) bool { return true }
		follow(secure, "http://b:1") // credentials do not leave TLS
		expect(secure)
	}
	for _, wrong := range []string{"", "localhost:8080", "http://a,", "ftp://a"} {
		if _, err := newServers(wrong); err == nil {
			t.Errorf("%q is accepted", wrong)
		}
	}
}

func TestNoProxyCanReadACredentialOnlyBecauseOfALeader(t *testing.T) {
	t.Setenv("http_proxy", "proxy:3128")
	t.Setenv("https_proxy", "proxy:3128")
	for _, one := range []struct {
		noProxy, leader string
		follows         bool
	}{{"a", "http://c", false}, {"a", "https://c", true}, {"a,c", "http://c", true}, {"other", "http://c", true}} {
		t.Setenv("no_proxy", one.noProxy)
		client, err := New(Options{URL: "http://a"})
		if err != nil {
			t.Fatal(err)
		}
		if follows := client.servers.mayFollow(target{url: "http://a"}, one.leader); follows != one.follows {
			t.Errorf("%+v: the client follows: %t", one, follows)
		}
		client.Close()
	}
}

func TestTheErrorForAnInvalidURLOmitsItsPassword(t *testing.T) {
	for _, url := range []string{"ftp://ada:hunter2@corvo", "ftp://ada:hunter2/x@corvo", "ada:hunter2@x@corvo"} {
		_, err := newServers(url)
		if err == nil || strings.Contains(err.Error(), "hunter2") || !strings.Contains(err.Error(), `"corvo"`) {
			t.Errorf("%s: %v", url, err)
		}
	}
}
