// This program runs each comparison of docs/migration/asynq.md on Asynq with a real Redis, and on Corvo. compare.ts
// explains the comments that name rows. The test appends the guide's forward and SyncAccount before it compiles this file.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"reflect"
	"runtime/debug"
	"strings"
	"time"

	"corvo.dev/corvo"
	"corvo.dev/corvo/admin"
	"github.com/hibiken/asynq"
	"github.com/redis/go-redis/v9"
)

const day = 24 * time.Hour

var ctx, errBroken = context.Background(), errors.New("broken")

// Case holds the servers and clients of one comparison. Handlers report what they see through notes.
type Case struct {
	Name, URL, APIKey, AdminPassword string
	RedisPort                        int
	redis                            asynq.RedisClientOpt
	tasks                            *asynq.Client
	inspector                        *asynq.Inspector
	client                           *corvo.Client
	notes                            chan any
	stops                            []func()
}

func main() {
	for requests := json.NewDecoder(os.Stdin); requests.More(); {
		c := Case{notes: make(chan any, 1000)}
		ok(requests.Decode(&c))
		ok(json.NewEncoder(os.Stdout).Encode(c.run()))
	}
}

func (c *Case) run() (failure string) {
	defer func() {
		if cause := recover(); cause != nil {
			failure = fmt.Sprintf("%v\n%s", cause, debug.Stack())
		}
	}()
	c.redis = asynq.RedisClientOpt{Addr: fmt.Sprint("127.0.0.1:", c.RedisPort)}
	connection := c.redis.MakeRedisClient().(*redis.Client)
	defer connection.Close()
	ok(connection.FlushAll(ctx).Err())
	c.tasks, c.inspector = asynq.NewClientFromRedisClient(connection), asynq.NewInspectorFromRedisClient(connection)
	c.client = must(corvo.Connect(corvo.WithURL(c.URL), corvo.WithAPIKey(c.APIKey)))
	defer c.client.Close()
	defer c.stop()
	reflect.ValueOf(c).MethodByName("Check" + c.Name).Call(nil)
	return ""
}

func (c *Case) stop() {
	for _, stop := range c.stops {
		stop()
	}
	c.stops = nil
}

func ok(err error) {
	if err != nil {
		panic(err)
	}
}

func must[T any](value T, err error) T { ok(err); return value }

func errorOf[T any](_ T, err error) error { return err }

// same compares values by their printed form.
func same(values ...any) {
	for _, value := range values {
		if fmt.Sprint(value) != fmt.Sprint(values[0]) {
			panic(fmt.Sprintf("these differ: %v", values))
		}
	}
}

func becomes(read func() any, expected any) {
	for start := time.Now(); fmt.Sprint(read()) != fmt.Sprint(expected); time.Sleep(5 * time.Millisecond) {
		if time.Since(start) > time.Minute {
			same(read(), expected)
		}
	}
}

func (c *Case) noted(count int) (notes []any) {
	becomes(func() any { return min(len(c.notes), count) }, count)
	for len(c.notes) > 0 {
		notes = append(notes, <-c.notes)
	}
	return notes
}

// advance moves Corvo's clock, and returns its time.
func (c *Case) advance(by time.Duration) time.Time {
	body := fmt.Sprintf(`{"duration_ms": %d, "settle": false}`, by.Milliseconds())
	request := must(http.NewRequest("POST", c.URL+"/api/v1/dev/clock", strings.NewReader(body)))
	request.Header.Set("X-API-Key", c.AdminPassword)
	response := must(http.DefaultClient.Do(request))
	defer response.Body.Close()
	same(response.StatusCode, 200)
	var clock struct{ Now time.Time }
	ok(json.NewDecoder(response.Body).Decode(&clock))
	return clock.Now
}

type Text string

func (Text) Queue() string { return "q" }

func task(text string) *asynq.Task { return asynq.NewTask("q", []byte(text)) }

func (c *Case) addTask(text string, options ...asynq.Option) string {
	return must(c.tasks.Enqueue(task(text), options...)).ID
}

func (c *Case) addJob(text string, options ...corvo.EnqueueOption) string {
	return must(c.client.Enqueue(ctx, Text(text), options...)).ID
}

