package security

import (
	"slices"
)

// sifted is a batch in which some items may have been denied.
type sifted[Q any] struct {
	all     []Q
	allowed []Q     // the same slice as all if nothing is denied
	denials []error // parallel to all; nil if nothing is denied
}

func sift[Q any](items []Q, check func(Q) error) sifted[Q] {
	s := sifted[Q]{all: items, allowed: items}
	for i, q := range items {
		err := check(q)
		switch {
		case err == nil && s.denials != nil:
			s.allowed = append(s.allowed, q)
		case err != nil && s.denials == nil:
			s.allowed, s.denials = slices.Clone(items[:i]), make([]error, len(items))
			fallthrough
		case err != nil:
			s.denials[i] = err
		}
	}
	return s
}

// merge puts the responses for the allowed items and the errors for the denied ones in the order of the batch.
func merge[Q, A any](s sifted[Q], answers []A, refused func(Q, error) A) []A {
	if s.denials == nil {
		return answers
	}
	out := make([]A, len(s.all))
	for i, err := range s.denials {
		if err != nil {
			out[i] = refused(s.all[i], err)
		} else {
			out[i], answers = answers[0], answers[1:]
		}
	}
	return out
}

// batch is a request with a response for each item.
type batch[Q, A any] struct {
	check   func(Q) error
	refused func(Q, error) A
	ask     func(allowed []Q, done func([]A)) // is not called without items
	tell    func(Q, A) A                      // sees each response of the port, and may replace it; may be nil
}

func (b batch[Q, A]) run(items []Q, done func([]A)) {
	s := sift(items, b.check)
	if len(s.allowed) == 0 {
		done(merge(s, []A{}, b.refused))
		return
	}
	b.ask(s.allowed, func(answers []A) {
		if b.tell != nil {
			answers = slices.Clone(answers)
			for i := range answers {
				answers[i] = b.tell(s.allowed[i], answers[i])
			}
		}
		done(merge(s, answers, b.refused))
	})
}

// now is run for a synchronous request.
func now[Q, A any](items []Q, check func(Q) error, refused func(Q, error) A, ask func([]Q) []A) []A {
	s, answers := sift(items, check), []A{}
	if len(s.allowed) > 0 {
		answers = ask(s.allowed)
	}
	return merge(s, answers, refused)
}

// whole is the check for a batch that is allowed or denied as a whole.
func whole[Q any](denial error) func(Q) error { return func(Q) error { return denial } }

// asError is the response for a denied item whose response is only an error.
func asError[Q any](_ Q, err error) error { return err }

// only returns the items that pass, and does not change all.
func only[T any](all []T, passes func(T) bool) []T {
	fails := func(item T) bool { return !passes(item) }
	if !slices.ContainsFunc(all, fails) {
		return all
	}
	return slices.DeleteFunc(slices.Clone(all), fails)
}
