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
	"corvo.dev/corvo/internal/worker"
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
	// The children's own handlers do not run, so no child rolls back, and the undo of a dead child's call runs.
	Children map[string]any
	// CancelAt cancels the job when it reaches the step with this name, so that the step returns [corvo.JobCancelled]. The
	// outcome is "cancel" if the handler then undoes its steps without an error. The test fails if the job ends without
	// reaching the step.
	CancelAt string
	// Retry makes the job run again after a failed attempt, without a delay, for as long as it or its step has attempts left.
	Retry bool
	// Batch is the job's batch. Include Counts to test the callback of a batch.
	Batch *corvo.JobBatch
}

// The server's limits.
const (
	stepsMax       = 10_000
	resultBytesMax = 256 << 10
)

const (
	stateOpen      = corvov1.StepState_STEP_STATE_OPEN
	stateCompleted = corvov1.StepState_STEP_STATE_COMPLETED
	stateFailed    = corvov1.StepState_STEP_STATE_FAILED
	stateCancelled = corvov1.StepState_STEP_STATE_CANCELLED
	kindRun        = corvov1.StepKind_STEP_KIND_RUN
	bySignal       = corvov1.WaitTrigger_WAIT_TRIGGER_SIGNAL
	byTimeout      = corvov1.WaitTrigger_WAIT_TRIGGER_TIMEOUT
)

// cancellationPhase says how far the cancellation of [Script].CancelAt has come.
type cancellationPhase int

const (
	cancellationNone      cancellationPhase = iota
	cancellationRequested                   // new steps get it
	cancellationHandled                     // the handler has gone on from it, so new steps run as usual
)

// stepStore holds the steps and the output of the job that Work is running. The recorder's mutex guards it.
type stepStore struct {
	script  Script
	job     *corvov1.FetchBatchJob // as the next fetch would return it
	now     time.Time              // moves only when a wait times out
	records []*corvov1.StepRecord  // in the order of their creation
	byName  map[string]*corvov1.StepRecord
	changes []*corvov1.StepRecord // a cursor is an index in this list
	output  []*corvov1.OutputEntry
	// outputPosition and err are the latest position of the output, and the first value of the script that has no JSON form.
	outputPosition string
	err            error

	begun      map[string]bool // the functions that have begun in this attempt, and have no outcome
	suspension *corvov1.Suspension
	lingerMs   uint32
	isWoken    bool // by a late branch
	phase      cancellationPhase
	// protected is how many more steps are safe from the cancellation, because they probably undo work after a failure or a timeout.
	protected int
	// beforeRollback is how the job would have ended without its rollback. It is nil if there is none.
	beforeRollback *worker.Trial
}

func newStepStore(script Script, job *corvov1.FetchBatchJob) *stepStore {
	script.Signals = maps.Clone(script.Signals)
	return &stepStore{script: script, job: job, now: time.Now(), byName: make(map[string]*corvov1.StepRecord), begun: make(map[string]bool)}
}

func (s *stepStore) cursor() string { return strconv.Itoa(len(s.changes)) }

func (s *stepStore) changedSince(cursor string) []*corvov1.StepRecord {
	known, _ := strconv.Atoi(cursor) // the empty cursor is 0
	return s.changes[known:]
}

func (s *stepStore) changed(record *corvov1.StepRecord) {
	s.changes = append(s.changes, proto.CloneOf(record))
}

// version returns the version of the next change.
func (s *stepStore) version() uint32 { return uint32(len(s.changes) + 1) }

// attempts returns the number of attempts since the job's last progress.
func (s *stepStore) attempts() int32 { return s.job.Attempt - s.job.AttemptsBefore }

func (s *stepStore) finish(record *corvov1.StepRecord, state corvov1.StepState) {
	record.State, record.ReservedUsd, record.FinishedVersion, record.FinishedAt = state, 0, s.version(), timestamppb.New(s.now)
	isRejected := record.Question != "" && record.Trigger != 0 && !record.Approved
	if isRejected || (record.Trigger == byTimeout && len(record.Signals)+len(record.Steps) > 0) {
		s.protected = len(s.records) + 1
	}
	if delete(s.begun, record.Name); !record.Inserted {
		s.job.AttemptsBefore = s.job.Attempt - 1
	}
	s.changed(record)
}

