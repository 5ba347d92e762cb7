package worker

// This file buffers what a handler writes to its job's output, and sends it to the server. Writing never blocks, and output
// that the server rejects never fails the job.

import (
	"context"
	"sync"
	"time"

	corvov1 "corvo.dev/corvo/gen/go/corvo/v1"
	"corvo.dev/corvo/internal/core"
	"corvo.dev/corvo/internal/transport"
)

const (
	outputInterval = 100 * time.Millisecond
	// Adjacent text is joined up to this size, because each join copies the text.
	joinedBytesMax = 4 << 10
	// Beyond this size, the oldest unsent entries are dropped. The server would drop them too, because it keeps 1 MiB.
	unsentOutputBytesMax = 4 << 20
)

// openOutput returns the job's buffer, or nil if the job takes no more output.
func (j *Job) openOutput() *outputBuffer {
	j.mu.Lock()
	defer j.mu.Unlock()
	if j.isOutputClosed {
		return nil
	}
	if j.output == nil {
		j.output = &outputBuffer{job: j, sending: make(chan struct{}, 1)}
	}
	return j.output
}

// AddOutput buffers an entry. hasOutput records whether its step, or the handler outside of steps, has written text or data. The
// first such entry replaces those of earlier attempts. A replayed entry is not sent, because the server already has it.
func (j *Job) AddOutput(entry *corvov1.OutputEntry, hasOutput *bool, isReplayed bool) {
	b := j.openOutput()
	if b == nil {
		return
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if entry.Kind != corvov1.OutputKind_OUTPUT_KIND_LOG {
		entry.Reset_, *hasOutput = !*hasOutput, true
	}
	isEmpty := entry.Kind == corvov1.OutputKind_OUTPUT_KIND_TEXT && entry.Text == "" && !entry.Reset_
	if !isReplayed && !isEmpty {
		b.add(entry)
	}
}

// outputBuffer holds the unsent output of one delivery.
type outputBuffer struct {
	job *Job
	// sending is full during a flush, and guards the next two fields.
	sending    chan struct{}
	sent       uint32
	hasDropped bool

	mu       sync.Mutex
	entries  []*corvov1.OutputEntry
	bytes    int
	hasTimer bool
}

func entryBytes(entry *corvov1.OutputEntry) int {
	return core.BytesPerElement + len(entry.Step) + len(entry.Text) + len(entry.DataJson)
}

// add appends an entry to the unsent output. The caller holds b.mu.
func (b *outputBuffer) add(entry *corvov1.OutputEntry) {
	if last := len(b.entries) - 1; last >= 0 && canJoin(b.entries[last], entry) {
		b.entries[last].Text += entry.Text
		b.bytes += len(entry.Text)
		return
	}
	b.entries = append(b.entries, entry)
	for b.bytes += entryBytes(entry); b.bytes > unsentOutputBytesMax; b.entries = b.entries[1:] {
		b.bytes -= entryBytes(b.entries[0])
	}
	if !b.hasTimer { // the timers of all jobs fire together, so that they share requests
		b.hasTimer = true
		time.AfterFunc(outputInterval-time.Duration(time.Now().UnixNano())%outputInterval, func() { b.flush(b.job.worker.Over) })
	}
}

func canJoin(last, next *corvov1.OutputEntry) bool {
	return last.Kind == corvov1.OutputKind_OUTPUT_KIND_TEXT && next.Kind == last.Kind && next.Step == last.Step &&
		!next.Reset_ && len(last.Text)+len(next.Text) <= joinedBytesMax
}

// flush returns when the server has responded to everything that was written before the call, or the context is done.
func (b *outputBuffer) flush(ctx context.Context) {
	select {
	case b.sending <- struct{}{}:
	case <-ctx.Done():
		return
	}
	done := make(chan struct{})
	go func() { // chunks must stay in order even if the caller stops waiting
		b.send()
		<-b.sending
		close(done)
	}()
	select {
	case <-done:
	case <-ctx.Done():
	}
}

func (b *outputBuffer) send() {
	b.mu.Lock()
	entries := b.entries
	b.entries, b.bytes, b.hasTimer = nil, 0, false
	b.mu.Unlock()
	for j, w := b.job, b.job.worker; len(entries) > 0; {
		count, bytes := core.BatchPrefix(entries, entryBytes)
		chunk := &corvov1.OutputChunk{JobId: j.id, Fence: j.fence, Offset: b.sent, Entries: entries[:count]}
		entries, b.sent = entries[count:], b.sent+uint32(count)
		result, err := w.outputChunks.Do(w.Over, chunk, bytes)
		if result.GetError() != nil {
			err = transport.FrameError(result.Error)
		}
		isLost := err != nil && (err.Reason == core.StaleFence || err.Reason == core.WrongState || err.Reason == core.NotFound)
		if err != nil && !isLost && !b.hasDropped && w.Over.Err() == nil {
			b.hasDropped = true
			w.emit(Event{Type: eventOutputDropped, Job: j, Err: err})
		}
	}
}

// sendOutputChunks sends the output of many jobs, and keeps retrying during an outage.
func (w *Worker) sendOutputChunks(chunks []*corvov1.OutputChunk) ([]*corvov1.OutputChunkResult, *core.Error) {
	response, err := transport.CallUntilDone(w.Over, w.client, w.client.Output.AppendOutput, &corvov1.AppendOutputRequest{Chunks: chunks})
	if err != nil {
		return nil, transport.ToError(w.Over, err)
	}
	return response.Results, nil
}

// FlushOutput waits until the server has the output so far, or the context is done.
func (j *Job) FlushOutput(ctx context.Context) {
	j.mu.Lock()
	output := j.output
	j.mu.Unlock()
	if output != nil {
		output.flush(ctx)
	}
}

// CloseOutput makes the job drop later output. It returns true if this is the first call and there may be output to flush.
func (j *Job) CloseOutput() bool {
	j.mu.Lock()
	defer j.mu.Unlock()
	wasOpen := !j.isOutputClosed
	j.isOutputClosed = true
	return wasOpen && j.output != nil
}
