package core

// This file lets a type of package corvo carry a value for this module's other packages, without exporting anything.

// Private holds such a value. Embed it through an unexported alias, which keeps it out of the documentation.
type Private[T any] struct{ value T }

// Hide wraps a value.
func Hide[T any](value T) Private[T] { return Private[T]{value} }

func (p Private[T]) reveal() T { return p.value }

// Reveal returns the value from a type that embeds a [Private].
func Reveal[T any](holder interface{ reveal() T }) T { return holder.reveal() }
