package actors

// Watch calls ended once when the activation ends; a restart does not count. The error is nil, or fault.Unreachable if the
// activation's node has disconnected, in which case the activation may still be running. For an activation that does not exist,
// ended runs at once. It runs on any goroutine and must not block; an actor forwards the result with its Context.Post. stop
// cancels the watch, unless ended is already running.
func (r Ref) Watch(ended func(error)) (stop func()) {
	if r.to == nil {
		ended(nil)
		return func() {}
	}
	return r.to.watch(ended)
}

func (a *activation) watch(ended func(error)) (stop func()) {
	return a.onEnd(func() { a.sys.callWatcher(ended, nil) })
}

// callWatcher calls a watcher, and recovers from its panic.
func (s *System) callWatcher(ended func(error), why error) {
	defer s.survive("watch function panicked")
	ended(why)
}
