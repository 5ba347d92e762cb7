package corvo

import (
	"context"
	"iter"
	"time"

	corvov1 "corvo.dev/corvo/gen/go/corvo/v1"
)

// Batches groups jobs, and shows chains, dependencies and children. [Client.EnqueueBatch] makes a whole batch at once.
type Batches struct{ c *Client }

// Batch is a batch with the outcomes of its members: Total = Pending + Succeeded + Failed + Cancelled + Deleted.
type Batch struct {
	ID string
	// State is "open": jobs can join; "running": sealed; "completed": all members have ended, and the callback was added.
	State                                                 string
	Total, Pending, Succeeded, Failed, Cancelled, Deleted int64
	// CallbackQueue is the queue of the callback. "": there is none.
	CallbackQueue string
	// CallbackJobID is the job of the callback, after it was added.
	CallbackJobID string
	CreatedAt     time.Time
	CompletedAt   time.Time
}

func batchOf(b *corvov1.Batch) Batch {
	return Batch{
		ID: b.Id, State: b.State, Total: b.Total, Pending: b.Pending, Succeeded: b.Succeeded, Failed: b.Failed,
		Cancelled: b.Cancelled, Deleted: b.Deleted, CallbackQueue: b.CallbackQueue, CallbackJobID: b.CallbackJobId,
		CreatedAt: timeOf(b.CreatedAt), CompletedAt: timeOf(b.CompletedAt),
	}
}

func batchCallback(callback Payload) (*corvov1.BatchCallback, error) {
	if callback == nil {
		return &corvov1.BatchCallback{}, nil
	}
	job, options, err := followUp("callback", callback)
	return &corvov1.BatchCallback{
		CallbackQueue: job.GetQueue(), CallbackPayloadJson: job.GetPayloadJson(), CallbackOptions: options,
	}, err
}

// Create opens a batch and returns its ID. Jobs join it by [WithBatchID] until it is sealed. When it is sealed and all
// members have ended, the server adds the callback; nil: none.
func (b *Batches) Create(ctx context.Context, callback Payload, options ...CallOption) (string, error) {
	wire, err := batchCallback(callback)
	if err != nil {
		return "", err
	}
	request := &corvov1.CreateBatchRequest{
		CallbackQueue: wire.CallbackQueue, CallbackPayloadJson: wire.CallbackPayloadJson, CallbackOptions: wire.CallbackOptions,
	}
	answer, err := call(ctx, b.c, b.c.rpc.batches.CreateBatch, request, options...)
	return answer.GetBatchId(), err
}

// Seal closes a batch: no more jobs join. If all members have ended, it returns the ID of the callback's job.
func (b *Batches) Seal(ctx context.Context, id string, options ...CallOption) (callbackJobID string, err error) {
	answer, err := call(ctx, b.c, b.c.rpc.batches.SealBatch, &corvov1.SealBatchRequest{BatchId: id}, options...)
	return answer.GetCallbackJob().GetId(), err
}

// Get returns a batch. It fails with [NotFound] if there is none.
func (b *Batches) Get(ctx context.Context, id string) (Batch, error) {
	answer, err := call(ctx, b.c, b.c.rpc.batches.GetBatch, &corvov1.GetBatchRequest{BatchId: id})
	if err != nil {
		return Batch{}, err
	}
	return batchOf(answer.Batch), nil
}

// List returns the batches in a state, newest first. "": in any state.
func (b *Batches) List(ctx context.Context, state string) iter.Seq2[Batch, error] {
	return pages(func(cursor string) ([]Batch, string, error) {
		request := &corvov1.ListBatchesRequest{Limit: 100, Cursor: cursor, State: state}
		answer, err := call(ctx, b.c, b.c.rpc.batches.ListBatches, request)
		return convert(answer.GetBatches(), batchOf), answer.GetCursor(), err
	})
}

// ChainInfo is a chain and its progress.
type ChainInfo struct {
	ID string
	// State is "running", "completed", "exited" (a step ended it), "failed" or "cancelled".
	State string
	// Step is the newest step that has a job, from 0.
	Step  int
	Steps []ChainJob
	// OnFailure and OnExit are nil if the chain has none.
	OnFailure, OnExit *ChainJob
	CreatedAt         time.Time
	EndedAt           time.Time
}

