package actors

// Watch has ended run once when the activation ends, through whichever of its lives: with nil, or with fault.Unreachable
// when its member cannot be reached any more and it may live on. For an activation that is not there it runs at once. It
// runs on any goroutine and must not block; an actor tells itself with the function of its own Context.Post. stop takes
// the watch back, unless ended runs already.
func (r Ref) Watch(ended func(error)) (stop func()) {
	if r.to == nil {
		ended(nil)
		return func() {}
	}
	return r.to.watch(ended)
}

func (a *activation) watch(ended func(error)) (stop func()) {
	return a.onEnd(func() { a.sys.tellEnd(ended, nil) })
}

// tellEnd calls a watcher. A panic in it is its own fault.
func (s *System) tellEnd(ended func(error), why error) {
	defer s.survive("watch function panicked")
	ended(why)
}
