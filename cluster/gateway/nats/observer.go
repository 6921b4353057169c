package nats

// Cause says why a connection ended.
type Cause string

// The causes.
const (
	CauseClient    Cause = "client"    // the client closed it
	CauseDrain     Cause = "drain"     // the listener is closing
	CauseMalformed Cause = "malformed" // it sent malformed or oversized input
	CauseTimeout   Cause = "timeout"   // it sent no CONNECT, answered no PING, or did not finish a message
	CauseSlow      Cause = "slow"      // it did not read its messages
	CausePanic     Cause = "panic"     // the service panicked
	CauseLimit     Cause = "limit"     // it exceeded the connection limit
	CauseLogin     Cause = "login"     // TLS or authentication failed, or its credentials are no longer valid
)

// Observer receives the gateway's events. Its methods are called from many goroutines and must not block.
type Observer interface {
	// Opened is called for each connection, Closed once when it has ended.
	Opened()
	Closed(Cause)
	// Received is called for what was read, Sent for what was written: the messages in it, and all its bytes.
	Received(messages, bytes int)
	Sent(messages, bytes int)
}

// noopObserver is the default Observer, which does nothing.
type noopObserver struct{}

func (noopObserver) Opened()           {}
func (noopObserver) Closed(Cause)      {}
func (noopObserver) Received(int, int) {}
func (noopObserver) Sent(int, int)     {}
