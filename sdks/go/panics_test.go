package corvo_test

import (
	"context"
	"errors"
	"strings"
	"testing"

	"corvo.dev/corvo"
	. "corvo.dev/corvo/internal/servertest/sdktest"
)

type panicsInJSON struct{}

func (panicsInJSON) MarshalJSON() ([]byte, error) { panic("boom") }

func TestAPanicBesideTheHandlerFailsOnlyTheAttempt(t *testing.T) {
	for name, c := range map[string]struct {
		returned   error
		middleware func(corvo.HandlerFunc) corvo.HandlerFunc
		onEvent    func(corvo.WorkerEvent)
	}{
		"checkpoint": {returned: corvo.Continue(corvo.Iteration{Checkpoint: panicsInJSON{}})},
		"middleware": {middleware: func(corvo.HandlerFunc) corvo.HandlerFunc { panic("boom") }},
		"listener":   {returned: errors.New("boom"), onEvent: func(corvo.WorkerEvent) { panic("in the listener") }},
	} {
		t.Run(name, func(t *testing.T) {
			client, queue := Connect(t)
			worker := corvo.NewWorker(client, corvo.WithOnEvent(c.onEvent))
			if c.middleware != nil {
				worker.Use(c.middleware)
			}
			corvo.HandleQueue(worker, queue, func(context.Context, *corvo.Job[any]) error { return c.returned })
			Start(t, worker)
			err := client.Call(Within(t), corvo.To(queue, nil), nil, corvo.WithMaxAttempts(1))
			if !errors.Is(err, corvo.JobFailed) || !strings.Contains(err.Error(), "boom") {
				t.Error(err)
			}
		})
	}
}