// ChainJob is one job of a chain.
type ChainJob struct {
	Queue string
	// JobID is "" until the job was added.
	JobID string
}

func chainJob(s *corvov1.ChainStepInfo) *ChainJob {
	if s == nil {
		return nil
	}
	return &ChainJob{s.Queue, s.JobId}
}

// Chain returns a chain. It fails with [NotFound] if there is none.
func (b *Batches) Chain(ctx context.Context, id string) (ChainInfo, error) {
	answer, err := call(ctx, b.c, b.c.rpc.batches.GetChain, &corvov1.GetChainRequest{ChainId: id})
	if err != nil {
		return ChainInfo{}, err
	}
	return chainInfo(answer.Chain), nil
}

// Chains returns the chains in a state, newest first. "": in any state.
func (b *Batches) Chains(ctx context.Context, state string) iter.Seq2[ChainInfo, error] {
	return pages(func(cursor string) ([]ChainInfo, string, error) {
		request := &corvov1.ListChainsRequest{Limit: 100, Cursor: cursor, State: state}
		answer, err := call(ctx, b.c, b.c.rpc.batches.ListChains, request)
		return convert(answer.GetChains(), chainInfo), answer.GetCursor(), err
	})
}

func chainInfo(c *corvov1.ChainInfo) ChainInfo {
	step := func(s *corvov1.ChainStepInfo) ChainJob { return *chainJob(s) }
	return ChainInfo{
		ID: c.Id, State: c.State, Step: int(c.Step), Steps: convert(c.Steps, step), OnFailure: chainJob(c.OnFailure),
		OnExit: chainJob(c.OnExit), CreatedAt: timeOf(c.CreatedAt), EndedAt: timeOf(c.EndedAt),
	}
}

// Dependency is a job that another one waits for.
type Dependency struct {
	JobID string
	// State of the job. "missing": there is no such job, or no longer.
	State JobState
	// Met: it was completed while the other job waited.
	Met bool
	// Reason says in words what is missing. "": nothing.
	Reason string
}

func dependencies(list []*corvov1.JobDependency) []Dependency {
	return convert(list, func(d *corvov1.JobDependency) Dependency {
		return Dependency{d.JobId, JobState(d.State), d.Met, d.Reason}
	})
}

// Dependencies returns what a job waits for, and the IDs of up to 1,000 jobs that wait for it.
func (b *Batches) Dependencies(
	ctx context.Context, jobID string,
) (dependsOn []Dependency, dependents []string, err error) {
	answer, err := call(ctx, b.c, b.c.rpc.batches.GetDependencies, &corvov1.GetDependenciesRequest{JobId: jobID})
	return dependencies(answer.GetDependsOn()), answer.GetDependents(), err
}

// Children counts the jobs of one parent: Total = Pending + Succeeded + Failed + Cancelled + Deleted.
type Children struct {
	Total, Pending, Succeeded, Failed, Cancelled, Deleted int64
	// Newest has up to 1,000 of them, newest first. [Search.Jobs] with JobFilter.ParentID has all.
	Newest []FoundJob
}

// Children returns the children of a job. It need not exist any more. See [WithParentID].
func (b *Batches) Children(ctx context.Context, jobID string) (Children, error) {
	request := &corvov1.GetChildrenRequest{JobId: jobID, Limit: 1000}
	a, err := call(ctx, b.c, b.c.rpc.batches.GetChildren, request)
	if err != nil {
		return Children{}, err
	}
	return Children{a.Total, a.Pending, a.Succeeded, a.Failed, a.Cancelled, a.Deleted, convert(a.Jobs, foundJob)}, nil
}

// pages iterates over a list that the server returns page by page. The last cursor is empty.
func pages[T any](page func(cursor string) ([]T, string, error)) iter.Seq2[T, error] {
	return func(yield func(T, error) bool) {
		for cursor := ""; ; {
			items, next, err := page(cursor)
			if err != nil {
				var none T
				yield(none, err)
				return
			}
			for _, item := range items {
				if !yield(item, nil) {
					return
				}
			}
			if cursor = next; cursor == "" {
				return
			}
		}
	}
}

func convert[From, To any](list []From, each func(From) To) []To {
	if len(list) == 0 {
		return nil
	}
	converted := make([]To, len(list))
	for i, item := range list {
		converted[i] = each(item)
	}
	return converted
}