func (c *Case) task(id string) *asynq.TaskInfo { return must(c.inspector.GetTaskInfo("default", id)) }

func (c *Case) job(id string) *corvo.JobInfo { return must(c.client.Job(ctx, id)) }

func (c *Case) reach(taskID, jobID, states string) {
	becomes(func() any {
		taskState := "gone"
		if info, err := c.inspector.GetTaskInfo("default", taskID); !errors.Is(err, asynq.ErrTaskNotFound) {
			taskState = must(info, err).State.String()
		}
		return taskState + " " + string(c.job(jobID).State)
	}, states)
}

func (c *Case) take() (payloads []string) {
	for _, job := range must(c.client.Fetch(ctx, corvo.FetchOptions{Queues: []string{"q"}, Count: 100, Wait: -1})) {
		payloads = append(payloads, strings.Trim(string(job.RawPayload), `"`))
	}
	return payloads
}

func (c *Case) serve(config asynq.Config, handler asynq.HandlerFunc) {
	config.TaskCheckInterval, config.DelayedTaskCheckInterval = 10*time.Millisecond, 10*time.Millisecond
	config.Concurrency, config.LogLevel = 1, asynq.FatalLevel
	server := asynq.NewServer(c.redis, config)
	ok(server.Start(handler))
	c.stops = append(c.stops, server.Shutdown)
}

func (c *Case) start(worker *corvo.Worker) {
	stopped := make(chan error)
	go func() { stopped <- worker.Run(ctx) }()
	c.stops = append(c.stops, func() { ok(worker.Stop(context.Background())); ok(<-stopped) })
}

func (c *Case) work(handler func(context.Context, *corvo.Job[Text]) error) {
	worker := corvo.NewWorker(c.client)
	corvo.Handle(worker, handler)
	c.start(worker)
}

// workBoth starts a worker of each product, which fails if the payload is "bad".
func (c *Case) workBoth() {
	results := map[string]error{"bad": errBroken}
	c.serve(asynq.Config{RetryDelayFunc: after(day)}, func(_ context.Context, t *asynq.Task) error { return results[string(t.Payload())] })
	c.work(func(_ context.Context, job *corvo.Job[Text]) error { return results[string(job.Payload)] })
}

func (c *Case) noteTask(_ context.Context, t *asynq.Task) error {
	c.notes <- string(t.Payload())
	return nil
}

func after(delay time.Duration) asynq.RetryDelayFunc {
	return func(int, error, *asynq.Task) time.Duration { return delay }
}

// Row: Retries
func (c *Case) CheckDefaultRetries() {
	var inAsynq time.Duration
	retries := c.task(c.addTask("")).MaxRetry
	for n := range retries {
		inAsynq += asynq.DefaultRetryDelayFunc(n, errBroken, nil)
	}
	lifetime := func(id string) time.Duration {
		for start := c.advance(0); ; c.advance(c.job(id).ScheduledAt.Sub(c.advance(0))) {
			same(len(c.take()), 1)
			must(c.client.Fail(ctx, id, "broken", corvo.FailOptions{}))
			if c.job(id).State == corvo.StateDead {
				return c.advance(0).Sub(start)
			}
		}
	}
	id := c.addJob("")
	same([]any{retries, lifetime(id) <= 15*time.Second, c.job(id).Attempt}, "[25 true 3]")
	id = c.addJob("", corvo.WithMaxAttempts(33), corvo.WithBackoff(corvo.Exponential),
		corvo.WithBackoffBase(15*time.Second), corvo.WithBackoffMax(day))
	same(inAsynq.Truncate(day), lifetime(id).Truncate(day), 20*day)
}

