package corvo

// This file buffers what a handler writes to its job's output, and sends it to the server. Writing never blocks, and output
// that the server rejects never fails the job.

import (
	"cmp"
	"context"
	"fmt"
	"sync"
	"time"
	"unicode/utf8"

	corvov1 "corvo.dev/corvo/gen/go/corvo/v1"
)

const (
	outputInterval = 100 * time.Millisecond
	entryBytesMax  = 64 << 10
	// Adjacent text is joined up to this size, because each join copies the text.
	joinedBytesMax = 4 << 10
	// Beyond this size, the oldest unsent entries are dropped. The server would drop them too, because it keeps 1 MiB.
	unsentOutputBytesMax = 4 << 20
)

// Write streams text, such as a model's tokens, to the job's output. It does not block. When the handler runs again after a
// suspension, text is skipped until the handler has passed its recorded steps. Inside a step, use [StepRun.Write].
func (j *Job[P]) Write(text string) { scope{job: j.Delivery}.writeText(text) }

// Data is like [Job.Write], for a value. It fails if the value cannot be encoded as JSON or exceeds 64 KiB.
func (j *Job[P]) Data(value any) error { return scope{job: j.Delivery}.writeData(value) }

// Write streams text, such as a model's tokens, to the job's output. It does not block. If the step runs again, readers are
// told to discard the text and data that it wrote before.
func (s *StepRun) Write(text string) { scope{s.execution.job, s}.writeText(text) }

// Data is like [StepRun.Write], for a value. It fails if the value cannot be encoded as JSON or exceeds 64 KiB.
func (s *StepRun) Data(value any) error { return scope{s.execution.job, s}.writeData(value) }

func (s scope) writeText(text string) {
	for text = validText(text); text != ""; {
		part := truncated(text, entryBytesMax)
		s.write(&corvov1.OutputEntry{Kind: corvov1.OutputKind_OUTPUT_KIND_TEXT, Text: part})
		text = text[len(part):]
	}
}

func (s scope) writeData(value any) error {
	text, err := jsonText("data", value)
	if err != nil {
		return err
	}
	if len(text) > entryBytesMax {
		return invalid("data", fmt.Sprintf("has %d bytes as JSON, and the limit is %d; write it in parts", len(text), entryBytesMax))
	}
	s.write(&corvov1.OutputEntry{Kind: corvov1.OutputKind_OUTPUT_KIND_DATA, DataJson: cmp.Or(text, "null")})
	return nil
}

// truncated shortens valid UTF-8 without splitting a character.
func truncated(text string, bytes int) string {
	for bytes < len(text) && !utf8.RuneStart(text[bytes]) {
		bytes--
	}
	return text[:min(bytes, len(text))]
}

func (s scope) write(entry *corvov1.OutputEntry) {
	d := s.job
	if d == nil || d.worker == nil { // a test has made the job by hand
		return
	}
	if e := d.currentExecution(); s.step == nil && e != nil && e.isReplaying() {
		return
	}
	d.mu.Lock()
	if d.output == nil && !d.isOutputClosed {
		// A replay does not repeat the handler's earlier text, so readers must keep it.
		d.output = &outputBuffer{job: d, sending: make(chan struct{}, 1), hasOutput: d.stepsCursor != ""}
	}
	output, isClosed := d.output, d.isOutputClosed
	d.mu.Unlock()
	if !isClosed {
		output.add(entry, s.step)
	}
}

// outputBuffer holds the unsent output of one delivery.
type outputBuffer struct {
	job *Delivery
	// sending is full during a flush, and guards the next two fields.
	sending    chan struct{}
	sent       uint32
	hasDropped bool

	mu        sync.Mutex
	entries   []*corvov1.OutputEntry
	bytes     int
	hasTimer  bool
	hasOutput bool // text or data has been written outside of steps
}

func entryBytes(entry *corvov1.OutputEntry) int {
	return bytesPerElement + len(entry.Step) + len(entry.Text) + len(entry.DataJson)
}

func (b *outputBuffer) add(entry *corvov1.OutputEntry, step *StepRun) {
	b.mu.Lock()
	defer b.mu.Unlock()
	hasOutput := &b.hasOutput
	if step != nil {
		entry.Step, hasOutput = step.Name, &step.hasOutput
	}
	if entry.Kind != corvov1.OutputKind_OUTPUT_KIND_LOG {
		entry.Reset_, *hasOutput = !*hasOutput, true
	}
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
		time.AfterFunc(outputInterval-time.Duration(time.Now().UnixNano())%outputInterval, func() { b.flush(b.job.worker.over) })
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
	for d, w := b.job, b.job.worker; len(entries) > 0; {
		count, bytes := batchPrefix(entries, entryBytes)
		chunk := &corvov1.OutputChunk{JobId: d.ID, Fence: d.Fence, Offset: b.sent, Entries: entries[:count]}
		entries, b.sent = entries[count:], b.sent+uint32(count)
		result, err := w.outputChunks.do(w.over, chunk, bytes)
		if result.GetError() != nil {
			err = frameError(result.Error)
		}
		if err != nil && !meansLostLease(err) && !b.hasDropped && w.over.Err() == nil {
			b.hasDropped = true
			w.emit(WorkerEvent{Type: EventOutputDropped, Job: d, Err: err})
		}
	}
}

// sendOutputChunks sends the output of many jobs, and keeps retrying during an outage.
func (w *Worker) sendOutputChunks(chunks []*corvov1.OutputChunk) ([]*corvov1.OutputChunkResult, *Error) {
	response, err := callUntilDone(w.over, w.client, w.client.rpc.output.AppendOutput, &corvov1.AppendOutputRequest{Chunks: chunks})
	if err != nil {
		return nil, toError(w.over, err)
	}
	return response.Results, nil
}

func (d *Delivery) flushOutput(ctx context.Context) {
	d.mu.Lock()
	output := d.output
	d.mu.Unlock()
	if output != nil {
		output.flush(ctx)
	}
}

// closeOutput makes the job drop later output. It returns true if this is the first call and there may be output to flush.
func (d *Delivery) closeOutput() bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	wasOpen := !d.isOutputClosed
	d.isOutputClosed = true
	return wasOpen && d.output != nil
}
