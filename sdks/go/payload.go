package corvo

// This file defines payloads, and converts a payload and its options into a request.

import (
	corvov1 "corvo.dev/corvo/gen/go/corvo/v1"
	"corvo.dev/corvo/internal/core"
	"corvo.dev/corvo/internal/jobs"
)

// Payload is a job's input, and its type defines the kind of job. Queue must return the same name (1 to 255 bytes) for
// every value of the type. Payloads are sent as JSON, and can be up to 4 MB unless the server has another limit.
//
//	type Mail struct{ To, Text string }
//
//	func (Mail) Queue() string { return "mail" }
//
// To set default options for all jobs of a type, give it the method Defaults() []corvo.EnqueueOption. Options in a call
// override the defaults, but add to their tags. The defaults also apply when the job is the callback of a batch. The method
// is called on each payload, so it can compute the job's tags, group, limits and sequence from the payload's fields:
//
//	func (d Doc) Defaults() []corvo.EnqueueOption {
//		return []corvo.EnqueueOption{corvo.WithGroup(d.Org), corvo.WithLimit("tokens", "", d.Tokens)}
//	}
//
// [Handle] also calls it on the type's zero value. The attempts, backoff and time limit that it then returns apply to
// every job whose producer has not chosen its own.
//
// If the queue's name is known only at run time, use [To].
type Payload interface{ Queue() string }

// defaulter is a payload type with options for all its jobs.
type defaulter interface{ Defaults() []EnqueueOption }

// To makes a payload for a queue from any value, so that you do not need a payload type. A nil value is sent as an
// empty JSON object, and a json.RawMessage is sent unchanged.
func To(queue string, value any) Payload { return core.Addressed{To: queue, Value: value} }

// NewJob is a payload with its options, for calls that take a list of jobs. Create it with [Add].
type NewJob struct {
	forAdapters
	payload Payload
	options []EnqueueOption
}

type forAdapters = core.Private[converters]

// converters serve the packages outbox and corvotest, which get them from core.Reveal(NewJob{}).
type converters struct{}

func (converters) Request(job NewJob) (*corvov1.EnqueueRequest, error) { return job.request() }
func (converters) Options(job *corvov1.EnqueueRequest) recordedOptions {
	return decodeRecordedOptions(job)
}

// Add prepares a job for [Client.EnqueueMany], [Client.EnqueueBatch] or a [Commit]. It does not send anything. Each job
// can have its own options, including [WithRequestID].
func Add(payload Payload, options ...EnqueueOption) NewJob {
	return NewJob{payload: payload, options: options}
}

// request validates the job and converts it to a request.
func (j NewJob) request() (*corvov1.EnqueueRequest, error) {
	if j.payload == nil {
		return nil, invalid("payload", "must not be nil; use corvo.To(queue, nil) to send an empty payload")
	}
	queue := j.payload.Queue()
	err := core.CheckQueue(queue)
	if err != nil {
		return nil, err
	}
	request := &corvov1.EnqueueRequest{Queue: queue, RetryBackoff: jobs.DefaultBackoff}
	if request.PayloadJson, err = jsonText("payload", j.payload); err != nil {
		return nil, err
	}
	if item, ok := j.payload.(Collector); ok {
		if err := item.Collect().collect(request); err != nil {
			return nil, err
		}
	}
	if kind, ok := j.payload.(defaulter); ok {
		if err := WithOptions(kind.Defaults()...).applyToJob(request); err != nil {
			return nil, err
		}
	}
	defaultTags := request.TagsJson
	for _, option := range j.options {
		if err := option.applyToJob(request); err != nil {
			return nil, err
		}
	}
	request.TagsJson = jobs.MergedTags(defaultTags, request.TagsJson)
	jobs.Finish(request)
	return request, nil
}

var jsonText = core.JSONText
