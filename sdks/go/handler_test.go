package corvo

import (
	"context"
	"encoding/json"
	"reflect"
	"testing"

	corvov1 "corvo.dev/corvo/gen/go/corvo/v1"
	"corvo.dev/corvo/internal/convert"
	"corvo.dev/corvo/internal/core"
)

func TestARawPayloadIsWhatUnmarshalMakesOfIt(t *testing.T) {
	var got json.RawMessage
	w := NewWorker(nil) // a program may register its handlers without a client, for example in a test
	HandleQueue(w, "q", func(_ context.Context, job *Job[json.RawMessage]) error {
		got = job.Payload
		return nil
	})
	for _, text := range []string{"", "null", `{"a": 1}`, " \n[1, 2]\t"} {
		var wanted json.RawMessage
		if err := core.Unmarshal(text, &wanted); err != nil {
			t.Fatal(err)
		}
		delivery := &Delivery{RawPayload: convert.RawJSON(text)}
		err := w.inner.Adopt(&corvov1.FetchBatchJob{Queue: "q"}).Attempt.(attempt).handler.do(context.Background(), delivery)
		clear(delivery.RawPayload) // the handler has a copy
		if err != nil || !reflect.DeepEqual(got, wanted) {
			t.Errorf("%q became %q, error %v", text, got, err)
		}
	}
}
