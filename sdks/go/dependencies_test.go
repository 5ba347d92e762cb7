package corvo

import (
	"os/exec"
	"strings"
	"testing"
)

// gRPC would make every program nearly twice as large.
func TestProgramsDoNotLinkGRPC(t *testing.T) {
	packages, err := exec.Command("go", "list", "-deps", ".", "./admin", "./client", "./worker").Output()
	if err != nil {
		t.Fatal(err)
	}
	if strings.Contains(string(packages), "google.golang.org/grpc") {
		t.Fatal("the SDK imports google.golang.org/grpc")
	}
}
