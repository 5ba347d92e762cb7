package corvotest

// This file stands in for the server's part of durable steps. The handler runs in the SDK's real runtime, and really suspends
// and replays, so a test notices code that only works the first time.

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"time"

	"connectrpc.com/connect"
	"corvo.dev/corvo"
	corvov1 "corvo.dev/corvo/gen/go/corvo/v1"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"
)

// Script says what happens to a job while its durable steps wait. Sleeps take no time, and a wait that the script does not
// complete times out. If the job waits for a child that the script does not list, or without a timeout ([corvo.MaxWait]), its
// outcome is "suspend". Budgets grant every reservation.
type Script struct {
	// Signals has the values of the signals that the job receives, in order, by the signal's name.
	Signals map[string][]any
	// Answers has the answers to the job's questions, by the step's name.
	Answers map[string]corvo.Answer
	// Children has the results of child jobs by the step's name, such as "translate/0". An error makes the child dead.
	Children map[string]any
}

// stepStore holds the steps and the output of the job that Work is running. The recorder's mutex guards it.
type stepStore struct {
	script       Script
	now          time.Time // moves only when a wait times out
	attemptsLeft int32
	records      []*corvov1.StepRecord // in the order of their creation
	byName       map[string]*corvov1.StepRecord
	changes      []*corvov1.StepRecord // a cursor is an index in this list
	output       []*corvov1.OutputEntry
}

func newStepStore(script Script, maxAttempts int32) *stepStore {
	script.Signals = maps.Clone(script.Signals)
	return &stepStore{script: script, now: time.Now(), attemptsLeft: maxAttempts - 1, byName: make(map[string]*corvov1.StepRecord)}
}

func (s *stepStore) cursor() string { return strconv.Itoa(len(s.changes)) }

func (s *stepStore) changedSince(cursor string) []*corvov1.StepRecord {
	known, _ := strconv.Atoi(cursor) // the empty cursor is 0
	return s.changes[known:]
}

func (s *stepStore) changed(record *corvov1.StepRecord) {
	s.changes = append(s.changes, proto.CloneOf(record))
}

func (s *stepStore) finish(record *corvov1.StepRecord) {
	record.State, record.ReservedUsd = corvov1.StepState_STEP_STATE_COMPLETED, 0
	if record.Error != "" {
		record.State = corvov1.StepState_STEP_STATE_FAILED
	}
	record.FinishedVersion, record.FinishedAt = uint32(len(s.changes)+1), timestamppb.New(s.now)
	s.changed(record)
}

// open returns the record with this name, and creates it if necessary.
func (s *stepStore) open(name string) *corvov1.StepRecord {
	if s.byName[name] == nil {
		s.byName[name] = &corvov1.StepRecord{
			Name: name, Kind: corvov1.StepKind_STEP_KIND_RUN, State: corvov1.StepState_STEP_STATE_OPEN, Attempt: 1,
			CreatedVersion: uint32(len(s.changes) + 1), StartedAt: timestamppb.New(s.now),
		}
		s.records = append(s.records, s.byName[name])
	}
	return s.byName[name]
}

// resume finishes the open steps that the script covers, or else lets the earliest wait time out. It returns false if the
// job has to stay suspended.
func (s *stepStore) resume() (bool, error) {
	before := len(s.changes)
	var earliest *corvov1.StepRecord
	for _, record := range s.records {
		if record.State != corvov1.StepState_STEP_STATE_OPEN {
			continue
		}
		if err := s.applyScript(record); err != nil {
			return false, fmt.Errorf("corvotest: the script's value for step %q cannot be encoded as JSON: %w", record.Name, err)
		}
		if record.Deadline != nil && (earliest == nil || record.Deadline.AsTime().Before(earliest.Deadline.AsTime())) {
			earliest = record
		}
	}
	if len(s.changes) == before && earliest != nil {
		s.now, earliest.Trigger = earliest.Deadline.AsTime(), corvov1.WaitTrigger_WAIT_TRIGGER_TIMEOUT
		s.finish(earliest)
	}
	return len(s.changes) > before, nil
}

