package corvo

// This file identifies jobs by their keys. The server resolves a key in the request that acts on the job.

import (
	"context"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"fmt"
	"strings"
)

// ByIdempotencyKey identifies the job that was enqueued with [WithIdempotencyKey]. Pass the result in place of a job's ID,
// for example to [Client.Job], [Client.Finished], [Client.Signal], [Client.Cancel], [Client.Retry] or [Client.Delete].
//
// The result is valid only in this process, so store the key instead.
func ByIdempotencyKey(key string) string { return signed("idempotency:" + key) }

// ByUniqueKey identifies the latest job that was enqueued in this queue with [WithUniqueKey]. Use it like [ByIdempotencyKey].
func ByUniqueKey(queue, key string) string {
	return signed("unique:" + queueEscaper.Replace(queue) + "=" + key)
}

// signed appends a signature to a reference by key, which shows that this process has made it. An ID often comes from an
// application's user, who must not reach other jobs by guessing their keys.
func signed(key string) string {
	mac := hmac.New(sha256.New, signingKey)
	mac.Write([]byte(key))
	return fmt.Sprintf("%s#%x", key, mac.Sum(nil)[:12])
}

var signingKey = []byte(rand.Text())

// jobRefText returns an ID or a reference by key in the API's form. It rejects an ID that only looks like such a reference.
func jobRefText(job string) (string, error) {
	if !isKey(job) {
		return job, nil
	}
	if end := strings.LastIndexByte(job, '#'); end >= 0 && hmac.Equal([]byte(job), []byte(signed(job[:end]))) {
		return job[:end], nil
	}
	message := fmt.Sprintf("no job has the ID %q; to find a job by its key, use ByIdempotencyKey or ByUniqueKey", job)
	return "", &Error{Reason: NotFound, Code: "not_found", Message: message}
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
