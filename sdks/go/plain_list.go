package corvo

import (
	"slices"
	"unicode/utf8"

	corvov1 "corvo.dev/corvo/gen/go/corvo/v1"
	"google.golang.org/protobuf/encoding/protowire"
)

// Numbers of fields: jobs of EnqueueBatchRequest, and those of EnqueueRequest.
const (
	jobsField        = 1
	queueField       = 1
	payloadField     = 2
	traceparentField = 128
)

// plainList returns the request for jobs without options, with the jobs already encoded. That takes half the time of a
// message with all its fields for each job. nil: a job has options, is large or is wrong, or one request is not enough.
func plainList(jobs []NewJob, traceparent string) *corvov1.EnqueueBatchRequest {
	if len(jobs) > jobsMax || slices.ContainsFunc(jobs, NewJob.hasOptions) || !utf8.ValidString(traceparent) {
		return nil
	}
	var list, one []byte
	for i, job := range jobs {
		if one = job.appendPlain(one[:0], traceparent); one == nil || len(list)+len(one) > jobBytesMax {
			return nil
		}
		if i == 0 { // the others are mostly about as long
			list = make([]byte, 0, min(len(jobs)*(len(one)+16), 1<<20))
		}
		list = appendField(list, jobsField, one)
	}
	request := new(corvov1.EnqueueBatchRequest)
	request.ProtoReflect().SetUnknown(list) // they are sent as they are
	return request
}

func (j NewJob) hasOptions() bool {
	_, hasDefaults := j.payload.(defaulter)
	return hasDefaults || len(j.options) > 0
}

// appendPlain adds the fields of a job without options. nil: it is large or wrong.
func (j NewJob) appendPlain(b []byte, traceparent string) []byte {
	if j.payload == nil {
		return nil
	}
	queue, err := checkedQueue(j.payload.Queue())
	if err != nil || !utf8.ValidString(queue) {
		return nil
	}
	payload, err := jsonBytes(j.payload)
	if err != nil || len(payload) > payloadBytesDefault || !utf8.Valid(payload) {
		return nil
	}
	b = appendField(b, queueField, queue)
	b = appendField(b, payloadField, payload)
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
