package transport

import (
	"context"
	"testing"

	"corvo.dev/corvo/internal/core"
)

func TestARefusalDoesNotHideThatAnEarlierTryHadNoAnswer(t *testing.T) {
	client, err := New(Options{URL: "http://a"})
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	for last, unknown := range map[*core.Error]bool{
		{Reason: core.Overloaded, Code: "resource_exhausted"}:   true,
		{Reason: core.Unauthenticated, Code: "unauthenticated"}: true,
		{Reason: "READ_ONLY", Code: "unavailable"}:              true,
		{Reason: core.NotFound, Code: "not_found"}:              false,
	} {
		next := &core.Error{Reason: core.Unavailable}
		e := client.repeatTries(context.Background(), 2, func(context.Context) error {
			defer func() { next = last }()
			return next
		}).(*core.Error)
		reason := last.Reason
		if unknown {
			reason = core.OutcomeUnknown
		}
		if e.Reason != reason || e.OutcomeUnknown() != unknown || e.Retryable() {
			t.Errorf("%s: %#v", last.Reason, e)
		}
	}
}
