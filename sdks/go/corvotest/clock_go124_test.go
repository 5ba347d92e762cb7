//go:build !go1.25

package corvotest_test

import "testing"

func withVirtualClock(t *testing.T, _ func(*testing.T)) { t.Skip("testing/synctest needs Go 1.25") }
