package corvo

import (
	"bytes"
	"encoding/json"
	"slices"
	"strings"
	"testing"

	corvov1 "corvo.dev/corvo/gen/go/corvo/v1"
	"corvo.dev/corvo/internal/enqueue"
	"google.golang.org/protobuf/proto"
)

type plainMail struct{ Text string }

func (plainMail) Queue() string { return "mail" }

type urgentMail struct{ plainMail }

func (urgentMail) Defaults() []EnqueueOption { return []EnqueueOption{WithMaxAttempts(1)} }

func TestAPlainListHasTheBytesOfItsMessages(t *testing.T) {
	jobs := []NewJob{
		Add(To("q", nil)), Add(To("größe", json.RawMessage(` {"a": 1} `))), Add(plainMail{"<b>"}),
		Add(&plainMail{strings.Repeat("é", 20_000)}), Add(To("q", To("other", 1))),
		Add(To("q", json.RawMessage(`{"a": "<b>"} `))),
	}
	for _, trace := range []traceContext{{}, {"00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01", "vendor=a"}} {
		whole := new(corvov1.EnqueueBatchRequest)
		for _, job := range jobs {
			request, err := job.request()
			if err != nil {
				t.Fatal(err)
			}
			trace.addTo(request)
			whole.Jobs = append(whole.Jobs, request)
		}
		expected, _ := proto.Marshal(whole)
		if got := appendPlainList(nil, jobs, trace); !bytes.Equal(got, expected) {
			t.Errorf("with the trace context %q, the bytes differ", trace)
		}
	}
}

func TestOtherListsAreNotPlain(t *testing.T) {
	plain := Add(To("q", 1))
	for name, jobs := range map[string][]NewJob{
		"an option":       {Add(plainMail{}, WithUniqueKey("k"))},
		"defaults":        {Add(urgentMail{})},
		"no payload":      {Add(nil)},
		"no queue":        {Add(To("", 1))},
		"no JSON":         {Add(To("q", json.RawMessage("[")))},
		"no UTF-8":        {Add(To("q", json.RawMessage("\"\xff\"")))},
		"a large payload": {Add(To("q", strings.Repeat("x", enqueue.SharedBytesMax)))},
		"too many jobs":   slices.Repeat([]NewJob{plain}, enqueue.JobsMax),
		"too many bytes":  slices.Repeat([]NewJob{Add(To("q", strings.Repeat("x", 200<<10)))}, 80),
	} {
		if appendPlainList(nil, append([]NewJob{plain}, jobs...), traceContext{}) != nil {
			t.Errorf("a list with %s is plain", name)
		}
	}
}
