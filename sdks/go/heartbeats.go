package corvo

// This file renews a worker's leases, and follows the commands of operators.

import (
	"context"
	"slices"
	"time"

	corvov1 "corvo.dev/corvo/gen/go/corvo/v1"
)

// jobsPerHeartbeat limits one call, so that it does not delay others on a busy server.
const jobsPerHeartbeat = 1_000

// heartbeats renews all leases after a third of their duration. A failed heartbeat never cancels a handler, because
// lease timers are paused while the server is down. Only the server can say that a lease is lost.
func (w *Worker) heartbeats(ctx context.Context) {
	interval := w.o.lease / 3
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
func (w *Worker) leasedJobs() []*Delivery {
	w.mu.Lock()
	defer w.mu.Unlock()
	jobs := make([]*Delivery, 0, len(w.held))
	for _, d := range w.held {
		if d.state != stateLost && !d.isAcknowledged() {
			jobs = append(jobs, d)
		}
	}
	return jobs
}

func (w *Worker) heartbeat(ctx context.Context, jobs []*Delivery, limit time.Duration) {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	request := &corvov1.HeartbeatRequest{Worker: w.facts(false), Jobs: make(map[string]*corvov1.HeartbeatJobUpdate, len(jobs))}
	for _, d := range jobs {
		request.Jobs[d.ID] = &corvov1.HeartbeatJobUpdate{Fence: d.Fence, LeaseDuration: seconds(d.Lease)}
	}
	answer, err := call(ctx, w.client, w.client.rpc.worker.Heartbeat, request)
	if err != nil {
		if len(jobs) > 0 && w.over.Err() == nil {
			w.emit(WorkerEvent{Type: EventConnectionLost, During: "heartbeat", Err: err})
		}
		return
	}
	w.health.heard()
	w.obey(answer.Order)
	for _, d := range jobs {
		if said := answer.Jobs[d.ID]; said != nil {
			one := heartbeatResultOf(said)
			d.renewed(one)
			if one.Lost {
				w.lose(d)
			} else if e := d.currentExecution(); e != nil {
				e.refresh(said.StepsCursor)
			}
		}
	}
}

// confirmed renews leases that may have been granted long ago, and returns the jobs that this worker still holds. The
// worker cannot work that out itself, because lease timers are paused while the server is down.
func (w *Worker) confirmed(ctx context.Context, jobs []*corvov1.FetchBatchJob) ([]*corvov1.FetchBatchJob, *Error) {
	ctx, cancel := context.WithTimeout(ctx, w.o.lease/3)
	defer cancel()
	var kept []*corvov1.FetchBatchJob
	for part := range slices.Chunk(jobs, jobsPerHeartbeat) {
		request := &corvov1.HeartbeatRequest{Jobs: make(map[string]*corvov1.HeartbeatJobUpdate, len(part))}
		for _, job := range part {
			request.Jobs[job.JobId] = &corvov1.HeartbeatJobUpdate{Fence: job.Fence, LeaseDuration: job.LeaseDuration}
		}
		answer, err := call(ctx, w.client, w.client.rpc.worker.Heartbeat, request)
		if err != nil {
			return nil, toError(ctx, err)
		}
		for _, job := range part {
			if said := answer.Jobs[job.JobId]; said == nil || !heartbeatResultOf(said).Lost {
				kept = append(kept, job)
			}
		}
	}
	return kept, nil
}

// leave tells the server that this worker is exiting. It gives up after a second.
func (w *Worker) leave(ctx context.Context) {
	if !w.health.wasHeard() {
		return
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Second)
	defer cancel()
	_, _ = call(ctx, w.client, w.client.rpc.worker.Heartbeat, &corvov1.HeartbeatRequest{Worker: w.facts(true)})
}

// facts returns the details that the server lists for this worker. A very long list of queues is left out, so that it
// cannot make a heartbeat fail.
func (w *Worker) facts(isLeaving bool) *corvov1.WorkerFacts {
	w.mu.Lock()
	queues := slices.Clone(w.queues.names)
	w.mu.Unlock()
	facts := &corvov1.WorkerFacts{
		WorkerId: w.o.workerID, Hostname: w.o.hostname, Sdk: sdkName, SdkVersion: sdkVersion, Version: w.o.version,
		Slots: int32(w.o.concurrency), Queues: queues, Capabilities: []string{"quiet", "stop"}, Leaving: isLeaving,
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
	changed := order != w.order && w.stopping.Err() == nil
	if changed {
		w.order = order
	}
	w.mu.Unlock()
	if !changed {
		return
	}
	w.emit(WorkerEvent{Type: EventOrdered, Order: order})
	if order == "stop" {
		w.stop()
	}
	w.changed()
}
