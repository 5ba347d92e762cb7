package corvo

import (
	"go/ast"
	"go/parser"
	"go/token"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	optionsv1 "corvo.dev/corvo/gen/go/corvo/options/v1"
	"corvo.dev/corvo/internal/transport"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
)

// notOffered lists the fields of requests that the SDK leaves out on purpose, under the reason.
var notOffered = map[string][]string{
	"the fence identifies the lease": {
		"AckBatchItem.worker_id", "AckBatchItem.attempt", "AckRequest.worker_id", "AckRequest.attempt",
		"FailRequest.worker_id", "FailRequest.attempt", "CommitRequest.worker_id", "CommitRequest.attempt",
		"ReleaseRequest.worker_id", "ReleaseRequest.attempt", "HeartbeatJobUpdate.worker_id", "HeartbeatJobUpdate.attempt",
	},
	"the SDK sets another field with the same meaning": {
		"EnqueueRequest.expire_after", "EnqueueRequest.retry_base_delay_ms", "EnqueueRequest.retry_max_delay_ms",
		"EnqueueRequest.chain_id", "EnqueueRequest.chain_step", "EnqueueRequest.chain_config_json", "AckRequest.ack_status",
		"SetApprovalPolicyRequest.tag_key", "SetApprovalPolicyRequest.tag_value", "HeartbeatJobUpdate.stream_delta",
	},
	"the server does not store it": {"AckRequest.trace_json", "AckRequest.exit_reason"},
	"the server sets it":           {"OutputEntry.seq", "OutputEntry.at", "OutputEntry.attempt", "OutputEntry.state"},
	"it is for the dashboard or the command line": {
		"ListQueuesRequest.trend", "GetQueueRequest.trend", "SearchJobsRequest.why", "DeleteApiKeyRequest.by_name",
		"DeclareSchedulesRequest.take_over", "ListQueuesRequest.pattern", "RetryJobRequest.seen", "MoveJobRequest.seen",
		"DeleteJobRequest.seen", "BulkRequest.seen", "ClearQueueRequest.token", "ClearQueuesRequest.token",
		"DestroyQueueRequest.token", "DeleteSignalsRequest.max_signals", "ChangeJobRequest.seen",
		"SetRoleRequest.hide_data",
	},
	"only package client creates chains": {"EnqueueRequest.chain"},
	"only a worker sets it": {
		"FetchBatchRequest.stop_grace_ms", "AckRequest.result_error", "FailRequest.reason", "FailRequest.failed_steps",
		"FetchBatchRequest.job_defaults", "ReleaseRequest.unknown_history",
	},
	"an error of Go has no class that says more":    {"FailRequest.error_type"},
	"only Celery repeats a task in another job":     {"FailRequest.cancel"},
	"the SDK waits only for finished jobs":          {"AwaitJobsRequest.states"},
	"concurrent reads share a frame instead":        {"BulkGetJobsRequest.partial"},
	"only a worker fetches by a pattern":            {"FetchBatchRequest.pattern"},
	"a worker has a single queue set":               {"QueueSelector.exclude"},
	"a worker repeats its declaration instead":      {"DeclareSchedulesRequest.force"},
	"Client.Fetch fetches nothing ahead":            {"FetchBatchRequest.free_slots"},
	"the SDK writes the bytes of an EnqueueRequest": {"LifecycleStreamRequest.enqueues"},
}

// copiedFrom names the message from which the SDK copies the fields of another one.
var copiedFrom = map[protoreflect.Name]string{"JobOptions": "EnqueueRequest", "SearchJobsRequest": "SearchFilter"}

// The test reads the SDK's source, because no reflection leads from a function such as WithDelay to the field that it sets.
func TestEveryOptionOfTheAPICanBeSet(t *testing.T) {
	set := fieldsThatAreSet(t)
	excused := make(map[string]bool)
	for _, fields := range notOffered {
		for _, field := range fields {
			excused[field] = true
		}
	}
	unused := maps.Clone(excused)
	seen := make(map[protoreflect.Name]bool)
	var check func(message protoreflect.MessageDescriptor)
	check = func(message protoreflect.MessageDescriptor) {
		if seen[message.Name()] || message.ParentFile().Package() != "corvo.v1" {
			return
		}
		seen[message.Name()] = true
		for i := range message.Fields().Len() {
			field := message.Fields().Get(i)
			name := string(message.Name()) + "." + string(field.Name())
			isSet := set[plainName(name)]
			if source, isCopy := copiedFrom[message.Name()]; isCopy {
				source += "." + string(field.Name())
				isSet = isSet || set[plainName(source)] || excused[source]
			}
			switch {
			case excused[name] && !isSet:
				delete(unused, name)
			case isSet && field.IsMap() && field.MapValue().Message() != nil:
				check(field.MapValue().Message())
			case isSet && !field.IsMap() && field.Message() != nil:
				check(field.Message())
			case !isSet && !isSetForAllCalls(field) && !isHidden(field) && !guardsAnEdit(field):
				t.Errorf("the SDK cannot set %s; add an option for it, or list it in notOffered", name)
			}
		}
	}
	check(new(transport.Frame).ProtoReflect().Descriptor())
	protoregistry.GlobalFiles.RangeFilesByPackage("corvo.v1", func(file protoreflect.FileDescriptor) bool {
		for i := range file.Services().Len() {
			for methods, j := file.Services().Get(i).Methods(), 0; j < methods.Len(); j++ {
				if request := methods.Get(j).Input(); set[plainName(string(request.Name()))] {
					check(request)
				}
			}
		}
		return true
	})
	for name := range unused {
		t.Errorf("notOffered lists %s, which the SDK sets or the API does not have", name)
	}
}

