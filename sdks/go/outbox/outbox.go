// Package outbox enqueues jobs in a transaction of your own database, so that a job exists only if the transaction
// commits. It inserts a row into the table corvo_outbox, and the command "corvo outbox relay" moves committed rows to
// Corvo. The command "corvo outbox schema" prints the SQL that creates the table.
//
//	tx, err := db.BeginTx(ctx, nil)
//	// Change your own tables.
//	key, err := outbox.Add(ctx, tx, Welcome{Email: "ada@example.com"})
//	err = tx.Commit()
package outbox

import (
	"context"
	"crypto/rand"
	"database/sql"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"corvo.dev/corvo"
	"corvo.dev/corvo/internal/core"
	"google.golang.org/protobuf/encoding/protojson"
)

const insert = "INSERT INTO corvo_outbox (key, job) VALUES ($1, $2)"

// Add inserts a job through a transaction, and returns the key of its row. It never commits or rolls back.
//
// It takes the options of [corvo.Client.Enqueue], except for [corvo.WithRequestID], and rejects the same invalid values
// with a [*corvo.Error]. A delay counts from the moment at which the relay sends the job. To continue a trace, pass
// [corvo.WithTraceparent] and [corvo.WithTracestate].
func Add(ctx context.Context, tx *sql.Tx, payload corvo.Payload, options ...corvo.EnqueueOption) (key string, err error) {
	return add(ctx, tx.ExecContext, payload, options...)
}

// AddPgx is like [Add], for a pgx.Tx. It never calls Rollback, but requires it so that a pool does not compile.
func AddPgx[Result any](ctx context.Context, tx interface {
	Exec(ctx context.Context, query string, args ...any) (Result, error)
	Rollback(ctx context.Context) error
}, payload corvo.Payload, options ...corvo.EnqueueOption) (key string, err error) {
	return add(ctx, tx.Exec, payload, options...)
}

func add[Result any](
	ctx context.Context, exec func(ctx context.Context, query string, args ...any) (Result, error),
	payload corvo.Payload, options ...corvo.EnqueueOption,
) (key string, err error) {
	key, job, err := row(ctx, payload, options)
	if err != nil {
		return "", err
	}
	if _, err := exec(ctx, insert, key, job); err != nil {
		return "", fmt.Errorf("corvo: inserting into corvo_outbox: %w", err)
	}
	return key, nil
}

// Row returns the values of the columns key and job, so that you can insert them with any library. The key is the job's
// idempotency key if it has one, and otherwise random. Options and errors are those of [Add].
func Row(payload corvo.Payload, options ...corvo.EnqueueOption) (key, job string, err error) {
	return row(context.Background(), payload, options)
}

// Encoded returns a payload that the functions of this package encode with the client's codec. While a client has a
// codec, they accept no other payload.
func Encoded(client *corvo.Client, payload corvo.Payload) corvo.Payload {
	return encodedPayload{payload, core.Reveal(client).Coder}
}

type encodedPayload struct {
	corvo.Payload
	coder *core.Coder
}

// MarshalJSON keeps the wrapper from being enqueued in another way.
func (encodedPayload) MarshalJSON() ([]byte, error) {
	return nil, errors.New("outbox.Encoded is only for the functions of package outbox")
}

func row(ctx context.Context, payload corvo.Payload, options []corvo.EnqueueOption) (key, job string, err error) {
	wrapped, isWrapped := payload.(encodedPayload)
	if isWrapped {
		payload = wrapped.Payload
	} else {
		for range core.OpenCoders.Range {
			return "", "", core.Invalid("payload", "would be stored without the codec of your client: wrap it with outbox.Encoded")
		}
	}
	request, err := core.Reveal(corvo.NewJob{}).Request(corvo.Add(payload, options...))
	if err != nil {
		return "", "", err
	}
	if request.RequestId != "" {
		return "", "", &corvo.Error{Reason: corvo.InvalidArgument, Code: "invalid_argument", Field: "request_id",
			Message: "request_id cannot be used in an outbox: use an idempotency key instead"}
	}
	if wrapped.coder != nil {
		if err := wrapped.coder.EncodeJobs(ctx, "", core.Owner{}, request); err != nil {
			return "", "", err
		}
	}
	message, err := protojson.MarshalOptions{UseProtoNames: true}.Marshal(request)
	if err != nil {
		return "", "", fmt.Errorf("corvo: encoding the job: %w", err)
	}
	var fields any
	if err := json.Unmarshal(message, &fields); err != nil {
		return "", "", err
	}
	if key = request.IdempotencyKey; key == "" {
		key = rand.Text()
	}
	return key, restJSON(fields), nil
}

// restJSON turns the JSON form of a message into a body for the REST API. A field such as payload_json, a string that
// contains JSON, becomes the field payload with that JSON as its value. A sequence's mode becomes a word in lower case.
func restJSON(value any) string {
	var parts []string
	switch value := value.(type) {
	case []any:
		for _, item := range value {
			parts = append(parts, restJSON(item))
		}
		return "[" + strings.Join(parts, ",") + "]"
	case map[string]any:
		if mode, ok := value["mode"].(string); ok {
			value["mode"] = strings.ToLower(strings.TrimPrefix(mode, "SEQUENCE_MODE_"))
		}
		if state, ok := value["codeq_trace_state"]; ok {
			value["tracestate"] = state
			delete(value, "codeq_trace_state")
		}
		for _, name := range slices.Sorted(maps.Keys(value)) {
			if short, isJSON := strings.CutSuffix(name, "_json"); isJSON {
				text, isEncoded := strings.CutPrefix(value[name].(string), core.EncodedMark)
				if isEncoded {
					short = "encoded_" + short
				}
				parts = append(parts, restJSON(short)+":"+text)
			} else {
				parts = append(parts, restJSON(name)+":"+restJSON(value[name]))
			}
		}
		return "{" + strings.Join(parts, ",") + "}"
	}
	text, _ := json.Marshal(value) // A value that was read from JSON can always be written as JSON.
	return string(text)
}
