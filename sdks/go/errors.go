package corvo

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/url"
	"strings"
	"time"

	"connectrpc.com/connect"
	corvov1 "corvo.dev/corvo/gen/go/corvo/v1"
)

// Reason is why a call failed, as a word for programs. It is an error, so that errors.Is finds it:
//
//	if errors.Is(err, corvo.StaleFence) { … }
//
// The constants are the reasons that programs usually test. The server has more; all of them can be compared.
type Reason string

// Reasons of the client: nothing is known of an answer, or there was none.
const (
	Unavailable    Reason = "UNAVAILABLE"     // No answer came. The call may have taken effect.
	Timeout        Reason = "TIMEOUT"         // The time of the call is over. It may have taken effect.
	Cancelled      Reason = "CANCELLED"       // The caller's context or the client ended. The call may have taken effect.
	OutcomeUnknown Reason = "OUTCOME_UNKNOWN" // The server lost its leadership before it knew the outcome.
)

// Reasons of the server that may be gone later. The client has repeated the call already.
const (
	Overloaded     Reason = "OVERLOADED"       // Too many requests wait.
	RateLimited    Reason = "RATE_LIMITED"     // The key or the namespace has used its requests.
	QueueFull      Reason = "QUEUE_FULL"       // The queue has reached its depth limit.
	NotLeader      Reason = "NOT_LEADER"       // The cluster has no leader at the moment.
	ShuttingDown   Reason = "SHUTTING_DOWN"    // The server exits.
	TooManyStreams Reason = "TOO_MANY_STREAMS" // The server has as many streams as it may.
	Behind         Reason = "BEHIND"           // The node has not seen the index of Client.AtLeast yet.
	DiskFull       Reason = "DISK_FULL"        // No new jobs; acknowledgements still work.
	MemoryFull     Reason = "MEMORY_FULL"      // No new jobs; acknowledgements still work.
	QuotaExceeded  Reason = "QUOTA_EXCEEDED"   // The namespace has as many of these as it may.
)

// Reasons of the server that a repeat does not change.
const (
	NotFound         Reason = "NOT_FOUND"         // There is no such job, schedule, batch, …
	AlreadyExists    Reason = "ALREADY_EXISTS"    // Another job holds the unique key.
	WrongState       Reason = "WRONG_STATE"       // The job is in a state that does not allow the call.
	StaleFence       Reason = "STALE_FENCE"       // Another worker has the job now.
	RequestIDReused  Reason = "REQUEST_ID_REUSED" // The request ID belongs to a request with other content.
	PayloadTooLarge  Reason = "PAYLOAD_TOO_LARGE" // Above 256 KiB or the server's --max-payload-size.
	TooLarge         Reason = "TOO_LARGE"         // A field or list exceeds its limit.
	Required         Reason = "REQUIRED"          // A field is missing.
	InvalidValue     Reason = "INVALID_VALUE"     // A field has a value that it cannot have.
	InvalidArgument  Reason = "INVALID_ARGUMENT"  // An option is out of range; nothing was sent.
	InvalidJSON      Reason = "INVALID_JSON"      // A text is not valid JSON.
	BudgetExceeded   Reason = "BUDGET_EXCEEDED"   // A budget with "reject" does not allow the cost.
	ScopeChanged     Reason = "SCOPE_CHANGED"     // A bulk action would touch other jobs than expected.
	Unauthenticated  Reason = "UNAUTHENTICATED"   // The credential is missing or unknown.
	PermissionDenied Reason = "FORBIDDEN"         // The credential does not allow the call.
	Unsupported      Reason = "UNSUPPORTED"       // The server, or this client, cannot do it.
)

// Reasons in [context.Cause] of a handler's context, and of errors of [Client.Call].
const (
	LeaseLost Reason = "LEASE_LOST" // The job was cancelled, or another worker has it.
	Shutdown  Reason = "SHUTDOWN"   // The worker's time to finish is over.
	JobFailed Reason = "JOB_FAILED" // The called job is dead or cancelled.
)

// Error implements error.
func (r Reason) Error() string { return "corvo: " + string(r) }

// Error is what every call returns when it fails. Test it with errors.Is and a [Reason], or look at it:
//
//	var refused *corvo.Error
//	if errors.As(err, &refused) { log.Print(refused.Field) }
//
// Unless OutcomeUnknown reports true, the call changed nothing.
type Error struct {
	// Reason is the word for programs.
	Reason Reason
	// Code is the code of the transport, for example "invalid_argument" or "unavailable".
	Code string
	// Message is the sentence for people.
	Message string
	// Field is the wrong field as the request names it, for example "jobs[3].queue". Empty: not about one field.
	Field string
	// RetryAfter is how long the server asks to wait before another try. 0: it does not say.
	RetryAfter time.Duration
	// Enqueued has the jobs that were added before the failure. Only of [Client.EnqueueMany] and [Client.EnqueueBatch]
	// with lists that took several requests.
	Enqueued []Enqueued

	cause error
	// afterUnknown: the server refused the last try, but an earlier one may have taken effect.
	afterUnknown bool
}

// Error implements error: the message.
func (e *Error) Error() string {
	if e.Message == "" {
		return e.Reason.Error()
	}
	return "corvo: " + e.Message
}

// Unwrap returns the cause, for example context.DeadlineExceeded.
func (e *Error) Unwrap() error { return e.cause }

// Is reports whether target is the error's Reason.
func (e *Error) Is(target error) bool {
	reason, ok := target.(Reason)
	return ok && reason == e.Reason
}

