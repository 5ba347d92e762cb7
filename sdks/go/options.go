package corvo

// This file defines the options of a client and of a call.

import (
	"cmp"
	"context"
	"crypto/tls"
	"fmt"
	"net/http"
	"os"
	"strconv"
	"time"

	"corvo.dev/corvo/internal/core"
	"corvo.dev/corvo/internal/transport"
	"google.golang.org/protobuf/reflect/protoreflect"
)

// ClientOption is an option of [Connect].
type ClientOption func(*clientOptions)

type clientOptions struct {
	transport.Options
	transport Transport
	// followLeader is text, so that check can reject a wrong value of the environment variable.
	followLeader string
	trace        func(context.Context) string
	traceState   func(context.Context) string
	// hasNamespace tells an empty namespace from one that was not set.
	hasNamespace bool
}

func defaultClientOptions() *clientOptions {
	namespace, hasNamespace := os.LookupEnv("CORVO_NAMESPACE")
	return &clientOptions{
		URL:           cmp.Or(os.Getenv("CORVO_SERVER"), "http://localhost:8080"),
		HasDefaultURL: os.Getenv("CORVO_SERVER") == "",
		APIKey:        os.Getenv("CORVO_API_KEY"),
		Namespace:     namespace,
		Timeout:       30 * time.Second,
		Tries:         30,
		Backoff:       core.Backoff{Base: 50 * time.Millisecond, Max: 5 * time.Second},
		PingAfter:     6 * time.Second,
		PingTimeout:   5 * time.Second,
		AnswerTime:    30 * time.Second,
		hasNamespace:  hasNamespace,
		transport:     Transport(cmp.Or(os.Getenv("CORVO_TRANSPORT"), string(TransportAuto))),
		followLeader:  cmp.Or(os.Getenv("CORVO_FOLLOW_LEADER"), "true"),
	}
}

// check returns an error with the name of the option that is out of range.
func (o *clientOptions) check() error {
	// For the server's admin, a request without a namespace applies to all namespaces.
	if o.hasNamespace && o.Namespace == "" {
		return invalid("namespace", "(CORVO_NAMESPACE) is empty; name a namespace, or leave it unset")
	}
	if o.Timeout < time.Millisecond {
		return invalid("request_timeout", fmt.Sprintf("must be at least 1ms, not %v", o.Timeout))
	}
	if o.transport != TransportAuto && o.transport != TransportHTTP1 {
		return invalid("transport", fmt.Sprintf(`(CORVO_TRANSPORT) must be "auto" or "http1", not %q`, o.transport))
	}
	if o.followLeader != "true" && o.followLeader != "false" {
		return invalid("follow_leader", fmt.Sprintf(`(CORVO_FOLLOW_LEADER) must be "true" or "false", not %q`, o.followLeader))
	}
	if o.Tries < 1 {
		return invalid("tries", fmt.Sprintf("must be at least 1, not %d", o.Tries))
	}
	if b := o.Backoff; b.Base < time.Millisecond || b.Max < b.Base || b.Max > time.Hour {
		return invalid("retry_wait", fmt.Sprintf("must be two durations from 1ms to 1h, with the shorter one first, not %v and %v", b.Base, b.Max))
	}
	return nil
}

// WithURL sets the server's URL. For a cluster, separate several URLs with commas; when one node does not respond, the
// client uses the next. Default: the environment variable CORVO_SERVER, or else http://localhost:8080.
func WithURL(url string) ClientOption {
	return func(o *clientOptions) { o.URL, o.HasDefaultURL = url, false }
}

// WithAPIKey sets the API key. Default: the environment variable CORVO_API_KEY.
func WithAPIKey(key string) ClientOption { return func(o *clientOptions) { o.APIKey = key } }

// WithBearerToken sets a function that returns the bearer token of each call, for example a cached token of an identity
// provider. If it fails, the call fails with the reason [Unavailable] after the usual retries. Because the token can
// depend on the caller's context, concurrent calls cannot share a request. Default: no token.
func WithBearerToken(token func(context.Context) (string, error)) ClientOption {
	return func(o *clientOptions) { o.Bearer = token }
}