// Row: `MaxRetry(4)`
// Row: `GetTaskID`
// Row: `mux.HandleFunc`
// Row: `ErrorHandler`
// Row: A type without
func (c *Case) CheckAttemptsAndMiddleware() {
	taskID := c.addTask("", asynq.MaxRetry(4))
	jobID := c.addJob("", corvo.WithMaxAttempts(5), corvo.WithBackoff(corvo.NoBackoff), corvo.WithUniqueKey("mine"))
	mux := asynq.NewServeMux()
	mux.HandleFunc("q", func(ctx context.Context, _ *asynq.Task) error {
		id, _ := asynq.GetTaskID(ctx)
		return fmt.Errorf("%t", id == taskID)
	})
	mux.Use(func(next asynq.Handler) asynq.Handler {
		return asynq.HandlerFunc(func(ctx context.Context, t *asynq.Task) error {
			retries, _ := asynq.GetRetryCount(ctx)
			return fmt.Errorf("%d:%w", retries+1, next.ProcessTask(ctx, t))
		})
	})
	report := asynq.ErrorHandlerFunc(func(_ context.Context, _ *asynq.Task, err error) { c.notes <- err })
	c.serve(asynq.Config{RetryDelayFunc: after(0), ErrorHandler: report}, mux.ProcessTask)
	c.reach(taskID, jobID, "archived pending")
	inAsynq := c.noted(5)

	worker := corvo.NewWorker(c.client)
	corvo.Handle(worker, func(_ context.Context, job *corvo.Job[Text]) error {
		return fmt.Errorf("%t", job.ID == jobID && job.UniqueKey == "mine")
	})
	worker.Use(func(next corvo.HandlerFunc) corvo.HandlerFunc {
		return func(ctx context.Context, job *corvo.Delivery) error {
			err := fmt.Errorf("%d:%w", job.Attempt, next(ctx, job))
			if corvo.IsFailure(err) {
				c.notes <- err
			}
			return err
		}
	})
	unknownJob := must(c.client.Enqueue(ctx, corvo.To("unknown", 1)))
	c.start(worker)
	c.reach(taskID, jobID, "archived dead")
	same(inAsynq, c.noted(5), "[1:true 2:true 3:true 4:true 5:true]")

	unknownTask := must(c.tasks.Enqueue(asynq.NewTask("unknown", nil), asynq.MaxRetry(1)))
	c.reach(unknownTask.ID, unknownJob.ID, "archived pending")
	same(len(c.noted(2)), 2)
}

// Row: `NewTask
func (c *Case) CheckPayloads() {
	encoded := []byte("[1]")
	must(c.tasks.Enqueue(asynq.NewTask("q", encoded)))
	c.serve(asynq.Config{}, c.noteTask)
	must(c.client.Enqueue(ctx, corvo.To("q", json.RawMessage(encoded))))
	same(c.noted(1), c.take(), "[[1]]")
	must(c.client.Enqueue(ctx, corvo.To("q", encoded)))
	same(c.take(), "[WzFd]")
}

// Row: `ProcessIn`
// Row: The states
// Row: `GetQueueInfo`
func (c *Case) CheckStates() {
	later := time.Now().Add(day).Truncate(time.Second)
	taskID, jobID := c.addTask("", asynq.ProcessAt(later)), c.addJob("", corvo.WithScheduledAt(later))
	same(c.task(taskID).NextProcessAt.Unix(), c.job(jobID).ScheduledAt.Unix(), later.Unix())
	taskID = c.addTask("bad", asynq.ProcessIn(time.Hour), asynq.MaxRetry(1))
	jobID = c.addJob("bad", corvo.WithDelay(time.Hour), corvo.WithMaxAttempts(2))
	c.workBoth()
	c.reach(taskID, jobID, "scheduled scheduled")
	ok(c.inspector.RunTask("default", taskID))
	must(c.client.Retry(ctx, jobID))
	c.reach(taskID, jobID, "retry retrying")
	same(c.task(taskID).LastErr, c.job(jobID).Errors[0].Error, errBroken)
	same(c.task(taskID).Retried, c.job(jobID).Attempt, 1)
	ok(c.inspector.RunTask("default", taskID))
	must(c.client.Retry(ctx, jobID))
	c.reach(taskID, jobID, "archived dead")

	same(must(c.inspector.GetQueueInfo("default")).Archived, must(admin.New(c.client).Queue(ctx, "q")).Dead, 1)
	same(must(c.inspector.ListArchivedTasks("default"))[0].ID, taskID)
	becomes(func() (id any) {
		for job, err := range admin.New(c.client).Search.Jobs(ctx, admin.JobFilter{States: []corvo.JobState{corvo.StateDead}}) {
			id = must(job, err).ID
		}
		return id
	}, jobID)
}

