package corvo

// This file identifies jobs by their keys. The server resolves a key in the request that acts on the job.

import (
	"context"
	"strings"

	"corvo.dev/corvo/internal/jobs"
)

// ByIdempotencyKey identifies the job that was enqueued with [WithIdempotencyKey]. Pass the result in place of a job's ID,
// for example to [Client.Job], [Client.Finished], [Client.Signal], [Client.Cancel], [Client.Retry] or [Client.Delete].
//
// The result is valid only in this process, so store the key instead.
func ByIdempotencyKey(key string) string { return jobs.Signed("idempotency:" + key) }

// ByUniqueKey identifies the latest job that was enqueued in this queue with [WithUniqueKey]. Use it like [ByIdempotencyKey].
func ByUniqueKey(queue, key string) string {
	return jobs.Signed("unique:" + queueEscaper.Replace(queue) + "=" + key)
}

var queueEscaper = strings.NewReplacer("%", "%25", "=", "%3D")

// idOf resolves a key once for a call that takes several requests, because the key could pass to another job meanwhile.
func (c *Client) idOf(ctx context.Context, job string) (string, error) {
	if !jobs.IsKey(job) {
		return job, nil
	}
	info, err := c.Job(ctx, job)
	if err != nil {
		return "", err
	}
	return info.ID, nil
}
