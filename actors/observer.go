package actors

// Observer receives the runtime's metrics. Any of its functions may be nil. They are called often, on many goroutines, and must
// not block.
type Observer struct {
	// Received counts a message delivered to an actor of the kind.
	Received func(kind string)
	// Dropped counts n undelivered messages for actors of the kind.
	Dropped func(kind string, why Drop, n int)
	// Restarted counts a crash that is followed by a restart.
	Restarted func(kind string)
	// TimedOut counts an Ask that reached its deadline.
	TimedOut func(kind string)
	// PoolWaiting reports how many jobs wait for a worker.
	PoolWaiting func(jobs int)
}

func (o *Observer) received(kind string) {
	if o.Received != nil {
		o.Received(kind)
	}
}

func (o *Observer) dropped(kind string, why Drop, n int) {
	if o.Dropped != nil {
		o.Dropped(kind, why, n)
	}
}

func (o *Observer) restarted(kind string) {
	if o.Restarted != nil {
		o.Restarted(kind)
	}
}

func (o *Observer) timedOut(kind string) {
	if o.TimedOut != nil {
		o.TimedOut(kind)
	}
}
