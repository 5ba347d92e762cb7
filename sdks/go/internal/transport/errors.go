package transport

// This file converts the errors of Connect and of the network.

import (
	"context"
	"errors"
	"net"
	"strings"
	"time"

	"connectrpc.com/connect"
	corvov1 "corvo.dev/corvo/gen/go/corvo/v1"
	"corvo.dev/corvo/internal/core"
)

// errNoResponse is the error of a request whose connection is still open, but which the server does not answer.
var errNoResponse = &core.Error{Reason: core.Unavailable, Code: "unavailable", Message: "the server did not respond in time"}

// ToError converts what a call returned. If the caller's context has ended, that is the reason.
func ToError(ctx context.Context, err error) *core.Error {
	if known, ok := errors.AsType[*core.Error](err); ok {
		return known
	}
	if ctx.Err() != nil {
		return core.ContextError(ctx)
	}
	wire, ok := errors.AsType[*connect.Error](err)
	if !ok {
		return core.CausedBy(err, core.Error{Reason: core.Unavailable, Code: "unavailable", Message: rootMessage(err)})
	}
	e := core.CausedBy(err, core.Error{Code: wire.Code().String(), Message: wire.Message()})
	for _, detail := range wire.Details() {
		if value, err := detail.Value(); err == nil {
			if said, ok := value.(*corvov1.ErrorDetail); ok {
				e.Reason, e.Field = core.Reason(said.Reason), said.Field
				e.RetryAfter = time.Duration(said.RetryAfterMs) * time.Millisecond
			}
		}
	}
	if e.Reason == "" {
		e.Reason = ownReason(wire)
		if e.Reason == core.Unavailable {
			e.Code, e.Message = "unavailable", rootMessage(err)
		}
	}
	return e
}

// ownReason chooses a reason for an error that has none from the server. Usually the connection broke, whatever code
// the transport reports.
func ownReason(err *connect.Error) core.Reason {
	if isDial(err) { // also if that took too long: a host that is gone does not refuse connections
		return core.Unavailable
	}
	switch err.Code() {
	case connect.CodeDeadlineExceeded:
		return core.Timeout
	case connect.CodeResourceExhausted:
		if isResetForLoad(err) {
			return core.Unavailable
		}
		return core.TooLarge // of the transport: a message above its limit
	case connect.CodeUnauthenticated:
		return core.Unauthenticated
	case connect.CodePermissionDenied:
		return core.PermissionDenied
	case connect.CodeUnimplemented:
		return core.Unsupported
	}
	if connect.IsWireError(err) && err.Code() != connect.CodeUnavailable {
		return core.Reason(strings.ToUpper(err.Code().String()))
	}
	return core.Unavailable
}

// isDial reports whether no connection could be opened.
func isDial(err error) bool {
	dial, ok := errors.AsType[*net.OpError](err)
	return ok && dial.Op == "dial"
}

// rootMessage leaves out the code that Connect puts before the message of a network error.
func rootMessage(err error) string {
	if wire, ok := errors.AsType[*connect.Error](err); ok {
		return wire.Message()
	}
	return err.Error()
}
