// Package book splits books into pages.
package book

import (
	"context"

	"corvo.dev/corvo"
)

// Split completes the book and adds its pages, or does neither.
func Split(ctx context.Context, job *corvo.Job[Book]) error {
	var pages []corvo.NewJob
	for n := range job.Payload.Pages {
		pages = append(pages, corvo.Add(Page{Book: job.ID, Number: n}))
	}
	_, err := job.Step(ctx, corvo.Step{Result: len(pages), Jobs: pages})
	return err
}
