package corvo

import (
	"context"
	"encoding/json"
	"errors"
	"strings"
	"sync"
	"time"
	"unicode/utf8"

	corvov1 "corvo.dev/corvo/gen/go/corvo/v1"
)

// Job is what a handler gets: a delivery with its payload.
type Job[P any] struct {
	*Delivery
	Payload P
}

// Delivery is one delivery of a job to a worker. Its methods can be called from several goroutines.
type Delivery struct {
	ID    string
	Queue string
	// RawPayload is the payload as it was sent.
	RawPayload json.RawMessage
	// Attempt is the number of this attempt, from 1.
	Attempt     int
	MaxAttempts int
	// Releases is how often workers have released or snoozed the job. Releases are no attempts.
	Releases int
	// Fence rises with each delivery of any job. Write it beside what you write elsewhere, and let your store refuse
	// smaller ones, so that a worker that has lost its lease changes nothing:
	//
	//	UPDATE invoices SET status = 'paid', fence = $2 WHERE id = $1 AND fence < $2
	Fence uint64
	// Lease is the time until another worker gets the job, unless a heartbeat arrives.
	Lease time.Duration
	// Agent is the position of an agent job. nil: it is another job.
	Agent *AgentPosition
	// RevisionNote is what a person said when the job was sent back. "": nothing.
	RevisionNote string
	// Traceparent is the W3C trace context of the producer. "": none.
	Traceparent string

	client     *Client
	checkpoint string
	tags       string

	// The worker's mutex guards these fields.
	handler   *handler
	fetchedAt time.Time
	state     deliveryState
	slot      slotUse
	cancel    context.CancelCauseFunc

	mu             sync.Mutex
	result         string
	artifacts      []Artifact
	exitsChain     bool
	acknowledged   bool // by a step: nothing is left to report
	lostBy         *Error
	leaseExpiresAt time.Time
}

type deliveryState int

const (
	stateReady    deliveryState = iota // waits for a free slot
	stateRunning                       // is with its handler
	stateFinished                      // has an outcome that the server is being told
	stateLost                          // belongs to another worker, or was cancelled
)

// slotUse says whether a job's handler is running. A handler can outlast its attempt, for example after its time limit.
type slotUse int

const (
	slotNone  slotUse = iota // the handler has not started, or has returned
	slotTaken                // the handler runs
	slotLost                 // the handler is stuck, and its slot has gone to another job
)

func newDelivery(c *Client, j *corvov1.FetchBatchJob) *Delivery {
	return &Delivery{
		ID: j.JobId, Queue: j.Queue, RawPayload: rawJSON(j.PayloadJson), Attempt: int(j.Attempt),
		MaxAttempts: int(j.MaxRetries), Releases: int(j.Releases), Fence: j.Fence,
		Lease: time.Duration(j.LeaseDuration) * time.Second, Agent: agentPosition(j.Agent), RevisionNote: j.RevisionNote,
		Traceparent: j.Traceparent, client: c, checkpoint: j.CheckpointJson, tags: j.TagsJson,
	}
}

// Tags reads the tags of the job into the value that tags points to, for example a map[string]string.
func (d *Delivery) Tags(tags any) error { return unmarshal(d.tags, tags) }

// LastCheckpoint reads what an earlier attempt or iteration has stored last into the value that checkpoint points to. If
// there is none, the value stays as it is.
func (d *Delivery) LastCheckpoint(checkpoint any) error { return unmarshal(d.checkpoint, checkpoint) }

// LeaseExpiresAt is the earliest end of the lease, by the server's clock. Zero: before the first heartbeat. The worker
// renews leases by itself.
func (d *Delivery) LeaseExpiresAt() time.Time {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.leaseExpiresAt
}

// SetResult sets the result of the job, at most 256 KiB as JSON. It counts when the handler returns nil. Default: an empty
// object.
func (d *Delivery) SetResult(result any) error {
	text, err := jsonText("result", result)
	if err != nil {
		return err
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	d.result = text
	return nil
}

// Artifact is a file that belongs to the result of a job.
type Artifact struct {
	Name string
	// URL is where the file is stored, or a "data:" URL with its content. The server neither checks nor reads it.
	URL string
}

// AddArtifact lists a file with the job's result. It counts when the handler returns nil. A job can have 100 artifacts,
// whose names and URLs have at most 256 KiB together; with more, the attempt fails.
func (d *Delivery) AddArtifact(name, url string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.artifacts = append(d.artifacts, Artifact{name, url})
}

// ExitChain makes this job the last step of its chain. It counts when the handler returns nil.
func (d *Delivery) ExitChain() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.exitsChain = true
}

