package postgres

// Cause says why a connection ended.
type Cause string

// The causes.
const (
	CauseClient    Cause = "client"    // the client closed it
	CauseDrain     Cause = "drain"     // the listener is closing
	CauseMalformed Cause = "malformed" // it sent malformed or oversized input
	CauseTimeout   Cause = "timeout"   // it was idle for too long, or did not finish a message
	CauseSlow      Cause = "slow"      // it did not read its output
	CausePanic     Cause = "panic"     // its goroutine panicked
	CauseLimit     Cause = "limit"     // it exceeded the connection limit
	CauseLogin     Cause = "login"     // its startup failed, or its credentials are no longer valid
)

// Observer receives the gateway's events. Its methods are called from many goroutines and must not block.
type Observer interface {
	// Opened is called for each connection, Closed once when it has ended.
	Opened()
	Closed(Cause)
	// Completed is called for each statement that succeeds, Failed for each error with its SQLSTATE.
	Completed()
	Failed(sqlstate string)
	// Received and Sent count bytes.
	Received(bytes int)
	Sent(bytes int)
}

type noopObserver struct{}

func (noopObserver) Opened()       {}
func (noopObserver) Closed(Cause)  {}
func (noopObserver) Completed()    {}
func (noopObserver) Failed(string) {}
func (noopObserver) Received(int)  {}
func (noopObserver) Sent(int)      {}
