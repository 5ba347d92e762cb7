package corvo

// This file has the job options for flow control. The types Flow, LimitUse and Sequence are generated.

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"

	corvov1 "corvo.dev/corvo/gen/go/corvo/v1"
	"corvo.dev/corvo/internal/convert"
	"corvo.dev/corvo/internal/core"
)

const (
	limitsMax = 4
	costMax   = 1_000_000_000
)

var limitName = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9._-]{0,63}$`)

// WithGroup puts the job in a group, such as a customer's ID, of at most 255 bytes. The groups of a queue share its
// workers fairly, so one group's backlog does not delay the other groups. Default: none.
func WithGroup(group string) EnqueueOption {
	return jobOption(func(job *corvov1.EnqueueRequest) error {
		flowOf(job).Group = group
		return atMost("flow.group", group, 255)
	})
}

// WithLimit makes the job wait until a limit has room for it. Create the limit with Limits.Put of package admin first. A
// job can use up to 4 limits, and a later option replaces an earlier option with the same name.
//
// Every key, such as a customer's ID, has the limit's whole capacity. A key can be up to 255 bytes, and it is empty for a
// limit that all jobs share. The cost is how many units the job uses, from 1 to 1,000,000,000.
func WithLimit(name, key string, cost int) EnqueueOption {
	return jobOption(func(job *corvov1.EnqueueRequest) error {
		flow := flowOf(job)
		at := slices.IndexFunc(flow.Limits, func(other *corvov1.LimitUse) bool { return other.Name == name })
		if at < 0 {
			at, flow.Limits = len(flow.Limits), append(flow.Limits, nil)
		}
		flow.Limits[at] = &corvov1.LimitUse{Name: name, Key: key, Cost: new(uint32(cost))}
		if at == limitsMax {
			return invalid("flow.limits", fmt.Sprintf("can have at most %d limits; remove a WithLimit option", limitsMax))
		}
		if !limitName.MatchString(name) {
			const rule = "1 to 64 letters, digits, dots, dashes or underscores, starting with a letter or a digit"
			return invalid(fmt.Sprintf("flow.limits[%d].name", at), fmt.Sprintf("must have %s, not %.80q", rule, name))
		}
		if err := cmp.Or(atMost("key", key, 255), checkCost(cost, 1)); err != nil {
			return nested(fmt.Sprintf("flow.limits[%d]", at), err)
		}
		return nil
	})
}

// WithSequence runs the job after the earlier jobs of its queue that have the same sequence key. Depending on the mode,
// the job can instead replace, join or cancel the latest of those jobs. This debounces a job by five seconds:
//
//	corvo.WithSequence(corvo.Sequence{Key: doc.ID, Mode: corvo.SequenceModeReplace}), corvo.WithDelay(5*time.Second)
//
// With [SequenceModeCollect], the payload must encode as a JSON array. A [Collector] is easier to use.
func WithSequence(sequence Sequence) EnqueueOption {
	return jobOption(func(job *corvov1.EnqueueRequest) (err error) {
		flowOf(job).Sequence, err = encodeCheckedSequence(sequence)
		return nested("flow.sequence", err)
	})
}

func encodeCheckedSequence(sequence Sequence) (*corvov1.Sequence, error) {
	mode, check := cmp.Or(sequence.Mode, SequenceModeAppend), new(convert.Check)
	message := &corvov1.Sequence{
		Key: sequence.Key, MaxDelayMs: core.Milliseconds(sequence.MaxDelay), Size: uint32(sequence.Size),
		Mode:          corvov1.SequenceMode(check.Enum("mode", "SEQUENCE_MODE_", corvov1.SequenceMode_value, string(mode))),
		HoldOnFailure: sequence.HoldOnFailure,
	}
	check.Report(cmp.Or(atMost("key", sequence.Key, 255), span("max_delay", sequence.MaxDelay)))
	switch {
	case sequence.Key == "":
		check.Report(invalid("key", "must not be empty; use the ID of what the jobs work on, such as an invoice"))
	case sequence.MaxDelay != 0 && mode != SequenceModeReplace:
		check.Report(invalid("max_delay", "applies only to the mode replace; remove it, or change the mode"))
	case mode == SequenceModeCollect:
		check.Between("size", int64(sequence.Size), 2, 1000)
	case sequence.Size != 0:
		check.Report(invalid("size", "applies only to the mode collect; remove it, or change the mode"))
	}
	return message, check.Err
}

// Collector is a payload type whose values are collected into lists. You enqueue one item at a time, and the handler from
// [HandleCollected] gets a slice of items. A job runs as soon as it is full, or else when [WithDelay] has passed since its
// first item.
//
//	func (e Event) Collect() corvo.Collect { return corvo.Collect{Key: e.Org, Size: 100} }
type Collector interface {
	Payload
	Collect() Collect
}

// Collect says how an item of a [Collector] is collected.
type Collect struct {
	// Key decides which items are collected together, in 1 to 255 bytes. Jobs with the same key run one at a time.
	Key string
	// Size is the most items that one job collects, from 2 to 1,000.
	Size int
	// HoldOnFailure holds a job that has failed for good, so that later jobs with its key wait for your decision.
	HoldOnFailure bool
}

// collect turns the job's payload into a list of one item.
func (c Collect) collect(job *corvov1.EnqueueRequest) error {
	job.PayloadJson = "[" + job.PayloadJson + "]"
	return WithSequence(Sequence{Key: c.Key, Mode: SequenceModeCollect, Size: c.Size, HoldOnFailure: c.HoldOnFailure}).applyToJob(job)
}

// flowOf returns the job's flow, and creates it if necessary.
func flowOf(job *corvov1.EnqueueRequest) *corvov1.Flow {
	if job.Flow == nil {
		job.Flow = new(corvov1.Flow)
	}
	return job.Flow
}

func checkCost(cost, least int) error {
	if cost < least || cost > costMax {
		return invalid("cost", fmt.Sprintf("must be %d to %d, not %d", least, costMax, cost))
	}
	return nil
}
