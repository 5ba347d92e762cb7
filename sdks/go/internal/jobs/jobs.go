// Package jobs has the rules for a job's definition that do not depend on the public types of package corvo.
package jobs

import corvov1 "corvo.dev/corvo/gen/go/corvo/v1"

// Editor is a job option that package corvo does not offer, such as the chain of package client. It embeds
// corvo.EnqueueOption to get that type, and works only inside corvo.WithOptions.
type Editor interface {
	EditJob(job *corvov1.EnqueueRequest) error
}
