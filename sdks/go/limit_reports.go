package corvo

// This file lets an attempt report to the job's limits: its real cost, and a pause after an API has rejected a call.

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	corvov1 "corvo.dev/corvo/gen/go/corvo/v1"
	"corvo.dev/corvo/internal/convert"
	"corvo.dev/corvo/internal/core"
)

// LimitReport tells one of a job's limits what happened during an attempt. Use it for jobs that you leased with
// [Client.Fetch]. A handler calls [Delivery.Charge] or returns [RateLimited] instead.
type LimitReport struct {
	// Name is the name of the limit.
	Name string
	// Cost is the attempt's real cost, from 0 to 1,000,000,000. Unless it is nil, it replaces the cost that the job was
	// enqueued with.
	Cost *int
	// Pause pauses the job's key for all workers for this long, up to 24h.
	Pause time.Duration
}

func encodeLimitReports(reports []LimitReport) (messages []*corvov1.LimitReport, err error) {
	for i, report := range reports {
		err = spanUpTo("pause", report.Pause, 24*time.Hour)
		message := &corvov1.LimitReport{Name: report.Name, PauseMs: core.Milliseconds(report.Pause)}
		if report.Cost != nil {
			message.Cost, err = new(uint32(*report.Cost)), cmp.Or(err, checkCost(*report.Cost, 0))
		}
		if err != nil {
			return nil, nested(fmt.Sprintf("limits[%d]", i), err)
		}
		messages = append(messages, message)
	}
	return messages, nil
}

// Charge reports the attempt's real cost to one of the job's rate limits, such as the tokens that a model has used. Calls
// for the same limit add up, and their sum replaces the cost that the job was enqueued with.
//
// Charge does not contact the server. The worker sends the sum when the attempt finishes, even if the attempt fails. Charge
// fails with [InvalidArgument] if the job does not use the limit, or if the cost is not between 0 and 1,000,000,000.
func (d *Delivery) Charge(limit string, cost int) error {
	if err := cmp.Or(d.checkOwnLimit("Charge", limit), checkCost(cost, 0)); err != nil {
		return err
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.charges == nil {
		d.charges = make(map[string]int)
	}
	d.charges[limit] = min(costMax, d.charges[limit]+cost)
	return nil
}

func (d *Delivery) checkOwnLimit(caller, limit string) error {
	remedy := "add the limit to the job with WithLimit"
	if d.Flow != nil && len(d.Flow.Limits) > 0 {
		names := convert.MapList(d.Flow.Limits, func(use LimitUse) string { return use.Name })
		if slices.Contains(names, limit) {
			return nil
		}
		remedy = "its limits are: " + strings.Join(names, ", ")
	}
	return invalid("limit", fmt.Sprintf("%.80q was passed to %s, but the job does not use it; %s", limit, caller, remedy))
}

// limitReports returns what an attempt with this outcome reports to the job's limits.
func (d *Delivery) limitReports(o *outcome) (reports []LimitReport) {
	if d.Flow == nil {
		return nil
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, use := range d.Flow.Limits {
		cost, isCharged := d.charges[use.Name]
		pause := d.pauses[use.Name]
		if o.kind == outcomeRateLimited && o.limit == use.Name {
			pause = o.delay
		}
		if pause > 0 {
			reports = append(reports, LimitReport{use.Name, &cost, pause})
		} else if isCharged {
			reports = append(reports, LimitReport{Name: use.Name, Cost: &cost})
		}
	}
	return reports
}

// notePause keeps the pause that a step's function has asked for, until the job leaves this worker.
func (d *Delivery) notePause(o *outcome) {
	if o.kind != outcomeRateLimited {
		return
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.pauses == nil {
		d.pauses = make(map[string]time.Duration)
	}
	d.pauses[o.limit] = o.delay
}

// checkedOutcome returns the outcome for what a handler has returned. An invalid [RateLimited] is an ordinary failure.
func (d *Delivery) checkedOutcome(err error) *outcome {
	o := outcomeOf(err)
	if o.kind != outcomeRateLimited {
		return o
	}
	if err := d.checkOwnLimit("RateLimited", o.limit); err != nil {
		return outcomeOf(err)
	}
	if o.delay > 24*time.Hour {
		return outcomeOf(invalid("pause", fmt.Sprintf("of RateLimited must be at most 24h, not %v", o.delay)))
	}
	return o
}
