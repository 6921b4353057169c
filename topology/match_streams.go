package topology

// Matching configures MatchStreams.
type Matching[L, R any] struct {
	// Left and Right give a result for a record of that side that has no match.
	Left, Right bool
	// Eager gives that result when the record arrives, instead of when its window is over. Matches may then follow it.
	Eager bool
	// Where is a further condition for a match. It may be nil.
	Where func(L, R) bool
}

// Match is a result of MatchStreams: a pair, or one record without a match.
type Match[L, R any] struct {
	Left  Opt[L]
	Right Opt[R]
	// LeftArrived tells which record of a pair has just arrived. The other one was buffered.
	LeftArrived bool
	// LeftFirst and RightFirst mark a record's first match. They are valid for the sides that Matching names.
	LeftFirst, RightFirst bool
}

// MatchStreams is the general form of JoinStream, LeftJoinStream and OuterJoinStream.
func MatchStreams[K, L, R any](
	l Stream[K, L], r Stream[K, R], w JoinWindows, name string, m Matching[L, R], opts ...Option,
) Stream[K, Match[L, R]] {
	how := streamJoin[K, L, R, Match[L, R]]{kind: "joinStream", left: m.Left, right: m.Right, eager: m.Eager, where: m.Where}
	switch {
	case m.Right:
		how.kind = "outerJoinStream"
	case m.Left:
		how.kind = "leftJoinStream"
	}
	how.call = func(_ *instance, l *Record[K, L], r *Record[K, R], hasL, hasR bool) (Match[L, R], error) {
		return Match[L, R]{Left: Opt[L]{l.Value, hasL}, Right: Opt[R]{r.Value, hasR}}, nil
	}
	how.f = how.call
	how.paired = func(pair *Match[L, R], leftArrived, leftFirst, rightFirst bool) {
		pair.LeftArrived, pair.LeftFirst, pair.RightFirst = leftArrived, leftFirst, rightFirst
	}
	return joinStreams(l, r, w, name, how, opts)
}
