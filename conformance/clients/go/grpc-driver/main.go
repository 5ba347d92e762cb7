// Command grpc-driver plays the commands of ../../grpc/drivers.ts with grpc-go and its default options.
package main

import (
	"context"
	"crypto/rand"
	"fmt"
	"log"
	"os"
	"slices"
	"time"

	pb "corvo.dev/corvo/gen/go/corvo/v1"
	"corvo.dev/corvo/gen/go/corvo/v1/corvov1grpc"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
)

var temporary = []codes.Code{codes.Unavailable, codes.Unknown, codes.Internal, codes.Canceled}

var retries int

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

func call[In, Out any](ctx context.Context, method func(context.Context, In, ...grpc.CallOption) (Out, error), request In) Out {
	for ; ; retries++ {
		response, err := method(ctx, request)
		if !slices.Contains(temporary, status.Code(err)) {
			return must(response, err)
		}
		time.Sleep(100 * time.Millisecond)
	}
}

func stream(ctx context.Context, client corvov1grpc.WorkerServiceClient, queue string, count int) (enqueued int) {
	frames := must(client.StreamLifecycle(ctx))
	for i := range count + 8 {
		if i >= 8 {
			enqueued += len(must(frames.Recv()).EnqueuedJobIds)
		}
		if i < count {
			frame := &pb.LifecycleStreamRequest{RequestId: uint64(i)}
			if i%20 == 0 {
				frame.Enqueues = []*pb.EnqueueRequest{{Queue: queue}}
			}
			must(0, frames.Send(frame))
		}
	}
	must(0, frames.CloseSend())
	return enqueued
}

func main() {
	connection := must(grpc.NewClient(os.Args[1], grpc.WithTransportCredentials(insecure.NewCredentials())))
	client := corvov1grpc.NewWorkerServiceClient(connection)
	ctx := metadata.AppendToOutgoingContext(context.Background(), "x-api-key", os.Args[2], "x-corvo-proxy-stream", "1")
	work := func(queue string) string {
		job := call(ctx, client.Fetch, &pb.FetchRequest{Queues: []string{queue}, LeaseDuration: 60, RequestId: rand.Text()})
		call(ctx, client.Ack, &pb.AckRequest{JobId: job.JobId, Fence: job.Fence, RequestId: rand.Text()})
		return job.JobId
	}
	for {
		var command, queue string
		var count int
		must(fmt.Scanln(&command, &queue, &count))
		var result any
		switch command {
		case "stream":
			result = stream(ctx, client, queue, count)
		case "enqueue":
			for range count {
				result = call(ctx, client.Enqueue, &pb.EnqueueRequest{Queue: queue, RequestId: rand.Text()}).JobId
			}
		case "work":
			for range count {
				result = work(queue)
			}
		case "unknown":
			result = int(status.Code(connection.Invoke(ctx, queue, &pb.AckRequest{}, &pb.AckResponse{})))
		}
		fmt.Println(result, retries)
	}
}
