package corvo

import (
	"context"
	"strings"
	"time"

	corvov1 "corvo.dev/corvo/gen/go/corvo/v1"
)

// Budgets limits costs and reports usage. Costs are what workers report: see [Usage].
type Budgets struct{ c *Client }

// BudgetScope is what a budget limits. Use [QueueBudget], [TagBudget] or [GlobalBudget].
type BudgetScope struct{ kind, target string }

// GlobalBudget limits all jobs together.
var GlobalBudget = BudgetScope{"global", "*"}

// QueueBudget limits the jobs of a queue.
func QueueBudget(queue string) BudgetScope { return BudgetScope{"queue", queue} }

// TagBudget limits the jobs with a tag, given as key and value.
func TagBudget(key, value string) BudgetScope { return BudgetScope{"tag", key + ":" + value} }

// String returns the scope like "queue mail".
func (s BudgetScope) String() string { return s.kind + " " + s.target }

// MarshalText returns the same as String, so that the scope of a budget shows in JSON.
func (s BudgetScope) MarshalText() ([]byte, error) { return []byte(s.String()), nil }

// UnmarshalText reads what MarshalText has written.
func (s *BudgetScope) UnmarshalText(text []byte) error {
	s.kind, s.target, _ = strings.Cut(string(text), " ")
	return nil
}

// OnExceed is what happens to jobs above a budget.
type OnExceed string

// What happens to jobs above a budget.
const (
	ExceedHold   OnExceed = "hold"       // they are held until the next day, or until a person approves them
	ExceedReject OnExceed = "reject"     // fetches fail; a job above its own limit is cancelled
	ExceedAlert  OnExceed = "alert_only" // the server only sends an event
)

// Budget is a limit in US dollars. It needs at least one of the two limits.
type Budget struct {
	// DailyUSD is the limit per UTC day, 0 to 1,000,000. nil: none.
	DailyUSD *float64
	// PerJobUSD is the limit per job, 0 to 1,000,000. nil: none.
	PerJobUSD *float64
	// OnExceed: default [ExceedHold].
	OnExceed OnExceed
}

// BudgetInfo is a budget with its state.
type BudgetInfo struct {
	Budget
	ID    string
	Scope BudgetScope
	// Namespace whose jobs it limits. "": the whole server.
	Namespace string
	// SpentUSD is the cost on this UTC day.
	SpentUSD float64
	// Exceeded: the daily limit is reached.
	Exceeded  bool
	ResetsAt  time.Time
	CreatedAt time.Time
}

func budgetInfo(b *corvov1.Budget) BudgetInfo {
	return BudgetInfo{
		Budget: Budget{b.DailyUsd, b.PerJobUsd, OnExceed(b.OnExceed)}, ID: b.Id, Scope: BudgetScope{b.Scope, b.Target},
		Namespace: b.Namespace, SpentUSD: b.SpentUsd, Exceeded: b.Exceeded, ResetsAt: timeOf(b.ResetsAt),
		CreatedAt: timeOf(b.CreatedAt),
	}
}

// List returns all budgets.
func (b *Budgets) List(ctx context.Context) ([]BudgetInfo, error) {
	answer, err := call(ctx, b.c, b.c.rpc.budgets.ListBudgets, &corvov1.ListBudgetsRequest{})
	return convert(answer.GetBudgets(), budgetInfo), err
}

// Set sets the budget of a scope and replaces the existing one. Jobs that it no longer holds can run again.
func (b *Budgets) Set(ctx context.Context, scope BudgetScope, budget Budget, options ...CallOption) error {
	if _, err := checkedQueue(scope.target); err != nil && scope.kind == "queue" {
		return err
	}
	_, err := call(ctx, b.c, b.c.rpc.budgets.SetBudget, &corvov1.SetBudgetRequest{
		Scope: scope.kind, Target: scope.target, DailyUsd: budget.DailyUSD, PerJobUsd: budget.PerJobUSD,
		OnExceed: string(budget.OnExceed),
	}, options...)
	return err
}

// Delete deletes a budget. An unknown one is a success, too.
func (b *Budgets) Delete(ctx context.Context, scope BudgetScope, options ...CallOption) error {
	request := &corvov1.DeleteBudgetRequest{Scope: scope.kind, Target: scope.target}
	_, err := call(ctx, b.c, b.c.rpc.budgets.DeleteBudget, request, options...)
	return err
}

// UsageTotals is the sum of usage reports.
type UsageTotals struct {
	// Key is the queue, model, provider or namespace of a group. "": all reports, or those that name none.
	Key                                  string
	InputTokens, OutputTokens            int64
	CacheCreationTokens, CacheReadTokens int64
	CostUSD                              float64
	// Reports is their number.
	Reports int64
}

// Usage returns what was used in a period that ends now (0: 24h), in total and by group, the most expensive first. groupBy is
// "queue", "model", "provider", "namespace" or "". The ledger outlives its jobs.
func (b *Budgets) Usage(
	ctx context.Context, period time.Duration, groupBy string,
) (total UsageTotals, groups []UsageTotals, err error) {
	request := &corvov1.GetUsageSummaryRequest{Period: periodText(period), GroupBy: groupBy}
	answer, err := call(ctx, b.c, b.c.rpc.budgets.GetUsageSummary, request)
	if err != nil {
		return UsageTotals{}, nil, err
	}
	t := answer.Totals
	total = UsageTotals{
		"", t.GetInputTokens(), t.GetOutputTokens(), t.GetCacheCreationTokens(), t.GetCacheReadTokens(), t.GetCostUsd(),
		t.GetCount(),
	}
	return total, convert(answer.Groups, func(g *corvov1.UsageGroup) UsageTotals {
		return UsageTotals{
			g.Key, g.InputTokens, g.OutputTokens, g.CacheCreationTokens, g.CacheReadTokens, g.CostUsd, g.Count,
		}
	}), nil
}

// Billing returns what each namespace has used in a period that ends now; 0: 24h. The Key of an item is its namespace.
// Callers of a namespace other than "default" see only their own. It fails with the reason INVALID_PERIOD for a
// negative period.
func (b *Budgets) Billing(ctx context.Context, period time.Duration) ([]UsageTotals, error) {
	answer, err := call(ctx, b.c, b.c.rpc.budgets.GetBillingSummary, &corvov1.GetBillingSummaryRequest{Period: periodText(period)})
	return convert(answer.GetSummary(), func(r *corvov1.BillingRow) UsageTotals {
		return UsageTotals{
			r.Namespace, r.InputTokens, r.OutputTokens, r.CacheCreationTokens, r.CacheReadTokens, r.CostUsd, r.Rows,
		}
	}), err
}

// periodText returns "" for 0, which is the server's default.
func periodText(period time.Duration) string {
	if period == 0 {
		return ""
	}
	return period.String()
}
