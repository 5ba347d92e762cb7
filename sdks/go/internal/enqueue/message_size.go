package enqueue

// This file splits long lists of jobs, so that each request stays within the server's limits.

import (
	"context"
	"fmt"

	corvov1 "corvo.dev/corvo/gen/go/corvo/v1"
	"corvo.dev/corvo/internal/core"
	"corvo.dev/corvo/internal/transport"
	"google.golang.org/protobuf/proto"
)

const (
	// jobBytesMax leaves room for the request ID, and for the callback or the ID of a batch.
	jobBytesMax = transport.MessageBytesMax - 512<<10
	JobsMax     = 10_000
	// PayloadBytesDefault is the largest payload, unless the server runs with another --max-payload-size.
	PayloadBytesDefault = 256 << 10
)

// Split divides jobs into as few messages as possible. It fails with PayloadTooLarge if the server would reject
// one of them: then nothing has been sent. It asks the server for its limit only if that can matter.
func Split(ctx context.Context, c *transport.Client, jobs []*corvov1.EnqueueRequest) ([][]*corvov1.EnqueueRequest, error) {
	var parts [][]*corvov1.EnqueueRequest
	largest, at, start, bytes := 0, 0, 0, 0
	for i, job := range jobs {
		size := proto.Size(job) + 5 // with its tag and length
		if size > jobBytesMax {
			return nil, payloadTooLarge(len(jobs), i, size, jobBytesMax)
		}
		if i-start == JobsMax || bytes+size > jobBytesMax {
			parts = append(parts, jobs[start:i])
			start, bytes = i, 0
		}
		bytes += size
		if len(job.PayloadJson) > largest {
			largest, at = len(job.PayloadJson), i
		}
	}
	parts = append(parts, jobs[start:])
	if len(parts) == 1 && largest <= PayloadBytesDefault {
		return parts, nil
	}
	info, err := transport.Call(ctx, c, c.Worker.GetServerInfo, &corvov1.GetServerInfoRequest{})
	if err != nil {
		return nil, err
	}
	if limit := info.PayloadBytesMax; limit > 0 && int64(largest) > limit {
		return nil, payloadTooLarge(len(jobs), at, largest, int(limit))
	}
	return parts, nil
}

// payloadTooLarge is the error of the server.
func payloadTooLarge(jobs, at, size, limit int) *core.Error {
	e := &core.Error{
		Reason:  core.PayloadTooLarge,
		Code:    "invalid_argument",
		Field:   "payload_json",
		Message: fmt.Sprintf("payload too large: %d bytes (max %d)", size, limit),
	}
	if jobs > 1 {
		place := fmt.Sprintf("jobs[%d]", at)
		e.Field, e.Message = place+"."+e.Field, place+": "+e.Message
	}
	return e
}