// Result returns what SetResult has set, as JSON. Middleware can look at it. nil: nothing.
func (d *Delivery) Result() json.RawMessage {
	d.mu.Lock()
	defer d.mu.Unlock()
	return rawJSON(d.result)
}

// Checkpoint stores where the job is, for [Delivery.LastCheckpoint] of the next attempt: any value, at most 256 KiB as
// JSON. It fails with [LeaseLost] if the job is no longer this worker's. After [Shutdown], a handler has 2 s to
// store a last one, with the same context.
func (d *Delivery) Checkpoint(ctx context.Context, checkpoint any) error {
	text, err := jsonText("checkpoint", checkpoint)
	if err != nil {
		return err
	}
	if text == "" {
		text = "null"
	}
	if isObject(text) { // a heartbeat, which also renews the lease, takes nothing else
		_, err = d.beat(ctx, Beat{Checkpoint: json.RawMessage(text)})
		return err
	}
	_, err = d.Step(ctx, Step{Checkpoint: json.RawMessage(text), Keep: true})
	if errors.Is(err, StaleFence) || errors.Is(err, WrongState) || errors.Is(err, NotFound) {
		return leaseLost()
	}
	return err
}

// Progress shows people where the job is: a value whose JSON is an object. It fails with [LeaseLost] if the job is no
// longer this worker's.
func (d *Delivery) Progress(ctx context.Context, progress any) error {
	_, err := d.beat(ctx, Beat{Progress: progress})
	return err
}

// Usage reports what was used since the last report. over: the job costs more than a budget allows. The budget may hold
// or cancel it; then the handler's context ends. If the answer of a report is lost, it may count twice; a [Step] counts
// once.
func (d *Delivery) Usage(ctx context.Context, usage Usage) (over bool, err error) {
	beaten, err := d.beat(ctx, Beat{Usage: usage})
	return beaten.OverBudget, err
}

func (d *Delivery) beat(ctx context.Context, beat Beat) (Beaten, error) {
	if err := d.lostError(); err != nil {
		return Beaten{}, err
	}
	ctx, cancel := lastWords(ctx)
	defer cancel()
	beat.Fence, beat.Lease = d.Fence, d.Lease
	beaten, err := d.client.Heartbeat(ctx, map[string]Beat{d.ID: beat})
	if err != nil {
		return Beaten{}, err
	}
	one := beaten[d.ID]
	d.renewed(one)
	if one.Lost {
		return one, leaseLost()
	}
	return one, nil
}

// Step executes one step of the job, as a whole or not at all: checkpoint, usage, result, and jobs to add. Without Keep it
// completes the job, and what the handler returns does not count.
func (d *Delivery) Step(ctx context.Context, step Step) (Stepped, error) {
	if err := d.lostError(); err != nil {
		return Stepped{}, err
	}
	ctx, cancel := lastWords(ctx)
	defer cancel()
	stepped, err := d.client.Step(ctx, d.ID, d.Fence, step)
	if err == nil && stepped.State != StateActive {
		d.mu.Lock()
		d.acknowledged = true
		d.mu.Unlock()
	}
	return stepped, err
}

// lastWords lets a handler store a checkpoint with its own context although the worker stops.
func lastWords(ctx context.Context) (context.Context, context.CancelFunc) {
	if errors.Is(context.Cause(ctx), Shutdown) {
		return context.WithTimeout(context.WithoutCancel(ctx), graceTime)
	}
	return ctx, func() {}
}

func (d *Delivery) lostError() error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.lostBy != nil && d.lostBy.Reason != Shutdown {
		return d.lostBy
	}
	return nil
}

func (d *Delivery) isAcknowledged() bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.acknowledged
}

func (d *Delivery) renewed(answer Beaten) {
	if !answer.LeaseExpiresAt.IsZero() {
		d.mu.Lock()
		defer d.mu.Unlock()
		d.leaseExpiresAt = answer.LeaseExpiresAt
	}
}

// end ends the handler's context. The first reason counts.
func (d *Delivery) end(reason *Error) {
	d.mu.Lock()
	if d.lostBy == nil || d.lostBy.Reason == Shutdown {
		d.lostBy = reason
	}
	d.mu.Unlock()
	if d.cancel != nil {
		d.cancel(reason)
	}
}

func (d *Delivery) endedBy(reason Reason) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.lostBy != nil && d.lostBy.Reason == reason
}

func leaseLost() *Error {
	return &Error{Reason: LeaseLost, Code: "aborted",
		Message: "the lease is lost: the job was cancelled, or another worker has it"}
}

func validText(text string) string {
	if utf8.ValidString(text) { // many times as fast
		return text
	}
	return strings.ToValidUTF8(text, "\uFFFD")
}
