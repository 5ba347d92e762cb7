package enqueue

// This file checks that jobs fit into one request.

import (
	"fmt"

	corvov1 "corvo.dev/corvo/gen/go/corvo/v1"
	"corvo.dev/corvo/internal/core"
	"corvo.dev/corvo/internal/transport"
	"google.golang.org/protobuf/proto"
)

const (
	// jobBytesMax leaves room for the request ID, and for the callback of a batch.
	jobBytesMax = transport.MessageBytesMax - 512<<10
	JobsMax     = 10_000
	// SharedBytesMax is the largest job that shares a frame. A larger one would delay other callers' jobs.
	SharedBytesMax = 256 << 10
)

// CheckFit fails if jobs do not fit into one request. They are never split, because a failure would then leave some of
// them stored.
func CheckFit(jobs []*corvov1.EnqueueRequest) error {
	bytes := 0
	for _, job := range jobs {
		bytes += proto.Size(job) + 5 // with its tag and length
	}
	if len(jobs) <= JobsMax && bytes <= jobBytesMax {
		return nil
	}
	if len(jobs) == 1 {
		message := fmt.Sprintf("job too large: %d bytes (max %d)", bytes, jobBytesMax)
		return &core.Error{Reason: core.PayloadTooLarge, Code: "invalid_argument", Field: "payload_json", Message: message}
	}
	message := fmt.Sprintf("the list has %d jobs and %d bytes, but one call can enqueue at most 10,000 jobs or 15 MiB; "+
		"split the jobs over several calls", len(jobs), bytes)
	return &core.Error{Reason: core.TooLarge, Code: "invalid_argument", Field: "jobs", Message: message}
}
