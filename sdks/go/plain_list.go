package corvo

// This file encodes jobs without options directly as bytes, which takes about a tenth of the CPU time of building messages.

import (
	"cmp"
	"context"
	"encoding/json"
	"slices"
	"sync"
	"unicode/utf8"

	corvov1 "corvo.dev/corvo/gen/go/corvo/v1"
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
)

// listBuffers are reused, which saves most of the garbage of a call. Longer ones than listBufferBytesMax are not kept.
var listBuffers = sync.Pool{New: func() any { return new([]byte) }}

const listBufferBytesMax = 1 << 20

// enqueuePlain encodes jobs without options directly, which is faster than building a message for each job. If isPlain
// is false, it has sent nothing.
func (c *Client) enqueuePlain(ctx context.Context, jobs []NewJob, requestID string) (added []Enqueued, isPlain bool, err error) {
	buffer := listBuffers.Get().(*[]byte)
	defer listBuffers.Put(buffer)
	list := appendPlainList((*buffer)[:0], jobs, c.traceparent(ctx))
	if list == nil {
		return nil, false, nil
	}
	if cap(list) <= listBufferBytesMax {
		*buffer = list
	}
	if err := c.checkVersion(ctx); err != nil {
		return nil, true, cmp.Or(wrongRawJSON(jobs), err)
	}
	request := &corvov1.EnqueueBatchRequest{RequestId: requestID}
	request.ProtoReflect().SetUnknown(list) // each try copies them before it returns
	answer, err := call(ctx, c, c.rpc.worker.EnqueueBatch, request)
	if err == nil {
		return enqueuedOf(answer), true, nil
	}
	// No server accepts a list with wrong JSON. The caller gets the same error as for any other list.
	if wrong := wrongRawJSON(jobs); wrong != nil {
		return nil, true, wrong
	}
	return nil, true, err
}

// appendPlainList encodes the jobs of an EnqueueBatchRequest. It returns nil if a job has options, is large or is
// invalid, or if the jobs need several requests.
func appendPlainList(list []byte, jobs []NewJob, traceparent string) []byte {
	if len(jobs) > jobsMax || slices.ContainsFunc(jobs, NewJob.hasOptions) {
		return nil
	}
	var one []byte
	for _, job := range jobs {
		if one = job.appendPlain(one[:0], traceparent); one == nil || len(list)+len(one) > jobBytesMax {
			return nil
		}
		list = appendField(list, jobsField, one)
	}
	return list
}

// rawObject returns a payload that the caller has given as the JSON text of an object. nil: it is something else.
//
// Such a text is sent unchecked: the server checks it anyway, and a check here is a third of the client's work.
func (j NewJob) rawObject() json.RawMessage {
	to, _ := j.payload.(addressed)
	if raw, _ := to.value.(json.RawMessage); len(raw) > 0 && raw[0] == '{' {
		return raw
	}
	return nil
}

// wrongRawJSON returns the error of the first unchecked payload that is not JSON.
func wrongRawJSON(jobs []NewJob) error {
	for i, job := range jobs {
		if raw := job.rawObject(); raw != nil {
			if _, err := jsonText("payload", raw); err != nil {
				return inList(err, len(jobs), i)
			}
		}
	}
	return nil
}

func (j NewJob) hasOptions() bool {
	switch j.payload.(type) {
	case defaulter, Collector:
		return true
	}
	return len(j.options) > 0
}

// appendPlain encodes a job without options. It returns nil if the job is large or invalid.
func (j NewJob) appendPlain(b []byte, traceparent string) []byte {
	if j.payload == nil {
		return nil
	}
	queue, err := checkedQueue(j.payload.Queue())
	if err != nil || !utf8.ValidString(traceparent) {
		return nil
	}
	payload := []byte(j.rawObject())
	if payload == nil {
		payload, err = jsonBytes(j.payload)
	}
	if err != nil || len(payload) > payloadBytesDefault || !utf8.Valid(payload) {
		return nil
	}
	b = slices.Grow(b, len(queue)+len(payload)+len(traceparent)+32)
	b = appendField(b, queueField, queue)
	b = appendField(b, payloadField, payload)
	b = appendField(b, backoffField, string(EqualJitter))
	return appendField(b, traceparentField, traceparent)
}

// appendField leaves out what is empty, as protobuf does.
func appendField[Text string | []byte](b []byte, number protowire.Number, value Text) []byte {
	if len(value) == 0 {
		return b
	}
	b = protowire.AppendTag(b, number, protowire.BytesType)
	return append(protowire.AppendVarint(b, uint64(len(value))), value...)
}