// Row: `RunTask`
// Row: `ArchiveTask`
// Row: `DeleteTask` |
func (c *Case) CheckRunningByHand() {
	taskID, jobID := c.addTask("", asynq.ProcessIn(day), asynq.Retention(day)), c.addJob("", corvo.WithDelay(day))
	ok(errors.Join(c.inspector.ArchiveTask("default", taskID), c.client.Hold(ctx, jobID)))
	c.reach(taskID, jobID, "archived held")
	ok(c.client.Approve(ctx, jobID))
	c.reach(taskID, jobID, "archived scheduled")

	running, finish := context.WithCancel(ctx)
	defer finish()
	c.serve(asynq.Config{}, func(context.Context, *asynq.Task) error { <-running.Done(); return nil })
	c.work(func(context.Context, *corvo.Job[Text]) error { <-running.Done(); return nil })
	rejected := func() []bool {
		_, err := c.client.Retry(ctx, jobID, corvo.WithIfState(corvo.StateScheduled, corvo.StateRetrying, corvo.StateDead))
		return []bool{c.inspector.RunTask("default", taskID) != nil, errors.Is(err, corvo.WrongState)}
	}
	same(rejected(), "[false false]")
	c.reach(taskID, jobID, "active active")
	same(rejected(), "[true true]")
	same(c.inspector.DeleteTask("default", taskID) != nil, true)
	finish()
	c.reach(taskID, jobID, "completed completed")
	ok(c.inspector.DeleteTask("default", taskID))
	same(rejected(), "[true true]")
	ok(c.client.Delete(ctx, jobID))
	same(errors.Is(errorOf(c.client.Job(ctx, jobID)), corvo.NotFound), true)
}

// Row: `Timeout`
func (c *Case) CheckTimeoutErrors() {
	hang := func(ctx context.Context) error { <-ctx.Done(); c.notes <- ctx.Err(); return ctx.Err() }
	c.serve(asynq.Config{}, func(ctx context.Context, _ *asynq.Task) error { return hang(ctx) })
	c.work(func(ctx context.Context, _ *corvo.Job[Text]) error { return hang(ctx) })
	c.addTask("", asynq.Timeout(3*time.Second), asynq.MaxRetry(0))
	c.addJob("", corvo.WithTimeLimit(3*time.Second))
	same(append(c.noted(2), context.DeadlineExceeded)...)
}

// Row: `Timeout`
// Row: `CancelProcessing`
func (c *Case) CheckInterruptions() {
	hang := func(ctx context.Context) error {
		deadline, limited := ctx.Deadline()
		c.notes <- limited && time.Until(deadline).Round(10*time.Minute) == 30*time.Minute
		<-ctx.Done()
		return ctx.Err()
	}
	c.serve(asynq.Config{RetryDelayFunc: after(day)}, func(ctx context.Context, _ *asynq.Task) error { return hang(ctx) })
	c.work(func(ctx context.Context, _ *corvo.Job[Text]) error { return hang(ctx) })
	taskID := c.addTask("")
	same(c.noted(1), "[true]")
	jobID := c.addJob("")
	same([]any{c.noted(1), c.job(jobID).TimeLimit}, "[[false] 0s]")
	// Asynq drops a cancellation that arrives before its server has subscribed.
	becomes(func() any { ok(c.inspector.CancelProcessing(taskID)); return c.task(taskID).State }, "retry")
	must(c.client.Cancel(ctx, jobID, corvo.WithForce()))
	c.reach(taskID, jobID, "retry cancelled")

	taskID, jobID = c.addTask("", asynq.Timeout(time.Second)), c.addJob("", corvo.WithTimeLimit(time.Second))
	becomes(func() any { return c.job(jobID).Attempt }, 1)
	c.advance(2 * time.Second)
	c.reach(taskID, jobID, "retry retrying")
}

