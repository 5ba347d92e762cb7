package corvo

// This file sends a list of jobs without options, which package enqueue encodes much faster than other jobs.

import (
	"context"
	"slices"
	"sync"

	corvov1 "corvo.dev/corvo/gen/go/corvo/v1"
	"corvo.dev/corvo/internal/enqueue"
)

// listBuffers are reused, which saves most of the garbage of a call. Longer ones than listBufferBytesMax are not kept.
var listBuffers = sync.Pool{New: func() any { return new([]byte) }}

const listBufferBytesMax = 1 << 20

// enqueuePlain encodes jobs without options directly, which is faster than building a message for each job. If isPlain
// is false, it has sent nothing.
func (c *Client) enqueuePlain(ctx context.Context, jobs []NewJob, requestID string) (added []Enqueued, isPlain bool, err error) {
	if c.o.Coder != nil {
		return nil, false, nil
	}
	buffer := listBuffers.Get().(*[]byte)
	defer listBuffers.Put(buffer)
	list := appendPlainList((*buffer)[:0], jobs, c.traceOf(ctx))
	if list == nil {
		return nil, false, nil
	}
	if cap(list) <= listBufferBytesMax {
		*buffer = list
	}
	request := &corvov1.EnqueueBatchRequest{RequestId: requestID}
	request.ProtoReflect().SetUnknown(list) // each try copies them before it returns
	answer, err := call(ctx, c, c.rpc.worker.EnqueueBatch, request)
	if err == nil {
		return enqueuedOf(answer), true, nil
	}
	// No server accepts a list with wrong JSON. The caller gets the same error as for any other list.
	if wrong := wrongRawJSON(jobs); wrong != nil {
		return nil, true, wrong
	}
	return nil, true, err
}

// appendPlainList encodes the jobs of an EnqueueBatchRequest. It returns nil if a job has options, is large or is
// invalid, or if the jobs need several requests.
func appendPlainList(list []byte, jobs []NewJob, trace traceContext) []byte {
	if len(jobs) > enqueue.JobsMax || slices.ContainsFunc(jobs, NewJob.hasOptions) {
		return nil
	}
	var one []byte
	for _, job := range jobs {
		if one = enqueue.AppendPlain(one[:0], job.payload, trace.parent, trace.state); one == nil {
			return nil
		}
		if list = enqueue.AppendToList(list, one); list == nil {
			return nil
		}
	}
	return list
}

// wrongRawJSON returns the error of the first unchecked payload that is not JSON.
func wrongRawJSON(jobs []NewJob) error {
	for i, job := range jobs {
		if raw := enqueue.RawObject(job.payload); raw != nil {
			if _, err := jsonText("payload", raw); err != nil {
				return inList(err, len(jobs), i)
			}
		}
	}
	return nil
}

func (j NewJob) hasOptions() bool {
	switch j.payload.(type) {
	case defaulter, Collector:
		return true
	}
	return len(j.options) > 0
}
