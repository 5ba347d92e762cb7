package transport

import (
	"net/url"
	"testing"

	"corvo.dev/corvo/internal/core"
)

func TestProxyVariables(t *testing.T) {
	t.Setenv("HTTP_PROXY", "upper:1")
	t.Setenv("http_proxy", "lower:1")
	t.Setenv("HTTPS_PROXY", "http://secure:1")
	t.Setenv("https_proxy", "")
	t.Setenv("no_proxy", "")
	t.Setenv("NO_PROXY", "Example.com, .sub.test,*.star.test,ported.test:81,10.0.0.0/8,[2001:db8::1]:80,2001:db8::2")
	expect := func(wanted string, servers ...string) {
		t.Helper()
		settings, err := proxyFromEnvironment()
		if err != nil {
			t.Fatal(err)
		}
		for _, server := range servers {
			address, _ := url.Parse(server)
			if got := settings.proxyFor(address); (got == nil) != (wanted == "") || (got != nil && got.Host != wanted) {
				t.Errorf("%s goes through %v, not %q", server, got, wanted)
			}
		}
	}
	expect("lower:1", "http://corvo", "http://notexample.com", "http://sub.test", "http://ported.test", "http://11.0.0.1")
	expect("secure:1", "https://corvo", "https://[2001:db8::1]")
	expect("", "http://localhost:1", "http://127.0.0.2", "https://[::1]", "http://example.com:1", "https://a.EXAMPLE.com",
		"http://a.sub.test", "http://a.star.test", "http://ported.test:81", "http://10.1.2.3", "http://[2001:db8::1]",
		"http://[2001:db8::2]:1")
	t.Setenv("no_proxy", "*")
	expect("", "http://corvo")
	t.Setenv("http_proxy", "http://")
	if _, err := New(Options{URL: "http://a"}); err == nil || err.(*core.Error).Reason != core.InvalidArgument {
		t.Error(err)
	}
}
