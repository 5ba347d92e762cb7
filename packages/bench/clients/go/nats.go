package main

import (
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
)

func connect(address string) func(string, func() []byte) queue {
	js := must(jetstream.New(must(nats.Connect(address))))
	return func(name string, payload func() []byte) queue {
		config := jetstream.StreamConfig{Name: name, Subjects: []string{name}, Retention: jetstream.WorkQueuePolicy}
		stream := must(js.CreateStream(ctx, config))
		consumer := must(stream.CreateConsumer(ctx, jetstream.ConsumerConfig{Durable: "workers"}))
		return queue{
			add: func() { must(js.Publish(ctx, name, payload())) },
			addMany: func(jobs int) {
				for range jobs {
					must(js.PublishAsync(name, payload()))
				}
				<-js.PublishAsyncComplete()
			},
			// A consumer has no slots. It fetches ahead, and it does not wait for the response to an acknowledgement.
			work: func(_ int, handler func()) func() {
				return must(consumer.Consume(func(message jetstream.Msg) {
					handler()
					check(message.Ack())
				})).Stop
			},
			unfinished: func() int { return int(must(stream.Info(ctx)).State.Msgs) },
			close:      func() { check(js.DeleteStream(ctx, name)) },
		}
	}
}
