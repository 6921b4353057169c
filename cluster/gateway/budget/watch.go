package budget

import (
	"fmt"
	"sync/atomic"
	"time"
)

// A transfer's deadline counts progress, not size: a response may take as long as it needs, if it keeps moving.
const (
	// StallTimeout is how long a transfer may move nothing.
	StallTimeout = 30 * time.Second
	// While an account is Needed, its transfer must move contendedBytes in each Grace.
	contendedBytes = 128 << 10

	checkInterval = 500 * time.Millisecond
)

// Stall says why a client is cut off.
type Stall struct {
	Client    string        // see ClientName
	Held      int64         // bytes that its account holds
	Moved     int64         // bytes that it has sent or read in the time For
	For       time.Duration // how long it was watched
	Contended bool          // others needed the memory; else it has moved nothing for the timeout
}

// Error implements error.
func (s Stall) Error() string {
	if s.Contended {
		return fmt.Sprintf("the client moved %d bytes in %s, while it held %d bytes of memory that others need", s.Moved, s.For, s.Held)
	}
	return fmt.Sprintf("the client moved nothing for %s", s.For)
}

// Watch cuts off a client that stalls while the node waits for it to send the rest of a request, or to read a response. It watches
// one transfer at a time. Begin, Moved and End cost a few atomic operations. It needs no closing. A nil Watch does nothing.
type Watch struct {
	account      *Account
	timeout      time.Duration
	cutOff       func(Stall)
	others       []*Account
	awaited      *Account
	probe        func() int64
	waitsForNode func() bool // true while the node, not the client, holds up the transfer

	phase atomic.Uint64 // odd during a transfer; Begin and End each add one
	moved atomic.Int64
	armed atomic.Bool // a check is scheduled or running

	paused atomic.Bool

	seen progress // only the checks use it, one after the other
}

// Watch returns a watch for the account's transfers. It calls cutOff, on a goroutine of its own, when a transfer has moved nothing for
// timeout, or too little while the account is Needed. cutOff must end the transfer, and should log the Stall.
func (a *Account) Watch(timeout time.Duration, cutOff func(Stall)) *Watch {
	return &Watch{account: a, timeout: timeout, cutOff: cutOff}
}

// Also names further accounts, of any pool, whose bytes wait for the same transfers. Call it before the first Begin.
func (w *Watch) Also(accounts ...*Account) *Watch {
	w.others = append(w.others, accounts...)
	return w
}

// WhileAwaited is Also for one account whose pool often refuses takes, and whose work is lost by a cut-off: that of a query. It
// counts as contended only while somebody waits whom its bytes would help.
func (w *Watch) WhileAwaited(a *Account) *Watch {
	w.awaited = a
	return w
}

// Probe names a count of bytes that adds to Moved, such as the kernel's. Only the checks read it, so it may cost a system call, and it
// sees progress inside one long write. Call it before the first Begin.
func (w *Watch) Probe(moved func() int64) *Watch {
	w.probe = moved
	return w
}

// SendQueue is what the kernel knows of the bytes that were written to a client.
type SendQueue interface {
	Acknowledged() int64
	Drained() bool
}

// Sending is Probe for responses. While the client has taken all that was written, it does not count as slow: on a node that is short of
// CPU, the writer can wait longer than Grace for its turn.
func (w *Watch) Sending(q SendQueue) *Watch {
	w.waitsForNode = q.Drained
	return w.Probe(q.Acknowledged)
}

// ReceiveQueue is what a listener knows of the bytes that a client has sent.
type ReceiveQueue interface{ AwaitsTurn() bool }

// Receiving is for requests. While a full read waits for its turn at the CPU, the client does not count as slow. Call it before the
// first Begin.
func (w *Watch) Receiving(q ReceiveQueue) *Watch {
	w.waitsForNode = q.AwaitsTurn
	return w
}

// Pause notes that the node, not the client, holds up the transfer, as when it waits for memory. That is no stall. It lasts until Resume,
// also across transfers.
func (w *Watch) Pause() {
	if w != nil {
		w.paused.Store(true)
	}
}

// Resume ends a pause.
func (w *Watch) Resume() {
	if w != nil {
		w.paused.Store(false)
	}
}

// Begin notes that the node begins to wait for the client.
func (w *Watch) Begin() {
	if w != nil {
		w.phase.Add(1)
		w.arm()
	}
}

// Moved notes that the client has sent or read n more bytes.
func (w *Watch) Moved(n int) {
	if w != nil {
		w.moved.Add(int64(n))
	}
}

// End notes that the transfer has ended, well or not. Each Begin needs one.
func (w *Watch) End() {
	if w != nil {
		w.phase.Add(1)
	}
}

func (w *Watch) arm() {
	if !w.armed.Load() && w.armed.CompareAndSwap(false, true) {
		time.AfterFunc(min(checkInterval, w.timeout/2), w.check)
	}
}

func (w *Watch) check() {
	phase := w.phase.Load()
	if w.paused.Load() {
		w.seen = progress{}
	} else if phase%2 == 1 {
		held, contended := w.holdings()
		moved := w.moved.Load()
		if w.probe != nil {
			moved += w.probe()
		}
		now := time.Now()
		if w.waitsForNode != nil && w.waitsForNode() {
			w.seen.window = mark{now, moved}
		}
		if stall, stalled := w.seen.observe(now, phase, moved, w.timeout, contended); stalled {
			stall.Client, stall.Held = w.account.countCutOff(), held
			w.cutOff(stall)
			return // it stays armed, so a client is cut off once
		}
	}
	w.armed.Store(false)
	if w.phase.Load()%2 == 1 {
		w.arm()
	}
}

// holdings returns what the accounts hold, and whether others need any of it.
func (w *Watch) holdings() (held int64, contended bool) {
	for _, a := range append([]*Account{w.account}, w.others...) {
		held, contended = held+a.Held(), contended || a.Needed()
	}
	n := w.awaited.Held()
	const worthBytes = 1 << 20 // less would hardly help a waiter
	return held + n, contended || n > worthBytes && w.awaited.isAwaited()
}

// isAwaited reports whether the account's client waits, or another that does not only wait for its own bytes.
func (a *Account) isAwaited() bool {
	regular, large := a.pool.progress()
	a.pool.mu.Lock()
	defer a.pool.mu.Unlock()
	return regular.Blocked || large.Blocked || a.pool.clients[a.client].waiting() > 0
}

// countCutOff returns the client's name.
func (a *Account) countCutOff() string {
	if a == nil {
		return ""
	}
	a.pool.mu.Lock()
	defer a.pool.mu.Unlock()
	a.pool.cutOff++
	return a.client
}

// progress is what the checks have seen of one transfer.
type progress struct {
	phase        uint64
	last, window mark // the last check that saw a byte move, and the last that saw contendedBytes more
}

type mark struct {
	at    time.Time
	moved int64
}

// observe decides whether the transfer has stalled. moved counts over all transfers.
func (p *progress) observe(now time.Time, phase uint64, moved int64, timeout time.Duration, contended bool) (Stall, bool) {
	here := mark{now, moved}
	if phase != p.phase {
		*p = progress{phase: phase, last: here, window: here}
	}
	if moved > p.last.moved {
		p.last = here
	}
	if moved-p.window.moved >= contendedBytes {
		p.window = here
	}
	if still := now.Sub(p.last.at); still >= timeout {
		return Stall{For: still.Round(time.Millisecond)}, true
	}
	if slow := now.Sub(p.window.at); contended && slow >= Grace {
		return Stall{Moved: moved - p.window.moved, For: slow.Round(time.Millisecond), Contended: true}, true
	}
	return Stall{}, false
}
