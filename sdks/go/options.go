package corvo

import (
	"cmp"
	"context"
	"crypto/tls"
	"fmt"
	"net/http"
	"os"
	"time"
)

// ClientOption is an option of [Connect].
type ClientOption func(*clientOptions)

type clientOptions struct {
	url       string
	apiKey    string
	namespace string
	headers   [][2]string
	bearer    func(context.Context) (string, error)
	tls       *tls.Config
	transport http.RoundTripper
	timeout   time.Duration
	tries     int
	backoff   backoff
	trace     func(context.Context) string
	// A peer that is silent without having closed the connection is found out after both times.
	pingAfter, pingTimeout time.Duration
	// answerTime is how long a worker waits for an answer, beyond the wait that it has asked for.
	answerTime time.Duration
}

func defaultClientOptions() *clientOptions {
	return &clientOptions{
		url:       cmp.Or(os.Getenv("CORVO_SERVER"), "http://localhost:8080"),
		apiKey:    os.Getenv("CORVO_API_KEY"),
		namespace: os.Getenv("CORVO_NAMESPACE"),
		timeout:   30 * time.Second,
		tries:     10,
		backoff:   defaultBackoff,
		pingAfter: 10 * time.Second, pingTimeout: 5 * time.Second,
		answerTime: 30 * time.Second,
	}
}

// check returns an error with the name of the option that is out of range.
func (o *clientOptions) check() error {
	if o.timeout < time.Millisecond {
		return invalid("timeout", fmt.Sprintf("must be at least 1ms, not %v", o.timeout))
	}
	if o.tries < 1 {
		return invalid("tries", fmt.Sprintf("must be at least 1, not %d", o.tries))
	}
	if b := o.backoff; b.base < time.Millisecond || b.max < b.base || b.max > time.Hour {
		return invalid("retry_wait", fmt.Sprintf("must have 1ms <= first <= longest <= 1h, not %v and %v", b.base, b.max))
	}
	return nil
}

// WithURL sets the address of a server, or of several servers of one cluster with commas between: if one does not
// answer, the next is used. Default: the environment variable CORVO_SERVER, else http://localhost:8080.
func WithURL(url string) ClientOption { return func(o *clientOptions) { o.url = url } }

// WithAPIKey sets the API key. Default: the environment variable CORVO_API_KEY.
func WithAPIKey(key string) ClientOption { return func(o *clientOptions) { o.apiKey = key } }

// WithBearerToken sets a function that returns the bearer token of each call, for example a cached token of an identity
// provider. If it fails, the call fails with the reason [Unavailable] after the usual repeats. Default: no token.
func WithBearerToken(token func(context.Context) (string, error)) ClientOption {
	return func(o *clientOptions) { o.bearer = token }
}

// WithHeader adds a header to all requests, for example for a gateway in front of the server. Default: none.
func WithHeader(name, value string) ClientOption {
	return func(o *clientOptions) { o.headers = append(o.headers, [2]string{name, value}) }
}

// WithNamespace selects a namespace, for credentials that may choose one. It must exist. Default: the environment
// variable CORVO_NAMESPACE, else the namespace of the credential.
func WithNamespace(name string) ClientOption { return func(o *clientOptions) { o.namespace = name } }

// WithTLS sets certificates for servers with https. Default: those of the system. The environment variables
// CORVO_CA_CERT, CORVO_CLIENT_CERT and CORVO_CLIENT_KEY name PEM files for what the configuration does not have.
func WithTLS(config *tls.Config) ClientOption { return func(o *clientOptions) { o.tls = config } }

// WithTransport replaces the HTTP transport. It must support HTTP/2, without TLS for http addresses. Default: a
// transport of the client's own, with TLS from [WithTLS] and the proxy of the environment.
func WithTransport(transport http.RoundTripper) ClientOption {
	return func(o *clientOptions) { o.transport = transport }
}

// WithTimeout limits the time of a call with all its repeats, at least 1ms. A deadline of the call's context counts
// instead if there is one. Default: 30s.
func WithTimeout(d time.Duration) ClientOption { return func(o *clientOptions) { o.timeout = d } }

// WithTries limits how often a call is tried, at least 1. Default: 10, which outlasts a restart of the server.
func WithTries(n int) ClientOption { return func(o *clientOptions) { o.tries = n } }

// WithRetryWait sets the waits between the tries of a call. Each is random, below a bound that doubles from first to
// longest: 1ms <= first <= longest <= 1h. Default: 50ms and 5s. For the attempts of a job, see [WithBackoff].
func WithRetryWait(first, longest time.Duration) ClientOption {
	return func(o *clientOptions) { o.backoff = backoff{first, longest} }
}

// WithTraceContext sets a function that returns the W3C trace context of a call's context, or "". New jobs carry it, and
// their workers continue the trace. Package corvootel has one for OpenTelemetry. Default: none.
func WithTraceContext(traceparent func(context.Context) string) ClientOption {
	return func(o *clientOptions) { o.trace = traceparent }
}

// CallOption is an option of one call that changes something.
type CallOption interface{ applyToCall(*callOptions) }

type callOptions struct{ requestID string }

// RequestIDOption is the option that [WithRequestID] returns. It is valid for new jobs and for other changes.
type RequestIDOption string

// WithRequestID makes the repeat of a call by your program safe, also after a restart: within an hour, the same ID with
// the same content takes effect once and returns the first answer. At most 128 bytes; use the ID of the message or row
// that caused the call. Default: a random one per call, so that the client itself can repeat it.
func WithRequestID(id string) RequestIDOption { return RequestIDOption(id) }

func (id RequestIDOption) applyToCall(o *callOptions) { o.requestID = string(id) }
