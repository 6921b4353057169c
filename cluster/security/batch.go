package security

import (
	"slices"
)

// sifted is a batch of which some items may have been refused.
type sifted[Q any] struct {
	all      []Q
	allowed  []Q     // all itself where nothing is refused
	refusals []error // beside all; nil where nothing is refused
}

func sift[Q any](items []Q, check func(Q) error) sifted[Q] {
	s := sifted[Q]{all: items, allowed: items}
	for i, q := range items {
		err := check(q)
		switch {
		case err == nil && s.refusals != nil:
			s.allowed = append(s.allowed, q)
		case err != nil && s.refusals == nil:
			s.allowed, s.refusals = slices.Clone(items[:i]), make([]error, len(items))
			fallthrough
		case err != nil:
			s.refusals[i] = err
		}
	}
	return s
}

// merge puts the answers to what was allowed and the refusals in the order of the batch.
func merge[Q, A any](s sifted[Q], answers []A, refused func(Q, error) A) []A {
	if s.refusals == nil {
		return answers
	}
	out := make([]A, len(s.all))
	for i, err := range s.refusals {
		if err != nil {
			out[i] = refused(s.all[i], err)
		} else {
			out[i], answers = answers[0], answers[1:]
		}
	}
	return out
}

// batch is an intent with an answer for each item.
type batch[Q, A any] struct {
	check   func(Q) error
	refused func(Q, error) A
	ask     func(allowed []Q, done func([]A)) // is not called without items
	tell    func(Q, A) A                      // sees each answer of the port, and may give another; nil: none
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

// now is run for an intent that answers at once.
func now[Q, A any](items []Q, check func(Q) error, refused func(Q, error) A, ask func([]Q) []A) []A {
	s, answers := sift(items, check), []A{}
	if len(s.allowed) > 0 {
		answers = ask(s.allowed)
	}
	return merge(s, answers, refused)
}

// whole is the check of a batch that is allowed or refused as one.
func whole[Q any](refusal error) func(Q) error { return func(Q) error { return refusal } }

// asError is the refusal of an item that is answered with an error alone.
func asError[Q any](_ Q, err error) error { return err }

// only returns the items that pass, and leaves all as it is.
func only[T any](all []T, passes func(T) bool) []T {
	fails := func(item T) bool { return !passes(item) }
	if !slices.ContainsFunc(all, fails) {
		return all
	}
	return slices.DeleteFunc(slices.Clone(all), fails)
}
