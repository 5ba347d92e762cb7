package worker

// This file renews a worker's leases, and follows the commands of operators.

import (
	"context"
	"slices"
	"time"

	corvov1 "corvo.dev/corvo/gen/go/corvo/v1"
	"corvo.dev/corvo/internal/core"
	"corvo.dev/corvo/internal/transport"
)

// jobsPerHeartbeat limits one call, so that it does not delay others on a busy server.
const jobsPerHeartbeat = 1_000

// heartbeats renews all leases after a third of their duration. A failed heartbeat never cancels a handler, because
// lease timers are paused while the server is down. Only the server can say that a lease is lost.
func (w *Worker) heartbeats(ctx context.Context) {
	interval := w.o.Lease / 3
	ticker := time.NewTicker(interval)
	defer ticker.Stop()
	w.heartbeat(ctx, nil, interval)
	for {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		case <-w.leasesChanged:
		}
		jobs := w.leasedJobs()
		for first := true; first || len(jobs) > 0; first = false {
			part := jobs[:min(len(jobs), jobsPerHeartbeat)]
			jobs = jobs[len(part):]
			w.heartbeat(ctx, part, interval)
		}
	}
}

// leasedJobs returns the jobs whose leases are to be renewed.
func (w *Worker) leasedJobs() []*Job {
	w.mu.Lock()
	defer w.mu.Unlock()
	jobs := make([]*Job, 0, len(w.held))
	for _, j := range w.held {
		if j.state != stateLost && !j.Attempt.IsAcknowledged() {
			jobs = append(jobs, j)
		}
	}
	return jobs
}

func (w *Worker) heartbeat(ctx context.Context, jobs []*Job, limit time.Duration) {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	request := &corvov1.HeartbeatRequest{Worker: w.facts(false), Jobs: make(map[string]*corvov1.HeartbeatJobUpdate, len(jobs))}
	for _, j := range jobs {
		request.Jobs[j.id] = &corvov1.HeartbeatJobUpdate{Fence: j.fence, LeaseDuration: j.leaseSeconds}
	}
	answer, err := transport.Call(ctx, w.client, w.client.Worker.Heartbeat, request)
	if err != nil {
		if len(jobs) > 0 && w.Over.Err() == nil {
			w.emit(Event{Type: eventConnectionLost, During: "heartbeat", Err: err})
		}
		return
	}
	w.health.heard()
	w.obey(answer.Order)
	for _, j := range jobs {
		if said := answer.Jobs[j.id]; said != nil {
			j.Attempt.Renewed(said)
		}
	}
}

// confirmed renews leases that may have been granted long ago, and returns the jobs that this worker still holds. The
// worker cannot work that out itself, because lease timers are paused while the server is down.
func (w *Worker) confirmed(ctx context.Context, jobs []*corvov1.FetchBatchJob) ([]*corvov1.FetchBatchJob, *core.Error) {
	ctx, cancel := context.WithTimeout(ctx, w.o.Lease/3)
	defer cancel()
	var kept []*corvov1.FetchBatchJob
	for part := range slices.Chunk(jobs, jobsPerHeartbeat) {
		request := &corvov1.HeartbeatRequest{Jobs: make(map[string]*corvov1.HeartbeatJobUpdate, len(part))}
		for _, job := range part {
			request.Jobs[job.JobId] = &corvov1.HeartbeatJobUpdate{Fence: job.Fence, LeaseDuration: job.LeaseDuration}
		}
		answer, err := transport.Call(ctx, w.client, w.client.Worker.Heartbeat, request)
		if err != nil {
			return nil, transport.ToError(ctx, err)
		}
		for _, job := range part {
			switch said := answer.Jobs[job.JobId]; {
			case said == nil || !IsLost(said):
				kept = append(kept, job)
			case said.Stop != corvov1.StopCause_STOP_CAUSE_UNSPECIFIED: // the lease lasts until a report, even a rejected one
				_, _ = transport.Call(ctx, w.client, w.client.Worker.Release, &corvov1.ReleaseRequest{JobId: job.JobId, Fence: job.Fence, Unstarted: true})
			}
		}
	}
	return kept, nil
}

// IsLost reports whether the response to a heartbeat says that the work on a job should stop.
func IsLost(job *corvov1.HeartbeatJobResponse) bool {
	// If a budget has just stopped the job, the server still says "ok", but does not renew the lease.
	return job.Status != "ok" || (job.BudgetExceeded && job.LeaseExpiresAt == nil)
}

// leave tells the server that this worker is exiting. It gives up after a second.
func (w *Worker) leave(ctx context.Context) {
	if !w.health.wasHeard() {
		return
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Second)
	defer cancel()
	_, _ = transport.Call(ctx, w.client, w.client.Worker.Heartbeat, &corvov1.HeartbeatRequest{Worker: w.facts(true)})
}

// facts returns the details that the server lists for this worker. A very long list of queues is left out, so that it
// cannot make a heartbeat fail.
func (w *Worker) facts(isLeaving bool) *corvov1.WorkerFacts {
	w.mu.Lock()
	queues := slices.Clone(w.queues.names)
	w.mu.Unlock()
	facts := &corvov1.WorkerFacts{
		WorkerId: w.o.WorkerID, Hostname: w.o.Hostname, Sdk: transport.SDKName, SdkVersion: transport.SDKVersion, Version: w.o.Version,
		Slots: int32(w.o.Concurrency), Queues: queues, Capabilities: []string{"quiet", "stop"}, Leaving: isLeaving,
	}
	bytes := 0
	for _, queue := range queues {
		bytes += len(queue) + 66 // the server adds the namespace
	}
	if bytes > 4096 {
		facts.Queues = nil
	}
	return facts
}

// obey follows an operator's command. After "quiet", nothing is fetched until the operator resumes the worker.
func (w *Worker) obey(order string) {
	w.mu.Lock()
	changed := order != w.order && w.Stopping.Err() == nil
	if changed {
		w.order = order
	}
	w.mu.Unlock()
	if !changed {
		return
	}
	w.emit(Event{Type: eventOrdered, Order: order})
	if order == "stop" {
		w.stop()
	}
	w.changed()
}
