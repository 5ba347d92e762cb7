package jobs

// This file signs and checks the references that identify a job by its key.

import (
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"fmt"
	"strings"

	"corvo.dev/corvo/internal/core"
)

// Signed appends a signature to a reference by key, which shows that this process has made it. An ID often comes from an
// application's user, who must not reach other jobs by guessing their keys.
func Signed(key string) string {
	mac := hmac.New(sha256.New, signingKey)
	mac.Write([]byte(key))
	return fmt.Sprintf("%s#%x", key, mac.Sum(nil)[:12])
}

var signingKey = []byte(rand.Text())

// RefText returns an ID or a reference by key in the API's form. It rejects an ID that only looks like such a reference.
func RefText(job string) (string, error) {
	if !IsKey(job) {
		return job, nil
	}
	if end := strings.LastIndexByte(job, '#'); end >= 0 && hmac.Equal([]byte(job), []byte(Signed(job[:end]))) {
		return job[:end], nil
	}
	message := fmt.Sprintf("no job has the ID %q; to find a job by its key, use ByIdempotencyKey or ByUniqueKey", job)
	return "", &core.Error{Reason: core.NotFound, Code: "not_found", Message: message}
}

func IsKey(job string) bool {
	return strings.HasPrefix(job, "idempotency:") || strings.HasPrefix(job, "unique:")
}
