package transport

// This file encodes requests and decodes responses, above the retries, so that every try has the same bytes.

import (
	"cmp"
	"context"

	corvov1 "corvo.dev/corvo/gen/go/corvo/v1"
	"corvo.dev/corvo/internal/core"
	"google.golang.org/protobuf/proto"
)

// OwnerOf returns the queue and the tags of a job. It reads the job unless this client has fetched it lately.
func (c *Client) OwnerOf(ctx context.Context, jobID string) (core.Owner, error) {
	if owner := c.Coder.Recall(jobID); owner.Queue != "" {
		return owner, nil
	}
	answer, err := callUnchanged(ctx, c, c.jobs.GetJob, &corvov1.GetJobRequest{JobId: jobID})
	job := answer.GetJob()
	return core.Owner{Queue: job.GetQueue(), TagsJSON: job.GetTagsJson(), StableKey: cmp.Or(job.GetStableKey(), jobID)}, err
}

// Encode encodes the values of a request in place. Only a client with a codec may call it.
func (c *Client) Encode(ctx context.Context, request proto.Message) (err error) {
	var seed string
	if r, ok := request.(interface{ GetRequestId() string }); ok {
		seed = r.GetRequestId()
	}
	callback := func(payload *string, queue string, options *corvov1.JobOptions) {
		*payload, err = c.Coder.Encode(ctx, *payload, core.Owner{Queue: queue, TagsJSON: options.GetTagsJson()}, seed)
	}
	switch r := request.(type) {
	case *corvov1.EnqueueRequest:
		return c.Coder.EncodeJobs(ctx, "", core.Owner{}, r)
	case *corvov1.EnqueueBatchRequest:
		if r.Batch != nil {
			callback(&r.Batch.CallbackPayloadJson, r.Batch.CallbackQueue, r.Batch.CallbackOptions)
		}
		return cmp.Or(err, c.Coder.EncodeJobs(ctx, seed, core.Owner{}, r.Jobs...))
	case *corvov1.CreateBatchRequest:
		callback(&r.CallbackPayloadJson, r.CallbackQueue, r.CallbackOptions)
	case *corvov1.PutScheduleRequest:
		return c.Coder.EncodeJobs(ctx, r.Name, core.Owner{}, r.Job)
	case *corvov1.DeclareSchedulesRequest:
		for _, schedule := range r.Schedules {
			err = cmp.Or(err, c.Encode(ctx, schedule))
		}
	case *corvov1.HeartbeatRequest:
		for jobID, update := range r.Jobs {
			err = cmp.Or(err, c.encodeFor(ctx, jobID, update, ""))
		}
	case *corvov1.CommitRequest:
		return c.encodeFor(ctx, r.JobId, r, seed, r.Jobs...)
	case *corvov1.ChangeJobRequest:
		if r.JobId != "" || r.PayloadJson == "" {
			return c.encodeFor(ctx, r.JobId, r, seed)
		}
		key := &corvov1.FindJobRequest{IdempotencyKey: r.IdempotencyKey, Queue: r.Queue, UniqueKey: r.UniqueKey}
		found, err := callUnchanged(ctx, c, c.jobs.FindJob, key)
		if err != nil {
			return err
		}
		return c.Coder.EncodeValues(ctx, r, core.Owner{Queue: found.GetJob().GetQueue(), TagsJSON: found.GetJob().GetTagsJson()}, seed)
	case interface{ GetJobId() string }:
		return c.encodeFor(ctx, r.GetJobId(), request, seed)
	default:
		if core.HasValues(request) {
			return core.Invalid("this call", "cannot be used with a codec")
		}
	}
	return err
}

// encodeFor encodes a message about an existing job, and the children that it adds.
func (c *Client) encodeFor(ctx context.Context, jobID string, message proto.Message, seed string, children ...*corvov1.EnqueueRequest) error {
	if !core.HasValues(message) && len(children) == 0 {
		return nil
	}
	owner, err := c.OwnerOf(ctx, jobID)
	if err != nil {
		return err
	}
	// The server derives the stable key of a commit's child from its payload.
	return cmp.Or(c.Coder.EncodeValues(ctx, message, owner, seed), c.Coder.EncodeJobs(ctx, owner.StableKey, owner, children...))
}

// decode leaves lists such as searches encoded, because their values can be large.
func (c *Client) decode(ctx context.Context, response any) error {
	switch r := response.(type) {
	case interface{ GetJob() *corvov1.Job }:
		return core.DecodeValues(ctx, c.Coder, r.GetJob())
	case *corvov1.BulkGetJobsResponse:
		return core.DecodeValues(ctx, c.Coder, r.Jobs...)
	case *corvov1.ListStepsResponse:
		return cmp.Or(core.DecodeValues(ctx, c.Coder, r.Steps...), core.DecodeValues(ctx, c.Coder, r.UnreadSignals...))
	}
	return nil
}