// WithHeader adds a header to all requests, for example for a gateway in front of the server. Default: none.
func WithHeader(name, value string) ClientOption {
	return func(o *clientOptions) { o.Headers = append(o.Headers, [2]string{name, value}) }
}

// WithNamespace sets the namespace to work in, which must exist. Default: the environment variable CORVO_NAMESPACE, or
// else the API key's namespace.
func WithNamespace(name string) ClientOption {
	return func(o *clientOptions) { o.Namespace, o.hasNamespace = name, true }
}

// WithTLS sets the TLS configuration for https URLs. If it has no root or client certificates, they are read from the
// PEM files in CORVO_CA_CERT, CORVO_CLIENT_CERT and CORVO_CLIENT_KEY. By default, the client trusts the system's
// authorities.
func WithTLS(config *tls.Config) ClientOption { return func(o *clientOptions) { o.TLS = config } }

// Transport selects how the client talks to the server.
type Transport string

const (
	// TransportAuto uses HTTP/2 streams where they work, and plain calls everywhere else. The client finds out by itself.
	TransportAuto Transport = "auto"
	// TransportHTTP1 uses only HTTP/1.1 calls, and never tries to open a stream.
	TransportHTTP1 Transport = "http1"
)

// WithTransport selects how the client talks to the server. Default: the environment variable CORVO_TRANSPORT, else
// [TransportAuto].
func WithTransport(transport Transport) ClientOption {
	return func(o *clientOptions) { o.transport = transport }
}

// WithFollowLeader sets whether the client moves its calls to the cluster's leader when it can reach the address that the
// leader advertises. With false, the client uses only the addresses of [WithURL]. Default: the environment variable
// CORVO_FOLLOW_LEADER ("true" or "false"), else true.
func WithFollowLeader(follow bool) ClientOption {
	return func(o *clientOptions) { o.followLeader = strconv.FormatBool(follow) }
}

// WithRoundTripper sends all requests through your own HTTP transport. [WithTLS] and the proxy variables then have no
// effect. The client uses streams only if the transport supports HTTP/2, without TLS for http addresses. Reads and
// actions on jobs do not share requests, so the transport sees each of them. Default: the client's own transport.
func WithRoundTripper(roundTripper http.RoundTripper) ClientOption {
	return func(o *clientOptions) { o.RoundTripper = roundTripper }
}

// WithRequestTimeout sets how long a call may take, including its retries. If the call's context has a deadline, that
// deadline applies instead. The minimum is 1ms. Default: 30s.
func WithRequestTimeout(d time.Duration) ClientOption {
	return func(o *clientOptions) { o.Timeout = d }
}

// WithTries sets how many times a request is tried at most. Use 1 to turn retries off. Default: 30, which is enough for
// about a minute, so that the call's time limit normally ends the retries.
func WithTries(n int) ClientOption { return func(o *clientOptions) { o.Tries = n } }

// WithRetryWait sets the delay between two tries of a request. The delay is random, below a limit that starts at first
// and doubles up to longest. Both must be between 1ms and 1h. Default: 50ms and 5s. For the delay between a job's
// attempts, see [WithBackoff].
func WithRetryWait(first, longest time.Duration) ClientOption {
	return func(o *clientOptions) { o.Backoff = core.Backoff{Base: first, Max: longest} }
}

// WithTraceContext sets a function that extracts the W3C trace context from a call's context. New jobs carry it, so
// that their workers can continue the trace. For OpenTelemetry, pass corvootel.Traceparent.
func WithTraceContext(traceparent func(context.Context) string) ClientOption {
	return func(o *clientOptions) { o.trace = traceparent }
}

// WithTracestateFrom sets a function that extracts the W3C tracestate that belongs to the context of [WithTraceContext].
// For OpenTelemetry, pass corvootel.Tracestate.
func WithTracestateFrom(tracestate func(context.Context) string) ClientOption {
	return func(o *clientOptions) { o.traceState = tracestate }
}

