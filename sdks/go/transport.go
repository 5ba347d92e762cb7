package corvo

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"os"
	"strconv"
	"time"

	"connectrpc.com/connect"
)

// Name and version of this SDK, as servers show them.
const (
	sdkName    = "corvo-go"
	sdkVersion = "0.4.0"
)

// connector sends the requests of the generated clients to the server of their context, with the client's credential.
type connector struct {
	o      *clientOptions
	client *http.Client
	single *http.Client // opens a connection for each call
	opened []*http.Transport
}

func newConnector(o *clientOptions) (*connector, error) {
	c := &connector{o: o}
	round, single := o.transport, o.transport
	if round == nil {
		config, err := tlsConfig(o.tls)
		if err != nil {
			return nil, err
		}
		round, single = c.open(config, true), c.open(config.Clone(), false)
	}
	// A redirect could take the API key to another host.
	keep := func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	c.client = &http.Client{Transport: round, CheckRedirect: keep}
	c.single = &http.Client{Transport: single, CheckRedirect: keep}
	return c, nil
}

func (c *connector) open(config *tls.Config, reusesConnections bool) http.RoundTripper {
	plain, secure := newTransport(c.o, nil), newTransport(c.o, config)
	plain.Protocols.SetUnencryptedHTTP2(true)
	secure.Protocols.SetHTTP1(true) // a proxy may speak nothing else
	secure.Protocols.SetHTTP2(true)
	plain.DisableKeepAlives, secure.DisableKeepAlives = !reusesConnections, !reusesConnections
	c.opened = append(c.opened, plain, secure)
	return byScheme{plain: plain, secure: secure}
}

func newTransport(o *clientOptions, config *tls.Config) *http.Transport {
	dialer := &net.Dialer{Timeout: 5 * time.Second, KeepAlive: 15 * time.Second}
	return &http.Transport{
		Proxy:               http.ProxyFromEnvironment,
		DialContext:         dialer.DialContext,
		TLSClientConfig:     config,
		TLSHandshakeTimeout: 5 * time.Second,
		IdleConnTimeout:     90 * time.Second,
		Protocols:           new(http.Protocols),
		HTTP2:               &http.HTTP2Config{SendPingTimeout: o.pingAfter, PingTimeout: o.pingTimeout},
	}
}

type byScheme struct{ plain, secure http.RoundTripper }

func (b byScheme) RoundTrip(request *http.Request) (*http.Response, error) {
	if request.URL.Scheme == "https" {
		return b.secure.RoundTrip(request)
	}
	return b.plain.RoundTrip(request)
}

// Do implements connect.HTTPClient.
func (c *connector) Do(request *http.Request) (*http.Response, error) {
	t, ok := request.Context().Value(targetKey{}).(target)
	if !ok {
		return nil, errors.New("the call has no server")
	}
	base, err := url.Parse(t.url)
	if err != nil {
		return nil, err
	}
	sent := new(http.Request)
	*sent = *request
	address := *request.URL
	address.Scheme, address.Host, address.Path = base.Scheme, base.Host, base.Path+request.URL.Path
	sent.URL = &address
	sent.Host = ""
	if err := c.identify(sent, t); err != nil {
		return nil, err
	}
	client := c.client
	if t.ownConnection {
		client = c.single
	}
	answer, err := client.Do(sent)
	return answer, withServer(base, err)
}

func (c *connector) identify(request *http.Request, t target) error {
	header := request.Header
	header.Set("X-Corvo-Client-Name", sdkName)
	header.Set("X-Corvo-Client-Version", sdkVersion)
	if t.anonymous {
		return nil
	}
	header.Set("X-Corvo-Namespace-Must-Exist", "1") // a mistyped name must not look like an empty namespace
	header.Set("X-Corvo-No-Stale-Reads", "1")       // a node without a leader must not answer from its old state
	for _, own := range c.o.headers {
		header.Set(own[0], own[1])
	}
	if c.o.apiKey != "" {
		header.Set("X-Api-Key", c.o.apiKey)
	}
	if c.o.namespace != "" {
		header.Set("X-Corvo-Namespace", c.o.namespace)
	}
	if t.proxied {
		header.Set("X-Corvo-Proxy-Stream", "1")
	}
	if t.deadline > 0 {
		header.Set("Connect-Timeout-Ms", strconv.FormatInt(t.deadline.Milliseconds(), 10))
	}
	if c.o.bearer != nil {
		token, err := c.o.bearer(request.Context())
		if err != nil {
			return connect.NewError(connect.CodeUnavailable, fmt.Errorf("bearer token: %w", err))
		}
		header.Set("Authorization", "Bearer "+token)
	}
	return nil
}

func (c *connector) close() {
	for _, transport := range c.opened {
		transport.CloseIdleConnections()
	}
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
			return nil, fmt.Errorf("corvo: CORVO_CA_CERT: %w", err)
		}
		config.RootCAs = x509.NewCertPool()
		if !config.RootCAs.AppendCertsFromPEM(pem) {
			return nil, fmt.Errorf("corvo: CORVO_CA_CERT: %s has no certificate in PEM", file)
		}
	}
	cert, key := os.Getenv("CORVO_CLIENT_CERT"), os.Getenv("CORVO_CLIENT_KEY")
	if cert != "" && key != "" && len(config.Certificates) == 0 && config.GetClientCertificate == nil {
		pair, err := tls.LoadX509KeyPair(cert, key)
		if err != nil {
			return nil, fmt.Errorf("corvo: CORVO_CLIENT_CERT, CORVO_CLIENT_KEY: %w", err)
		}
		config.Certificates = []tls.Certificate{pair}
	}
	return config, nil
}
