package corvo

import (
	"testing"
	"time"
)

func TestServers(t *testing.T) {
	gone := &Error{Reason: Unavailable}
	s, err := newServers(" http://a:1/ ,http://b:1,http://c:1")
	if err != nil {
		t.Fatal(err)
	}
	expect := func(url string, proxied bool) {
		t.Helper()
		if got := s.pick(); got.url != url || got.proxied != proxied {
			t.Fatalf("%+v, not %s %v", got, url, proxied)
		}
	}
	expect("http://a:1", false)
	s.failed(target{url: "http://a:1"}, &Error{Reason: NotFound}) // an answer
	expect("http://a:1", false)
	s.failed(target{url: "http://a:1"}, gone)
	s.failed(target{url: "http://a:1"}, gone) // another call has noticed it, too
	expect("http://b:1", false)
	s.follow(target{url: "http://b:1"}, "http://a:1") // which has just failed
	expect("http://b:1", true)
	s.lostUntil = time.Now()
	s.follow(target{url: "http://b:1"}, "http://d:1/") // a leader that is not on the list
	expect("http://d:1", false)
	s.failed(target{url: "http://d:1"}, gone)
	expect("http://a:1", false)
	s.follow(target{url: "http://a:1"}, "not an address")
	expect("http://a:1", false)

	for _, secure := range []string{"https://a:1", "HTTPS://a:1"} {
		s, _ = newServers(secure)
		s.follow(target{url: secure}, "http://b:1") // credentials do not leave TLS
		expect(secure, true)
	}
	for _, wrong := range []string{"", "localhost:8080", "http://a,", "ftp://a"} {
		if _, err := newServers(wrong); err == nil {
			t.Errorf("%q is accepted", wrong)
		}
	}
}
