package login

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/millstream-io/millstream/cluster/gateway/listener"
	"github.com/millstream-io/millstream/partition/permit"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/fault"
)

// Goal: PLAIN takes only its own form. Method: a table, with the right password in each row.
func TestPlainMessages(t *testing.T) {
	t.Parallel()
	w := newWorld(t, Options{})
	w.set("ann", marker, access.ScramSHA512)
	for message, ok := range map[string]bool{
		"\x00ann\x00" + marker: true, "ann\x00ann\x00" + marker: true,
		"admin\x00ann\x00" + marker: false, "ann\x00" + marker: false, "\x00ann\x00" + marker + "\x00": false, "\x00ann\x00": false,
		"\x00ann\x00" + strings.Repeat(marker, maxMessageBytes): false,
	} {
		if _, _, p, err := w.say(plain, message); (p != nil) != ok || errors.Is(err, fault.AuthenticationFailed) == ok {
			t.Errorf("%.30q: %v, %v", message, p, err)
		}
	}
}

// Goal: a password that was right needs no turn, but only from its address, and only until it changes or a wrong one comes.
// Method: hold all turns, so that whatever needs one fails.
func TestRecentPasswords(t *testing.T) {
	t.Parallel()
	w := newWorld(t, Options{})
	over, cancel := context.WithCancel(t.Context())
	cancel()
	remembered := func(from listener.Origin, password string) bool {
		w.limiter = newLimiter(0)
		_, err := w.Password(over, from, "ann", password)
		w.limiter = newLimiter(1)
		return err == nil
	}
	w.set("ann", marker, access.ScramSHA256)
	sure(w.login(plain, "ann", marker))
	elsewhere := listener.Origin{Remote: far.Remote, TLS: &tls.ConnectionState{}}
	if remembered(elsewhere, marker) || remembered(elsewhere, "guess") || !remembered(near, marker) {
		t.Error("not remembered for its address alone")
	}
	if remembered(near, "guess") || remembered(near, marker) {
		t.Error("remembered after a guess")
	}
	for name, change := range map[string]func(){
		"changed": func() { w.set("ann", marker+"2", access.ScramSHA256) }, "deleted": func() { w.remove("ann") },
	} {
		w.set("ann", marker, access.ScramSHA256)
		sure(w.login(plain, "ann", marker))
		change()
		if _, err := w.login("password", "ann", marker); err == nil {
			t.Errorf("%s: let in", name)
		}
	}
	for i := range maxCached + 10 {
		w.passwordCache.keep("", account{name: fmt.Sprint(i), user: &permit.User{}}, marker)
	}
	if len(w.passwordCache.proofs) != maxCached {
		t.Errorf("%d are remembered", len(w.passwordCache.proofs))
	}
}

// Goal: a wrong password is answered late, and meanwhile keeps nobody from authenticating, not even its user. Method: fake time,
// one turn.
func TestFailuresWaitWithoutATurn(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w, begun := newWorld(t, Options{AdminPassword: marker}), time.Now()
		w.delay, w.limiter = failureDelay, newLimiter(1)
		failed := make(chan time.Duration)
		for _, method := range passwordMethods {
			go func() {
				_, _ = w.login(method, "admin", "guess")
				failed <- time.Since(begun)
			}()
		}
		synctest.Wait()
		if _, err := w.login(plain, "admin", marker); err != nil || time.Since(begun) != 0 {
			t.Errorf("the right password: %v after %v", err, time.Since(begun))
		}
		for range passwordMethods {
			if after := <-failed; after != failureDelay {
				t.Errorf("failed after %v", after)
			}
		}
	})
}

// Goal: an address that fills the queue loses its own places, and delays another by one turn. Method: fill it, come from
// elsewhere, and give turns one by one.
func TestTurnsAreFair(t *testing.T) {
	t.Parallel()
	q := newLimiter(0)
	var flood []*waiter
	for range maxWaiting + 1 {
		flood = append(flood, q.join("flood"))
	}
	other := q.join("other")
	q.give()
	q.give()
	for name, c := range map[string]struct {
		who  *waiter
		want error
	}{
		"oldest": {flood[0], nil}, "other": {other, nil}, "too many": {flood[maxWaiting], errBusy}, "made room": {flood[maxWaiting-1], errBusy},
	} {
		if len(c.who.answer) != 1 || <-c.who.answer != c.want {
			t.Errorf("%s has not got %v", name, c.want)
		}
	}
	if slices.ContainsFunc(flood, func(w *waiter) bool { return len(w.answer) > 0 }) || q.waiting != maxWaiting-2 || len(q.lines) != 1 {
		t.Errorf("%d wait in %d lines", q.waiting, len(q.lines))
	}
	if a, b := (listener.Origin{Remote: "[2001:db8::1]:1"}), (listener.Origin{Remote: "[2001:db8::2]:2"}); a.Network() != b.Network() {
		t.Error("a machine with IPv6 has many lines")
	}
}

// Goal: each wait ends, and no turn is lost. Method: in fake time, end waits in each way, also just as the turn comes.
func TestTurnsComeBack(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		q, closed := newLimiter(0), make(chan struct{})
		if err := q.take(t.Context(), closed, "a"); err != error(errBusy) {
			t.Errorf("without a turn: %v", err)
		}
		for range 50 {
			ctx, cancel := context.WithCancel(t.Context())
			go func() {
				if q.take(ctx, closed, "a") == nil {
					q.give()
				}
			}()
			synctest.Wait()
			cancel()
			q.give()
			synctest.Wait()
			if q.free != 1 || q.join("a") != nil {
				t.Fatalf("%d turns are free", q.free)
			}
		}
		close(closed)
		if err := q.take(t.Context(), closed, "a"); err != error(errClosing) || q.waiting+len(q.lines)+q.round.Len() != 0 {
			t.Errorf("closed: %v, %d wait", err, q.waiting)
		}
	})
}
