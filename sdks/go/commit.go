package corvo

// This file defines commits, which save a checkpoint, report usage and enqueue child jobs atomically.

import (
	"context"

	corvov1 "corvo.dev/corvo/gen/go/corvo/v1"
	"corvo.dev/corvo/internal/core"
)

// Usage holds the tokens and cost of a model call or another paid operation. Budgets and usage reports are based on it.
type Usage struct {
	InputTokens         int64
	OutputTokens        int64
	CacheCreationTokens int64
	CacheReadTokens     int64
	// Model and Provider name the service that was used. They are truncated to 128 bytes.
	Model    string
	Provider string
	// CostUSD is the cost in US dollars, at most 1,000,000.
	CostUSD float64
	// Free says that a CostUSD of 0 is the real cost. In a step, tokens or a model with neither have an unknown cost.
	Free bool
}

func (u Usage) wire() *corvov1.UsageReport {
	if u == (Usage{}) {
		return nil
	}
	return &corvov1.UsageReport{
		InputTokens:         u.InputTokens,
		OutputTokens:        u.OutputTokens,
		CacheCreationTokens: u.CacheCreationTokens,
		CacheReadTokens:     u.CacheReadTokens,
		Model:               core.ValidText(u.Model),
		Provider:            core.ValidText(u.Provider),
		CostUsd:             u.CostUSD,
	}
}

// Commit holds the changes that a commit makes. Either all of them take effect, or none does.
type Commit struct {
	// Jobs lists up to 10,000 jobs to enqueue. They become children of this job unless they have [WithParentID].
	Jobs []NewJob
	// Checkpoint replaces the job's checkpoint unless it is nil. It can be up to 4 MB of JSON by default.
	Checkpoint any
	// Usage holds the tokens and cost that were used since the last report.
	Usage Usage
	// Keep keeps the job running. By default, the commit completes the job, and the handler's return value is ignored.
	Keep bool
	// Result is the job's result, at most 4 MB of JSON by default. You cannot combine it with Keep.
	Result any
	// ExitChain skips the remaining jobs of the chain. You cannot combine it with Keep.
	ExitChain bool
	// AgentStatus finishes an iteration of an agent job, like AckOptions.AgentStatus. You cannot combine it with Keep.
	AgentStatus string
	// HoldReason tells the approver why the job is held, in at most 4 KiB.
	HoldReason string
	// Limits reports the attempt's real cost to the job's limits, or pauses their keys.
	Limits []LimitReport
}

// Committed is the result of a commit.
type Committed struct {
	// State is the job's state after the commit. With Keep, it is active unless a budget has stopped the job. It is pending
	// if an agent job waits for its next iteration.
	State JobState
	// Added has one result for each job that the commit enqueued.
	Added []Enqueued
	// HoldReason says why an agent job is held. It is empty for any other state.
	HoldReason string
}

// Commit atomically applies a commit to a job that you leased with [Client.Fetch]. Pass the job's Fence; with 0, the commit
// applies to whichever lease is current. In a handler, use [Delivery.Commit] instead.
func (c *Client) Commit(ctx context.Context, id string, fence uint64, commit Commit, options ...CallOption) (Committed, error) {
	return c.commit(ctx, id, fence, commit, "", options...)
}

func (c *Client) commit(ctx context.Context, id string, fence uint64, commit Commit, resultError string, options ...CallOption) (Committed, error) {
	item, err := ackItem(id, AckOptions{
		Result: commit.Result, Checkpoint: commit.Checkpoint, Usage: commit.Usage, ExitChain: commit.ExitChain,
		AgentStatus: commit.AgentStatus, HoldReason: commit.HoldReason, Limits: commit.Limits,
	})
	if err != nil {
		return Committed{}, err
	}
	jobs, err := c.requests(ctx, commit.Jobs)
	if err != nil {
		return Committed{}, err
	}
	request := &corvov1.CommitRequest{
		JobId:          id,
		Fence:          fence,
		Jobs:           jobs,
		Keep:           commit.Keep,
		ResultJson:     item.ResultJson,
		ResultError:    resultError,
		CheckpointJson: item.CheckpointJson,
		Usage:          item.Usage,
		StepStatus:     item.StepStatus,
		AgentStatus:    item.AgentStatus,
		HoldReason:     item.HoldReason,
		Limits:         item.Limits,
	}
	if request.RequestId, err = requestIDOf(options); err != nil { // the codec needs it as its seed
		return Committed{}, err
	}
	if err := c.encodeAndCheck(ctx, request, jobs); err != nil {
		return Committed{}, err
	}
	answer, err := call(ctx, c, c.rpc.worker.Commit, request, options...)
	if err != nil {
		return Committed{}, err
	}
	return Committed{JobState(answer.State), enqueuedIDs(answer.JobIds, answer.Outcomes), answer.HoldReason}, nil
}
