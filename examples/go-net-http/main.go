// main.go

package main

import (
	"cmp"
	"context"
	"flag"
	"log"
	"net/http"
	"os"
	"os/signal"
	"syscall"
	"time"

	"corvo.dev/corvo"
)

func main() {
	isWorker := flag.Bool("worker", false, "run jobs instead of serving HTTP")
	flag.Parse()

	client, err := corvo.Connect(corvo.WithRequestTimeout(5 * time.Second))
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close()

	if *isWorker {
		err = newWorker(client).RunUntilSignal(context.Background())
	} else {
		err = serve(routes(client))
	}
	if err != nil {
		log.Fatal(err)
	}
}

// serve runs the web server until a signal arrives, and then finishes the open requests.
func serve(handler http.Handler) error {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	server := &http.Server{Addr: ":" + cmp.Or(os.Getenv("PORT"), "3000"), Handler: handler, ReadTimeout: 10 * time.Second}
	failed := make(chan error, 1)
	go func() { failed <- server.ListenAndServe() }()
	select {
	case err := <-failed:
		return err
	case <-ctx.Done():
		return server.Shutdown(context.Background())
	}
}
