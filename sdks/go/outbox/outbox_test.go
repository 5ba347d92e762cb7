package outbox_test

// The tests with real databases are in conformance/outbox.

import (
	"context"
	"encoding/json"
	"errors"
	"testing"
	"time"

	"corvo.dev/corvo"
	"corvo.dev/corvo/codec"
	"corvo.dev/corvo/outbox"
)

func TestRowIsARESTBodyThatKeepsTheBytesOfThePayload(t *testing.T) {
	key, job, err := outbox.Row(corvo.To("mail", json.RawMessage(`{"id": 9007199254740993, "text":"<\u0000>"}`)),
		corvo.WithDelay(time.Minute), corvo.WithMaxAttempts(0), corvo.WithTags(map[string]any{"a_json": "b"}))
	want := `{"delay_ms":"60000","max_retries":0,` +
		`"payload":{"id": 9007199254740993, "text":"<\u0000>"},"queue":"mail","retry_backoff":"auto",` +
		`"tags":{"a_json":"b"}}`
	if err != nil || job != want {
		t.Fatalf("got %s, %v", job, err)
	}
	if other, _, _ := outbox.Row(corvo.To("mail", nil)); key == "" || key == other {
		t.Fatalf("two rows have the keys %q and %q", key, other)
	}
}

type fakeTx func(args []any) error

func (tx fakeTx) Exec(_ context.Context, _ string, args ...any) (int, error) { return 0, tx(args) }
func (fakeTx) Rollback(context.Context) error                                { panic("the outbox must not roll back") }

func TestAddPgxInsertsOnlyValidJobsAndReturnsTheErrorOfTheDatabase(t *testing.T) {
	var inserted []any
	var failure error
	tx := fakeTx(func(args []any) error {
		inserted = append(inserted, args...)
		return failure
	})
	for _, option := range []corvo.EnqueueOption{corvo.WithMaxAttempts(-1), corvo.WithRequestID("r")} {
		if _, err := outbox.AddPgx(t.Context(), tx, corvo.To("mail", nil), option); !errors.Is(err, corvo.InvalidArgument) {
			t.Fatalf("got %v", err)
		}
	}
	key, err := outbox.AddPgx(t.Context(), tx, corvo.To("mail", nil))
	if err != nil || len(inserted) != 2 || inserted[0] != key {
		t.Fatalf("got %q, %v and inserted %v", key, err, inserted)
	}
	failure = errors.New("no such table")
	if _, err := outbox.AddPgx(t.Context(), tx, corvo.To("mail", nil)); !errors.Is(err, failure) {
		t.Fatalf("got %v", err)
	}
}

func TestEncodedAppliesTheCodecOfAClient(t *testing.T) {
	client, err := corvo.Connect(corvo.WithCodec(codec.Encryption{
		KeyID: func(codec.Context) string { return "k1" },
		Key:   func(context.Context, string) ([]byte, error) { return make([]byte, 32), nil },
	}))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	if _, job, err := outbox.Row(corvo.To("mail", "secret")); !errors.Is(err, corvo.InvalidArgument) {
		t.Fatalf("without the codec: got %s, %v", job, err)
	}
	_, job, err := outbox.Row(outbox.Encoded(client, corvo.To("mail", "secret")))
	var fields map[string]json.RawMessage
	if err != nil || json.Unmarshal([]byte(job), &fields) != nil || fields["payload"] != nil {
		t.Fatalf("got %s, %v", job, err)
	}
	if plain, err := client.Decode(t.Context(), append([]byte("#"), fields["encoded_payload"]...)); string(plain) != `"secret"` {
		t.Fatalf("got %s, %v", plain, err)
	}
}
