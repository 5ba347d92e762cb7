package corvotest

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"sync"
	"testing"
	"time"

	"connectrpc.com/connect"
	"corvo.dev/corvo"
	corvov1 "corvo.dev/corvo/gen/go/corvo/v1"
	"corvo.dev/corvo/gen/go/corvo/v1/corvov1connect"
	"corvo.dev/corvo/internal/core"
	"corvo.dev/corvo/internal/jobs"
	"google.golang.org/protobuf/proto"
)

// Recorder returns a client for testing code that enqueues jobs. It needs no server, and [Added] returns the jobs that
// it has recorded. It does not detect duplicates or merge jobs, and calls that need a real server fail with
// [corvo.Unsupported].
func Recorder(t testing.TB) *corvo.Client {
	t.Helper()
	r := new(recorder)
	mux := http.NewServeMux()
	mux.Handle(corvov1connect.NewWorkerServiceHandler(r))
	const frames = corvov1connect.WorkerServiceStreamLifecycleProcedure
	mux.Handle(frames, connect.NewUnaryHandler(frames, r.frame))
	serve(mux, corvov1connect.OutputServiceAppendOutputProcedure, r.appendOutput)
	serve(mux, corvov1connect.BatchServiceCreateBatchProcedure, createBatch)
	serve(mux, corvov1connect.BatchServiceSealBatchProcedure, sealBatch)
	const output = corvov1connect.OutputServiceReadOutputProcedure
	mux.Handle(output, connect.NewServerStreamHandlerSimple(output, r.readOutput))
	mux.HandleFunc("/", refuse)
	r.handler = mux
	client, err := corvo.Connect(corvo.WithURL("http://recorder"), corvo.WithRoundTripper(r), corvo.WithTries(1),
		corvo.WithTransport(corvo.TransportHTTP1))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(client.Close)
	return client
}

func serve[Request, Response any](mux *http.ServeMux, path string, method func(context.Context, *Request) (*Response, error)) {
	mux.Handle(path, connect.NewUnaryHandlerSimple(path, method))
}

// Job is a job that the code under test has enqueued.
type Job struct {
	ID    string
	Queue string
	// Payload is the job's payload as JSON.
	Payload json.RawMessage
	// Tags holds the job's tags as JSON, or nil if it has none.
	Tags      json.RawMessage
	UniqueKey string
	Priority  corvo.Priority
	ParentID  string
	// Flow holds the job's limits, group and sequence, or nil if it has none of them.
	Flow      *corvo.Flow
	TimeLimit time.Duration
	// Options has all options that were set, in the call or by the payload's type.
	Options Options
}

// Read decodes the job's payload into the value that payload points to. It fails the test if that is impossible.
func (j Job) Read(t testing.TB, payload any) {
	t.Helper()
	decoder := json.NewDecoder(bytes.NewReader(j.Payload))
	decoder.UseNumber() // A worker also keeps all digits of a number.
	if err := decoder.Decode(payload); err != nil {
		t.Fatalf("corvotest: cannot decode the payload of %s: %v", j.ID, err)
	}
}

// Added returns the jobs that were enqueued through a client from [Recorder], oldest first.
func Added(t testing.TB, client *corvo.Client) []Job {
	t.Helper()
	r := recorderOf(t, client)
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Clone(r.added)
}

func recorderOf(t testing.TB, client *corvo.Client) *recorder {
	t.Helper()
	r, ok := core.Reveal(client).RoundTripper.(*recorder)
	if !ok {
		t.Fatal("corvotest: the client must be created by corvotest.Recorder(t)")
	}
	return r
}

// recorder is a transport and the service behind it: requests take the same way as to a server, but stay in memory.
type recorder struct {
	corvov1connect.UnimplementedWorkerServiceHandler
	handler http.Handler

	mu          sync.Mutex
	jobs        int
	requests    map[string]*corvov1.EnqueueRequest // by job ID
	added       []Job
	checkpoints []json.RawMessage
	progress    []json.RawMessage
	usage       corvo.Usage
	committed   *corvov1.CommitRequest
	working     string                 // the ID of the job that Work has run last
	output      []*corvov1.OutputEntry // of that job
}

var errNoServer = connect.NewError(connect.CodeUnimplemented, errors.New("this call needs a server, and corvotest.Recorder has none; use corvotest.Start"))

// refuse rejects the calls of all other services.
func refuse(out http.ResponseWriter, request *http.Request) {
	_ = connect.NewErrorWriter().Write(out, request, errNoServer)
}

func (r *recorder) RoundTrip(request *http.Request) (*http.Response, error) {
	out := httptest.NewRecorder()
	r.handler.ServeHTTP(out, request)
	answer := out.Result()
	answer.Request = request
	return answer, nil
}

// add remembers a job. The caller holds r.mu.
func (r *recorder) add(request *corvov1.EnqueueRequest, parentID string) string {
	r.jobs++
	id := fmt.Sprintf("job_%026x", r.jobs)
	if r.requests == nil {
		r.requests = make(map[string]*corvov1.EnqueueRequest)
	}
	r.requests[id] = request
	options := Options(core.Reveal(corvo.NewJob{}).Options(request))
	if options.Backoff == jobs.DefaultBackoff {
		options.Backoff = ""
	}
	r.added = append(r.added, Job{
		ID: id, Queue: request.Queue, Payload: json.RawMessage(cmp.Or(request.PayloadJson, "{}")), Options: options,
		Tags: options.Tags, UniqueKey: options.UniqueKey, Priority: options.Priority, Flow: options.Flow,
		TimeLimit: options.TimeLimit, ParentID: cmp.Or(options.ParentID, parentID),
	})
	return id
}

