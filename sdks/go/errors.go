package corvo

// This file defines [Error] and its reasons, and converts transport errors into them.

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

// Reason is a stable identifier for the cause of an error. It implements error, so you can test for it with errors.Is:
//
//	if errors.Is(err, corvo.StaleFence) { … }
//
// The constants cover the common reasons. To test for any other reason of the server, convert its name to a Reason.
type Reason string

// After an error with one of these reasons, the request may or may not have taken effect.
const (
	Unavailable    Reason = "UNAVAILABLE"     // The server could not be reached, or its response was lost.
	Timeout        Reason = "TIMEOUT"         // The call or the handler exceeded its time limit.
	Cancelled      Reason = "CANCELLED"       // The context was cancelled, or the client was closed.
	OutcomeUnknown Reason = "OUTCOME_UNKNOWN" // The leader changed while the request was being committed.
)

// These reasons are temporary: the request changed nothing, and may succeed later.
const (
	Overloaded      Reason = "OVERLOADED"       // The server has too many waiting requests.
	TooManyRequests Reason = "RATE_LIMITED"     // The API key or the namespace has exceeded its request rate.
	QueueFull       Reason = "QUEUE_FULL"       // The queue has reached its maximum size.
	NotLeader       Reason = "NOT_LEADER"       // The cluster has no leader at the moment.
	ShuttingDown    Reason = "SHUTTING_DOWN"    // The server is shutting down.
	TooManyStreams  Reason = "TOO_MANY_STREAMS" // The server has reached its limit of open streams.
	Behind          Reason = "BEHIND"           // The node has not reached the log index given to Client.AtLeast.
	DiskFull        Reason = "DISK_FULL"        // The disk is full. Workers can still finish jobs.
	MemoryFull      Reason = "MEMORY_FULL"      // The memory for jobs is full. Workers can still finish jobs.
	QuotaExceeded   Reason = "QUOTA_EXCEEDED"   // The namespace has reached its limit of queues, schedules or the like.
)

// After an error with one of these reasons, retrying the same request does not help.
const (
	NotFound         Reason = "NOT_FOUND"         // The job, schedule, batch or other object does not exist.
	AlreadyExists    Reason = "ALREADY_EXISTS"    // Another job holds the unique key.
	WrongState       Reason = "WRONG_STATE"       // The job is in a state that does not allow the call.
	StaleFence       Reason = "STALE_FENCE"       // Another worker has the job now.
	RequestIDReused  Reason = "REQUEST_ID_REUSED" // The request ID belongs to a request with other content.
	PayloadTooLarge  Reason = "PAYLOAD_TOO_LARGE" // The payload exceeds the server's --max-payload-size.
	TooLarge         Reason = "TOO_LARGE"         // A field or list exceeds its limit.
	Required         Reason = "REQUIRED"          // A field is missing.
	InvalidValue     Reason = "INVALID_VALUE"     // A field has an invalid value.
	InvalidArgument  Reason = "INVALID_ARGUMENT"  // An option is invalid, so nothing was sent.
	InvalidJSON      Reason = "INVALID_JSON"      // A value is not the JSON that was expected.
	BudgetExceeded   Reason = "BUDGET_EXCEEDED"   // The cost would exceed a budget.
	StaleHold        Reason = "STALE_HOLD"        // The job no longer has the hold or question that you decided on.
	ScopeChanged     Reason = "SCOPE_CHANGED"     // A bulk action matches a different number of jobs than expected.
	Unauthenticated  Reason = "UNAUTHENTICATED"   // The credential is missing or unknown.
	PermissionDenied Reason = "FORBIDDEN"         // The credential does not allow the call.
	Unsupported      Reason = "UNSUPPORTED"       // The server or this client does not support the call or an option.
)

// These reasons appear in [context.Cause] of a handler's context, or in the error of [Client.Call].
const (
	LeaseLost Reason = "LEASE_LOST" // The job was cancelled, or its lease expired.
	Shutdown  Reason = "SHUTDOWN"   // The worker's shutdown timeout has passed, or a stopping worker has refused to start a step.
	JobFailed Reason = "JOB_FAILED" // The job that Client.Call waited for is dead or cancelled.
)