// OutcomeUnknown reports whether the call may have taken effect although it failed. Repeating it with the same
// [WithRequestID] is safe.
func (e *Error) OutcomeUnknown() bool {
	switch e.Reason {
	case Unavailable, Timeout, Cancelled, OutcomeUnknown:
		return true
	}
	return e.afterUnknown || e.Code == "unknown"
}

// Retryable reports whether nothing happened and the same call may succeed later.
func (e *Error) Retryable() bool {
	switch e.Reason {
	case Overloaded, NotLeader, ShuttingDown, TooManyStreams:
		return !e.OutcomeUnknown()
	}
	return e.RetryAfter > 0 && !e.OutcomeUnknown()
}

// ofCall returns the error of a call whose last try ended with e. wasUnknown: an earlier try has an unknown outcome. A
// refusal for overload or credentials comes before the server looks up the request ID, so it says nothing about that try.
func (e *Error) ofCall(wasUnknown bool) *Error {
	if !wasUnknown || !(e.Retryable() || e.Code == "unauthenticated" || e.Code == "permission_denied") {
		return e
	}
	marked := *e
	marked.afterUnknown = true
	return &marked
}

// final reports whether the server will not change its mind about a worker.
func (e *Error) final() bool {
	switch e.Code {
	case "invalid_argument", "unauthenticated", "permission_denied", "unimplemented":
		return !e.OutcomeUnknown()
	}
	return false
}

// rejectsContent reports whether a request was rejected for its size or for something in it. Parts of it may be accepted.
func (e *Error) rejectsContent() bool {
	return (e.Reason == TooLarge || e.Code == "invalid_argument") && !e.OutcomeUnknown()
}

// errNoResponse is the error of a request whose connection is still open, but which the server does not answer.
var errNoResponse = &Error{Reason: Unavailable, Code: "unavailable", Message: "the server does not answer"}

// invalid is a value that no server could accept. Nothing was sent.
func invalid(field, message string) *Error {
	return &Error{Reason: InvalidArgument, Code: "invalid_argument", Field: field, Message: field + " " + message}
}

// toError converts what a call returned. If the caller's context has ended, that is the reason.
func toError(ctx context.Context, err error) *Error {
	var known *Error
	if errors.As(err, &known) {
		return known
	}
	if ctx.Err() != nil {
		return contextError(ctx)
	}
	var wire *connect.Error
	if !errors.As(err, &wire) {
		return &Error{Reason: Unavailable, Code: "unavailable", Message: rootMessage(err), cause: err}
	}
	e := &Error{Code: wire.Code().String(), Message: wire.Message(), cause: err}
	for _, detail := range wire.Details() {
		if value, err := detail.Value(); err == nil {
			if said, ok := value.(*corvov1.ErrorDetail); ok {
				e.Reason, e.Field = Reason(said.Reason), said.Field
				e.RetryAfter = time.Duration(said.RetryAfterMs) * time.Millisecond
			}
		}
	}
	if e.Reason == "" {
		e.Reason = ownReason(wire)
		if e.Reason == Unavailable {
			e.Code, e.Message = "unavailable", rootMessage(err)
		}
	}
	return e
}

// ownReason is the reason of an error without the server's detail. Mostly the connection broke before, during or after
// the call, whatever code the transport gave that.
func ownReason(err *connect.Error) Reason {
	if isDial(err) { // also if that took too long: a host that is gone does not refuse connections
		return Unavailable
	}
	switch err.Code() {
	case connect.CodeDeadlineExceeded:
		return Timeout
	case connect.CodeResourceExhausted:
		if strings.Contains(err.Message(), "ENHANCE_YOUR_CALM") { // a reset of the stream, at any moment of the call
			return Unavailable
		}
		return TooLarge // of the transport: a message above its limit
	case connect.CodeUnauthenticated:
		return Unauthenticated
	case connect.CodePermissionDenied:
		return PermissionDenied
	case connect.CodeUnimplemented:
		if strings.Contains(err.Message(), "404") { // a proxy, for example while its routes change
			return Unavailable
		}
		return Unsupported
	}
	if connect.IsWireError(err) && err.Code() != connect.CodeUnavailable {
		return Reason(strings.ToUpper(err.Code().String()))
	}
	return Unavailable
}

// isDial reports whether no connection could be opened.
func isDial(err error) bool {
	var dial *net.OpError
	return errors.As(err, &dial) && dial.Op == "dial"
}

// withServer adds the server's address to the error of a request that got no connection. If the program has not
// configured an address, the error also says how to get started.
func withServer(server *url.URL, isDefault bool, err error) error {
	if !isDial(err) {
		return err
	}
	var dial *net.OpError
	errors.As(err, &dial)
	hint := ""
	if isDefault {
		hint = `; start one with "corvo dev" (npm package @corvo/cli), or set CORVO_SERVER to the address of yours`
	}
	return fmt.Errorf("no server answers at %s: %w%s", server.Redacted(), dial, hint)
}

// contextError is the reason why a context has ended.
func contextError(ctx context.Context) *Error {
	cause := context.Cause(ctx)
	var known *Error
	if errors.As(cause, &known) {
		return known
	}
	if errors.Is(ctx.Err(), context.DeadlineExceeded) {
		return &Error{Reason: Timeout, Code: "deadline_exceeded", Message: "the call took too long", cause: cause}
	}
	return &Error{Reason: Cancelled, Code: "canceled", Message: "the call was cancelled: " + cause.Error(), cause: cause}
}

// rootMessage leaves out the code that Connect puts before the message of a network error.
func rootMessage(err error) string {
	var wire *connect.Error
	if errors.As(err, &wire) {
		return wire.Message()
	}
	return err.Error()
}