// Enqueue implements the service.
func (r *recorder) Enqueue(
	_ context.Context, request *connect.Request[corvov1.EnqueueRequest],
) (*connect.Response[corvov1.EnqueueResponse], error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return connect.NewResponse(&corvov1.EnqueueResponse{JobId: r.add(request.Msg, ""), Status: "pending"}), nil
}

// frame serves the frames in which a client sends single jobs.
func (r *recorder) frame(
	_ context.Context, request *connect.Request[corvov1.LifecycleStreamRequest],
) (*connect.Response[corvov1.LifecycleStreamResponse], error) {
	if len(request.Msg.Enqueues) == 0 {
		return nil, errNoServer
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	response := &corvov1.LifecycleStreamResponse{RequestId: request.Msg.RequestId}
	for _, item := range request.Msg.Enqueues {
		job := new(corvov1.EnqueueRequest) // has the same fields
		encoded, err := proto.Marshal(item)
		if err := errors.Join(err, proto.Unmarshal(encoded, job)); err != nil {
			return nil, err
		}
		response.EnqueuedJobIds = append(response.EnqueuedJobIds, r.add(job, ""))
		response.EnqueueOutcomes = append(response.EnqueueOutcomes, corvov1.EnqueueOutcome_ENQUEUE_OUTCOME_PENDING)
	}
	return connect.NewResponse(response), nil
}

func createBatch(context.Context, *corvov1.CreateBatchRequest) (*corvov1.CreateBatchResponse, error) {
	return &corvov1.CreateBatchResponse{BatchId: "batch_1"}, nil
}

func sealBatch(context.Context, *corvov1.SealBatchRequest) (*corvov1.SealBatchResponse, error) {
	return new(corvov1.SealBatchResponse), nil
}

// EnqueueBatch implements the service.
func (r *recorder) EnqueueBatch(
	_ context.Context, request *connect.Request[corvov1.EnqueueBatchRequest],
) (*connect.Response[corvov1.EnqueueBatchResponse], error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	answer := new(corvov1.EnqueueBatchResponse)
	if request.Msg.Batch != nil {
		answer.BatchId = fmt.Sprintf("batch_%026x", r.jobs)
	}
	for _, job := range request.Msg.Jobs {
		answer.JobIds = append(answer.JobIds, r.add(job, ""))
	}
	return connect.NewResponse(answer), nil
}

// GetServerInfo implements the service.
func (r *recorder) GetServerInfo(
	context.Context, *connect.Request[corvov1.GetServerInfoRequest],
) (*connect.Response[corvov1.GetServerInfoResponse], error) {
	return connect.NewResponse(&corvov1.GetServerInfoResponse{Features: []string{"flow", "time_limit"}}), nil
}

// Heartbeat implements the service.
func (r *recorder) Heartbeat(
	_ context.Context, request *connect.Request[corvov1.HeartbeatRequest],
) (*connect.Response[corvov1.HeartbeatResponse], error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	answer := &corvov1.HeartbeatResponse{Jobs: make(map[string]*corvov1.HeartbeatJobResponse)}
	for id, update := range request.Msg.Jobs {
		r.report(update.CheckpointJson, update.ProgressJson, update.Usage)
		answer.Jobs[id] = &corvov1.HeartbeatJobResponse{Status: "ok"}
	}
	return connect.NewResponse(answer), nil
}

// Commit implements the service.
func (r *recorder) Commit(
	_ context.Context, request *connect.Request[corvov1.CommitRequest],
) (*connect.Response[corvov1.CommitResponse], error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	step := request.Msg
	answer := &corvov1.CommitResponse{State: "active"}
	if !step.Keep {
		r.committed = step
		switch step.AgentStatus {
		case "continue":
			answer.State = "pending"
		case "hold":
			answer.State, answer.HoldReason = "held", step.HoldReason
		default:
			answer.State = "completed"
		}
	}
	for _, job := range step.Jobs {
		answer.JobIds = append(answer.JobIds, r.add(job, step.JobId))
	}
	r.report(step.CheckpointJson, "", step.Usage)
	return connect.NewResponse(answer), nil
}

func (r *recorder) appendOutput(_ context.Context, request *corvov1.AppendOutputRequest) (*corvov1.AppendOutputResponse, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, entry := range request.Chunks[0].Entries {
		entry.Seq, entry.Attempt = uint64(len(r.output)+1), 1
		r.output = append(r.output, entry)
	}
	return &corvov1.AppendOutputResponse{Results: []*corvov1.OutputChunkResult{{}}}, nil
}

func (r *recorder) readOutput(_ context.Context, request *corvov1.ReadOutputRequest, out *connect.ServerStream[corvov1.ReadOutputResponse]) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if request.JobId != r.working {
		return errNoServer
	}
	return out.Send(&corvov1.ReadOutputResponse{Entries: r.output})
}

// report remembers what a handler has reported. The caller holds r.mu.
func (r *recorder) report(checkpoint, progress string, usage *corvov1.UsageReport) {
	if checkpoint != "" {
		r.checkpoints = append(r.checkpoints, json.RawMessage(checkpoint))
	}
	if progress != "" {
		r.progress = append(r.progress, json.RawMessage(progress))
	}
	r.usage.InputTokens += usage.GetInputTokens()
	r.usage.OutputTokens += usage.GetOutputTokens()
	r.usage.CacheCreationTokens += usage.GetCacheCreationTokens()
	r.usage.CacheReadTokens += usage.GetCacheReadTokens()
	r.usage.CostUSD += usage.GetCostUsd()
	if usage.GetModel() != "" {
		r.usage.Model = usage.GetModel()
	}
	if usage.GetProvider() != "" {
		r.usage.Provider = usage.GetProvider()
	}
}

func raw(text string) json.RawMessage {
	if text == "" {
		return nil
	}
	return json.RawMessage(text)
}