// Row: `SkipRetry`
// Row: `RetryDelayFunc`
// Row: `IsFailure`
func (c *Case) CheckOutcomes() {
	errBusy := errors.New("busy")
	outcomes := map[string][2]error{
		"archived dead":   {asynq.SkipRetry, corvo.Discard(errBroken)},
		"gone cancelled":  {asynq.RevokeTask, corvo.Cancel("unwanted")},
		"retry retrying":  {errBroken, errBroken},
		"retry scheduled": {errBusy, corvo.Snooze(day)},
	}
	config := asynq.Config{RetryDelayFunc: after(day), IsFailure: func(err error) bool { return err != errBusy }}
	c.serve(config, func(_ context.Context, t *asynq.Task) error { return outcomes[string(t.Payload())][0] })
	c.work(func(_ context.Context, job *corvo.Job[Text]) error {
		return corvo.RetryAfter(day, outcomes[string(job.Payload)][1])
	})
	for states := range outcomes {
		taskID, jobID := c.addTask(states), c.addJob(states)
		c.reach(taskID, jobID, states)
		if strings.HasPrefix(states, "retry") {
			same(time.Until(c.task(taskID).NextProcessAt).Round(time.Hour), c.job(jobID).ScheduledAt.Sub(c.advance(0)), day)
			same(c.task(taskID).Retried, c.job(jobID).Attempt)
		}
	}
}

// Row: Finished tasks
// Row: `ResultWriter`
func (c *Case) CheckResults() {
	c.serve(asynq.Config{}, func(_ context.Context, t *asynq.Task) error { return errorOf(t.ResultWriter().Write([]byte("7"))) })
	c.work(func(_ context.Context, job *corvo.Job[Text]) error {
		if job.Payload == "large" {
			return job.SetResult(strings.Repeat("x", 4_000_000))
		}
		return job.SetResult(7)
	})
	c.reach(c.addTask(""), c.addJob("large"), "gone completed")
	jobID := c.addJob("")
	c.reach(c.addTask(""), jobID, "gone completed")
	c.advance(6 * day)
	taskID := c.addTask("", asynq.Retention(day))
	c.reach(taskID, jobID, "completed completed")
	same(string(c.task(taskID).Result), string(c.job(jobID).Result), 7)
	ok(admin.New(c.client).SetRetention(ctx, "q", admin.SetRetentionOptions{Completed: new(day)}))
	c.advance(time.Hour)
	becomes(func() any { return errors.Is(errorOf(c.client.Job(ctx, jobID)), corvo.NotFound) }, true)
}

// Row: A duplicate
// Row: `Unique(ttl)`
// Row: A task with a key
func (c *Case) CheckDuplicates() {
	check := func(text, states, afterwards string, period time.Duration, old ...asynq.Option) {
		old = append(old, asynq.MaxRetry(0))
		options := []corvo.EnqueueOption{corvo.WithUniqueKey(text), corvo.WithUniquePeriod(period), corvo.WithMaxAttempts(1)}
		duplicates := func() []bool {
			_, err := c.tasks.Enqueue(task(text), old...)
			rejected := errors.Is(err, asynq.ErrDuplicateTask) || errors.Is(err, asynq.ErrTaskIDConflict)
			return []bool{rejected, must(c.client.Enqueue(ctx, Text(text), options...)).Duplicate}
		}
		taskID, jobID := c.addTask(text, old...), c.addJob(text, options...)
		c.advance(2 * day)
		same(duplicates(), "[true true]")
		c.workBoth()
		c.reach(taskID, jobID, states)
		c.stop()
		same(duplicates(), afterwards)
	}
	check("unique", "gone completed", "[false false]", 0, asynq.Unique(time.Hour))
	check("good", "gone completed", "[false false]", 0, asynq.TaskID("good"))
	check("bad", "archived dead", "[true false]", 0, asynq.TaskID("bad"))
	check("kept", "completed completed", "[true true]", day, asynq.TaskID("kept"), asynq.Retention(day))
	check("bad", "archived dead", "[true false]", 0, asynq.Unique(time.Hour))
	check("bad", "archived dead", "[true false]", day, asynq.TaskID("bad and kept"), asynq.Retention(day))
}