// applyScript finishes an open step if the script has what it is waiting for.
func (s *stepStore) applyScript(record *corvov1.StepRecord) (err error) {
	result, hasResult := s.script.Children[record.Name]
	answer, hasAnswer := s.script.Answers[record.Name]
	signal := slices.IndexFunc(record.Signals, func(name string) bool { return len(s.script.Signals[name]) > 0 })
	step := slices.IndexFunc(record.Steps, func(name string) bool { return s.byName[name].GetFinishedVersion() > 0 })
	switch failure, isDead := result.(error); {
	case record.ChildJobId != "" && isDead:
		record.Error, record.ErrorReason = failure.Error(), "CHILD_DEAD"
	case record.ChildJobId != "" && hasResult:
		record.ResultJson, err = jsonOr(result, "{}")
	case record.Question != "" && answer.TimedOut:
		record.Trigger = corvov1.WaitTrigger_WAIT_TRIGGER_TIMEOUT
	case record.Question != "" && hasAnswer:
		record.Trigger, record.Approved, record.Actor, record.Note = corvov1.WaitTrigger_WAIT_TRIGGER_ANSWER, answer.Approved, answer.Actor, answer.Note
	case signal >= 0:
		name := record.Signals[signal]
		record.Trigger, record.TriggerName = corvov1.WaitTrigger_WAIT_TRIGGER_SIGNAL, name
		record.ResultJson, err = jsonOr(s.script.Signals[name][0], "true")
		s.script.Signals[name] = s.script.Signals[name][1:]
	case step >= 0:
		record.Trigger, record.TriggerName = corvov1.WaitTrigger_WAIT_TRIGGER_STEP, record.Steps[step]
	default:
		return nil
	}
	s.finish(record)
	return err
}

// jsonOr encodes a value, or returns the server's default for nil.
func jsonOr(value any, fallback string) (string, error) {
	if value == nil {
		return fallback, nil
	}
	text, err := json.Marshal(value)
	return string(text), err
}

// writeStep applies one write. The caller holds r.mu.
func (r *recorder) writeStep(jobID string, write *corvov1.StepWrite) {
	s := r.steps
	record := s.open(write.Name)
	if write.Handled {
		record.HandledVersion = uint32(len(s.changes) + 1)
		s.changed(record)
		return
	}
	record.ReservedUsd, record.Usage = write.ReserveUsd, cmp.Or(write.Run.GetUsage(), write.Settle)
	r.report("", "", record.Usage)
	switch wait := write.Wait; {
	case write.Run != nil:
		record.ResultJson, record.Error = write.Run.ResultJson, write.Run.Error
		s.finish(record)
		return
	case write.Call != nil:
		record.Kind, record.ChildJobId, record.Detached = corvov1.StepKind_STEP_KIND_CALL, r.add(write.Call.Job, jobID), write.Call.Detached
	case wait != nil:
		record.Kind, record.Signals, record.Steps, record.Question = corvov1.StepKind_STEP_KIND_WAIT, wait.Signals, wait.Steps, wait.Question
		if timeout := time.Duration(wait.GetTimeoutMs()) * time.Millisecond; timeout < corvo.MaxWait {
			record.Deadline = cmp.Or(wait.Deadline, timestamppb.New(s.now.Add(timeout)))
		}
	}
	s.changed(record)
}

func (r *recorder) writeSteps(_ context.Context, request *corvov1.WriteStepsRequest) (*corvov1.WriteStepsResponse, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	s, update := r.steps, request.Updates[0] // Work runs one job at a time
	result := new(corvov1.StepUpdateResult)
	if slices.ContainsFunc(update.Steps, func(write *corvov1.StepWrite) bool { return len(write.Run.GetResultJson()) > 256<<10 }) {
		result.Error = &corvov1.FrameError{Reason: string(corvo.TooLarge), Message: "the result exceeds 256 KiB"}
	} else {
		for _, write := range update.Steps {
			r.writeStep(update.JobId, write)
		}
		result.State, result.Steps, result.Cursor, result.AttemptsLeft = "active", s.changedSince(update.Cursor), s.cursor(), s.attemptsLeft
	}
	return &corvov1.WriteStepsResponse{Results: []*corvov1.StepUpdateResult{result}}, nil
}

func (r *recorder) listSteps(_ context.Context, request *corvov1.ListStepsRequest) (*corvov1.ListStepsResponse, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.steps == nil || request.JobId != r.working {
		return nil, errNoServer
	}
	return &corvov1.ListStepsResponse{Steps: r.steps.changedSince(request.Cursor), Cursor: r.steps.cursor()}, nil
}

func (r *recorder) appendOutput(_ context.Context, request *corvov1.AppendOutputRequest) (*corvov1.AppendOutputResponse, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, entry := range request.Chunks[0].Entries {
		entry.Seq, entry.Attempt = uint64(len(r.steps.output)+1), 1
		r.steps.output = append(r.steps.output, entry)
	}
	return &corvov1.AppendOutputResponse{Results: []*corvov1.OutputChunkResult{{}}}, nil
}

func (r *recorder) readOutput(_ context.Context, request *corvov1.ReadOutputRequest, out *connect.ServerStream[corvov1.ReadOutputResponse]) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.steps == nil || request.JobId != r.working {
		return errNoServer
	}
	return out.Send(&corvov1.ReadOutputResponse{Entries: r.steps.output})
}
