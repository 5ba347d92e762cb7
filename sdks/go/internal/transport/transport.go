package transport

// This file sends HTTP requests: it chooses the HTTP version and the connection pool, and adds the credential.
//
// Calls use HTTP/1.1, which every proxy speaks, unless HTTP/2 is known to work. With TLS, the handshake negotiates the
// version. Without TLS, the client knows it once a stream has been answered at that address (see streams.go).

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"os"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"connectrpc.com/connect"
	"corvo.dev/corvo/internal/core"
)

// Name and version of this SDK, as servers show them.
const (
	SDKName    = "corvo-go"
	SDKVersion = "0.6.0"
)

// callConnectionsMax limits the HTTP/1.1 connections to one address for calls that are answered at once. Further calls
// wait for a free connection, so that a burst cannot use up the connections of a proxy.
const callConnectionsMax = 100

// connector sends each request to the server that its context names.
type connector struct {
	o     *Options
	life  context.Context // ends when the client is closed
	proxy proxySettings
	calls *http.Transport // for calls that are answered at once
	waits *http.Transport // for requests that stay open, and for those that must not queue behind others
	h2c   *http.Transport // HTTP/2 without TLS

	mu     sync.Mutex
	routes map[string]*route // by URL
}

// route is what the client has learned about one address.
type route struct {
	base *url.URL
	// mayUseH2C is true if the address has no TLS, and no option or proxy variable rules out HTTP/2.
	mayUseH2C bool
	// usesH2C is true while HTTP/2 without TLS is known to work.
	usesH2C atomic.Bool
	// These have the streams of StreamLifecycle and of StreamCalls. They are nil if streams are ruled out.
	streams, callStreams *streamPool
	lanes                callLanes
}

func newConnector(life context.Context, o *Options) (*connector, error) {
	config, err := tlsConfig(o.TLS)
	if err != nil {
		return nil, err
	}
	c := &connector{o: o, life: life, routes: make(map[string]*route)}
	if o.RoundTripper == nil {
		if c.proxy, err = proxyFromEnvironment(); err != nil {
			return nil, err
		}
	}
	c.calls, c.waits, c.h2c = c.newTransport(config), c.newTransport(config), c.newTransport(nil)
	c.calls.MaxConnsPerHost = callConnectionsMax
	for _, transport := range []*http.Transport{c.calls, c.waits} {
		transport.Proxy = func(request *http.Request) (*url.URL, error) { return c.proxy.proxyFor(request.URL), nil }
		transport.Protocols.SetHTTP1(true)
		transport.Protocols.SetHTTP2(!o.OnlyHTTP1)
	}
	c.h2c.Protocols.SetUnencryptedHTTP2(true)
	return c, nil
}

func (c *connector) newTransport(config *tls.Config) *http.Transport {
	return &http.Transport{
		DialContext:         c.dial,
		TLSClientConfig:     config.Clone(),
		TLSHandshakeTimeout: 5 * time.Second,
		IdleConnTimeout:     45 * time.Second, // HAProxy and nginx close idle connections after 50 s and 75 s
		MaxIdleConnsPerHost: callConnectionsMax,
		Protocols:           new(http.Protocols),
		HTTP2:               &http.HTTP2Config{SendPingTimeout: c.o.PingAfter, PingTimeout: c.o.PingTimeout},
	}
}

// dial opens a connection that is closed with the client, even if it is in use.
func (c *connector) dial(ctx context.Context, network, address string) (net.Conn, error) {
	// HTTP/1.1 has no PING, so TCP has to notice a host that has gone silent.
	keepAlive := net.KeepAliveConfig{Enable: true, Idle: 5 * time.Second, Interval: 2 * time.Second, Count: 3}
	dialer := net.Dialer{Timeout: 5 * time.Second, KeepAliveConfig: keepAlive}
	conn, err := dialer.DialContext(ctx, network, address)
	if err != nil {
		return nil, err
	}
	return ownedConn{conn, context.AfterFunc(c.life, func() { conn.Close() })}, nil
}

type ownedConn struct {
	net.Conn
	disown func() bool
}

func (c ownedConn) Close() error {
	c.disown()
	return c.Conn.Close()
}

// routeTo returns the route to a URL that isBaseURL accepts.
func (c *connector) routeTo(address string) *route {
	c.mu.Lock()
	defer c.mu.Unlock()
	r := c.routes[address]
	if r != nil {
		return r
	}
	r = new(route)
	if r.base, _ = url.Parse(address); r.base == nil {
		r.base = new(url.URL) // requests then fail with an error of the transport
	}
	if !c.o.OnlyHTTP1 {
		r.mayUseH2C = r.base.Scheme == "http" && c.proxy.proxyFor(r.base) == nil
		if r.mayUseH2C || r.base.Scheme == "https" {
			r.streams, r.callStreams = &streamPool{url: framesURL}, &streamPool{url: callFramesURL}
		}
	}
	c.routes[address] = r
	return r
}