func (s *stepStore) openRecords() []*corvov1.StepRecord {
	return slices.DeleteFunc(slices.Clone(s.records), func(record *corvov1.StepRecord) bool { return record.State != stateOpen })
}

// resume lets things happen until the suspension is over: children and questions finish as the script says, and waits time
// out, the earliest first. It returns false if the job has to stay suspended.
func (s *stepStore) resume() bool {
	if s.isWoken {
		s.isWoken = false
		return true
	}
	isUncancellable := slices.ContainsFunc(s.suspension.Steps, func(name string) bool { return s.byName[name].Uncancellable })
	if s.phase == cancellationRequested && !isUncancellable {
		s.cancelWaits()
	}
	for _, record := range s.openRecords() {
		s.applyScript(record)
	}
	for {
		var earliest *timestamppb.Timestamp
		for _, record := range s.openRecords() {
			if s.poll(record); record.State == stateOpen && record.Deadline != nil &&
				(earliest == nil || record.Deadline.AsTime().Before(earliest.AsTime())) {
				earliest = record.Deadline
			}
		}
		finished := slices.DeleteFunc(slices.Clone(s.suspension.Steps), func(name string) bool { return s.byName[name].State == stateOpen })
		if isOver := len(finished) >= int(s.suspension.Count); isOver || earliest == nil {
			return isOver
		}
		s.now = earliest.AsTime()
	}
}

// attemptsMax returns the job's number of attempts, or that of an open function if it is higher.
func (s *stepStore) attemptsMax() int32 {
	limit := s.job.MaxRetries
	for _, record := range s.openRecords() {
		limit = max(limit, int32(record.MaxAttempts))
	}
	return limit
}

// retry counts a failed attempt, also for the functions that it has interrupted. It returns false if no attempt is left.
func (s *stepStore) retry() bool {
	limit, hasFailedStep := s.attemptsMax(), false
	for _, record := range s.openRecords() {
		if s.begun[record.Name] {
			s.fail(record, &corvov1.StepOutcome{Error: "The step was interrupted.", ErrorReason: string(corvo.StepInterrupted), Retryable: true})
			hasFailedStep = hasFailedStep || (record.State == stateFailed && !record.Inserted)
		}
	}
	if hasFailedStep { // the handler has yet to receive that failure, so this attempt does not count
		s.job.AttemptsBefore = s.job.Attempt
	}
	s.job.Attempt++
	return s.attempts() <= limit
}

// fail counts a failed attempt of a function, and fails its step if that was the last one.
func (s *stepStore) fail(record *corvov1.StepRecord, run *corvov1.StepOutcome) {
	record.Error, record.ErrorReason, record.Failures = run.Error, run.ErrorReason, record.Failures+1
	own, ofJob := int32(record.MaxAttempts), s.job.MaxRetries
	if delete(s.begun, record.Name); run.Retryable && int32(record.Failures) < cmp.Or(own, ofJob) && s.attempts() < max(own, ofJob) {
		s.changed(record)
	} else {
		s.finish(record, stateFailed)
	}
}

// applyScript finishes an open call or question if the script has its outcome.
func (s *stepStore) applyScript(record *corvov1.StepRecord) {
	result, hasResult := s.script.Children[record.Name]
	answer, hasAnswer := s.script.Answers[record.Name]
	switch failure, isDead := result.(error); {
	case record.ChildJobId != "" && isDead:
		record.Error, record.ErrorReason = failure.Error(), "CHILD_DEAD"
		s.finish(record, stateFailed)
		return
	case record.ChildJobId != "" && hasResult:
		record.ResultJson = s.jsonOr(record, result, "{}")
	case record.Question != "" && answer.TimedOut:
		record.Trigger = byTimeout
	case record.Question != "" && hasAnswer:
		record.Trigger, record.Approved, record.Actor, record.Note = corvov1.WaitTrigger_WAIT_TRIGGER_ANSWER, answer.Approved, answer.Actor, answer.Note
	default:
		return
	}
	s.finish(record, stateCompleted)
}

