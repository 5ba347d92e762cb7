package admin

// This file sets and deletes budgets, which take a [BudgetScope]. The other calls of [Budgets] are generated.

import (
	"context"

	"corvo.dev/corvo"
	corvov1 "corvo.dev/corvo/gen/go/corvo/v1"
	"corvo.dev/corvo/internal/convert"
)

// BudgetScope is what a budget limits. Use [QueueBudget], [TagBudget] or [GlobalBudget].
type BudgetScope struct {
	kind, target, namespace string
	allNamespaces           bool
}

// GlobalBudget limits all jobs of a namespace together.
var GlobalBudget = BudgetScope{kind: "global", target: "*"}

// QueueBudget limits the jobs of a queue.
func QueueBudget(queue string) BudgetScope { return BudgetScope{kind: "queue", target: queue} }

// TagBudget limits the jobs with a tag, given as key and value.
func TagBudget(key, value string) BudgetScope {
	return BudgetScope{kind: "tag", target: key + ":" + value}
}

// InAllNamespaces returns the global or tag scope that all namespaces share. Only the server's admin can use it.
func (s BudgetScope) InAllNamespaces() BudgetScope {
	return BudgetScope{kind: s.kind, target: s.target, allNamespaces: true}
}

// String returns the kind of the scope and its target, such as "queue mail".
func (s BudgetScope) String() string { return s.kind + " " + s.target }

// BudgetScope returns the budget's scope in the form that [Budgets.Set] and [Budgets.Delete] take.
func (b BudgetInfo) BudgetScope() BudgetScope {
	return BudgetScope{b.Scope, b.Target, b.Namespace, b.Namespace == ""}
}

// OnExceed says what happens when a budget is exceeded.
type OnExceed string

// The values of [OnExceed].
const (
	ExceedHold   OnExceed = "hold"       // Jobs are held until the next day, or until a person approves them.
	ExceedReject OnExceed = "reject"     // Fetches fail, and a job that exceeds its own limit is cancelled.
	ExceedAlert  OnExceed = "alert_only" // The server only emits an event.
)

// Budget holds the limits of a budget in US dollars, each from 0 to 1,000,000. A new budget needs at least one of them.
type Budget struct {
	// DailyUSD is the limit per UTC day, or nil to leave it as it is.
	DailyUSD *float64
	// PerJobUSD is the limit per job, or nil to leave it as it is.
	PerJobUSD *float64
	// RemoveDailyUSD removes the limit per day.
	RemoveDailyUSD bool
	// RemovePerJobUSD removes the limit per job.
	RemovePerJobUSD bool
	// OnExceed says what happens when a limit is exceeded. The default for a new budget is [ExceedHold].
	OnExceed OnExceed
}

// Set creates or updates the budget of a scope. An update keeps the settings that you omit. If you raise a limit, the
// jobs that it was holding can run again.
func (b *Budgets) Set(ctx context.Context, scope BudgetScope, budget Budget, options ...corvo.CallOption) error {
	check := new(convert.Check)
	if scope.kind == "queue" {
		check.Queue(scope.target)
	}
	_, err := checkedCall(ctx, b.c, check, b.c.rpc.budget.SetBudget, &corvov1.SetBudgetRequest{
		Scope: scope.kind, Target: scope.target, DailyUsd: budget.DailyUSD, PerJobUsd: budget.PerJobUSD,
		RemoveDailyUsd: budget.RemoveDailyUSD, RemovePerJobUsd: budget.RemovePerJobUSD,
		OnExceed: string(budget.OnExceed), Namespace: scope.namespace, AllNamespaces: scope.allNamespaces,
	}, options...)
	return err
}

// Delete deletes a budget and releases the jobs that it was holding. It succeeds even if the budget does not exist.
func (b *Budgets) Delete(ctx context.Context, scope BudgetScope, options ...corvo.CallOption) error {
	request := &corvov1.DeleteBudgetRequest{
		Scope: scope.kind, Target: scope.target, Namespace: scope.namespace, AllNamespaces: scope.allNamespaces,
	}
	_, err := checkedCall(ctx, b.c, new(convert.Check), b.c.rpc.budget.DeleteBudget, request, options...)
	return err
}
