package corvo

// This file identifies jobs by their keys. The server resolves a key in the request that acts on the job.

import (
	"context"
	"crypto/rand"
	"fmt"
	"strings"

	"google.golang.org/protobuf/reflect/protoreflect"
)

// ByIdempotencyKey identifies the job that was enqueued with [WithIdempotencyKey]. Pass the result in place of a job's ID,
// for example to [Client.Job], [Client.Finished], [Client.Signal], [Client.Cancel], [Client.Retry] or [Client.Delete].
//
// The result is valid only in this process, so store the key instead.
func ByIdempotencyKey(key string) string { return "idempotency:" + key + keyMark }

// ByUniqueKey identifies the latest job that was enqueued in this queue with [WithUniqueKey]. Use it like [ByIdempotencyKey].
func ByUniqueKey(queue, key string) string {
	return "unique:" + queueEscaper.Replace(queue) + "=" + key + keyMark
}

// keyMark ends each reference that this package has made. An ID often comes from an application's user, who must not
// reach other jobs by guessing their keys.
var keyMark = "#" + rand.Text()

// unmarkKey turns a request's reference by key into the API's form, and rejects an ID that only looks like one.
func unmarkKey(request protoreflect.Message) error {
	field := request.Descriptor().Fields().ByName("job_id")
	if field == nil || !isKey(request.Get(field).String()) {
		return nil
	}
	key, isMarked := strings.CutSuffix(request.Get(field).String(), keyMark)
	if !isMarked {
		message := fmt.Sprintf("no job has the ID %q; to find a job by its key, use ByIdempotencyKey or ByUniqueKey", key)
		return &Error{Reason: NotFound, Code: "not_found", Message: message}
	}
	request.Set(field, protoreflect.ValueOfString(key))
	return nil
}

var queueEscaper = strings.NewReplacer("%", "%25", "=", "%3D")

func isKey(job string) bool {
	return strings.HasPrefix(job, "idempotency:") || strings.HasPrefix(job, "unique:")
}

// idOf resolves a key once for a call that takes several requests, because the key could pass to another job meanwhile.
func (c *Client) idOf(ctx context.Context, job string) (string, error) {
	if !isKey(job) {
		return job, nil
	}
	info, err := c.Job(ctx, job)
	if err != nil {
		return "", err
	}
	return info.ID, nil
}
