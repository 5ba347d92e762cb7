package transport_test

import (
	"net"
	"net/http"
	"testing"
	"time"

	"corvo.dev/corvo"
	"corvo.dev/corvo/admin"
	"corvo.dev/corvo/internal/servertest"
	. "corvo.dev/corvo/internal/servertest/sdktest"
)

// lostHost is a network in which one host does not answer at all.
type lostHost struct {
	name   string
	others http.RoundTripper
}

func (l lostHost) RoundTrip(request *http.Request) (*http.Response, error) {
	if request.URL.Host != l.name {
		return l.others.RoundTrip(request)
	}
	_, err := net.DialTimeout("tcp", request.URL.Host, time.Nanosecond)
	return nil, err
}

func TestAHostThatIsGoneIsLeft(t *testing.T) {
	others := &http.Transport{Protocols: new(http.Protocols)}
	others.Protocols.SetUnencryptedHTTP2(true)
	t.Cleanup(others.CloseIdleConnections)
	network := corvo.WithRoundTripper(lostHost{"127.0.0.1:1", others})
	client := ConnectTo(t, "http://127.0.0.1:1,"+servertest.Shared(t).URL, network, corvo.WithRequestTimeout(20*time.Second))
	_, err := admin.New(client).ServerInfo(t.Context())
	Must(t, err)
}
