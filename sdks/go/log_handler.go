package corvo

// This file connects log/slog to the output of jobs.

import (
	"cmp"
	"context"
	"log/slog"
	"slices"
	"strings"
	"time"

	corvov1 "corvo.dev/corvo/gen/go/corvo/v1"
	"corvo.dev/corvo/internal/core"
)

// NewLogHandler returns a handler that passes each record on to next, and copies it to a job's output if it was logged with
// the context of that job's handler or step. The level of next applies to both. If next is nil, records of all levels go only to
// the output.
//
//	slog.SetDefault(slog.New(corvo.NewLogHandler(slog.NewTextHandler(os.Stderr, nil))))
//	slog.InfoContext(ctx, "charged", "cents", 1200)
//
// As with any slog handler, do not wrap slog's built-in default handler and then make the result the default, because that deadlocks.
func NewLogHandler(next slog.Handler) slog.Handler { return logHandler{next: next} }

// Log returns a logger that writes only to the job's output, without needing a context.
func (j *Job[P]) Log() *slog.Logger { return slog.New(logHandler{bound: &scope{job: j.Delivery}}) }

// Log returns a logger that writes only to the job's output, under the step's name.
func (s *StepRun) Log() *slog.Logger { return slog.New(logHandler{bound: &scope{job: s.job, step: s}}) }

type logHandler struct {
	next  slog.Handler
	bound *scope // applies to records whose context has no job
	// derivations are the calls of WithAttrs and WithGroup that led to this handler.
	derivations []func(slog.Handler) slog.Handler
}

func (h logHandler) Enabled(ctx context.Context, level slog.Level) bool {
	return h.next == nil || h.next.Enabled(ctx, level)
}

func (h logHandler) WithAttrs(attributes []slog.Attr) slog.Handler {
	return h.derive(func(from slog.Handler) slog.Handler { return from.WithAttrs(slices.Clone(attributes)) })
}

func (h logHandler) WithGroup(name string) slog.Handler {
	return h.derive(func(from slog.Handler) slog.Handler { return from.WithGroup(name) })
}

func (h logHandler) derive(derivation func(slog.Handler) slog.Handler) slog.Handler {
	if h.next != nil {
		h.next = derivation(h.next)
	}
	h.derivations = append(slices.Clip(h.derivations), derivation)
	return h
}

func (h logHandler) Handle(ctx context.Context, record slog.Record) error {
	s, _ := ctx.Value(scopeKey{}).(*scope)
	if s = cmp.Or(s, h.bound); s != nil {
		fields := h.fields(ctx, record)
		text := truncated(core.ValidText(record.Message), entryBytesMax-len(fields))
		s.write(&corvov1.OutputEntry{Kind: corvov1.OutputKind_OUTPUT_KIND_LOG, Level: levelName(record.Level), Text: text, DataJson: fields})
	}
	if h.next == nil {
		return nil
	}
	return h.next.Handle(ctx, record)
}

// fields returns a record's attributes as a JSON object, or an empty string if it has none.
func (h logHandler) fields(ctx context.Context, record slog.Record) string {
	var line strings.Builder
	var encoder slog.Handler = slog.NewJSONHandler(&line, nil)
	for _, derivation := range h.derivations {
		encoder = derivation(encoder)
	}
	record.Time, record.Level, record.Message = time.Time{}, slog.LevelInfo, ""
	_ = encoder.Handle(ctx, record) // a strings.Builder never fails
	fields, hasFields := strings.CutPrefix(core.ValidText(line.String()), `{"level":"INFO","msg":"",`)
	switch {
	case !hasFields:
		return ""
	case len(fields) > entryBytesMax/2:
		return `{"truncated":true}`
	}
	return "{" + strings.TrimSpace(fields)
}

func levelName(level slog.Level) string {
	switch {
	case level < slog.LevelInfo:
		return "debug"
	case level < slog.LevelWarn:
		return "info"
	case level < slog.LevelError:
		return "warn"
	}
	return "error"
}
