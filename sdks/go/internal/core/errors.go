// Package core has the basics that every other package of the SDK may use: errors, JSON, checks of values, delays and
// batching. It imports none of them.
package core

import (
	"cmp"
	"context"
	"errors"
	"strings"
	"time"
)

// Reason is corvo.Reason.
type Reason string

// The internal packages set or test these reasons. Package corvo explains them.
const (
	Unavailable      Reason = "UNAVAILABLE"
	Timeout          Reason = "TIMEOUT"
	Cancelled        Reason = "CANCELLED"
	OutcomeUnknown   Reason = "OUTCOME_UNKNOWN"
	Overloaded       Reason = "OVERLOADED"
	NotLeader        Reason = "NOT_LEADER"
	ShuttingDown     Reason = "SHUTTING_DOWN"
	TooManyStreams   Reason = "TOO_MANY_STREAMS"
	Behind           Reason = "BEHIND"
	NotFound         Reason = "NOT_FOUND"
	WrongState       Reason = "WRONG_STATE"
	StaleFence       Reason = "STALE_FENCE"
	RequestIDReused  Reason = "REQUEST_ID_REUSED"
	PayloadTooLarge  Reason = "PAYLOAD_TOO_LARGE"
	TooLarge         Reason = "TOO_LARGE"
	InvalidArgument  Reason = "INVALID_ARGUMENT"
	InvalidJSON      Reason = "INVALID_JSON"
	Unauthenticated  Reason = "UNAUTHENTICATED"
	PermissionDenied Reason = "FORBIDDEN"
	Unsupported      Reason = "UNSUPPORTED"
	CodecFailed      Reason = "CODEC_FAILED"
)

func (r Reason) Error() string { return "corvo: " + string(r) }

// Error is corvo.Error, whose documentation explains the fields. Programs see every exported field and method, so what only
// the SDK needs is a function.
type Error struct {
	Reason     Reason
	Code       string
	Message    string
	Field      string
	RetryAfter time.Duration

	cause error
	// retryReason is why a retry was rejected. It is not the cause, because errors.Is must not find it.
	retryReason Reason
}

// Enqueued is corvo.Enqueued.
type Enqueued struct {
	ID        string
	Scheduled bool
	Duplicate bool
	Merged    bool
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
func (e *Error) Is(target error) bool { return target == e.Reason }

// OutcomeUnknown reports whether the request may have taken effect, for example because its response was lost.
func (e *Error) OutcomeUnknown() bool {
	switch e.Reason {
	case Unavailable, Timeout, Cancelled, OutcomeUnknown:
		return true
	}
	return e.Code == "unknown"
}

// Retryable reports whether the request changed nothing and may succeed when you try it again later.
func (e *Error) Retryable() bool {
	switch e.Reason {
	case Overloaded, NotLeader, ShuttingDown, TooManyStreams:
		return !e.OutcomeUnknown()
	}
	return e.RetryAfter > 0 && !e.OutcomeUnknown()
}

// OfCall returns the error of a call whose last try failed with e. wasUnknown says that an earlier try has an unknown
// outcome. The server checks its load and the credentials before it looks up the request ID, so those rejections say
// nothing about that try. Neither does a proxy's size limit, nor a reused ID, which that try may have used on a node with
// other limits.
func OfCall(e *Error, wasUnknown bool) *Error {
	leavesDoubt := e.Retryable() || e.Reason == "READ_ONLY" || e.Reason == RequestIDReused ||
		(e.Reason == TooLarge && e.Code == "resource_exhausted") || e.Code == "unauthenticated" || e.Code == "permission_denied"
	if !wasUnknown || !leavesDoubt {
		return e
	}
	return AfterUnknown(e)
}

// AfterUnknown wraps the rejection of a retry, whose own reason would make callers believe that nothing has happened.
func AfterUnknown(e *Error) *Error {
	if e.OutcomeUnknown() {
		return e
	}
	message := "the request may have taken effect, because its first try got no response; the retry was rejected: " + e.Message
	return &Error{Reason: OutcomeUnknown, Code: "unavailable", Message: message, RetryAfter: e.RetryAfter, retryReason: e.Reason}
}

// LastReason returns why the last try of a call has failed.
func LastReason(e *Error) Reason { return cmp.Or(e.retryReason, e.Reason) }

// CausedBy returns e with a cause, which its method Unwrap returns.
func CausedBy(cause error, e Error) *Error {
	e.cause = cause
	return &e
}

// IsFinal reports whether the server has rejected a worker permanently.
func IsFinal(e *Error) bool {
	switch e.Code {
	case "invalid_argument", "unauthenticated", "permission_denied", "unimplemented":
		return !e.OutcomeUnknown()
	}
	return false
}

// RejectsContent reports whether a request was rejected for its size or for something in it. Parts of it may be accepted.
func RejectsContent(e *Error) bool {
	return (e.Reason == TooLarge || e.Code == "invalid_argument") && !e.OutcomeUnknown()
}

// IsTemporary reports whether a call failed because the server is down or busy.
func IsTemporary(err error) bool {
	e, ok := err.(*Error)
	return ok && (e.Retryable() || e.OutcomeUnknown())
}

// ErrIncomplete is the error for a response that lacks a part. A proxy may have lost its body, and no bytes are a valid
// message.
var ErrIncomplete = &Error{Reason: Unavailable, Code: "unavailable", Message: "the server's response is incomplete; a proxy may have cut it off"}

// Invalid returns the error for a value that the client rejects before sending anything.
func Invalid(field, message string) *Error {
	return &Error{Reason: InvalidArgument, Code: "invalid_argument", Field: field, Message: field + " " + message}
}

// DamagedError names the jobs that a response has left out. It returns nil if there are none.
func DamagedError(ids []string) error {
	if len(ids) == 0 {
		return nil
	}
	message := "these jobs are damaged on the server's disk: " + strings.Join(ids, ", ")
	return &Error{Reason: "DATA_LOST", Code: "data_loss", Message: message}
}

// ContextError is the reason why a context has ended.
func ContextError(ctx context.Context) *Error {
	cause := context.Cause(ctx)
	if known, ok := errors.AsType[*Error](cause); ok {
		return known
	}
	if errors.Is(ctx.Err(), context.DeadlineExceeded) {
		return &Error{Reason: Timeout, Code: "deadline_exceeded", Message: "the call timed out", cause: cause}
	}
	return &Error{Reason: Cancelled, Code: "canceled", Message: "the call was cancelled: " + cause.Error(), cause: cause}
}
