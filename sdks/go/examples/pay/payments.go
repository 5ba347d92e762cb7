package pay

import (
	"context"
	"errors"
	"fmt"
	"time"
)

// Charge is a payment to make.
type Charge struct{ Order string }

// Queue implements corvo.Payload.
func (Charge) Queue() string { return "charges" }

// ErrDeclined: the bank does not want to pay.
var ErrDeclined = errors.New("the card was declined")

// RateLimited says when the bank takes the next call.
type RateLimited struct{ After time.Duration }

func (r *RateLimited) Error() string { return fmt.Sprintf("rate limited for %v", r.After) }

// Pay stands in for the client of a bank.
func Pay(ctx context.Context, order string) error {
	switch order {
	case "declined":
		return ErrDeclined
	case "busy":
		return &RateLimited{After: time.Minute}
	}
	return ctx.Err()
}
