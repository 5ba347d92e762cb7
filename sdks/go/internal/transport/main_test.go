package transport_test

import (
	"testing"

	"corvo.dev/corvo/internal/servertest"
)

func TestMain(m *testing.M) { servertest.Main(m) }