// poll finishes an open wait if one of its signals, its steps or its deadline has come.
func (s *stepStore) poll(record *corvov1.StepRecord) {
	signal := slices.IndexFunc(record.Signals, func(name string) bool { return len(s.script.Signals[name]) > 0 })
	var first *corvov1.StepRecord
	for _, name := range record.Steps {
		if step := s.byName[name]; step.GetFinishedVersion() > 0 && (first == nil || step.FinishedVersion < first.FinishedVersion) {
			first = step
		}
	}
	switch {
	case signal >= 0:
		name := record.Signals[signal]
		record.Trigger, record.TriggerName, record.ResultJson = bySignal, name, s.jsonOr(record, s.script.Signals[name][0], "true")
		s.script.Signals[name] = s.script.Signals[name][1:]
	case first != nil:
		record.Trigger, record.TriggerName = corvov1.WaitTrigger_WAIT_TRIGGER_STEP, first.Name
	case record.Deadline != nil && !record.Deadline.AsTime().After(s.now):
		record.Trigger = byTimeout
	default:
		return
	}
	s.finish(record, stateCompleted)
}

// jsonOr encodes a value of the script, or returns the server's default for nil.
func (s *stepStore) jsonOr(record *corvov1.StepRecord, value any, fallback string) string {
	if value == nil {
		return fallback
	}
	text, err := json.Marshal(value)
	if err != nil && s.err == nil {
		s.err = fmt.Errorf("corvotest: the script's value for step %q cannot be encoded as JSON: %w", record.Name, err)
	}
	return string(text)
}

// add creates the open record for a write.
func (s *stepStore) add(write *corvov1.StepWrite) *corvov1.StepRecord {
	record := &corvov1.StepRecord{
		Name: write.Name, Kind: kindRun, State: stateOpen, AfterVersion: write.AfterVersion, Inserted: write.Inserted,
		Uncancellable: write.Uncancellable, CreatedVersion: s.version(), StartedAt: timestamppb.New(s.now),
	}
	if call := write.Call; call != nil {
		record.Kind, record.Detached, record.Fingerprint = corvov1.StepKind_STEP_KIND_CALL, call.Detached, call.Fingerprint
	}
	if wait := write.Wait; wait != nil {
		record.Kind, record.Signals, record.Steps, record.Question = corvov1.StepKind_STEP_KIND_WAIT, wait.Signals, wait.Steps, wait.Question
		if wait.Question != "" {
			record.Kind = corvov1.StepKind_STEP_KIND_QUESTION
		}
		if timeout := time.Duration(wait.GetTimeoutMs()) * time.Millisecond; timeout < corvo.MaxWait {
			record.Deadline = cmp.Or(wait.Deadline, timestamppb.New(s.now.Add(timeout)))
		}
	}
	s.byName[write.Name], s.records = record, append(s.records, record)
	return record
}

// isCancelled reports whether a new step gets the job's cancellation instead of starting.
func (s *stepStore) isCancelled(write *corvov1.StepWrite) bool {
	if at := s.script.CancelAt; s.phase == cancellationNone && at != "" && (write.Name == at || write.Name == at+"/0") {
		s.phase = cancellationRequested
	}
	if s.protected--; write.Wait != nil {
		s.protected = -1
	}
	isProtected := s.protected >= 0 || write.Uncancellable
	return s.phase == cancellationRequested && !isProtected && write.Run == nil && !write.Cancel && (write.Wait != nil || !write.Inserted)
}

// cancelWaits gives the job's cancellation to all open steps that do not run a function, and to those in the arguments.
func (s *stepStore) cancelWaits(others ...*corvov1.StepRecord) {
	for _, record := range s.openRecords() {
		if (record.Kind != kindRun && !record.Uncancellable) || slices.Contains(others, record) {
			record.Error, record.ErrorReason = "The job was cancelled.", string(corvo.JobCancelled)
			s.finish(record, stateCancelled)
		}
	}
}

