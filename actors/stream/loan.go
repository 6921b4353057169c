package stream

import "sync/atomic"

// loan keeps the release of the one fetch that is under way, from its answer until a job takes it. The answer may come after the
// end of the life, when no message arrives any more.
type loan struct {
	release atomic.Pointer[func()]
	over    atomic.Bool
}

// hold is called on any goroutine. release may be nil.
func (l *loan) hold(release func()) {
	if release != nil {
		l.release.Store(&release)
	}
	if l.over.Load() {
		l.take()()
	}
}

// take returns what its caller has to call.
func (l *loan) take() func() {
	if release := l.release.Swap(nil); release != nil {
		return *release
	}
	return func() {}
}

// end releases what is held, and all that comes later.
func (l *loan) end() {
	l.over.Store(true)
	l.take()()
}
