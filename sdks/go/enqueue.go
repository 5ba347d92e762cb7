package corvo

// This file enqueues single jobs, lists and batches.

import (
	"cmp"
	"context"
	"fmt"

	corvov1 "corvo.dev/corvo/gen/go/corvo/v1"
	"corvo.dev/corvo/internal/core"
	"corvo.dev/corvo/internal/enqueue"
	"corvo.dev/corvo/internal/transport"
	"google.golang.org/protobuf/proto"
)

// Enqueued is the result of enqueuing a job. It has these fields:
//
//   - ID is the new job's ID. For a duplicate or a merged request, it is the ID of the existing job.
//   - Scheduled is true if the job waits for a later time before it can run.
//   - Duplicate is true if another job already has the same unique key or idempotency key, so that no job was created.
//   - Merged is true if the payload went into the latest job of its sequence, so that no job was created.
type Enqueued = core.Enqueued

// Enqueue enqueues a job, and returns when the server has stored it on disk. Concurrent calls share requests, so you
// can call it from many goroutines instead of batching jobs yourself.
//
// It fails with [InvalidArgument] if an option is invalid, and with [PayloadTooLarge] if the payload exceeds the
// server's limit. After an error for which [Error].OutcomeUnknown is true, the job may have been enqueued.
func (c *Client) Enqueue(ctx context.Context, payload Payload, options ...EnqueueOption) (Enqueued, error) {
	job := Add(payload, options...)
	// A frame has one credential, and the server does not validate a frame without executing it.
	mayShare := c.o.Bearer == nil && !c.reads.validateOnly
	if mayShare && !job.hasOptions() && c.o.Coder == nil {
		trace := c.traceOf(ctx)
		if item := enqueue.AppendPlain(nil, payload, trace.parent, trace.state); item != nil {
			added, err := c.enqueuer.Enqueue(ctx, item)
			if err != nil {
				err = cmp.Or(wrongRawJSON([]NewJob{job}), err)
			}
			return added, err
		}
	}
	requests, err := c.requests(ctx, []NewJob{job})
	if err != nil {
		return Enqueued{}, err
	}
	if err := c.encodeAndCheck(ctx, requests[0], requests); err != nil {
		return Enqueued{}, err
	}
	// The caller's own request ID identifies a whole request, so such a job is sent alone.
	if mayShare && requests[0].RequestId == "" {
		item, err := proto.Marshal(requests[0])
		if err != nil {
			return Enqueued{}, invalid("options", "cannot be encoded: "+err.Error())
		}
		if len(item) <= enqueue.SharedBytesMax {
			return c.enqueuer.Enqueue(ctx, item)
		}
	}
	answer, err := call(ctx, c, c.rpc.worker.Enqueue, requests[0])
	if err != nil {
		return Enqueued{}, err
	}
	return Enqueued{ID: answer.JobId, Scheduled: answer.Status == "scheduled", Duplicate: answer.UniqueExisting, Merged: answer.Status == "merged"}, nil
}

// EnqueueMany enqueues a list of jobs atomically, and returns one result for each job. Create the jobs with [Add].
//
// It fails with [TooLarge] if the list has more than 10,000 jobs or 15 MiB.
func (c *Client) EnqueueMany(ctx context.Context, jobs ...NewJob) ([]Enqueued, error) {
	return c.enqueueMany(ctx, jobs)
}

// EnqueueManyWith is like [Client.EnqueueMany], but takes options for the call.
func (c *Client) EnqueueManyWith(ctx context.Context, jobs []NewJob, options ...CallOption) ([]Enqueued, error) {
	return c.enqueueMany(ctx, jobs, options...)
}

func (c *Client) enqueueMany(ctx context.Context, jobs []NewJob, options ...CallOption) ([]Enqueued, error) {
	if len(jobs) == 0 {
		return nil, nil
	}
	requestID, err := requestIDOf(options)
	if err != nil {
		return nil, err
	}
	if added, isPlain, err := c.enqueuePlain(ctx, jobs, requestID); isPlain {
		return added, err
	}
	requests, err := c.requests(ctx, jobs)
	if err != nil {
		return nil, err
	}
	answer, err := c.addAll(ctx, &corvov1.EnqueueBatchRequest{Jobs: requests, RequestId: requestID})
	if err != nil {
		return nil, err
	}
	return enqueuedOf(answer), nil
}

