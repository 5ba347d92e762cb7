package corvo

// This file lets handlers and steps write text and data to their job's output.

import (
	"cmp"
	"fmt"
	"unicode/utf8"

	corvov1 "corvo.dev/corvo/gen/go/corvo/v1"
	"corvo.dev/corvo/internal/core"
)

// entryBytesMax is the server's limit for one entry.
const entryBytesMax = 64 << 10

// Write streams text, such as a model's tokens, to the job's output. It does not block. In a handler with steps,
// the text is dropped until a replay has reached every recorded step.
// Inside a step, use [StepRun.Write].
func (j *Job[P]) Write(text string) { scope{job: j.Delivery}.writeText(text) }

// Data is like [Job.Write], for a value. It fails if the value cannot be encoded as JSON or exceeds 64 KiB.
func (j *Job[P]) Data(value any) error { return scope{job: j.Delivery}.writeData(value) }

// Write streams text, such as a model's tokens, to the job's output. It does not block. If the step runs again, readers are
// told to discard the text and data that it wrote before, even if text is empty.
func (s *StepRun) Write(text string) { scope{job: s.job, step: s}.writeText(text) }

// Data is like [StepRun.Write], for a value. It fails if the value cannot be encoded as JSON or exceeds 64 KiB.
func (s *StepRun) Data(value any) error { return scope{job: s.job, step: s}.writeData(value) }

func (s scope) writeText(text string) {
	if text == "" && s.step != nil {
		s.write(&corvov1.OutputEntry{Kind: corvov1.OutputKind_OUTPUT_KIND_TEXT})
	}
	for text = core.ValidText(text); text != ""; {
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
	if s.step != nil {
		entry.Step = s.step.Name
		d.leased.AddOutput(entry, &s.step.hasOutput, false)
		return
	}
	e := d.execution.Load()
	d.leased.AddOutput(entry, &d.hasOutput, e != nil && e.IsReplaying())
}
