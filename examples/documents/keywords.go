// This worker finds the most frequent words of a text, with the same keys as client.ts.
package main

import (
	"cmp"
	"context"
	"encoding/hex"
	"fmt"
	"log"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"

	"corvo.dev/corvo"
	"corvo.dev/corvo/codec"
)

type FindKeywords struct {
	Text string `json:"text"`
}

func (FindKeywords) Queue() string { return "documents.keywords" }

var longWord = regexp.MustCompile(`\pL{5,}`)

func findKeywords(_ context.Context, job *corvo.Job[FindKeywords]) error {
	counts := map[string]int{}
	for _, word := range longWord.FindAllString(strings.ToLower(job.Payload.Text), -1) {
		counts[word]++
	}
	words := slices.SortedFunc(maps.Keys(counts), func(a, b string) int {
		return cmp.Or(counts[b]-counts[a], cmp.Compare(a, b))
	})
	return job.SetResult(words[:min(3, len(words))])
}

func newestKeyID(job codec.Context) string {
	customer := fmt.Sprint(job.Tags["customer"])
	files, err := os.ReadDir("keys/" + customer)
	if err != nil || len(files) == 0 {
		return "" // The codec rejects an empty ID.
	}
	return customer + "/" + files[len(files)-1].Name()
}

func readKey(_ context.Context, id string) ([]byte, error) {
	digits, err := os.ReadFile("keys/" + id)
	if os.IsNotExist(err) {
		return nil, nil // The key has been destroyed.
	} else if err != nil {
		return nil, err
	}
	return hex.DecodeString(strings.TrimSpace(string(digits)))
}

func main() {
	client, err := corvo.Connect(corvo.WithCodec(codec.Encryption{KeyID: newestKeyID, Key: readKey}))
	if err != nil {
		log.Fatal(err)
	}
	worker := corvo.NewWorker(client)
	corvo.Handle(worker, findKeywords)
	if err := worker.RunUntilSignal(context.Background()); err != nil {
		log.Fatal(err)
	}
}
