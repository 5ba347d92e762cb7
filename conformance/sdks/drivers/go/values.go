package main

import (
	"encoding/json"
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
	// Defined has the options of a follow-up's definition.
	Defined *jobOptions
	// TimeoutMs and AbortAfterMs are for the jobs of enqueueEach.
	TimeoutMs    float64
	AbortAfterMs *float64
}

type agentLimits struct {
	MaxIterations      int
	MaxCostUsd         float64
	IterationTimeoutMs float64
}

type chainLinks struct {
	Then      []newJob
	OnFailure *newJob
	OnExit    *newJob
}

type jobOptions struct {
	Priority            *corvo.Priority
	MaxAttempts         *float64
	Backoff             *corvo.Backoff
	BackoffBaseMs       *float64
	BackoffMaxMs        *float64
	DelayMs             *float64
	ScheduledAt         *time.Time
	UniqueKey           *string
	UniquePeriodSeconds *float64
	ExpireAfterMs       *float64
	Tags                map[string]any
	Checkpoint          json.RawMessage
	ParentID            *string
	BatchID             *string
	DependsOn           []string
	RequestID           *string
	IdempotencyKey      *string
	CallbackURL         *string
	Agent               *agentLimits
	Chain               *chainLinks

	IgnoreMissingDependencies bool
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

func (o jobOptions) list() []corvo.EnqueueOption {
	var list []corvo.EnqueueOption
	add := func(option corvo.EnqueueOption) { list = append(list, option) }
	duration := func(n *float64, option func(time.Duration) corvo.EnqueueOption) {
		if n != nil {
			add(option(ms(*n)))
		}
	}
	text := func(s *string, option func(string) corvo.EnqueueOption) {
		if s != nil {
			add(option(*s))
		}
	}
	if o.Priority != nil {
		add(corvo.WithPriority(*o.Priority))
	}
	if o.MaxAttempts != nil {
		add(corvo.WithMaxAttempts(whole("maxAttempts", *o.MaxAttempts)))
	}
	if o.Backoff != nil {
		add(corvo.WithBackoff(*o.Backoff))
	}
	duration(o.BackoffBaseMs, corvo.WithBackoffBase)
	duration(o.BackoffMaxMs, corvo.WithBackoffMax)
	duration(o.DelayMs, corvo.WithDelay)
	duration(o.ExpireAfterMs, corvo.WithExpireAfter)
	if o.ScheduledAt != nil {
		add(corvo.WithScheduledAt(*o.ScheduledAt))
	}
	text(o.UniqueKey, corvo.WithUniqueKey)
	if o.UniquePeriodSeconds != nil {
		add(corvo.WithUniquePeriod(ms(*o.UniquePeriodSeconds * 1000)))
	}
	if o.Tags != nil {
		add(corvo.WithTags(o.Tags))
	}
	if len(o.Checkpoint) > 0 {
		add(corvo.WithCheckpoint(o.Checkpoint))
	}
	text(o.IdempotencyKey, corvo.WithIdempotencyKey)
	text(o.CallbackURL, corvo.WithCallbackURL)
	text(o.ParentID, corvo.WithParentID)
	text(o.BatchID, corvo.WithBatchID)
	if len(o.DependsOn) > 0 {
		add(corvo.WithDependsOn(o.DependsOn...))
	}
	if o.IgnoreMissingDependencies {
		add(corvo.WithIgnoreMissingDependencies())
	}
	if o.RequestID != nil {
		add(corvo.WithRequestID(*o.RequestID))
	}
	if a := o.Agent; a != nil {
		add(corvo.WithAgent(corvo.Agent{
			MaxIterations: a.MaxIterations, MaxCostUSD: a.MaxCostUsd, IterationTimeout: ms(a.IterationTimeoutMs),
		}))
	}
	if c := o.Chain; c != nil {
		chain := corvo.Chain{OnFailure: step(c.OnFailure), OnExit: step(c.OnExit)}
		for _, one := range c.Then {
			chain.Then = append(chain.Then, step(&one))
		}
		add(corvo.WithChain(chain))
	}
	return list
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

func jobs(list []newJob) []corvo.NewJob {
	added := make([]corvo.NewJob, len(list))
	for i, job := range list {
		added[i] = corvo.Add(payload(job.Queue, job.Payload), job.Options.list()...)
	}
	return added
}

func addedOf(added corvo.Enqueued) object {
	return object{"id": added.ID, "duplicate": added.Duplicate}
}

func addedList(list []corvo.Enqueued) []object {
	result := make([]object, len(list))
	for i, one := range list {
		result[i] = addedOf(one)
	}
	return result
}

func fence(n uint64) string {
	if n == 0 {
		return ""
	}
	return strconv.FormatUint(n, 10)
}

func agentOf(a *corvo.AgentPosition) any {
	if a == nil {
		return nil
	}
	return object{
		"iteration": a.Iteration, "totalCostUsd": a.TotalCostUSD, "maxIterations": a.MaxIterations, "maxCostUsd": a.MaxCostUSD,
	}
}

func deliveryOf(j *corvo.Delivery) object {
	var checkpoint, tags json.RawMessage
	if err := errors2(j.LastCheckpoint(&checkpoint), j.Tags(&tags)); err != nil {
		panic(err)
	}
	return clean(object{
		"id": j.ID, "queue": j.Queue, "attempt": j.Attempt, "maxAttempts": j.MaxAttempts, "leaseSeconds": j.Lease.Seconds(),
		"fence": fence(j.Fence), "payload": j.RawPayload, "checkpoint": checkpoint, "tags": tags, "releases": j.Releases,
		"revisionNote": j.RevisionNote, "agent": agentOf(j.Agent),
	})
}

func errors2(a, b error) error {
	if a != nil {
		return a
	}
	return b
}

func jobOf(j *corvo.JobInfo) object {
	failures := []object{}
	for _, f := range j.Failures {
		failures = append(failures, object{"attempt": f.Attempt, "error": f.Error})
	}
	o := clean(object{
		"id": j.ID, "queue": j.Queue, "state": string(j.State), "priority": string(j.Priority), "attempt": j.Attempt,
		"maxAttempts": j.MaxAttempts, "releases": j.Releases, "backoff": string(j.Backoff),
		"backoffBaseMs": j.BackoffBase.Milliseconds(), "backoffMaxMs": j.BackoffMax.Milliseconds(),
		"uniqueKey": j.UniqueKey, "parentId": j.ParentID, "batchId": j.BatchID, "chainId": j.ChainID,
		"workerId": j.WorkerID, "fence": fence(j.Fence), "holdReason": j.HoldReason, "releaseReason": j.ReleaseReason,
		"agent": agentOf(j.Agent), "revisionNote": j.RevisionNote, "revisions": j.Revisions, "costUsd": j.CostUSD,
		"payload": j.Payload, "result": j.Result, "progress": j.Progress, "checkpoint": j.Checkpoint, "tags": j.Tags,
		"createdAt": j.CreatedAt, "startedAt": j.StartedAt, "completedAt": j.CompletedAt, "failedAt": j.FailedAt,
		"cancelledAt": j.CancelledAt, "scheduledAt": j.ScheduledAt, "expireAt": j.ExpireAt,
		"leaseExpiresAt": j.LeaseExpiresAt,
	})
	o["errors"] = failures
	if j.CallbackURL != "" {
		o["callbackUrl"] = j.CallbackURL
	}
	var artifacts []object
	for _, artifact := range j.Artifacts {
		artifacts = append(artifacts, object{"name": artifact.Name, "url": artifact.URL})
	}
	if artifacts != nil {
		o["artifacts"] = artifacts
	}
	if j.ChainID != "" {
		o["chainStep"] = j.ChainStep
	}
	return o
}

type usage struct {
	InputTokens, OutputTokens int64
	Model, Provider           string
	CostUsd                   float64
}

func (u usage) sdk() corvo.Usage {
	return corvo.Usage{
		InputTokens: u.InputTokens, OutputTokens: u.OutputTokens, Model: u.Model, Provider: u.Provider, CostUSD: u.CostUsd,
	}
}

type stepArgs struct {
	Jobs        []newJob
	Checkpoint  json.RawMessage
	Usage       usage
	Keep        bool
	Result      json.RawMessage
	AgentStatus string
	HoldReason  string
}

func (s stepArgs) sdk() corvo.Step {
	return corvo.Step{
		Jobs: jobs(s.Jobs), Checkpoint: value(s.Checkpoint), Usage: s.Usage.sdk(), Keep: s.Keep, Result: value(s.Result),
		AgentStatus: s.AgentStatus, HoldReason: s.HoldReason,
	}
}

func steppedOf(s corvo.Stepped) object {
	ids := make([]string, len(s.Added))
	for i, added := range s.Added {
		ids[i] = added.ID
	}
	return object{"state": string(s.State), "jobIds": ids}
}
