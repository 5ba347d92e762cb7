package pay

import (
	"testing"

	"corvo.dev/corvo/corvotest"
)

func TestDeclinedIsNotChargedAgain(t *testing.T) {
	done := corvotest.Work(t, NewWorker(corvotest.Recorder(t)), Charge{Order: "declined"})
	if done.Outcome != "discard" {
		t.Fatal(done.Outcome, done.Err)
	}
}