// Error implements error.
func (r Reason) Error() string { return "corvo: " + string(r) }

// Error is the error of a failed call. Test for a [Reason] with errors.Is, or read its fields:
//
//	var failure *corvo.Error
//	if errors.As(err, &failure) { log.Print(failure.Field) }
//
// Unless [Error.OutcomeUnknown] is true, the request changed nothing.
type Error struct {
	// Reason is a stable identifier that your code can test.
	Reason Reason
	// Code is the Connect status code, such as "invalid_argument" or "unavailable".
	Code string
	// Message describes the error for people.
	Message string
	// Field is the invalid field as the request names it, such as "jobs[3].queue". It is empty for other errors.
	Field string
	// RetryAfter is how long the server asks you to wait before you retry, or 0 if it did not say.
	RetryAfter time.Duration
	// Enqueued lists the jobs that were stored before the failure, if [Client.EnqueueMany] or [Client.EnqueueBatch] split
	// a long list into several requests.
	Enqueued []Enqueued

	cause error
	// afterUnknown is true if the server rejected the last try, but an earlier try may have taken effect.
	afterUnknown bool
	// stepAction is what the worker has to do if this error has rejected an update of a job's steps.
	stepAction corvov1.StepAction
}

// Error returns the message.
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

// OutcomeUnknown reports whether the request may have taken effect, for example because its response was lost. It is
// safe to retry the call if you pass the same [WithRequestID] each time.
func (e *Error) OutcomeUnknown() bool {
	switch e.Reason {
	case Unavailable, Timeout, Cancelled, OutcomeUnknown:
		return true
	}
	return e.afterUnknown || e.Code == "unknown"
}

// Retryable reports whether the request changed nothing and may succeed when you try it again later.
func (e *Error) Retryable() bool {
	switch e.Reason {
	case Overloaded, NotLeader, ShuttingDown, TooManyStreams:
		return !e.OutcomeUnknown()
	}
	return e.RetryAfter > 0 && !e.OutcomeUnknown()
}

// ofCall returns the error of a call whose last try failed with e. wasUnknown says that an earlier try has an unknown
// outcome. The server checks its load and the credentials before it looks up the request ID, so those rejections say
// nothing about that try. Neither does a proxy's size limit, nor a reused ID, which that try may have used on a node with
// other limits.
func (e *Error) ofCall(wasUnknown bool) *Error {
	leavesDoubt := e.Retryable() || e.Reason == "READ_ONLY" || e.Reason == RequestIDReused ||
		(e.Reason == TooLarge && e.Code == "resource_exhausted") || e.Code == "unauthenticated" || e.Code == "permission_denied"
	if !wasUnknown || !leavesDoubt {
		return e
	}
	marked := *e
	marked.afterUnknown = true
	return &marked
}

// final reports whether the server has rejected a worker permanently.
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
var errNoResponse = &Error{Reason: Unavailable, Code: "unavailable", Message: "the server did not respond in time"}

// invalid returns the error for a value that the client rejects before sending anything.
func invalid(field, message string) *Error {
	return &Error{Reason: InvalidArgument, Code: "invalid_argument", Field: field, Message: field + " " + message}
}

// nested puts the name of the enclosing value before the field that an error names. Other errors pass through.
func nested(outer string, err error) error {
	if rejected, ok := err.(*Error); ok {
		rejected.Field, rejected.Message = outer+"."+rejected.Field, outer+"."+rejected.Message
	}
	return err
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

// ownReason chooses a reason for an error that has none from the server. Usually the connection broke, whatever code
// the transport reports.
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
		hint = `; start one with "corvo dev", or set CORVO_SERVER to your server's URL`
	}
	return fmt.Errorf("cannot connect to the server at %s: %w%s", server.Redacted(), dial, hint)
}

// contextError is the reason why a context has ended.
func contextError(ctx context.Context) *Error {
	cause := context.Cause(ctx)
	var known *Error
	if errors.As(cause, &known) {
		return known
	}
	if errors.Is(ctx.Err(), context.DeadlineExceeded) {
		return &Error{Reason: Timeout, Code: "deadline_exceeded", Message: "the call timed out", cause: cause}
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
