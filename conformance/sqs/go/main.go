// This program uses a FIFO queue through the AWS SDK for Go, which checks the MD5 of every body, and prints what it sees.
package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"path"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/sqs"
	"github.com/aws/aws-sdk-go-v2/service/sqs/types"
)

func main() {
	ctx := context.Background()
	client := sqs.New(sqs.Options{
		BaseEndpoint: new(os.Getenv("AWS_ENDPOINT_URL")),
		Region:       os.Getenv("AWS_REGION"),
		Credentials: aws.CredentialsProviderFunc(func(context.Context) (aws.Credentials, error) {
			return aws.Credentials{AccessKeyID: os.Getenv("AWS_ACCESS_KEY_ID"), SecretAccessKey: os.Getenv("AWS_SECRET_ACCESS_KEY")}, nil
		}),
	})

	_, err := client.GetQueueUrl(ctx, &sqs.GetQueueUrlInput{QueueName: new("go.fifo")})
	_, isMissing := errors.AsType[*types.QueueDoesNotExist](err)
	fmt.Println("missing:", isMissing)

	attributes := map[string]string{"FifoQueue": "true", "ContentBasedDeduplication": "true"}
	queue := must(client.CreateQueue(ctx, &sqs.CreateQueueInput{QueueName: new("go.fifo"), Attributes: attributes})).QueueUrl
	for _, url := range must(client.ListQueues(ctx, &sqs.ListQueuesInput{QueueNamePrefix: new("go")})).QueueUrls {
		fmt.Println("listed:", path.Base(url))
	}

	var entries []types.SendMessageBatchRequestEntry
	for i, body := range []string{"<é>", "<é>", `{ "a" :1.0}`} {
		entries = append(entries, types.SendMessageBatchRequestEntry{Id: new(fmt.Sprint(i)), MessageBody: &body, MessageGroupId: new("one")})
	}
	sent := must(client.SendMessageBatch(ctx, &sqs.SendMessageBatchInput{QueueUrl: queue, Entries: entries}))
	fmt.Println("sent:", len(sent.Successful))

	for {
		messages := must(client.ReceiveMessage(ctx, &sqs.ReceiveMessageInput{QueueUrl: queue, MaxNumberOfMessages: 10})).Messages
		if len(messages) == 0 {
			return
		}
		for _, message := range messages {
			fmt.Println("received:", *message.Body)
			must(client.DeleteMessage(ctx, &sqs.DeleteMessageInput{QueueUrl: queue, ReceiptHandle: message.ReceiptHandle}))
		}
	}
}

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}
