//go:build go1.25

package corvotest_test

import (
	"testing"
	"testing/synctest"
	"time"
)

// withVirtualClock runs a test with a clock that moves only when all of its goroutines are blocked. The SDK's timers then
// cannot expire merely because a busy machine has kept a goroutine waiting.
func withVirtualClock(t *testing.T, test func(*testing.T)) {
	synctest.Test(t, func(t *testing.T) {
		defer time.Sleep(time.Minute) // lets the goroutines end that the handler has left behind
		test(t)
	})
}