// EnqueueBatch enqueues a list of jobs as a sealed batch. When all of them have finished, the server enqueues the
// callback, which may be nil. The list has the same limits as in [Client.EnqueueMany]. To fill a larger batch, use
// [Batches.Create].
func (c *Client) EnqueueBatch(
	ctx context.Context, jobs []NewJob, callback Payload, options ...CallOption,
) (batchID string, added []Enqueued, err error) {
	requests, err := c.requests(ctx, jobs)
	if err != nil {
		return "", nil, err
	}
	batch, err := batchCallback(callback)
	if err != nil {
		return "", nil, err
	}
	requestID, err := requestIDOf(options)
	if err != nil {
		return "", nil, err
	}
	if len(jobs) > 0 {
		request := &corvov1.EnqueueBatchRequest{Jobs: requests, Batch: batch, RequestId: requestID}
		answer, err := c.addAll(ctx, request)
		if err != nil {
			return "", nil, err
		}
		return answer.BatchId, enqueuedOf(answer), nil
	}
	// The server takes no empty list.
	batchID, err = c.Batches.Create(ctx, callback, requestIDOption(requestID))
	if batchID != "" { // a dry run makes none
		_, err = c.Batches.Seal(ctx, batchID, requestIDOption(batchID+"/seal"))
	}
	return batchID, nil, err
}

// requests converts jobs and adds the caller's trace context.
func (c *Client) requests(ctx context.Context, jobs []NewJob) ([]*corvov1.EnqueueRequest, error) {
	if len(jobs) == 0 {
		return nil, nil
	}
	requests := make([]*corvov1.EnqueueRequest, len(jobs))
	trace := c.traceOf(ctx)
	for i, job := range jobs {
		request, err := job.request()
		if err != nil {
			return nil, inList(err, len(jobs), i)
		}
		trace.addTo(request)
		requests[i] = request
	}
	return requests, nil
}

// encodeAndCheck fails if the jobs of a request do not fit into it. It applies the codec first, which can make them smaller.
func (c *Client) encodeAndCheck(ctx context.Context, request proto.Message, jobs []*corvov1.EnqueueRequest) error {
	if c.o.Coder != nil {
		if err := c.conn.Encode(ctx, request); err != nil {
			return err
		}
	}
	if len(jobs) == 0 {
		return nil
	}
	return enqueue.CheckFit(jobs)
}

func (c *Client) addAll(ctx context.Context, request *corvov1.EnqueueBatchRequest) (*corvov1.EnqueueBatchResponse, error) {
	if err := c.encodeAndCheck(ctx, request, request.Jobs); err != nil {
		return nil, err
	}
	return call(ctx, c, c.rpc.worker.EnqueueBatch, request)
}

// inList names the job of a list in an error.
func inList(err error, jobs, i int) error {
	if jobs == 1 {
		return err
	}
	return nested(fmt.Sprintf("jobs[%d]", i), err)
}

func requestIDOf(options []CallOption) (string, error) {
	var o callOptions
	for _, option := range options {
		option.applyToCall(&o)
	}
	for _, option := range o.fields {
		return "", option.misplaced()
	}
	if o.requestID == "" {
		return transport.NewRequestID(), nil
	}
	return o.requestID, nil
}

func enqueuedOf(answer *corvov1.EnqueueBatchResponse) []Enqueued {
	return enqueuedIDs(answer.JobIds, answer.Outcomes)
}

func enqueuedIDs(ids []string, outcomes []corvov1.EnqueueOutcome) []Enqueued {
	added := make([]Enqueued, len(ids))
	for i, id := range ids {
		added[i].ID = id
		if i < len(outcomes) {
			added[i] = enqueue.Result(id, outcomes[i])
		}
	}
	return added
}