// isUndone reports whether a step has got the job's cancellation, and none of the later steps has failed.
func (s *stepStore) isUndone() bool {
	for _, record := range slices.Backward(s.records) {
		if record.State == stateFailed || record.ErrorReason == string(corvo.JobCancelled) {
			return record.State == stateCancelled
		}
	}
	return false
}

// startRollback returns true if an attempt that nothing retries leaves the job dead or cancelled, with steps to undo.
func (s *stepStore) startRollback(attempt worker.Trial) bool {
	if s.beforeRollback != nil || !slices.ContainsFunc(s.records, func(record *corvov1.StepRecord) bool { return record.UndoKey != "" }) {
		return false
	}
	if (attempt.Outcome == "complete" || attempt.Outcome == "discard") && s.isUndone() {
		attempt.Outcome = "cancel"
	}
	hasFailed := attempt.Outcome == "fail" || attempt.Outcome == "retry"
	isDead := attempt.Outcome == "discard" || (hasFailed && s.attempts() >= s.attemptsMax())
	if !isDead && attempt.Outcome != "cancel" {
		return false
	}
	start := s.add(&corvov1.StepWrite{Name: "~rollback"})
	if start.Kind = corvov1.StepKind_STEP_KIND_ROLLBACK; isDead {
		start.Error = attempt.Err.Error()
	}
	s.finish(start, stateCompleted)
	for _, record := range s.openRecords() {
		record.Error, record.ErrorReason = "The job was rolled back.", "STEP_CANCELLED"
		s.finish(record, stateCancelled)
	}
	if s.beforeRollback = &attempt; s.phase == cancellationRequested {
		s.phase = cancellationHandled
	}
	return true
}

// withdraw records that the handler has cancelled a step. A wait gives back the signal that the handler has not received.
func (s *stepStore) withdraw(record *corvov1.StepRecord) {
	if record.Trigger == bySignal {
		s.script.Signals[record.TriggerName] = slices.Insert(slices.Clone(s.script.Signals[record.TriggerName]), 0, any(raw(record.ResultJson)))
	} else if record.State != stateOpen && (record.State != stateFailed || record.HandledVersion > 0) {
		return
	}
	record.Trigger, record.TriggerName, record.ResultJson = 0, "", ""
	record.Error, record.ErrorReason = "The handler cancelled the step.", "STEP_CANCELLED"
	s.finish(record, stateCancelled)
	for _, other := range s.openRecords() {
		s.poll(other)
	}
}

func (s *stepStore) skipSignal(record *corvov1.StepRecord, why string) {
	record.Error = fmt.Sprintf("The step skipped the signal %q with the value %q: %s", record.TriggerName, record.ResultJson, why)
	record.State, record.FinishedVersion, record.FinishedAt, record.SkippedSignals = stateOpen, 0, nil, record.SkippedSignals+1
	record.Trigger, record.TriggerName, record.ResultJson = 0, "", ""
	s.addOutput(&corvov1.OutputEntry{Kind: corvov1.OutputKind_OUTPUT_KIND_LOG, Level: "warn", Step: record.Name, Text: record.Error})
	s.changed(record)
	s.poll(record)
}

func (s *stepStore) markHandled(record *corvov1.StepRecord, position uint32) {
	record.HandledVersion, record.ReceivedVersion = s.version(), position
	if s.changed(record); record.ErrorReason == string(corvo.JobCancelled) {
		s.phase = cancellationHandled
	} else {
		s.protected = len(s.records) + 1
	}
}

func (s *stepStore) addOutput(entry *corvov1.OutputEntry) {
	entry.Seq, entry.Attempt = uint64(len(s.output)+1), s.job.Attempt
	s.output = append(s.output, entry)
}

// writeStep applies one write. The caller holds r.mu.
func (r *recorder) writeStep(write *corvov1.StepWrite) {
	s := r.steps
	record := s.byName[write.Name]
	if record == nil {
		if record = s.add(write); s.isCancelled(write) {
			s.cancelWaits(record)
			return
		}
	}
	switch {
	case write.Handled:
		s.markHandled(record, write.AfterVersion)
	case write.SkipSignal != "":
		s.skipSignal(record, write.SkipSignal)
	case write.Cancel:
		s.withdraw(record)
	case write.UndoKey != "" && !write.Begin && write.ReserveUsd == 0 && write.Call == nil: // a step that has started already has its key
	case record.State == stateOpen:
		r.changeOpenStep(record, write)
	}
}

