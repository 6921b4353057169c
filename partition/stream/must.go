package stream

// must panics where an invariant of the stream is broken: going on would give wrong results.
func must(cond bool, what string) {
	if !cond {
		panic("stream: " + what)
	}
}
