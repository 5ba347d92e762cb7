package worker_test

import (
	"testing"

	"corvo.dev/corvo/internal/servertest"
)

// program runs instead of the tests in a process that a test has started.
var program func()

func TestMain(m *testing.M) {
	if program != nil {
		program()
		return
	}
	servertest.Main(m)
}
