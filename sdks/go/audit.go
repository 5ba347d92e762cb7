package corvo

import (
	"context"
	"fmt"
	"math"
	"time"

	corvov1 "corvo.dev/corvo/gen/go/corvo/v1"
)

// AuditFilter selects the changes that meet all conditions. Zero values are no conditions.
type AuditFilter struct {
	// Principal is who made the change: see AuditEntry.Principal.
	Principal string
	// Method is the HTTP method. Calls of the SDKs have "POST".
	Method string
	// PathPrefix is the beginning of AuditEntry.Path.
	PathPrefix string
	Namespace  string
	// Subject is the name or ID of the queue, job, key or other object that was changed.
	Subject string
	// Since and Until are the first and the last time that count.
	Since, Until time.Time
	// Limit is the largest number of entries, 1 to 1,000. Default: 100.
	Limit int
	// Offset is the number of entries to skip. Default: 0.
	Offset int
}

// AuditEntry is one change.
type AuditEntry struct {
	// ID rises with each entry.
	ID int64
	// Principal is the name of the caller's key, "admin", or "anonymous" on an open server.
	Principal string
	// Role and Namespace are those of the caller.
	Role      string
	Namespace string
	// Method is the HTTP method.
	Method string
	// Path is a path of the REST API, or a method like "/corvo.v1.QueueService/PauseQueue".
	Path string
	// Subject is the name or ID of the changed object. "": there is no single one.
	Subject string
	// Note is the reason that the caller gave, cut at 1,024 characters. "": none.
	Note string
	// Status is the HTTP status of the answer.
	Status int
	At     time.Time
}

// AuditLog returns who changed what, newest first, and the number of all entries that match. The server keeps the last
// 10,000. It fails with [InvalidArgument] if Limit or Offset is out of range.
func (a *Access) AuditLog(ctx context.Context, filter AuditFilter) (entries []AuditEntry, total int64, err error) {
	if err := checkLimit(filter.Limit, 1000); err != nil {
		return nil, 0, err
	}
	if filter.Offset < 0 {
		return nil, 0, invalid("offset", fmt.Sprintf("must be at least 0, not %d", filter.Offset))
	}
	answer, err := call(ctx, a.c, a.c.rpc.auth.ListAuditLogs, &corvov1.ListAuditLogsRequest{
		Principal: filter.Principal, Method: filter.Method, PathPrefix: filter.PathPrefix, Namespace: filter.Namespace,
		Subject: filter.Subject, Since: timeText(filter.Since), Until: timeText(filter.Until),
		Limit: int32(filter.Limit), Offset: int32(min(filter.Offset, math.MaxInt32)),
	})
	return convert(answer.GetAuditLogs(), func(row *corvov1.AuditLog) AuditEntry {
		return AuditEntry{
			ID: row.Id, Principal: row.Principal, Role: row.Role, Namespace: row.Namespace, Method: row.Method,
			Path: row.Path, Subject: row.Subject, Note: row.Note, Status: int(row.StatusCode), At: parseTime(row.CreatedAt),
		}
	}), answer.GetTotal(), err
}

// timeText returns a time in RFC 3339, and "" for the zero time.
func timeText(t time.Time) string {
	if t.IsZero() {
		return ""
	}
	return t.UTC().Format(time.RFC3339Nano)
}