// Row: `GetTaskInfo
func (c *Case) CheckOwnIDs() {
	key := corvo.JobKey{Queue: "q", UniqueKey: "mine"}
	for _, text := range []string{"first", "second"} {
		taskID, jobID := c.addTask(text, asynq.TaskID("mine")), c.addJob(text, corvo.WithUniqueKey("mine"))
		same(string(must(c.inspector.GetTaskInfo("default", "mine")).Payload), text)
		same(string(must(c.client.FindJob(ctx, key)).Payload), `"`+text+`"`)
		same(string(must(c.client.Job(ctx, jobID)).Payload), `"`+text+`"`)
		ok(c.inspector.DeleteTask("default", "mine"))
		must(c.client.Cancel(ctx, must(c.client.FindJob(ctx, key)).ID, corvo.WithForce()))
		c.reach(taskID, jobID, "gone cancelled")
	}
	same(errors.Is(errorOf(c.client.Cancel(ctx, must(c.client.FindJob(ctx, key)).ID, corvo.WithForce())), corvo.WrongState), true)
}

// Row: `ProcessIn`
func (c *Case) CheckUnusualDelays() {
	c.reach(c.addTask("", asynq.ProcessIn(-time.Hour)), c.addJob("", corvo.WithDelay(-time.Hour)), "pending pending")
	same(errors.Is(errorOf(c.client.Enqueue(ctx, Text(""), corvo.WithDelay(400*day))), corvo.InvalidArgument), true)
	c.reach(c.addTask("", asynq.ProcessIn(400*day)), c.addJob("", corvo.WithScheduledAt(time.Now().Add(400*day))), "scheduled scheduled")
}

// Row: `PauseQueue`
func (c *Case) CheckPause() {
	c.addTask("paused")
	c.addTask("other", asynq.Queue("low"))
	ok(c.inspector.PauseQueue("default"))
	c.serve(asynq.Config{Queues: map[string]int{"default": 2, "low": 1}, StrictPriority: true}, c.noteTask)
	c.addJob("paused")
	ok(admin.New(c.client).PauseQueue(ctx, "q"))
	same([]any{c.noted(1), c.take()}, "[[other] []]")
	ok(errors.Join(c.inspector.UnpauseQueue("default"), admin.New(c.client).ResumeQueue(ctx, "q")))
	same(c.noted(1), c.take(), "[paused]")
}

// Row: `Queues` with
// Row: `StrictPriority`
// Row: `Queue("critical")`
// Row: `mux.HandleFunc`
func (c *Case) CheckOrder() {
	const count = 200
	weights := map[string]int{"critical": 4, "low": 1}
	for _, strict := range []bool{true, false} {
		options := []corvo.WorkerOption{corvo.WithConcurrency(1), corvo.WithPrefetch(0)}
		if strict {
			options = append(options, corvo.WithStrictOrder())
		}
		worker := corvo.NewWorker(c.client, options...)
		for _, queue := range []string{"critical", "low"} {
			var jobs []corvo.NewJob
			for range count {
				c.addTask(queue, asynq.Queue(queue))
				jobs = append(jobs, corvo.Add(corvo.To(queue+".email", 1)))
			}
			must(c.client.EnqueueMany(ctx, jobs...))
			note := func(context.Context, *corvo.Job[int]) error { c.notes <- queue; return nil }
			if strict {
				corvo.HandleQueue(worker, queue+".email", note)
			} else {
				corvo.HandlePattern(worker, queue+".*", note, corvo.WithWeight(weights[queue]))
			}
		}
		// Asynq chooses at random. The bounds are seven standard deviations away from the expected 40.
		checkShare := func() {
			low := strings.Count(fmt.Sprint(c.noted(2 * count)[:count]), "low")
			same([]bool{low == 0, low < 80}, []bool{strict, true})
			c.stop()
		}
		c.serve(asynq.Config{Queues: weights, StrictPriority: strict}, c.noteTask)
		checkShare()
		c.start(worker)
		checkShare()
	}
	c.addJob("normal")
	c.addJob("critical", corvo.WithPriority(corvo.Critical))
	same(c.take(), "[critical normal]")
}

// Row: `Group` with
type Item int

func (Item) Queue() string { return "items" }

func (Item) Collect() corvo.Collect { return corvo.Collect{Key: "ada", Size: 2} }

