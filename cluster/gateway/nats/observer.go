package nats

// Cause says why a connection ended.
type Cause string

// The causes.
const (
	CauseClient    Cause = "client"    // the client closed it
	CauseDrain     Cause = "drain"     // the door closes
	CauseMalformed Cause = "malformed" // it sent what cannot be read, or is too large
	CauseTimeout   Cause = "timeout"   // it said no CONNECT, answered no PING, or did not finish a message
	CauseSlow      Cause = "slow"      // it did not take its messages
	CausePanic     Cause = "panic"     // the service panicked
	CauseLimit     Cause = "limit"     // it was one too many
	CauseLogin     Cause = "login"     // TLS or its login has failed, or the login is over
)

// Observer is told what a door does. Its calls come from many goroutines and must not block.
type Observer interface {
	// Opened is called for each connection, Closed once when it has ended.
	Opened()
	Closed(Cause)
	// Received is called for what was read, Sent for what was written: the messages in it, and all its bytes.
	Received(messages, bytes int)
	Sent(messages, bytes int)
}

// nobody is the Observer of a door that has none.
type nobody struct{}

func (nobody) Opened()           {}
func (nobody) Closed(Cause)      {}
func (nobody) Received(int, int) {}
func (nobody) Sent(int, int)     {}