// CallOption is an option of a call that changes something on the server.
type CallOption interface{ applyToCall(*callOptions) }

type callOptions struct {
	requestID string
	fields    map[protoreflect.Name]fieldOption
}

// fieldOption sets a field that only some requests have. tools/protogen/sdk/go.mjs lists these fields too.
type fieldOption struct {
	function string
	field    protoreflect.Name
	value    any
}

func (f fieldOption) applyToCall(o *callOptions) {
	if o.fields == nil {
		o.fields = make(map[protoreflect.Name]fieldOption)
	}
	// An empty note means no note. An empty step name or hold ID is kept, so that the call can reject it.
	if f.value != "" || f.field != "note" {
		o.fields[f.field] = f
	}
}

func (f fieldOption) misplaced() *Error {
	return invalid(string(f.field), "is not an option of this call; remove "+f.function)
}

// WithNote records why you made a change, in at most 4 KiB. The note appears in the audit log and in events. It is valid
// for Cancel, Hold, Approve and Reject, and for PauseQueue and Search.Bulk in package admin.
// Other calls fail with [InvalidArgument].
func WithNote(note string) CallOption { return fieldOption{"WithNote", "note", core.ValidText(note)} }

// WithHoldID names the hold or question that you reviewed, for [Client.Approve], [Client.Reject] and [Client.Revise]. The call
// fails with [StaleHold] if the job no longer has it. You need this option to answer an [Approval] or to approve a
// reservation. Default: the first of [JobInfo].Holds.
func WithHoldID(id string) CallOption { return fieldOption{"WithHoldID", "hold_id", id} }

// WithAsNew makes [Client.Retry] enqueue a finished job's payload and options as a new job, whose steps have new keys and
// therefore act again. You need the permission jobs:approve.
func WithAsNew() CallOption { return fieldOption{"WithAsNew", "as_new", true} }

// WithFromStep gives the job of [WithAsNew] the results and undos of the steps before this one, which must be outside of groups.
func WithFromStep(name string) CallOption { return fieldOption{"WithFromStep", "from_step", name} }

// WithSkipUndo makes [Client.Retry] give up the undo that has parked a job. You need the permission jobs:approve.
func WithSkipUndo() CallOption { return fieldOption{"WithSkipUndo", "skip_undo", true} }

// WithUndoAnyway makes [Client.Cancel] roll a job back although it has passed a point of no return. You need the permission
// jobs:approve.
func WithUndoAnyway() CallOption { return fieldOption{"WithUndoAnyway", "undo_anyway", true} }

// WithForce makes [Client.Cancel] stop a job with steps at once, and lets [Client.Delete] delete an unfinished job that has
// undos. In both cases, no undo runs.
func WithForce() CallOption { return fieldOption{"WithForce", "force", true} }

// WithIfState makes [Client.Retry], [Client.Cancel], [Client.Hold] and [Client.Delete] fail with [WrongState] unless the job
// is in one of these states. A running job is retried only if you list [StateActive], and starts again when its handler
// has stopped. Search.Bulk in package admin skips the listed jobs in other states, and retries a completed job only if
// you list [StateCompleted].
func WithIfState(states ...JobState) CallOption {
	return fieldOption{"WithIfState", "if_state", states}
}

// requestIDOption is the option that [WithRequestID] returns. It is valid for new jobs and for other changes.
type requestIDOption string

// WithRequestID makes it safe for your application to retry a call, even after a restart. For one hour, a request with
// the same ID (at most 128 bytes) and content returns the first response and changes nothing. Use the ID of whatever
// caused the call, such as a message or a row. Default: a random ID, which makes only the client's own retries safe.
func WithRequestID(id string) requestIDOption { return requestIDOption(id) }

func (id requestIDOption) applyToCall(o *callOptions) { o.requestID = string(id) }
