package corvo

// This file creates batches. The other calls of [Batches] are generated.

import (
	"context"
	"fmt"
	"strings"

	corvov1 "corvo.dev/corvo/gen/go/corvo/v1"
	"google.golang.org/protobuf/reflect/protoreflect"
)

func batchCallback(callback Payload) (*corvov1.BatchCallback, error) {
	if callback == nil {
		return &corvov1.BatchCallback{}, nil
	}
	job, options, err := callbackJob(callback)
	if err != nil {
		return nil, err
	}
	return &corvov1.BatchCallback{
		CallbackQueue: job.GetQueue(), CallbackPayloadJson: job.GetPayloadJson(), CallbackOptions: options,
	}, nil
}

// Create creates an open batch and returns its ID. Enqueue jobs with [WithBatchID], and then call [Batches.Seal]. When
// the batch is sealed and all its jobs have finished, the server enqueues the callback, which may be nil. If you
// already know all the jobs, [Client.EnqueueBatch] does this in one call.
func (b *Batches) Create(ctx context.Context, callback Payload, options ...CallOption) (string, error) {
	wire, err := batchCallback(callback)
	if err != nil {
		return "", err
	}
	request := &corvov1.CreateBatchRequest{
		CallbackQueue: wire.CallbackQueue, CallbackPayloadJson: wire.CallbackPayloadJson, CallbackOptions: wire.CallbackOptions,
	}
	answer, err := call(ctx, b.c, b.c.rpc.batch.CreateBatch, request, options...)
	return answer.GetBatchId(), err
}

// callbackJob converts the callback of a batch. It has the default options of its payload type, and it is an error if a
// callback cannot have one of them.
func callbackJob(payload Payload) (*corvov1.EnqueueRequest, *corvov1.JobOptions, error) {
	job, err := Add(payload).request()
	if err != nil {
		return job, nil, nested("callback", err)
	}
	options := new(corvov1.JobOptions)
	target := options.ProtoReflect()
	job.ProtoReflect().Range(func(given protoreflect.FieldDescriptor, value protoreflect.Value) bool {
		if option := target.Descriptor().Fields().ByName(given.Name()); option != nil {
			target.Set(option, value)
		} else if given.Name() != "queue" && given.Name() != "payload_json" {
			err = invalid("callback."+strings.TrimSuffix(string(given.Name()), "_json"), fmt.Sprintf(
				"cannot be set for a batch callback; remove it from the Defaults method of %T", payload))
		}
		return err == nil
	})
	return job, options, err
}
