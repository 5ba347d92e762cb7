package enqueue

// This file encodes jobs without options directly as bytes, which takes about a tenth of the CPU time of building messages.

import (
	"encoding/json"
	"slices"
	"unicode/utf8"

	"corvo.dev/corvo/internal/core"
	"corvo.dev/corvo/internal/jobs"
	"google.golang.org/protobuf/encoding/protowire"
)

// Numbers of fields: jobs of EnqueueBatchRequest, enqueues of LifecycleStreamRequest, and those of EnqueueRequest.
const (
	jobsField        = 1
	enqueuesField    = 8
	queueField       = 1
	payloadField     = 2
	backoffField     = 104
	traceparentField = 128
	tracestateField  = 180
)

// RawObject returns a payload that the caller has given as the JSON text of an object. nil: it is something else.
//
// Such a text is sent unchecked: the server checks it anyway, and a check here is a third of the client's work.
func RawObject(payload any) json.RawMessage {
	to, _ := payload.(core.Addressed)
	if raw, _ := to.Value.(json.RawMessage); len(raw) > 0 && raw[0] == '{' {
		return raw
	}
	return nil
}

// AppendPlain encodes a job without options. It returns nil if the job is large or invalid.
func AppendPlain(b []byte, job interface{ Queue() string }, traceparent, tracestate string) []byte {
	if job == nil {
		return nil
	}
	queue := job.Queue()
	err := core.CheckQueue(queue)
	if err != nil || !utf8.ValidString(traceparent) || !utf8.ValidString(tracestate) {
		return nil
	}
	payload := []byte(RawObject(job))
	if payload == nil {
		payload, err = core.JSONBytes(job)
	}
	if err != nil || len(payload) > SharedBytesMax || !utf8.Valid(payload) {
		return nil
	}
	b = slices.Grow(b, len(queue)+len(payload)+len(traceparent)+len(tracestate)+32)
	b = appendField(b, queueField, queue)
	b = appendField(b, payloadField, payload)
	b = appendField(b, backoffField, jobs.DefaultBackoff)
	b = appendField(b, traceparentField, traceparent)
	return appendField(b, tracestateField, tracestate)
}

// AppendToList adds an encoded job to those of an EnqueueBatchRequest. It returns nil if the job does not fit.
func AppendToList(list, job []byte) []byte {
	if len(list)+len(job) > jobBytesMax {
		return nil
	}
	return appendField(list, jobsField, job)
}

// appendField leaves out what is empty, as protobuf does.
func appendField[Text string | []byte](b []byte, number protowire.Number, value Text) []byte {
	if len(value) == 0 {
		return b
	}
	b = protowire.AppendTag(b, number, protowire.BytesType)
	return append(protowire.AppendVarint(b, uint64(len(value))), value...)
}
