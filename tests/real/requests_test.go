//go:build integration

package real

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/nats-io/nats.go"

	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/tests/harness"
)

// asked is the subject that is answered at a node.
func asked(member int) string { return fmt.Sprint("asked.", member) }

// requestAcross has each node of a secured cluster answer the requests of the two others. The requester has only Write on the
// subject, and the responder only Read: neither has an ACL for an inbox. The control: neither can take the part of the other.
func requestAcross(t *testing.T, k *harness.Keys, w *harness.Cluster) {
	const password = "of both"
	ctx, cancel := context.WithTimeout(t.Context(), limit)
	defer cancel()
	admin := dialAdmin(ctx, t, k, w.Servers[0])
	rules := slices.Concat(harness.Rules("asker", access.Subject, "asked.>", access.Write),
		harness.Rules("answerer", access.Subject, "asked.>", access.Read))
	// The ACLs are created first: a node that knows a user has them too.
	if err := cmp.Or(admin.CreateRules(ctx, rules...),
		admin.SetPassword(ctx, "asker", password), admin.SetPassword(ctx, "answerer", password), admin.Close()); err != nil {
		t.Fatal(err)
	}
	as := func(user string, member int) (c *nats.Conn) {
		harness.Await(t, limit, func() bool {
			c, _ = testUser{tls: k.TLS(), user: user, password: password}.connectNATS(w.Servers[member].NATS())
			return c != nil
		}, "%s to log in at node %d", user, member)
		t.Cleanup(c.Close)
		return c
	}
	for at := range w.Servers {
		if _, err := as("answerer", at).Subscribe(asked(at), func(m *nats.Msg) {
			if string(m.Data) == "denied" {
				t.Errorf("node %d has got the request of a user without Write", at)
			}
			_ = m.Respond(append([]byte("to "), m.Data...)) // the requester times out
		}); err != nil {
			t.Fatal(err)
		}
		for from := range w.Servers {
			if from == at {
				continue
			}
			asker, other := as("asker", from), as("answerer", from)
			awaitReply(t, asker, from, at)
			wantViolation(t, other, other.PublishRequest(asked(at), nats.NewInbox(), []byte("denied")), "Publish")
			_, err := asker.SubscribeSync(asked(at))
			wantViolation(t, asker, err, "Subscription")
			awaitReply(t, asker, from, at) // the denied request would have come before this one
		}
	}
}

// awaitReply retries only while the node does not know of the responder. A reply that is lost is a fault.
func awaitReply(t *testing.T, asker *nats.Conn, from, at int) {
	t.Helper()
	harness.Await(t, limit, func() bool {
		reply, err := asker.Request(asked(at), []byte("you"), limit)
		if errors.Is(err, nats.ErrNoResponders) {
			return false
		}
		if err != nil || string(reply.Data) != "to you" {
			t.Fatalf("from node %d to %d: %+v, %v", from, at, reply, err)
		}
		return true
	}, "node %d to hear of the responder at %d", from, at)
}

// wantViolation checks that the node refuses what c has just sent.
func wantViolation(t *testing.T, c *nats.Conn, sent error, of string) {
	t.Helper()
	err := cmp.Or(sent, c.FlushTimeout(limit), c.LastError())
	if !errors.Is(err, nats.ErrPermissionViolation) || !strings.Contains(err.Error(), of) {
		t.Errorf("%s without its rule: %v", of, err)
	}
}
