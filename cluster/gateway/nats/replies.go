package nats

import (
	"bytes"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"hash"
	"sync"

	"github.com/millstream-io/millstream/cluster/gateway/nats/router"
	"github.com/millstream-io/millstream/proto/nats"
)

const (
	// maxReplyBytes bounds the reply subject of an authenticated connection, so that it still fits a responder's protocol line
	// when sealed.
	maxReplyBytes = 1024
	// sealBytes is the length of a seal, which is a truncated MAC.
	sealBytes = 12
)

// replies lets responders reply to one connection's requests without an ACL. They see the reply subject as
//
//	_SEALED_.<connection>.<seal>.<the reply subject>
//
// and everyone may publish there. A message with a valid seal is forwarded to that connection, and to no other. So a responder
// can neither read nor forge replies to other requests, a reply subject cannot make anyone publish elsewhere, and no node keeps a
// list of requests. replies implements router.Output.
type replies struct {
	router *router.Router
	route  *router.Conn
	own    *router.Scope
	prefix string // up to the seal
	sealed []byte // the latest sealed subject; owned by the reader

	mu  sync.Mutex
	mac hash.Hash
	sum []byte
}

func newReplies(r *router.Router, own *router.Scope) *replies {
	const nameBytes = 16 // 80 bits
	p := &replies{router: r, own: own, prefix: router.SealedPrefix + rand.Text()[:nameBytes] + "."}
	p.mac = hmac.New(sha256.New, []byte(rand.Text()))
	p.route = r.Attach(p)
	_ = p.route.Subscribe([]byte(p.prefix+">"), nil, []byte("1")) // a connection's first subscription is never rejected
	p.route.Flush(nil)
	return p
}

// seal returns the subject that responders use in place of reply. It is valid until the next call.
func (p *replies) seal(reply []byte) []byte {
	p.sealed = p.appendSeal(append(p.sealed[:0], p.prefix...), reply)
	p.sealed = append(append(p.sealed, '.'), reply...)
	return p.sealed
}

func (p *replies) appendSeal(dst, reply []byte) []byte {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.mac.Reset()
	p.mac.Write(reply)
	p.sum = p.mac.Sum(p.sum[:0])
	return base64.RawURLEncoding.AppendEncode(dst, p.sum[:sealBytes])
}

// Deliver implements router.Output.
func (p *replies) Deliver(_ string, m nats.Message) bool {
	var room [2 * sealBytes]byte
	rest, ours := bytes.CutPrefix(m.Subject, []byte(p.prefix)) // a delivery from another node may have a different subject
	seal, reply, _ := bytes.Cut(rest, []byte{'.'})
	if !ours || !hmac.Equal(seal, p.appendSeal(room[:0], reply)) {
		return false
	}
	m.Subject = reply
	return p.router.SendAmong(&m, p.own)
}

// Wake implements router.Output. Deliver has woken the connection.
func (*replies) Wake() {}

// Crowded implements router.Output.
func (*replies) Crowded(func()) bool { return false }