// Do implements connect.HTTPClient. It follows no redirects, because they could take the API key to another host.
func (c *connector) Do(request *http.Request) (*http.Response, error) {
	t, ok := request.Context().Value(targetKey{}).(target)
	if !ok {
		return nil, errors.New("internal error: no server was chosen for the request")
	}
	r := c.routeTo(t.url)
	sent := new(http.Request)
	*sent = *request
	address := *request.URL
	address.Scheme, address.Host, address.Path = r.base.Scheme, r.base.Host, r.base.Path+request.URL.Path
	sent.URL = &address
	sent.Host = ""
	if err := c.identify(sent, t); err != nil {
		return nil, err
	}
	response, err := c.roundTrip(sent, t, r)
	if err != nil && c.life.Err() != nil {
		return nil, core.ContextError(c.life)
	}
	if err != nil {
		return nil, c.unreachable(r.base, err)
	}
	// Corvo's own errors are JSON. Connect would report a proxy's 413 as an unknown error, which is retried.
	if response.StatusCode == http.StatusRequestEntityTooLarge && !strings.Contains(response.Header.Get("Content-Type"), "json") {
		response.Body.Close()
		return nil, tooLargeForProxy(request.ContentLength)
	}
	if foreign := foreignResponse(r.base, response); foreign != nil {
		response.Body.Close()
		return nil, foreign
	}
	return response, nil
}

func (c *connector) roundTrip(request *http.Request, t target, r *route) (*http.Response, error) {
	switch {
	case c.o.RoundTripper != nil:
		return c.o.RoundTripper.RoundTrip(request)
	case t.kind == requestStream && r.base.Scheme == "http":
		return c.h2c.RoundTrip(request)
	case t.kind == requestCheck || !r.usesH2C.Load():
		transport := c.waits
		if t.kind == requestCall {
			transport = c.calls
		}
		response, err := transport.RoundTrip(request)
		if !speaksOnlyHTTP2(err) || !r.mayUseH2C || request.GetBody == nil {
			return response, err
		}
		again := *request
		if again.Body, err = request.GetBody(); err != nil {
			return nil, err
		}
		request = &again
		r.usesH2C.Store(true)
	}
	response, err := c.h2c.RoundTrip(request)
	if err != nil && request.Context().Err() == nil {
		// The address may now belong to a proxy without HTTP/2. Older connections may have failed with this one.
		c.calls.CloseIdleConnections()
		c.waits.CloseIdleConnections()
		r.usesH2C.Store(false)
	}
	return response, err
}

func tooLargeForProxy(bytes int64) *core.Error {
	message := fmt.Sprintf("a proxy in front of the server rejected the request of %d bytes as too large (HTTP 413); "+
		"send less at once, or raise the proxy's limit (client_max_body_size in nginx)", bytes)
	return &core.Error{Reason: core.TooLarge, Code: "resource_exhausted", Message: message}
}

func (c *connector) identify(request *http.Request, t target) error {
	header := request.Header
	header.Set("X-Corvo-Client-Name", SDKName)
	header.Set("X-Corvo-Client-Version", SDKVersion)
	if t.anonymous {
		return nil
	}
	header.Set("X-Corvo-Namespace-Must-Exist", "1") // a mistyped name must not look like an empty namespace
	header.Set("X-Corvo-No-Stale-Reads", "1")       // a node without a leader must not answer from its old state
	for _, own := range c.o.Headers {
		header.Set(own[0], own[1])
	}
	if c.o.APIKey != "" {
		header.Set("X-Api-Key", strings.TrimSpace(c.o.APIKey))
	}
	if c.o.Namespace != "" {
		header.Set("X-Corvo-Namespace", c.o.Namespace)
	}
	if t.forwardFrames {
		header.Set("X-Corvo-Proxy-Stream", "1")
	}
	if t.deadline > 0 {
		header.Set("Connect-Timeout-Ms", strconv.FormatInt(t.deadline.Milliseconds(), 10))
	}
	if c.o.Bearer != nil {
		token, err := c.o.Bearer(request.Context())
		if err != nil {
			return connect.NewError(connect.CodeUnavailable, fmt.Errorf("cannot get a bearer token: %w", err))
		}
		header.Set("Authorization", "Bearer "+token)
	}
	return nil
}

// tlsConfig adds what the environment names to the caller's configuration.
func tlsConfig(given *tls.Config) (*tls.Config, error) {
	config := new(tls.Config)
	if given != nil {
		config = given.Clone()
	}
	if file := os.Getenv("CORVO_CA_CERT"); file != "" && config.RootCAs == nil {
		pem, err := os.ReadFile(file)
		if err != nil {
			return nil, fmt.Errorf("corvo: cannot read the file in CORVO_CA_CERT: %w", err)
		}
		config.RootCAs = x509.NewCertPool()
		if !config.RootCAs.AppendCertsFromPEM(pem) {
			return nil, fmt.Errorf("corvo: the file %s (CORVO_CA_CERT) contains no certificate in PEM format", file)
		}
	}
	cert, key := os.Getenv("CORVO_CLIENT_CERT"), os.Getenv("CORVO_CLIENT_KEY")
	if cert != "" && key != "" && len(config.Certificates) == 0 && config.GetClientCertificate == nil {
		pair, err := tls.LoadX509KeyPair(cert, key)
		if err != nil {
			return nil, fmt.Errorf("corvo: cannot load the certificate in CORVO_CLIENT_CERT and CORVO_CLIENT_KEY: %w", err)
		}
		config.Certificates = []tls.Certificate{pair}
	}
	return config, nil
}