func (c *Case) CheckAggregation() {
	for n := range 3 {
		c.addTask("", asynq.Group("ada"))
		must(c.client.Enqueue(ctx, Item(n), corvo.WithDelay(time.Second)))
	}
	size := asynq.GroupAggregatorFunc(func(_ string, tasks []*asynq.Task) *asynq.Task { return task(fmt.Sprint(len(tasks))) })
	c.serve(asynq.Config{GroupAggregator: size, GroupMaxSize: 2, GroupMaxDelay: time.Second, GroupGracePeriod: time.Second}, c.noteTask)
	same(c.noted(2), "[2 1]")
	worker := corvo.NewWorker(c.client)
	corvo.HandleCollected(worker, func(_ context.Context, job *corvo.Job[[]Item]) error { c.notes <- len(job.Payload); return nil })
	c.start(worker)
	same(c.noted(1), "[2]")
	c.advance(time.Second)
	same(c.noted(1), "[1]")
}

// Row: `scheduler.Register`
func (c *Case) CheckSchedules() {
	const leapDay = "30 7 29 2 *"
	options := asynq.SchedulerOpts{Location: time.FixedZone("Tokyo", 9*3600), HeartbeatInterval: time.Second}
	scheduler := asynq.NewScheduler(c.redis, &options)
	must(scheduler.Register(leapDay, task("")))
	must(scheduler.Register("@every 1s", task("")))
	ok(scheduler.Start())
	defer scheduler.Shutdown()
	must(c.client.Schedules.Put(ctx, "leap", leapDay, Text(""), corvo.Schedule{Timezone: "Asia/Tokyo"}))
	c.advance(0)
	becomes(func() (next any) {
		for _, entry := range must(c.inspector.SchedulerEntries()) {
			if entry.Spec == leapDay {
				next = entry.Next.Unix()
			}
		}
		return next
	}, must(c.client.Schedules.Get(ctx, "leap")).NextRunAt.Unix())

	becomes(func() any { pending, _ := c.inspector.ListPendingTasks("default"); return len(pending) > 1 }, true)
	must(c.client.Schedules.Put(ctx, "default", "@every 1s", Text("default"), corvo.Schedule{}))
	c.advance(time.Second)
	same(c.take(), "[default]")
	c.advance(time.Second)
	same(c.take(), "[default]")
}

// Row: none
func (c *Case) CheckForwarding() {
	taskID := c.addTask(`"ada"`, asynq.MaxRetry(1))
	c.serve(asynq.Config{RetryDelayFunc: after(0)}, func(ctx context.Context, t *asynq.Task) error {
		c.notes <- forward[Text](c.client, false)(ctx, t)
		return errBroken // This makes Asynq deliver the task again.
	})
	becomes(func() any { return c.task(taskID).State }, "archived")
	same([]any{c.noted(2), c.take()}, "[[<nil> <nil>] [ada]]")
}

// Row: none
func (c *Case) CheckForwardingKeepsTaskIDs() {
	c.serve(asynq.Config{}, forward[Text](c.client, true))
	c.addTask(`"ada"`, asynq.TaskID("mine"))
	key := corvo.JobKey{Queue: "q", UniqueKey: "mine"}
	becomes(func() any { return errorOf(c.client.FindJob(ctx, key)) }, nil)
	same(must(c.client.Enqueue(ctx, Text("ada"), corvo.WithUniqueKey("mine"))).Duplicate, true)
}

// Row: `Unique(ttl)`
func (c *Case) CheckForwardingKeepsUniqueness() {
	c.serve(asynq.Config{}, forward[SyncAccount](c.client, false))
	for range 2 {
		taskID := c.addTask(`{"Account": "acme"}`, asynq.Unique(time.Hour), asynq.Retention(day))
		becomes(func() any { return c.task(taskID).State }, "completed")
	}
	same(must(c.client.Enqueue(ctx, SyncAccount{"acme"})).Duplicate, true)
	same(must(admin.New(c.client).Queue(ctx, "accounts.sync")).Pending, 1) // The key comes from SyncAccount.Defaults.
}

// Row: none
func (c *Case) CheckForwardingOfReusedIDs() {
	c.serve(asynq.Config{}, forward[Text](c.client, true))
	c.work(func(_ context.Context, job *corvo.Job[Text]) error { c.notes <- job.ID; return nil })
	for range 2 {
		taskID := c.addTask(`"ada"`, asynq.TaskID("mine"))
		c.reach(taskID, c.noted(1)[0].(string), "gone completed")
	}
}
