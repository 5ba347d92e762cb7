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

// Write streams text, such as a model's tokens, to the job's output. It does not block. When a handler with steps runs
// again, the text that it has written before is skipped. If that text has changed, readers are told to discard the old text.
// Inside a step, use [StepRun.Write].
func (j *Job[P]) Write(text string) { scope{job: j.Delivery}.writeText(text) }

// Data is like [Job.Write], for a value. It fails if the value cannot be encoded as JSON or exceeds 64 KiB.
func (j *Job[P]) Data(value any) error { return scope{job: j.Delivery}.writeData(value) }

// Write streams text, such as a model's tokens, to the job's output. It does not block. If the step runs again, readers are
// told to discard the text and data that it wrote before, even if text is empty.
func (s *StepRun) Write(text string) { scope{s.call.e.job, s}.writeText(text) }

// Data is like [StepRun.Write], for a value. It fails if the value cannot be encoded as JSON or exceeds 64 KiB.
func (s *StepRun) Data(value any) error { return scope{s.call.e.job, s}.writeData(value) }

func (s scope) writeText(text string) {
	if text == "" && s.step != nil {
		s.write(&corvov1.OutputEntry{Kind: corvov1.OutputKind_OUTPUT_KIND_TEXT})
	}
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
	isOwnLog := s.step == nil && entry.Kind == corvov1.OutputKind_OUTPUT_KIND_LOG
	if r := d.currentRollback(); r != nil && s.step == nil && (r.isCollecting() || !isOwnLog) {
		return
	}
	if e := d.currentExecution(); !isOwnLog || e == nil || !e.keepLog(entry) {
		d.addOutput(entry, s.step)
	}
}

// openOutput returns the job's buffer, or nil if the job takes no more output.
func (d *Delivery) openOutput() *outputBuffer {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.isOutputClosed {
		return nil
	}
	if d.output == nil {
		d.output = &outputBuffer{job: d, sending: make(chan struct{}, 1), own: newOwnOutput(d.outputPosition)}
	}
	return d.output
}

func (d *Delivery) addOutput(entry *corvov1.OutputEntry, step *StepRun) {
	b := d.openOutput()
	if b == nil {
		return
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	switch isLog := entry.Kind == corvov1.OutputKind_OUTPUT_KIND_LOG; {
	case step != nil && step.hasOutput && entry.Kind == corvov1.OutputKind_OUTPUT_KIND_TEXT && entry.Text == "":
		// An empty text is only useful as a reset.
	case step != nil:
		entry.Step, entry.Reset_, step.hasOutput = step.Name, !isLog && !step.hasOutput, step.hasOutput || !isLog
		b.add(positionedEntry{OutputEntry: entry})
	case isLog:
		b.add(positionedEntry{OutputEntry: entry})
	default:
		b.own.write(entry, b.add)
	}
}

// rewriteOutput replaces the text and data of earlier executions if the handler has ended with less than they wrote.
func (d *Delivery) rewriteOutput() {
	if d.outputPosition == "" || d.currentRollback() != nil {
		return
	}
	if b := d.openOutput(); b != nil {
		b.mu.Lock()
		defer b.mu.Unlock()
		b.own.rewrite(b.add)
	}
}

// outputBuffer holds the unsent output of one delivery.
type outputBuffer struct {
	job *Delivery
	// sending is full during a flush, and guards the next two fields.
	sending    chan struct{}
	sent       uint32
	hasDropped bool

	mu       sync.Mutex
	entries  []positionedEntry
	bytes    int
	hasTimer bool
	own      ownOutput
}

func entryBytes(entry positionedEntry) int {
	return bytesPerElement + len(entry.Step) + len(entry.Text) + len(entry.DataJson)
}

// add appends an entry to the unsent output. The caller holds b.mu.
func (b *outputBuffer) add(entry positionedEntry) {
	if last := len(b.entries) - 1; last >= 0 && canJoin(b.entries[last], entry) {
		b.entries[last].Text += entry.Text
		b.entries[last].position = entry.position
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

func canJoin(last, next positionedEntry) bool {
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
		chunk := &corvov1.OutputChunk{JobId: d.ID, Fence: d.Fence, Offset: b.sent}
		var position outputPosition
		for _, entry := range entries[:count] {
			chunk.Entries, position = append(chunk.Entries, entry.OutputEntry), cmp.Or(entry.position, position)
		}
		chunk.Position = position.String()
		entries, b.sent = entries[count:], b.sent+uint32(count)
		result, err := w.outputChunks.do(w.over, chunk, bytes)
		if result.GetError() != nil {
			err = frameError(result.Error)
		}
		isLost := err != nil && (err.Reason == StaleFence || err.Reason == WrongState || err.Reason == NotFound)
		if err != nil && !isLost && !b.hasDropped && w.over.Err() == nil {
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
