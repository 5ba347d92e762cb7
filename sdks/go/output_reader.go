package corvo

// This file reads and follows a job's output.

import (
	"context"
	"encoding/json"
	"iter"
	"time"

	corvov1 "corvo.dev/corvo/gen/go/corvo/v1"
	"corvo.dev/corvo/internal/convert"
	"corvo.dev/corvo/internal/transport"
)

// OutputKind is the kind of an [OutputEntry], which determines the fields that are set.
type OutputKind string

// The values of [OutputKind].
const (
	OutputLog      OutputKind = "log"      // A log line, with Text, Level and any attributes in Data.
	OutputText     OutputKind = "text"     // Streamed text, in Text.
	OutputData     OutputKind = "data"     // A value, in Data.
	OutputProgress OutputKind = "progress" // The job's progress, in Data.
	OutputQuestion OutputKind = "question" // The step named in Step has asked the question in Text.
	OutputEnd      OutputKind = "end"      // The job has finished, with its final state in State.
	OutputGap      OutputKind = "gap"      // The entries up to and including Seq are no longer stored.
)

// OutputEntry is one entry of a job's output.
type OutputEntry struct {
	// Seq is the entry's position in the output of all attempts, starting at 1.
	Seq     uint64
	Kind    OutputKind
	At      time.Time
	Attempt int
	// Step is the name of the step that wrote the entry. It is empty outside of steps.
	Step string
	Text string
	Data json.RawMessage
	// Level is "debug", "info", "warn" or "error".
	Level string
	// Reset tells you to discard the text and data that the same Step wrote before, in an execution that did not finish.
	Reset bool
	// State is completed, dead, cancelled or "deleted".
	State JobState
	// HoldID identifies a question. Pass it to [WithHoldID] to answer.
	HoldID string
}

// OutputOption is an option of [Client.Output].
type OutputOption func(*outputOptions)

type outputOptions struct{ *corvov1.ReadOutputRequest }

// WithAfter skips the entries up to and including this Seq, so that you can resume where you stopped. Default: 0.
func WithAfter(seq uint64) OutputOption { return func(o *outputOptions) { o.After = seq } }

// WithFollow sets whether to wait for new entries until the job has finished. Default: true.
func WithFollow(follow bool) OutputOption {
	return func(o *outputOptions) { o.Follow = follow }
}

// Output streams a job's output, oldest entry first, until the job has finished. After a lost connection, it resumes without
// a gap or a duplicate. It yields an error, and stops, if the job does not exist, the context is done or the client is closed.
func (c *Client) Output(ctx context.Context, jobID string, options ...OutputOption) iter.Seq2[OutputEntry, error] {
	return func(yield func(OutputEntry, error) bool) {
		request := &corvov1.ReadOutputRequest{JobId: jobID, Follow: true}
		for _, option := range options {
			option(&outputOptions{request})
		}
		stream := transport.ResumableStream[corvov1.ReadOutputRequest, corvov1.ReadOutputResponse]{
			Client: c.conn, Open: c.rpc.output.ReadOutput, Request: request,
		}
		if !request.Follow {
			stream.Tries = c.o.Tries
		}
		err := stream.Read(ctx, func(response *corvov1.ReadOutputResponse) bool {
			for _, entry := range response.Entries {
				if request.After = entry.Seq; !yield(outputEntryOf(entry), nil) {
					return false
				}
			}
			return true
		})
		if err != nil {
			yield(OutputEntry{}, err)
		}
	}
}

func outputEntryOf(e *corvov1.OutputEntry) OutputEntry {
	return OutputEntry{
		Seq: e.Seq, Kind: OutputKind(convert.EnumWord("OUTPUT_KIND_", e.Kind)), At: convert.TimeOf(e.At), Attempt: int(e.Attempt), Step: e.Step,
		Text: e.Text, Data: convert.RawJSON(e.DataJson), Level: e.Level, Reset: e.Reset_, State: JobState(e.State), HoldID: e.HoldId,
	}
}
