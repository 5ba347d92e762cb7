package corvo

import (
	"context"

	corvov1 "corvo.dev/corvo/gen/go/corvo/v1"
)

// Usage is what a call of an AI model, or anything else that costs, used since the last report.
type Usage struct {
	InputTokens         int64
	OutputTokens        int64
	CacheCreationTokens int64
	CacheReadTokens     int64
	// Model and Provider are cut at 128 bytes.
	Model    string
	Provider string
	// CostUSD is the cost in US dollars, at most 1,000,000.
	CostUSD float64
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
		Model:               validText(u.Model),
		Provider:            validText(u.Provider),
		CostUsd:             u.CostUSD,
	}
}

// Step is one step of a leased job: it takes effect as a whole or not at all.
type Step struct {
	// Jobs to add, at most 10,000. They become children of the job unless they have [WithParentID].
	Jobs []NewJob
	// Checkpoint for the next attempt or iteration, at most 256 KiB as JSON. nil: keeps the stored one.
	Checkpoint any
	// Usage since the last report.
	Usage Usage
	// Keep the job: the handler goes on. false: the step completes the job, and what the handler returns does not count.
	Keep bool
	// Result is stored with the job, at most 256 KiB as JSON. Not with Keep.
	Result any
	// ExitChain ends the chain of the job: no next step follows. Not with Keep.
	ExitChain bool
	// AgentStatus ends an iteration of an agent job. See AckOptions.AgentStatus. Not with Keep.
	AgentStatus string
	// HoldReason says why a person has to decide, at most 4 KiB.
	HoldReason string
}

// Stepped is the result of a step.
type Stepped struct {
	// State of the job: completed, active (kept), pending (next iteration), held, or cancelled (kept, but over its budget).
	State JobState
	// Added has one result per job of the step.
	Added []Enqueued
	// HoldReason says why an agent job is held. "": it is not.
	HoldReason string
}

// Step executes one step of a leased job atomically. The fence is that of the delivery; 0: the state of the lease
// decides. In a handler, use [Delivery.Step].
func (c *Client) Step(ctx context.Context, id string, fence uint64, step Step, options ...CallOption) (Stepped, error) {
	item, err := ackItem(id, AckOptions{
		Result: step.Result, Checkpoint: step.Checkpoint, Usage: step.Usage, ExitChain: step.ExitChain,
		AgentStatus: step.AgentStatus, HoldReason: step.HoldReason,
	})
	if err != nil {
		return Stepped{}, err
	}
	jobs, err := c.requests(ctx, step.Jobs)
	if err != nil {
		return Stepped{}, err
	}
	if len(jobs) > 0 {
		messages, err := c.messages(ctx, jobs)
		if err != nil {
			return Stepped{}, err
		}
		if len(messages) > 1 {
			return Stepped{}, &Error{Reason: TooLarge, Code: "invalid_argument", Field: "jobs",
				Message: "the jobs of a step must fit in one message: 10,000 jobs, 15 MiB"}
		}
	}
	answer, err := call(ctx, c, c.rpc.worker.Step, &corvov1.StepRequest{
		JobId:          id,
		Fence:          fence,
		Jobs:           jobs,
		Keep:           step.Keep,
		ResultJson:     item.ResultJson,
		CheckpointJson: item.CheckpointJson,
		Usage:          item.Usage,
		StepStatus:     item.StepStatus,
		AgentStatus:    item.AgentStatus,
		HoldReason:     item.HoldReason,
	}, options...)
	if err != nil {
		return Stepped{}, err
	}
	return Stepped{JobState(answer.State), enqueuedIDs(answer.JobIds, answer.Outcomes), answer.HoldReason}, nil
}