// isSetForAllCalls reports whether Client.prepare sets a field.
func isSetForAllCalls(field protoreflect.FieldDescriptor) bool {
	return slices.Contains([]protoreflect.Name{"request_id", "note", "hold_id", "from_step", "as_new", "skip_undo", "undo_anyway", "if_state", "min_index", "validate_only"}, field.Name()) ||
		field.FullName() == "corvo.v1.CancelJobRequest.force" || field.FullName() == "corvo.v1.DeleteJobRequest.force"
}

// guardsAnEdit reports whether a field keeps two people from editing a setting at once, in the dashboard or the command line.
func guardsAnEdit(field protoreflect.FieldDescriptor) bool {
	return field.Name() == "expected_version" || field.Name() == "pause_id"
}

// isHidden reports whether a field is for the server's own use.
func isHidden(field protoreflect.FieldDescriptor) bool {
	return proto.GetExtension(field.Options(), optionsv1.E_Field).(*optionsv1.FieldRules).GetHidden()
}

// plainName makes the Go and protobuf spellings of a name equal.
func plainName(name string) string { return strings.ToLower(strings.ReplaceAll(name, "_", "")) }

// fieldsThatAreSet returns the plain names of the messages that the packages corvo and admin and their machinery create, and
// of the fields that they set in them. An assignment counts for each message that its function names.
func fieldsThatAreSet(t *testing.T) map[string]bool {
	set := make(map[string]bool)
	var files []*ast.File
	for _, folder := range []string{".", "admin", "internal/enqueue", "internal/jobs", "internal/worker"} {
		files = append(files, sourceFiles(t, folder)...)
	}
	for _, file := range files {
		for _, declaration := range file.Decls {
			if function, ok := declaration.(*ast.FuncDecl); ok && function.Name.Name == "decodeRecordedOptions" {
				continue // It reads a request, and assigns to fields that have similar names.
			}
			var messages, assigned []string
			ast.Inspect(declaration, func(node ast.Node) bool {
				if name := messageName(node); name != "" {
					messages = append(messages, name)
					set[plainName(name)] = true
				}
				switch node := node.(type) {
				case *ast.CompositeLit:
					for _, element := range node.Elts {
						if pair, ok := element.(*ast.KeyValueExpr); ok {
							if key, ok := pair.Key.(*ast.Ident); ok {
								set[plainName(messageName(node.Type)+"."+key.Name)] = true
							}
						}
					}
				case *ast.AssignStmt:
					for _, target := range node.Lhs {
						if field, ok := target.(*ast.SelectorExpr); ok {
							assigned = append(assigned, field.Sel.Name)
						}
					}
				}
				return true
			})
			for _, message := range messages {
				for _, field := range assigned {
					set[plainName(message+"."+field)] = true
				}
			}
		}
	}
	return set
}

// sourceFiles parses the files of the package in a folder, without its tests.
func sourceFiles(t *testing.T, folder string) (files []*ast.File) {
	paths, err := filepath.Glob(filepath.Join(folder, "*.go"))
	if err != nil || len(paths) == 0 {
		t.Fatalf("found no Go files in %s: %v", folder, err)
	}
	for _, path := range paths {
		if strings.HasSuffix(path, "_test.go") {
			continue
		}
		file, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		files = append(files, file)
	}
	return files
}

// messageName returns the name of the generated type that a node names, or "".
func messageName(node ast.Node) string {
	if name, ok := node.(*ast.SelectorExpr); ok {
		switch pkg, _ := name.X.(*ast.Ident); {
		case pkg == nil:
		case pkg.Name == "corvov1":
			return name.Sel.Name
		case pkg.Name == "transport" && strings.HasSuffix(name.Sel.Name, "Frame"):
			return "LifecycleStreamRequest"
		}
	}
	return ""
}
