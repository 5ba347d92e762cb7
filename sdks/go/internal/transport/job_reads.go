package transport

// This file combines concurrent reads of jobs into one BulkGetJobs request. The first caller of a batch sends it for
// all. Whoever does not get a job from it, for any reason, then calls GetJob, and so gets the error of a single read.

import (
	"context"
	"sync"
	"time"

	"connectrpc.com/connect"
	corvov1 "corvo.dev/corvo/gen/go/corvo/v1"
	"google.golang.org/protobuf/proto"
)

const (
	// While openReadsMax requests are open, a batch collects callers. It does so for collectTime at most.
	openReadsMax = 2
	collectTime  = 50 * time.Millisecond
	batchSizeMax = 200
)

type jobReads struct {
	open chan struct{} // holds one value for each open request
	mu   sync.Mutex    // guards next and its IDs
	// next is the batch that callers can join. It has not been sent, so its response includes all their earlier writes.
	next *readBatch
}

type readBatch struct {
	ids []string
	// The other fields can be read when done is closed.
	done   chan struct{}
	jobs   map[string]*corvov1.Job
	leader string
}

// GetJob is the [Method] of that name. Concurrent calls share a request.
func (c *Client) GetJob(
	ctx context.Context, request *connect.Request[corvov1.GetJobRequest],
) (*connect.Response[corvov1.GetJobResponse], error) {
	if c.Bearer != nil || request.Msg.MinIndex != 0 { // The token can depend on the caller's context.
		return c.jobs.GetJob(ctx, request)
	}
	batch, isFirst := c.reads.join(request.Msg.JobId)
	if isFirst {
		release := c.reads.collect(ctx, batch)
		if len(batch.ids) == 1 {
			defer release()
			return c.jobs.GetJob(ctx, request)
		}
		if got, err := c.jobs.BulkGetJobs(ctx, connect.NewRequest(&corvov1.BulkGetJobsRequest{JobIds: batch.ids, Partial: true})); err == nil {
			batch.jobs, batch.leader = map[string]*corvov1.Job{}, got.Header().Get(leaderHeader)
			for _, job := range got.Msg.Jobs {
				batch.jobs[job.Id] = job
			}
		}
		release()
		close(batch.done)
	}
	select {
	case <-batch.done:
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	job := batch.jobs[request.Msg.JobId]
	if job == nil {
		return c.jobs.GetJob(ctx, request)
	}
	response := connect.NewResponse(&corvov1.GetJobResponse{Job: proto.CloneOf(job)}) // Others may read the same job.
	response.Header().Set(leaderHeader, batch.leader)
	return response, nil
}

func (r *jobReads) join(id string) (batch *readBatch, isFirst bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.next == nil || len(r.next.ids) == batchSizeMax {
		r.next = &readBatch{done: make(chan struct{})}
	}
	r.next.ids = append(r.next.ids, id)
	return r.next, len(r.next.ids) == 1
}

// collect lets callers join a batch until it is time to send it. Call release when the request has ended.
func (r *jobReads) collect(ctx context.Context, batch *readBatch) (release func()) {
	release = func() {}
	select {
	case r.open <- struct{}{}:
		release = func() { <-r.open }
	case <-time.After(collectTime):
	case <-ctx.Done():
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.next == batch {
		r.next = nil
	}
	return release
}
