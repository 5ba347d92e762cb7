package main

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"maps"
	"math"
	"reflect"
	"slices"
	"strconv"
	"time"

	"corvo.dev/corvo"
)

// object is a JSON object of the protocol.
type object map[string]any

// clean removes what has no value.
func clean(o object) object {
	for name, value := range o {
		switch v := value.(type) {
		case nil:
			delete(o, name)
		case string:
			if v == "" {
				delete(o, name)
			}
		case bool:
			if !v {
				delete(o, name)
			}
		case int64:
			if v == 0 {
				delete(o, name)
			}
		case json.RawMessage:
			if len(v) == 0 {
				delete(o, name)
			}
		case time.Time:
			if v.IsZero() {
				delete(o, name)
			}
		}
	}
	return o
}

type newJob struct {
	Queue   string
	Payload json.RawMessage
	Options jobOptions
	// Defined and Collect have the options of the job's definition.
	Defined jobOptions
	Collect *corvo.Collect
}

// flowOptions is the option flow, which the SDK splits into several options.
type flowOptions struct {
	Group  *string
	Limits map[string]struct {
		Key  string
		Cost *float64
	}
	Sequence json.RawMessage
}

func withFlow(raw json.RawMessage) corvo.EnqueueOption {
	var flow flowOptions
	decoder := json.NewDecoder(bytes.NewReader(raw))
	decoder.DisallowUnknownFields()
	if err := decoder.Decode(&flow); err != nil {
		panic("flow: " + err.Error())
	}
	var options []corvo.EnqueueOption
	if flow.Group != nil {
		options = append(options, corvo.WithGroup(*flow.Group))
	}
	for _, name := range slices.Sorted(maps.Keys(flow.Limits)) {
		use := flow.Limits[name]
		options = append(options, corvo.WithLimit(name, use.Key, int(math.Ceil(*cmp.Or(use.Cost, new(1.0))))))
	}
	if flow.Sequence != nil {
		options = append(options, callWith(corvo.WithSequence, "sequence", flow.Sequence).Interface().(corvo.EnqueueOption))
	}
	return corvo.WithOptions(options...)
}

// limitReports is the argument limits of the verbs that finish an attempt.
type limitReports []struct {
	Name    string
	Cost    *int
	PauseMs float64
}

func (reports limitReports) sdk() (list []corvo.LimitReport) {
	for _, one := range reports {
		list = append(list, corvo.LimitReport{Name: one.Name, Cost: one.Cost, Pause: ms(one.PauseMs)})
	}
	return list
}

func ms(n float64) time.Duration { return time.Duration(n * float64(time.Millisecond)) }

// payload passes on JSON as it is. Absent: nothing.
func payload(queue string, raw json.RawMessage) corvo.Payload {
	if len(raw) == 0 {
		return corvo.To(queue, nil)
	}
	return corvo.To(queue, raw)
}

// value is JSON for a parameter that takes any value.
func value(raw json.RawMessage) any {
	if len(raw) == 0 {
		return nil
	}
	return raw
}

// whole refuses what Go has no int for, as the compiler would.
func whole(name string, n float64) int {
	if n != float64(int(n)) {
		panic(name + " must be a whole number, not " + strconv.FormatFloat(n, 'g', -1, 64))
	}
	return int(n)
}

func step(job *newJob) corvo.Payload {
	if job == nil {
		return nil
	}
	if job.Collect != nil {
		return collected{defined{*job}}
	}
	if job.Defined != nil {
		return defined{*job}
	}
	return payload(job.Queue, job.Payload)
}

// defined is a payload type with options for all its jobs.
type defined struct{ job newJob }

func (d defined) Queue() string                   { return d.job.Queue }
func (d defined) Defaults() []corvo.EnqueueOption { return d.job.Defined.list() }

func (d defined) MarshalJSON() ([]byte, error) {
	if len(d.job.Payload) == 0 {
		return []byte("{}"), nil
	}
	return d.job.Payload, nil
}

// collected is a payload type whose values are collected into lists.
type collected struct{ defined }

func (c collected) Collect() corvo.Collect { return *c.job.Collect }

func jobs(list []newJob) []corvo.NewJob {
	added := make([]corvo.NewJob, len(list))
	for i, job := range list {
		added[i] = corvo.Add(payload(job.Queue, job.Payload), job.Options.list()...)
	}
	return added
}

func encoded(result any) any { return encode(reflect.ValueOf(result)) }

func fence(n uint64) string {
	if n == 0 {
		return ""
	}
	return strconv.FormatUint(n, 10)
}

func deliveryOf(j *corvo.Delivery) object {
	var checkpoint, tags json.RawMessage
	if err := errors.Join(j.LastCheckpoint(&checkpoint), j.Tags(&tags)); err != nil {
		panic(err)
	}
	fields := encodeFields(reflect.ValueOf(j).Elem())
	fields["payload"], fields["checkpoint"], fields["tags"] = j.RawPayload, checkpoint, tags
	fields["leaseSeconds"], fields["fence"] = j.Lease.Seconds(), fence(j.Fence)
	return clean(fields)
}

type commitArgs struct {
	Jobs        []newJob
	Checkpoint  json.RawMessage
	Usage       corvo.Usage
	Keep        bool
	Result      json.RawMessage
	AgentStatus string
	HoldReason  string
	Limits      limitReports
}

func (s commitArgs) sdk() corvo.Commit {
	return corvo.Commit{
		Jobs: jobs(s.Jobs), Checkpoint: value(s.Checkpoint), Usage: s.Usage, Keep: s.Keep, Result: value(s.Result),
		AgentStatus: s.AgentStatus, HoldReason: s.HoldReason, Limits: s.Limits.sdk(),
	}
}

func committedOf(s corvo.Committed) object {
	ids := make([]string, len(s.Added))
	for i, added := range s.Added {
		ids[i] = added.ID
	}
	return object{"state": string(s.State), "jobIds": ids}
}

// stepUsage tells a cost of 0 from an omitted cost.
type stepUsage struct {
	corvo.Usage
	CostUSD *float64
}

func (u stepUsage) value() corvo.Usage {
	if u.CostUSD != nil {
		u.Usage.CostUSD, u.Free = *u.CostUSD, *u.CostUSD == 0
	}
	return u.Usage
}