func (r *recorder) changeOpenStep(record *corvov1.StepRecord, write *corvov1.StepWrite) {
	s, usage := r.steps, cmp.Or(write.Run.GetUsage(), write.Settle)
	record.Attempt, record.MaxAttempts, record.ReservedUsd, record.Usage = s.job.Attempt, write.MaxAttempts, write.ReserveUsd, cmp.Or(usage, record.Usage)
	record.UndoKey = cmp.Or(write.UndoKey, record.UndoKey)
	r.report("", "", usage)
	switch run := write.Run; {
	case run.GetError() != "":
		s.fail(record, run)
	case run != nil:
		record.ResultJson, record.Error, record.ErrorReason = run.ResultJson, "", ""
		s.finish(record, stateCompleted)
	default:
		if write.Call != nil {
			record.ChildJobId = r.add(write.Call.Job, s.job.JobId)
		}
		s.begun[record.Name] = write.Begin || write.ReserveUsd > 0
		s.changed(record)
		s.poll(record)
	}
}

// rejection returns the result for an update that exceeds a limit, or nil.
func (s *stepStore) rejection(update *corvov1.StepUpdate) *corvov1.StepUpdateResult {
	tooLarge := func(action corvov1.StepAction, message string) *corvov1.StepUpdateResult {
		return &corvov1.StepUpdateResult{Action: action, Error: &corvov1.FrameError{Reason: string(corvo.TooLarge), Message: message}}
	}
	count := len(s.records) + int(update.FurtherSteps)
	for _, write := range update.Steps {
		if len(write.Run.GetResultJson()) > resultBytesMax {
			return tooLarge(corvov1.StepAction_STEP_ACTION_FAIL_STEP, fmt.Sprintf("a step's result can have at most %d bytes", resultBytesMax))
		}
		if s.byName[write.Name] == nil {
			count++
		}
	}
	if count > stepsMax {
		return tooLarge(corvov1.StepAction_STEP_ACTION_DISCARD, fmt.Sprintf("a job can have at most %d steps", stepsMax))
	}
	return nil
}

func (r *recorder) writeSteps(_ context.Context, request *corvov1.WriteStepsRequest) (*corvov1.WriteStepsResponse, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	response := new(corvov1.WriteStepsResponse)
	for _, update := range request.Updates {
		response.Results = append(response.Results, r.applyUpdate(update))
	}
	return response, nil
}

func (r *recorder) applyUpdate(update *corvov1.StepUpdate) *corvov1.StepUpdateResult {
	s := r.steps
	if update.JobId != r.working || update.Fence != s.job.Fence { // it comes from a goroutine that an earlier run has left behind
		return &corvov1.StepUpdateResult{Action: corvov1.StepAction_STEP_ACTION_LEASE_LOST, Error: &corvov1.FrameError{Reason: string(corvo.StaleFence)}}
	}
	if rejection := s.rejection(update); rejection != nil {
		return rejection
	}
	for _, write := range update.Steps {
		r.writeStep(write)
	}
	s.suspension = cmp.Or(update.Suspend, s.suspension)
	if neededMs := 2*update.LateMs + 1000; update.LateMs > 0 && 2*neededMs > 3*s.lingerMs {
		s.lingerMs, s.isWoken = s.lingerMs+neededMs, true
		s.changed(s.records[0]) // a new cursor makes the worker read the new time
	}
	return &corvov1.StepUpdateResult{
		State: "active", Steps: s.changedSince(update.Cursor), Cursor: s.cursor(), LingerMs: s.lingerMs,
		AttemptsLeft: max(0, s.job.MaxRetries-s.attempts()),
		// The worker then asks before each function, so that the cancellation can arrive exactly at its step.
		Cancelling: s.script.CancelAt != "",
	}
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
		r.steps.addOutput(entry)
	}
	r.steps.outputPosition = cmp.Or(request.Chunks[0].Position, r.steps.outputPosition)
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
