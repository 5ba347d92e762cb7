package corvo

// This file defines [Error] and its reasons. The types are declared in internal/core, because every layer returns them.

import "corvo.dev/corvo/internal/core"

// Reason is a stable identifier for the cause of an error. It implements error, so you can test for it with errors.Is:
//
//	if errors.Is(err, corvo.StaleFence) { … }
//
// The constants cover the common reasons. To test for any other reason of the server, convert its name to a Reason.
type Reason = core.Reason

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
	LeaseLost Reason = "LEASE_LOST" // The job was cancelled, held, retried or deleted, or its lease expired.
	Shutdown  Reason = "SHUTDOWN"   // The worker's shutdown timeout has passed.
	JobFailed Reason = "JOB_FAILED" // The job that Client.Call waited for is dead or cancelled.
	// ResultNotStored says that the job has completed, but its result could not be stored. Do not run it again.
	ResultNotStored Reason = "RESULT_NOT_STORED"
	// CodecFailed says that a codec could not encode or decode a value, or that the client lacks the codec.
	CodecFailed Reason = "CODEC_FAILED"
)

// Error is the error of a failed call. Test for a [Reason] with errors.Is, or read its fields:
//
//	if failure, ok := errors.AsType[*corvo.Error](err); ok { log.Print(failure.Field) }
//
// It has these fields:
//
//   - Reason is a stable identifier that your code can test.
//   - Code is the Connect status code, such as "invalid_argument" or "unavailable".
//   - Message describes the error for people.
//   - Field is the invalid field as the request names it, such as "jobs[3].queue". It is empty for other errors.
//   - RetryAfter is how long the server asks you to wait before you retry, or 0 if it did not say.
//
// It has these methods:
//
//   - OutcomeUnknown reports whether the request may have taken effect, for example because its response was lost. It is
//     safe to retry the call if you pass the same [WithRequestID] each time. If it is false, the request changed nothing.
//   - Retryable reports whether the request changed nothing and may succeed when you try it again later.
//   - Unwrap returns the cause, for example context.DeadlineExceeded.
type Error = core.Error

var invalid = core.Invalid

// nested puts the name of the enclosing value before the field that an error names. Other errors pass through.
func nested(outer string, err error) error {
	if rejected, ok := err.(*Error); ok {
		rejected.Field, rejected.Message = outer+"."+rejected.Field, outer+"."+rejected.Message
	}
	return err
}
