package checkpoint

// Check returns why a computation must end, or nil. It must be quick. A nil Check ends nothing.
type Check func() error

// interruption is the value of Poll's panic.
type interruption struct{ cause error }

// Poll unwinds the stack to the nearest Recover if the computation must end.
func (c Check) Poll() {
	if c == nil {
		return
	}
	if cause := c(); cause != nil {
		panic(interruption{cause})
	}
}

// Abort unwinds the stack as Poll does, unless cause is nil.
func Abort(cause error) {
	if cause != nil {
		panic(interruption{cause})
	}
}

// Recover stores the cause of an interruption in err, and passes any other panic on. It must be deferred.
func Recover(err *error) {
	switch reason := recover().(type) {
	case nil:
	case interruption:
		*err = reason.cause
	default:
		panic(reason)
	}
}
